import type { Outcome } from '@verdict/protocol'
import type { OperationRun } from './operation-run.ts'
import type { CallOutcome } from './test-environment.ts'

/** What the kit observed at one crash point. */
export interface Observation {
  /** Runs of the operation in all processes, in order. */
  readonly runs: readonly OperationRun[]
  /** Whether the crash point was reached: a call that only reads has no outcome to crash on. */
  readonly isReached: boolean
  /** States of the data before there was an outcome. */
  readonly early: readonly unknown[]
  /** `none` if nothing was decided, so that no effect may remain. */
  readonly outcome: Outcome | 'none'
  /** State of the data at the end. */
  readonly state: unknown
  /** Result that the caller got; undefined if it got none. */
  readonly called: CallOutcome | undefined
  /**
   * Result and state of a second run that was committed on the same initial data, or of the second of two concurrent
   * runs.
   */
  readonly again: { readonly called: CallOutcome; readonly state: unknown } | undefined
  /** Whether another run timed out waiting for a lock at the end. */
  readonly isLocked: boolean
}
