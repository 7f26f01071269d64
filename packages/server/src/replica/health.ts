import { createServer, type Server } from 'node:http'
import { describeAge } from '@verdict/admin'
import type { Coordinator } from '@verdict/coordinator'
import type { StatusReport } from '@verdict/protocol'
import { isBackupFailing, type ServerReport } from '@verdict/protocol/internal'
import type { NatsBus } from '@verdict/runtime'
import { backupStateOf, describeBackupState } from './backup-status.ts'

/** A server that was heard within this time is running. */
export const heardMs = 3_000

/** Entries that a ready leader may have committed but not applied yet. */
const maxApplyLag = 10_000

/** A disk has stalled once a write has taken this long. A disk that is only busy takes much less. */
const maxWriteMs = 5_000

/**
 * For how long the disk of a replica has stalled. Undefined if it works. A server also writes while its group is idle.
 */
export function stalledMsOf({ writingMs = 0, server }: StatusReport): number | undefined {
  const longestMs = Math.max(writingMs, server?.writingMs ?? 0)
  return longestMs < maxWriteMs ? undefined : longestMs
}

/** State of the process. Only a replica that serves has a status: the store of a stopping one may be closed. */
export type ProcessState =
  /** `why` is the reason why it does not start. */
  | { readonly phase: 'starting' | 'stopping'; readonly why?: string }
  | {
      readonly phase: 'serving'
      readonly coordinator: Pick<Coordinator, 'status'>
      readonly bus: Pick<NatsBus, 'lacking' | 'trouble'>
      /** Why the server of this replica is not ready, although the replica may be. */
      readonly unready?: string
    }

interface Check {
  readonly name: string
  readonly ok: boolean
  readonly found: string
  /** It has found a problem that does not keep the replica from taking part. */
  readonly warns?: boolean
}

interface Answer {
  readonly code: number
  readonly type: 'text/plain' | 'application/json'
  readonly body: string
}

/** Serves the health endpoints. `observe` returns the present state of the process. */
export function serveHealth(observe: () => ProcessState): Server {
  return createServer((request, response) => {
    const { code, type, body } = answer(request.method, request.url ?? '', observe())
    response.writeHead(code, { 'content-type': type, 'content-length': Buffer.byteLength(body) }).end(body)
  })
}

/**
 * Answers a request to a health endpoint.
 * `/livez` fails if the process should be restarted: it succeeds as long as the process runs, and does not depend on a
 * leader, which a restart would not bring back.
 * `/readyz` succeeds if the replica takes part: it has a vote, knows a leader, has applied what was committed a second
 * ago, and has a working disk and its NATS permissions. Rolling updates and node drains wait for it before they stop
 * the next replica: one without a vote or without the log cannot replace another.
 * `?verbose` lists all checks, and the servers that this one does not hear. They do not fail it, because the other
 * servers would then be unready too. It also shows the age of the last good backup. A failed backup changes neither the
 * code nor the short body `ok`, for which scripts wait. `/status` returns the replica's status as JSON.
 */
export function answer(method: string | undefined, url: string, state: ProcessState): Answer {
  const [path, query] = url.split('?', 2)
  if (method !== 'GET') return { code: 405, type: 'text/plain', body: 'Expected GET.\n' }
  const verbose = new URLSearchParams(query).has('verbose')
  switch (path) {
    case '/livez':
      return answerFor([{ name: 'process', ok: true, found: state.phase }], verbose)
    case '/readyz':
      return answerFor(readiness(state), verbose)
    case '/status':
      return status(state)
    default:
      return { code: 404, type: 'text/plain', body: 'Expected /livez, /readyz or /status.\n' }
  }
}

/** A failed check is always listed. */
function answerFor(checks: readonly Check[], verbose: boolean): Answer {
  const ok = checks.every((check) => check.ok)
  const lines = checks.map((check) => `${markOf(check)} ${check.name}: ${check.found}\n`)
  return { code: ok ? 200 : 503, type: 'text/plain', body: verbose || !ok ? lines.join('') : 'ok\n' }
}

