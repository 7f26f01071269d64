import { plus } from '../log/entry.ts'
import type { Effect } from './effect.ts'
import { slice, trim } from './log.ts'
import type { RaftState } from './state.ts'
import { isInstalling } from './state-image-receive.ts'

/**
 * Emits committed entries for the state machine, each once and in order (Raft paper, section 5.3). A leader becomes
 * ready once it has applied everything that earlier leaders may have committed.
 */
export function applyCommitted(state: RaftState, effects: Effect[]): void {
  const { log, role, commitIndex, appliedIndex, settings } = state
  if (commitIndex > appliedIndex && !isInstalling(state)) {
    const entries = slice(log, plus(appliedIndex, 1), commitIndex - appliedIndex, Number.POSITIVE_INFINITY)
    effects.push({ kind: 'apply', entries })
    state.appliedIndex = commitIndex
    trim(log, commitIndex, settings.entriesInMemory, settings.bytesInMemory)
  }
  if (role.kind !== 'leader' || role.ready || state.appliedIndex < role.noopIndex) return
  role.ready = true
  effects.push({ kind: 'notice', event: { kind: 'becameLeader', term: role.term } })
}
