import type { Effect } from './leader/effect.ts'
import type { Event } from './leader/event.ts'
import type { Message } from './leader/message.ts'
import type { RaftState } from './leader/state.ts'
import type { ConsensusName } from './log/entry.ts'

/**
 * An algorithm by which replicas agree on a log. Everything that a replica does results from steps, which update its
 * state in place. A step is deterministic: the same state and events always give the same next state and effects.
 *
 * Between the two halves of a step, the caller applies committed entries (`apply-committed.ts`). It decides how many,
 * because only the state machine shows what an entry costs.
 */
export interface Consensus {
  readonly name: ConsensusName
  /** The message kinds that belong to other algorithms. They are rejected as unknown. */
  readonly foreignKinds: ReadonlySet<Message['kind']>
  /**
   * Processes the events of one turn, in order, and advances the commit index.
   * @throws InvariantError if the state is inconsistent. The state must not be used afterwards.
   */
  readonly beginStep: (state: RaftState, events: readonly Event[]) => Effect[]
  /** Sends and writes what is due. It throws like `beginStep`. */
  readonly endStep: (state: RaftState) => readonly Effect[]
}
