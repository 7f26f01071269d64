import { isVoter } from '../../src/core/log/membership.ts'
import { valuesBytes } from '../../src/core/log/state-image.ts'
import type { Group, Member } from './group.ts'
import { makeThin } from './links.ts'

/** Share of histories that end so, since each takes time. */
const share = 0.3
/**
 * Upper limit until the others have compacted the entries that the follower lacks, in shortest election time-outs. In
 * some histories they never do.
 */
const forgettingTimeouts = 30
/** How many times longer a state image may take than its bytes need on the link. */
const patience = 3
/** Size that a state soon has which has just begun: it grows while the state image is sent. */
const leastBytes = 8_192

/**
 * Restarts a follower whose next entries are compacted, while clients write. Its link is so slow that a chunk of the
 * state image takes longer than any usual pause. Returns whether this could be tried.
 * @throws SimulationError when the follower does not get the state image
 */
export async function joinOverThinLink(group: Group): Promise<boolean> {
  const { simulation, config } = group
  const { timeoutMs, settings } = config
  const random = simulation.random.fork('thin link')
  const { leader } = group
  const voters = group.running.filter(({ id }) => leader?.replica && isVoter(leader.replica.membership(), id))
  if (!random.chance(share) || leader === undefined || voters.length < 3) return false
  const follower = random.pick(voters.filter((voter) => voter !== leader))
  const { lastIndex = 0 } = follower.store ?? {}
  follower.process.crash()
  const isForgotten = (): boolean => baseOf(group.leader) > lastIndex
  const beganMs = simulation.nowMs
  let otherBytes = 0
  const count = simulation.network.intercept(({ subject, payload }) => {
    if (subject.endsWith(`.${follower.id}`)) otherBytes += payload.length
    return 'pass'
  })
  while (!isForgotten() && simulation.nowMs < beganMs + forgettingTimeouts * timeoutMs)
    await simulation.run({ untilMs: simulation.nowMs + timeoutMs })
  count()
  const values = group.leader?.store?.list('', Number.POSITIVE_INFINITY)
  if (!isForgotten() || values === undefined) {
    follower.process.start()
    return false
  }

  const bytes = Math.max(valuesBytes(values), leastBytes)
  const chunkBytes = Math.min(bytes, settings.maxAppendBytes ?? bytes)
  const bytesPerMs = (2 * chunkBytes) / (settings.snapshotPatienceMs ?? timeoutMs)
  // Each read of a client starts a leadership check, with messages to all followers.
  const widen = makeThin(
    simulation,
    follower.id,
    bytesPerMs + (2 * otherBytes) / Math.max(timeoutMs, simulation.nowMs - beganMs),
  )
  follower.process.start()
  // The leader may have in memory what its disk has forgotten: the follower then gets entries, and needs no state
  // image.
  const isServed = (): boolean => follower.retired || baseOf(follower) > lastIndex || lastIndexOf(follower) > lastIndex
  await simulation.runUntil(isServed, { withinMs: patience * (bytes / bytesPerMs) + 10 * timeoutMs })
  widen()
  return true
}

function baseOf(member: Member | undefined): number {
  return member?.store?.base.index ?? 0
}

function lastIndexOf(member: Member): number {
  return member.store?.lastIndex ?? 0
}