function markOf({ ok, warns }: Check): string {
  if (!ok) return 'failed'
  return warns ? 'warning' : 'ok'
}

function readiness(state: ProcessState): Check[] {
  const { phase } = state
  if (phase !== 'serving') return [{ name: 'process', ok: false, found: state.why ? `${phase}: ${state.why}` : phase }]
  const report = state.coordinator.status()
  const { replica, leader, term, commitIndex, appliedIndex, catchingUpTo, voters } = report
  const lacking = state.bus.lacking()
  const stalledMs = stalledMsOf(report)
  const trouble = state.bus.trouble?.(Number.POSITIVE_INFINITY) // the present problem, not earlier ones
  return [
    { name: 'process', ok: true, found: phase },
    ...(stalledMs
      ? [{ name: 'disk', ok: false, found: `a write has not finished for ${describeAge(stalledMs)}` }]
      : []),
    ...(state.unready === undefined ? [] : [{ name: 'group', ok: false, found: state.unready }]),
    ...(voters?.includes(replica) === false ? [{ name: 'member', ok: false, found: describeStanding(report) }] : []),
    {
      name: 'leader',
      ok: leader !== undefined,
      found: leader === undefined ? describeLeaderless(report, trouble) : `${leader} in term ${term}`,
    },
    {
      name: 'applied',
      ok: catchingUpTo === undefined && commitIndex - appliedIndex <= maxApplyLag,
      found: `${appliedIndex} of ${Math.max(commitIndex, catchingUpTo ?? 0)}`,
    },
    { name: 'permissions', ok: lacking === undefined, found: lacking ?? 'complete' },
    ...(report.server ? [backupCheck(report.server)] : []),
    ...(report.server ? [{ name: 'peers', ok: true, found: describeSilentPeers(report) ?? 'all are heard' }] : []),
  ]
}

function backupCheck({ backups }: ServerReport): Check {
  const cause = backups?.failure === undefined ? '' : `: ${backups.failure.replaceAll(/\s+/g, ' ')}`
  const warns = backups !== undefined && isBackupFailing(backups)
  return { name: 'backups', ok: true, warns, found: `${describeBackupState(backupStateOf(backups))}${cause}` }
}

/** Undefined if the replica's server hears all its peers, or if the replica runs without a server. */
function describeSilentPeers({ server }: StatusReport): string | undefined {
  const silent = (server?.peers ?? [])
    .filter(({ silentMs }) => silentMs >= heardMs)
    .map(({ name, silentMs }) => `${name} for ${Math.floor(silentMs / 1_000)} s`)
  return silent.length === 0 ? undefined : `no message from ${silent.join(', ')}`
}

/**
 * A replica that was replaced still has itself as a member in its store. If it is started again, it gets no replies,
 * like a replica whose group has no majority.
 */
function describeLeaderless(report: StatusReport, trouble: string | undefined): string {
  const { replica, term, voters = [] } = report
  const known = `none known in term ${term}`
  if (trouble !== undefined) return `${known}: ${trouble}`
  if (!voters.includes(replica)) return known
  if (describeSilentPeers(report) !== undefined)
    return `${known}: other servers are down, or the links to them are broken`
  return `${known}: a majority of the replicas are down or unreachable, or this replica has been replaced and must be stopped permanently`
}

/** Describes a replica without a vote, as far as it has the log. It may not have its own membership entry yet. */
function describeStanding({ replica, voters = [], learners = [], lastIndex }: StatusReport): string {
  if (learners.includes(replica)) return 'has no vote yet: see `verdict group promote` and `verdict group replace`'
  if (voters.length === 0)
    return 'has not received any data from its group yet; it catches up once the leader reaches it'
  return (
    `not a member according to its log, which ends at entry ${lastIndex}. If it has just joined, it will catch up. Otherwise, ` +
    'unless `verdict status` lists it, stop this replica permanently'
  )
}

function status(state: ProcessState): Answer {
  if (state.phase !== 'serving') return { code: 503, type: 'text/plain', body: `The replica is ${state.phase}.\n` }
  return { code: 200, type: 'application/json', body: `${JSON.stringify(state.coordinator.status())}\n` }
}
