import type { LogIndex } from '../log/entry.ts'
import type { RaftState } from './state.ts'

/**
 * A follower is catching up while it lacks entries that were committed longer ago than this. Newer entries may still be
 * in transit, or waiting for the disk.
 */
const maxLagMs = 1_000

/** Returns the index up to which this replica has both flushed and applied the log. */
export function ownIndexOf({ log, appliedIndex }: RaftState): LogIndex {
  return Math.min(log.durableIndex, appliedIndex) as LogIndex
}

/**
 * Measures the age of the entries that a follower has flushed and applied.
 * @param isCurrent whether the leader's commit index is up to date, which that of a new leader may not be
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

/** Advances `goalMs`, the time since `goalIndex` was the leader's commit index. */
export function waitForGoal({ role }: RaftState, elapsedMs: number): void {
  if (role.kind === 'follower') role.lag.goalMs += elapsedMs
}

/** Returns the leader's commit index while this follower is catching up, otherwise undefined. */
export function catchingUpTo({ role }: RaftState): LogIndex | undefined {
  if (role.kind !== 'follower' || role.leader === undefined) return undefined
  const { lag } = role
  return Math.max(lag.ms, lag.goalMs) >= maxLagMs ? lag.leaderCommitIndex : undefined
}
