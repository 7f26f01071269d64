import type { LogIndex } from '../log/entry.ts'
import { lastIndexOf } from './log.ts'
import type { CatchUp, Progress, RaftState } from './state.ts'

/**
 * The least part of its lag that a follower must make up to count as progressing. With less the leader would keep the log for days; with
 * this a follower that is 100,000 entries behind is waited for at most 145 times `catchUpPatienceMs`.
 */
const leastGain = 1 / 16

export function startCatchUp({ log }: RaftState, { matchIndex }: Progress): CatchUp {
  return { behind: lastIndexOf(log) - matchIndex, sinceGainMs: 0 }
}

/**
 * Advances the time since each follower last progressed, and gives up those for which `catchUpPatienceMs` is over: they have caught up, are
 * silent, or are too slow for the load. So the retained log exceeds that at the end of the state image by at most the load of that time.
 */
export function waitForCatchUps(state: RaftState, elapsedMs: number): void {
  if (state.role.kind !== 'leader') return
  for (const progress of state.role.followers.values()) {
    const { catchUp } = progress
    if (catchUp === undefined) continue
    const behind = lastIndexOf(state.log) - progress.matchIndex
    catchUp.sinceGainMs += elapsedMs
    if (behind < catchUp.behind * (1 - leastGain)) {
      catchUp.behind = behind
      catchUp.sinceGainMs = 0
    } else if (catchUp.sinceGainMs >= state.settings.catchUpPatienceMs) progress.catchUp = undefined
  }
}

/** Followers that catch up need the log after this index. */
export function neededIndexOf({ role }: RaftState): LogIndex | undefined {
  if (role.kind !== 'leader') return undefined
  let needed: LogIndex | undefined
  for (const { catchUp, matchIndex } of role.followers.values()) {
    if (catchUp !== undefined && (needed === undefined || matchIndex < needed)) needed = matchIndex
  }
  return needed
}
