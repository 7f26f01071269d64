import { type Entry, type LogIndex, plus } from '../log/entry.ts'
import type { Effect } from './effect.ts'
import { slice, trim } from './log.ts'
import type { RaftState } from './state.ts'
import { isInstalling } from './state-image-receive.ts'

/** Returns the number of committed entries that can be applied now. */
export function backlogOf(state: RaftState): number {
  return isInstalling(state) ? 0 : state.commitIndex - state.appliedIndex
}

/** Returns the next committed entries for the state machine, in order (Raft paper, section 5.3). */
export function nextToApply(state: RaftState, maxEntries: number): readonly Entry[] {
  const count = Math.min(backlogOf(state), maxEntries)
  return slice(state.log, plus(state.appliedIndex, 1), count, Number.POSITIVE_INFINITY)
}

/**
 * Records that the entries up to `index` are applied. If committed entries remain, the changes so far are written,
 * which makes room for more. So a replica with a backlog always has a write in progress, which delays a shutdown.
 */
export function markApplied(state: RaftState, index: LogIndex): void {
  const { log, settings } = state
  state.appliedIndex = index
  trim(log, index, settings.entriesInMemory, settings.bytesInMemory)
  if (backlogOf(state) > 0) state.isFullWriteDue = true
}

/** Emits all committed entries for the state machine, each once. */
export function applyCommitted(state: RaftState, effects: Effect[]): void {
  if (backlogOf(state) === 0) return
  effects.push({ kind: 'apply', entries: nextToApply(state, Number.POSITIVE_INFINITY) })
  markApplied(state, state.commitIndex)
}

/** Makes a leader ready once it has applied everything that earlier leaders may have committed. */
export function becomeReady(state: RaftState, effects: Effect[]): void {
  const { role } = state
  if (role.kind !== 'leader' || role.ready || state.appliedIndex < role.noopIndex) return
  role.ready = true
  effects.push({ kind: 'notice', event: { kind: 'becameLeader', term: role.term } })
}
