import { type LogIndex, plus } from '../log/entry.ts'
import type { Progress } from './state.ts'

export function createProgress(lastIndex: LogIndex): Progress {
  return {
    matchIndex: 0 as LogIndex,
    matchOrder: 0,
    nextIndex: plus(lastIndex, 1),
    mode: 'probe',
    inFlight: [],
    loading: false,
    silentMs: 0,
    restMs: 0,
    round: 0,
    outgoing: undefined,
    catchUp: undefined,
    pages: undefined,
    votes: false,
    leavingMs: undefined,
  }
}

/** Whether another append may be sent now. */
export function hasRoom(progress: Progress, maxInFlight: number): boolean {
  if (progress.loading || progress.mode === 'state-image') return false
  return progress.inFlight.length < (progress.mode === 'probe' || progress.pages !== undefined ? 1 : maxInFlight)
}

/** Returns the last index that the follower should have by now, if no message was lost. */
export function sentIndexOf(progress: Progress): LogIndex {
  return progress.mode === 'replicate' ? plus(progress.nextIndex, -1) : progress.matchIndex
}

/** Records an append up to `lastIndex`. While probing, `nextIndex` stays until an append matches. */
export function sent(progress: Progress, lastIndex: LogIndex): void {
  progress.inFlight.push(lastIndex)
  if (progress.mode === 'replicate') progress.nextIndex = plus(lastIndex, 1)
}

/** Records what the follower has received of this leader's log, and what is on its disk. */
export function acknowledged(progress: Progress, receivedIndex: LogIndex, matchIndex: LogIndex): void {
  if (matchIndex > progress.matchIndex) progress.matchIndex = matchIndex
  if (progress.mode === 'probe' && receivedIndex >= plus(progress.nextIndex, -1)) {
    progress.mode = 'replicate'
    progress.nextIndex = plus(receivedIndex, 1)
    // A heartbeat reply can end the probing even though the probe itself was lost. That probe must then stop counting
    // as in flight.
    progress.inFlight = progress.inFlight.filter((lastIndex) => lastIndex <= receivedIndex)
  }
  if (progress.nextIndex <= progress.matchIndex) progress.nextIndex = plus(progress.matchIndex, 1)
  progress.inFlight = progress.inFlight.filter((lastIndex) => lastIndex > progress.matchIndex)
}

/**
 * Records that the follower refused the entries after `prevIndex`. `nextIndex` is the leader's next guess. Stale
 * refusals are ignored, and so are refusals of entries that the follower has acknowledged.
 */
export function refused(progress: Progress, prevIndex: LogIndex, nextIndex: LogIndex): void {
  const { mode, matchIndex } = progress
  const isOld = prevIndex <= matchIndex || (mode === 'probe' && prevIndex !== plus(progress.nextIndex, -1))
  if (mode !== 'state-image' && !isOld) probeFrom(progress, nextIndex)
}

/**
 * Returns to probing, because messages may have been lost. It starts at `nextIndex`, but never at an entry that the
 * follower is known to have.
 */
export function probeFrom(progress: Progress, nextIndex: LogIndex): void {
  progress.mode = 'probe'
  progress.nextIndex = Math.max(nextIndex, progress.matchIndex + 1) as LogIndex
  progress.inFlight = []
}
