import type { StatusReport } from '@verdict/protocol'
import type { Examination } from './check.ts'
import { count, type Finding, list } from './finding.ts'
import { givenName } from './network.ts'
import { leaderReport, type Observation } from './observation.ts'

/** NATS' own default is 1 MiB, of which the headers of a message take some bytes. */
const minPayloadBytes = 1_000_000

const certificateMs = 14 * 86_400_000

/** Clocks that are this far apart are not synchronised. */
const maxClockDifferenceMs = 1_000

const minFreeBytes = 1e9
const minFreeShare = 0.1
const maxFlushMs = 100

/** NATS carries what Verdict sends, and its certificates are valid for some time. */
export function checkNats({ nats, atMs }: Examination): readonly Finding[] | undefined {
  if (nats === undefined) return undefined
  const { maxPayloadBytes, certificateEndsMs = Infinity } = nats
  const days = Math.floor((certificateEndsMs - atMs) / 86_400_000)
  return [
    ...finding(maxPayloadBytes < minPayloadBytes, {
      key: 'nats payload',
      level: 'act',
      summary: `NATS limits messages to ${Math.floor(maxPayloadBytes / 1024)} KiB, but Verdict expects 1 MiB. Larger requests and results fail.`,
      action: 'Set `max_payload: 1MB` in the configuration of all NATS servers, and reload them.',
    }),
    ...finding(certificateEndsMs - atMs < certificateMs, {
      key: 'nats certificate',
      level: 'act',
      summary: `A TLS certificate of the NATS connection expires in ${count(days, 'day')}. After that, no process can connect.`,
      action:
        'Replace the certificate file. NATS servers load it after `nats-server --signal reload`, and Verdict processes load it when they next connect.',
    }),
  ]
}

/** Recommends a newer NATS to the servers that run 2.9. It is advice, because such a group works. */
export function natsAdvice(observed: Observation): readonly string[] {
  const old = reportsOf(observed).filter(({ natsVersion }) => natsVersion?.startsWith('2.9.'))
  return [...Map.groupBy(old, ({ natsVersion }) => natsVersion)].map(([version, reports]) => {
    const names = list(
      reports.map(({ server, replica }) => server?.name ?? replica),
      'and',
    )
    const reload =
      Number.parseInt(version?.split('.')[2] ?? '', 10) < 21
        ? ' Versions before 2.9.21 can also refuse permitted messages after a reload, until the client reconnects.'
        : ''
    return `${names}: Upgrade nats-server from ${version} to 2.15 or later, which reconnects servers much sooner after a broken link is repaired.${reload}`
  })
}

/** The group has an odd number of votes, and no replica is left over from a change. */
export function checkMembers(examination: Examination): readonly Finding[] | undefined {
  const { replicas, removed = [] } = examination
  if (leaderReport(examination) === undefined) return undefined
  const voters = replicas.filter(({ isLearner }) => !isLearner)
  const learners = replicas.filter(({ isLearner, report }) => isLearner && report !== undefined)
  return [
    ...finding(voters.length % 2 === 0, {
      key: 'even',
      level: 'wait',
      summary: `The group has ${voters.length} voting replicas, which tolerate no more failures than ${voters.length - 1} would.`,
      action: 'Add a replica (`verdict group add --help`), or remove one (`verdict group remove ID`).',
    }),
    ...learners.map(({ replica }) => ({
      key: `learner ${replica}`,
      level: 'wait' as const,
      summary: `${replica} is running but is not a voter yet.`,
      action: `Promote it with \`verdict group promote ${replica}\`, or remove it with \`verdict group remove ${replica}\`.`,
    })),
    ...removed.map((replica) => ({
      key: `removed ${replica}`,
      level: 'wait' as const,
      summary: `${replica} is running but is no longer a member of the group.`,
      action: 'Stop it permanently and remove its unit or pod. Its store is no longer needed.',
    })),
  ]
}

/** All processes run the same release, and the group's format has every feature. */
export function checkVersions(examination: Examination): readonly Finding[] | undefined {
  const reports = reportsOf(examination)
  if (reports.length === 0) return undefined
  const { instances = [] } = examination
  const runs = [
    ...reports.map(({ replica, version }) => ({ name: givenName(examination, replica), version })),
    ...instances.map(({ participant, version }) => ({ name: participant as string, version })),
  ]
  const [newest = ''] = [...new Set(runs.map(({ version }) => version))].toSorted((one, other) =>
    other.localeCompare(one, 'en', { numeric: true }),
  )
  const older = runs.filter(({ version }) => version !== newest)
  const versions = new Set(older.map(({ version }) => version))
  return [...[...versions].map((version) => behind(version, newest, older)), ...formatFinding(reports)]
}

