import type { Effect } from './leader/effect.ts'
import type { Event } from './leader/event.ts'
import type { Message } from './leader/message.ts'
import type { RaftState } from './leader/state.ts'
import type { ConsensusName } from './log/entry.ts'

/** An algorithm by which replicas agree on a log. Everything that a replica does results from calls to `step`. */
export interface Consensus {
  readonly name: ConsensusName
  /** The message kinds that belong to other algorithms. They are rejected as unknown. */
  readonly foreignKinds: ReadonlySet<Message['kind']>
  /**
   * Updates a replica's state in place with the events of one turn, in order. It is deterministic: the same state and
   * events always give the same next state and effects.
   * @throws InvariantError if the state is inconsistent. The state must not be used afterwards.
   */
  readonly step: (state: RaftState, events: readonly Event[]) => readonly Effect[]
}
