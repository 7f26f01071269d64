import type { Consensus } from '../src/core/consensus.ts'
import { applyCommitted } from '../src/core/leader/apply-committed.ts'
import type { Effect } from '../src/core/leader/effect.ts'
import type { Event } from '../src/core/leader/event.ts'
import type { RaftState } from '../src/core/leader/state.ts'

/** Runs one whole step of a core, in which all committed entries are applied. */
export function step(consensus: Consensus, state: RaftState, events: readonly Event[]): readonly Effect[] {
  const effects = consensus.beginStep(state, events)
  applyCommitted(state, effects)
  return [...effects, ...consensus.endStep(state)]
}