function behind(
  version: string,
  newest: string,
  runs: readonly { readonly name: string; readonly version: string }[],
): Finding {
  const names = [...new Set(runs.filter((each) => each.version === version).map(({ name }) => name))]
  return {
    key: `version ${version}`,
    level: 'wait',
    summary: `${list(names, 'and')} ${names.length === 1 ? 'runs' : 'run'} release ${version}, while other processes run ${newest}.`,
    action: `Upgrade ${names.length === 1 ? 'it' : 'them'} to ${newest}. Upgrade replicas first, one at a time.`,
  }
}

/**
 * A group of this format has every feature. A later one only saves work, so keeping the way back open is no problem.
 */
const completeFormat = 4

function formatFinding(reports: readonly StatusReport[]): readonly Finding[] {
  const format = Math.max(...reports.map((report) => report.format ?? 1))
  const readable = Math.min(...reports.map(({ newestFormat = 1 }) => newestFormat))
  return finding(Math.min(readable, completeFormat) > format, {
    key: 'format',
    level: 'wait',
    summary: `The group uses format ${format}, but its replicas support format ${readable}. Some features are disabled until you raise the format.`,
    action: 'When you no longer need to roll back to the previous release, run `verdict group upgrade`.',
  })
}

/** The clocks of the replicas agree. */
export function checkClocks({ replicas }: Examination): readonly Finding[] | undefined {
  const clocks = replicas.flatMap(({ replica, clock }) =>
    clock === undefined ? [] : [{ replica: givenName({ replicas }, replica), ...clock }],
  )
  if (clocks.length === 0) return undefined
  const middle = clocks.toSorted((one, other) => one.aheadMs - other.aheadMs)[Math.floor((clocks.length - 1) / 2)]
  return clocks.flatMap(({ replica, aheadMs, uncertainMs }) => {
    const ms = aheadMs - (middle?.aheadMs ?? 0)
    return finding(Math.abs(ms) - uncertainMs - (middle?.uncertainMs ?? 0) > maxClockDifferenceMs, {
      key: `clock ${replica}`,
      level: 'wait',
      summary: `The clock of ${replica} is ${(Math.abs(ms) / 1000).toFixed(1)} s ${ms > 0 ? 'ahead of' : 'behind'} ${clocks.length > 2 ? 'the others' : middle?.replica}.`,
      action:
        'Check that its machine runs NTP. Outcomes do not depend on clocks, but the transaction ids of a restored group do.',
    })
  })
}

/** The disks of the replicas have room, and are fast enough. */
export function checkDisks(examination: Examination): readonly Finding[] | undefined {
  const reports = reportsOf(examination).filter(({ disk, flushMs }) => disk !== undefined || flushMs !== undefined)
  if (reports.length === 0) return undefined
  return reports.flatMap(({ replica, disk, flushMs = 0 }) => {
    const name = givenName(examination, replica)
    const { freeBytes, totalBytes } = disk ?? { freeBytes: Infinity, totalBytes: Infinity }
    return [
      ...finding(freeBytes < minFreeBytes || freeBytes / totalBytes < minFreeShare, {
        key: `disk ${replica}`,
        level: freeBytes < minFreeBytes ? 'act' : 'wait',
        summary: `The disk of ${name} has ${(freeBytes / 1e9).toFixed(1)} GB free of ${(totalBytes / 1e9).toFixed(1)} GB. When the disk is full, ${name} stops.`,
        action: 'Free up space, or enlarge the disk.',
      }),
      ...finding(flushMs > maxFlushMs, {
        key: `flush ${replica}`,
        level: 'wait',
        summary: `A flush to the disk of ${name} takes ${Math.round(flushMs)} ms. Commits wait until a majority of the replicas have flushed.`,
        action: 'Check what else writes to this disk, or use a faster disk.',
      }),
    ]
  })
}

function finding(isFound: boolean, found: Finding): readonly Finding[] {
  return isFound ? [found] : []
}

function reportsOf({ replicas }: Observation): readonly StatusReport[] {
  return replicas.flatMap(({ report }) => report ?? [])
}
