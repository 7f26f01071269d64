import type { SeededRandom } from '@verdict/runtime/simulated'
import { bytesOf, isUpToDate, lastIndexOf, lastTermOf } from '../../src/core/leader/log.ts'
import { majorityOf } from '../../src/core/leader/quorum.ts'
import { membershipOf, type RaftState } from '../../src/core/leader/state.ts'
import { isInstalling } from '../../src/core/leader/state-image-receive.ts'
import type { ReplicaId } from '../../src/core/log/entry.ts'
import type { Group, Member } from './group.ts'
import { breakLink } from './links.ts'

/** Upper limit until a leader notices that it lost its majority, in shortest election time-outs, without a pause. */
const noticeTimeouts = 3
/** Upper limit until the others have elected a leader, in shortest election time-outs. */
const electionTimeouts = 60

/**
 * Breaks links for good, and stops replicas. As long as one replica reaches a majority that has no better logs, or
 * still has what this replica lacks, there must be a leader.
 * @throws Error when there is none.
 */
export async function checkBrokenLinks(group: Group): Promise<void> {
  const { simulation, config } = group
  const { timeoutMs, mayRest, settings } = config
  const restMs = mayRest ? (settings.maxRestMs ?? 0) : 0
  const random = simulation.random.fork('standoff')
  const broken = random.fork('hub').chance(0.3) ? await leaveHub(group, random) : breakLinks(group, random)
  const reaches = (one: ReplicaId, other: ReplicaId): boolean =>
    one === other || !(broken.has([one, other].join()) || broken.has([other, one].join()))
  const able = (): Member | undefined => group.running.find((member) => canLead(member, group, reaches))
  await simulation.run({ untilMs: simulation.nowMs + noticeTimeouts * timeoutMs + restMs })
  const untilMs = simulation.nowMs + electionTimeouts * timeoutMs
  while (!isLed(group) && able() !== undefined) {
    if (simulation.nowMs > untilMs) throw new Error(`There is no leader, though ${able()?.id} could`)
    await simulation.run({ untilMs: simulation.nowMs + timeoutMs })
  }
  simulation.network.heal()
  group.revive()
}

/** Breaks single links, and stops some replicas. Returns the broken directions. */
function breakLinks({ simulation, members }: Group, random: SeededRandom): ReadonlySet<string> {
  const broken = new Set<string>()
  const share = random.pick([0.1, 0.3, 0.6])
  const down = random.pick([0, 0.2, 0.4])
  for (const [index, { id, process }] of members.entries()) {
    for (const other of members.slice(index + 1)) {
      if (!random.chance(share)) continue
      for (const way of breakLink(simulation.network, id, other.id, random)) broken.add(way.join())
    }
    if (process.running && random.chance(down)) process.crash()
  }
  return broken
}

/**
 * Stops the leader, and leaves the others connected by way of one alone, which lacks the last entries. Returns the
 * broken directions.
 */
async function leaveHub(
  { simulation, members, running, config }: Group,
  random: SeededRandom,
): Promise<ReadonlySet<string>> {
  const leader = running.find(({ replica }) => replica?.state.role.kind === 'leader')
  const hub = random.pick(members.filter((member) => member !== leader))
  const broken = new Set<string>()
  const cut = (from: ReplicaId, to: ReplicaId): void => {
    simulation.network.cutOneWay(from, to)
    broken.add([from, to].join())
  }
  if (leader !== undefined) cut(leader.id, hub.id)
  await simulation.run({ untilMs: simulation.nowMs + config.timeoutMs / 2 })
  const others = members.filter((member) => member !== hub)
  for (const one of others) for (const other of others) if (one !== other) cut(one.id, other.id)
  leader?.process.crash()
  return broken
}

function isLed({ running }: Group): boolean {
  return running.some(({ replica }) => replica?.state.role.kind === 'leader' && replica.state.role.ready)
}

/**
 * Whether a majority is connected with this replica in both directions, and supports it or has the entries that it
 * lacks.
 */
function canLead(
  { id, replica }: Member,
  { running, consensus }: Group,
  reaches: (one: ReplicaId, other: ReplicaId) => boolean,
): boolean {
  if (replica === undefined || isInstalling(replica.state)) return false
  const { state } = replica
  const helps = (other: Member): boolean =>
    consensus === 'paxos'
      ? (other.store?.base.index ?? Infinity) <= state.commitIndex
      : other.replica !== undefined && (supports(other.replica.state, state) || canSend(other.replica.state, state))
  const { voters } = membershipOf(replica.state)
  const supporters = running.filter((other) => voters.includes(other.id) && reaches(id, other.id) && helps(other))
  return voters.includes(id) && supporters.length >= majorityOf(voters.length)
}

function supports({ log }: RaftState, { log: other }: RaftState): boolean {
  return isUpToDate(log, lastIndexOf(other), lastTermOf(other))
}

/** Whether one message has room for all entries that another replica may lack. */
function canSend({ log, settings }: RaftState, { commitIndex }: RaftState): boolean {
  return (
    log.baseIndex <= commitIndex && bytesOf(log.entries.slice(commitIndex - log.baseIndex)) <= settings.maxAppendBytes
  )
}
