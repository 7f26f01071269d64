// How many more replicas may fail before the group stops, and why that is fewer than planned.
import { describeAge } from '@verdict/admin'
import { hasName, stalledMsOf } from '@verdict/server'
import { count, type Finding, list } from './finding.ts'
import { canLead, givenName, type Network, networkOf } from './network.ts'
import { leaderReport, type Observation, type ObservedReplica } from './observation.ts'

/** How many failures of replicas a group survives. */
export interface Tolerance {
  /** How many more may fail now, whichever they are. */
  readonly failures: number
  /** How many may fail if all servers in `--peers` work, or all voters in a group without servers. */
  readonly planned: number
}

/** Undefined if the group has no leader. */
export function toleranceOf(observed: Observation): Tolerance | undefined {
  if (leaderReport(observed) === undefined) return undefined
  const voters = votersOf(observed)
  const spare = toleratedBy(voters.length) - missingVoters(observed).length
  const network = networkOf(observed)
  return {
    failures: Math.max(0, network.cuts.length === 0 ? spare : Math.min(spare, survivedBy(network))),
    planned: toleratedBy(plannedServers(observed).length || voters.length),
  }
}

function toleratedBy(voters: number): number {
  return Math.max(0, Math.floor((voters - 1) / 2))
}

function votersOf({ replicas }: Observation): readonly ObservedReplica[] {
  return replicas.filter(({ isLearner }) => !isLearner)
}

/** The voters that have not answered this tool, whose disk has stalled, or that the leader does not hear. */
function missingVoters(observed: Observation): readonly string[] {
  const silent = leaderReport(observed)?.silent ?? []
  return votersOf(observed)
    .filter(({ replica, report }) => !report || stalledMsOf(report) || silent.some((each) => each.replica === replica))
    .map(({ replica }) => replica)
}

/**
 * Tries every order of failures, of which a group of at most seven servers has few. The result is -1 if no server can
 * lead.
 */
function survivedBy(network: Network): number {
  if (!canLead(network)) return -1
  const running = network.servers.filter(({ isRunning }) => isRunning)
  const after = running.map((failed) =>
    survivedBy({
      ...network,
      servers: network.servers.map((server) => (server === failed ? { ...server, isRunning: false } : server)),
    }),
  )
  return 1 + Math.min(...after)
}

/** The names in the `--peers` of each server that reports them. The lists differ while an operator changes them. */
function peerLists({ replicas }: Observation): readonly (readonly string[])[] {
  return replicas.flatMap(({ report }) => {
    const server = report?.server
    return server ? [[server, ...server.peers].map(({ name }) => name).toSorted()] : []
  })
}

/** The shortest list counts, because the servers that a group is about to remove still have the longer one. */
function plannedServers(observed: Observation): readonly string[] {
  return peerLists(observed).toSorted((one, other) => one.length - other.length)[0] ?? []
}

/** Whether no server lists the server of this replica in `--peers` any more. */
export function isLeftOver(observed: Observation, replica: string): boolean {
  const names = peerLists(observed).flat()
  return names.length > 0 && !names.some((name) => hasName(replica, name))
}

/** The servers in `--peers` that have no vote. */
function serversWithoutVote(observed: Observation): readonly string[] {
  const voters = votersOf(observed)
  return plannedServers(observed).filter((name) => !voters.some(({ replica }) => hasName(replica, name)))
}

function adviseOnVotes(names: readonly string[]): string {
  return `Start ${list(names, 'and')}. If a running server gets no vote, its log and its /readyz say what it waits for.`
}

/** Says how many more failures the group survives, and what to do if that is fewer than planned. */
export function describeTolerance(observed: Observation): string | undefined {
  const tolerance = toleranceOf(observed)
  if (tolerance === undefined) return undefined
  const { failures, planned } = tolerance
  const survives = `The group survives ${failures === 0 ? 'no further failure' : count(failures, 'more failure')} of a replica`
  if (failures >= planned) return `${survives}.`
  return [`${survives}, but is planned to survive ${planned}.`, ...remedies(observed)].join(' ')
}

function remedies(observed: Observation): readonly string[] {
  const missing = missingVoters(observed)
  const leftOver = missing.filter((replica) => isLeftOver(observed, replica))
  const absent = missing.filter((replica) => !leftOver.includes(replica)).map((id) => givenName(observed, id))
  const voteless = serversWithoutVote(observed)
  // Without a list of peers, only an even number of votes suggests a replacement under a new name.
  const mayBeReplaced = plannedServers(observed).length === 0 && votersOf(observed).length % 2 === 0
  return [
    leftOver.map((replica) => `If ${replica} is gone permanently, run \`verdict group remove ${replica}\`.`),
    absent.length > 0 ? `Bring ${list(absent, 'and')} back.` : [],
    mayBeReplaced ? 'Remove a replica that has been replaced with `verdict group remove ID`.' : [],
    voteless.length > 0 ? adviseOnVotes(voteless) : [],
    networkOf(observed).cuts.length > 0 ? 'Repair the links between the servers.' : [],
  ].flat()
}

/** Servers in `--peers` without which the group is more fragile than planned, although all its voters may work. */
export function missingVotes(observed: Observation): readonly Finding[] {
  const { failures = 0, planned = 0 } = toleranceOf(observed) ?? {}
  const names = serversWithoutVote(observed)
  if (names.length === 0 || failures >= planned) return []
  return [
    {
      key: 'missing votes',
      level: 'wait',
      summary: `${list(names, 'and')} ${names.length === 1 ? 'is in --peers, but has' : 'are in --peers, but have'} no vote in the group.`,
      data: 'Safe.',
      blocked: `None, but the group survives fewer failures than the planned ${planned}.`,
      recovery: 'New servers get their votes once all servers in --peers have joined.',
      action: adviseOnVotes(names),
      manual: 'docs/operate/runbooks/replica-silent.md',
    },
  ]
}

/** Replicas that answer, but do not count for a majority, because they cannot write. */
export function stalledDisks(observed: Observation): readonly Finding[] {
  const hasMajority = 2 * missingVoters(observed).length < votersOf(observed).length
  return observed.replicas.flatMap(({ replica, report }): Finding | [] => {
    const sinceMs = report && stalledMsOf(report)
    if (sinceMs === undefined) return []
    const name = givenName(observed, replica)
    return {
      key: `stalled disk ${replica}`,
      level: 'act',
      summary: `The disk of ${name} has not finished a write for ${describeAge(sinceMs)}.`,
      sinceMs,
      data: 'Safe.',
      blocked: hasMajority ? 'A majority can still write.' : 'Transactions across several services cannot commit.',
      showsImpact: true,
      recovery: `Once its disk responds, ${name} catches up.`,
      action: `Check the volume of ${name} and the kernel log of its machine. Do not stop another replica meanwhile.`,
      manual: 'docs/operate/runbooks/replica-silent.md',
    }
  })
}
