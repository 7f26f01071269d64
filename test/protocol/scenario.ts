import type { IdKind, ParticipantName } from '@verdict/protocol'
import type { Behavior } from './participant-state.ts'
import type { Plan } from './run.ts'

/**
 * Limits on the faults, which may happen at any moment. Messages are lost, duplicated, delayed and reordered without
 * any limit. The death of a leader or a client therefore needs no separate fault: it is the same as losing all its
 * messages.
 */
export interface Faults {
  /** Another replica leads; the one before goes on acting, with what it had applied and what it remembers. */
  readonly elections: number
  /** An instance is gone, another one starts. */
  readonly instanceCrashes: number
  /** A database loses a branch that it has prepared: what no protocol repairs, and this one has to notice. */
  readonly lostBranches: number
}

/** A world small enough that every state of it is visited. */
export interface Scenario {
  readonly name: string
  /** What happens in it that does not happen elsewhere. */
  readonly shows: string
  /** Labels that some of its states must have, because the search would otherwise prove nothing. */
  readonly reaches: readonly string[]
  readonly mark: IdKind
  readonly participants: readonly (Behavior & { readonly name: ParticipantName; readonly instances: number })[]
  /** The runs of the one transaction: several with a kept id. */
  readonly runs: readonly Plan[]
  readonly faults: Faults
  /** Begins when every call was answered and the commit is about to be requested. */
  readonly isCalled: boolean
  /** A leader that is deposed goes on acting; else it is gone, with all that it remembered. */
  readonly deposedActs: boolean
  /** A leader may not learn what became of its proposal, and drops its work. */
  readonly mayStayUndecided: boolean
  /** Messages are sent again to other addresses. */
  readonly resends: boolean
  /** Nothing in it is a reason to abort, so every run that ends must have committed. */
  readonly mustCommit?: true
  /**
   * Whether every state must be able to reach, without further faults, a state in which nothing is in doubt or
   * unsettled. `without its clients`: even if no further message of a client arrives (rule R6).
   */
  readonly mustEnd: 'never' | 'with its clients' | 'without its clients'
}
