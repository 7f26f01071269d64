import type { LogIndex } from '../log/entry.ts'
import type { RaftState } from './state.ts'

/** A follower is catching up while it lacks entries that were committed more than this time ago. Newer ones may be on their way, or wait for the disk. */
const maxLagMs = 1_000

/** Up to here this replica has the log on disk, and applied. */
export function ownIndexOf({ log, appliedIndex }: RaftState): LogIndex {
  return Math.min(log.durableIndex, appliedIndex) as LogIndex
}

/**
 * Measures how old the entries are that a follower has on disk and applied.
 * @param isCurrent whether the leader's commit index is a present one: that of a new leader may be old
 */
export function measureLag(state: RaftState, isCurrent: boolean): void {
  const { role } = state
  if (role.kind !== 'follower' || role.leader === undefined) return
  const { lag } = role
  const ownIndex = ownIndexOf(state)
  if (ownIndex < lag.goalIndex || !isCurrent) return
  lag.ms = ownIndex < lag.leaderCommitIndex ? lag.goalMs : 0
  lag.goalIndex = lag.leaderCommitIndex
  lag.goalMs = 0
}

/** Advances the time since the goal was the highest commit index. */
export function waitForGoal({ role }: RaftState, elapsedMs: number): void {
  if (role.kind === 'follower') role.lag.goalMs += elapsedMs
}

/** Returns the leader's commit index while this follower is catching up, otherwise undefined. */
export function catchingUpTo({ role }: RaftState): LogIndex | undefined {
  if (role.kind !== 'follower' || role.leader === undefined) return undefined
  const { lag } = role
  return Math.max(lag.ms, lag.goalMs) >= maxLagMs ? lag.leaderCommitIndex : undefined
}
