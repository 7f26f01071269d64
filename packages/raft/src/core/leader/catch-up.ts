import type { LogIndex } from '../log/entry.ts'
import { lastIndexOf } from './log.ts'
import type { CatchUp, Progress, RaftState } from './state.ts'

/**
 * The minimum fraction of its lag that a follower must make up to count as progressing. With a smaller fraction, the
 * leader could retain the log for days. With this one, the leader waits at most 145 times `catchUpPatienceMs` for a
 * follower that is 100,000 entries behind.
 */
const minGain = 1 / 16

export function startCatchUp({ log }: RaftState, { matchIndex }: Progress): CatchUp {
  return { behind: lastIndexOf(log) - matchIndex, sinceGainMs: 0 }
}

/**
 * Advances the time since each follower last progressed, and stops waiting for those that have not progressed for
 * `catchUpPatienceMs`. Such a follower has caught up, is silent, or is too slow for the load. So the retained log grows
 * by at most the entries of that period beyond its size at the end of the state image.
 */
export function waitForCatchUps(state: RaftState, elapsedMs: number): void {
  if (state.role.kind !== 'leader') return
  for (const progress of state.role.followers.values()) {
    const { catchUp } = progress
    if (catchUp === undefined) continue
    const behind = lastIndexOf(state.log) - progress.matchIndex
    catchUp.sinceGainMs += elapsedMs
    if (behind < catchUp.behind * (1 - minGain)) {
      catchUp.behind = behind
      catchUp.sinceGainMs = 0
    } else if (catchUp.sinceGainMs >= state.settings.catchUpPatienceMs) progress.catchUp = undefined
  }
}

/** Returns the index after which the log is still needed by followers that are catching up. */
export function neededIndexOf({ role }: RaftState): LogIndex | undefined {
  if (role.kind !== 'leader') return undefined
  let needed: LogIndex | undefined
  for (const { catchUp, matchIndex } of role.followers.values()) {
    if (catchUp !== undefined && (needed === undefined || matchIndex < needed)) needed = matchIndex
  }
  return needed
}
