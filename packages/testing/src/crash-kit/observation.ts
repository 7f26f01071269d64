import { describeError, type Outcome, type Reason, reasonCodes } from '@verdict/protocol'
import type { OperationRun } from './operation-run.ts'

/** Result of a call. */
export type CallOutcome =
  | { readonly kind: 'value'; readonly value: unknown }
  | { readonly kind: 'refused'; readonly reason: Reason }
  /** There was no reply in time. `waitsFor` is the statement without a reply, if there is one. */
  | { readonly kind: 'stuck'; readonly waitsFor: string | undefined }

/** What the kit observed at one crash point. */
export interface Observation {
  /** State of the data after the reset. */
  readonly before: unknown
  /** Runs of the operation in all processes, in order. */
  readonly runs: readonly OperationRun[]
  /** Whether the crash point was reached. */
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

/** The outcome of a call that has not returned in time. */
export function stuckIn(runs: readonly OperationRun[]): CallOutcome {
  const running = runs.findLast(({ end }) => end === undefined)
  return { kind: 'stuck', waitsFor: running?.statements.find(({ hasEnded }) => !hasEnded)?.text }
}

/** What the last attempt of a deferred call has returned or thrown, which no caller receives. */
export function deferredOutcome(runs: readonly OperationRun[]): CallOutcome | undefined {
  const { end, calls = [], attemptError } = runs.at(-1) ?? {}
  if (end === undefined) return undefined
  // A failed call aborts the attempt even if the operation has caught its error.
  const hasAborted = calls.length > 0 && attemptError !== undefined
  if (!end.failed && !hasAborted) return { kind: 'value', value: end.result }
  const message = describeError(end.failed ? end.result : attemptError)
  return { kind: 'refused', reason: { code: reasonCodes.operationFailed, message, retryable: false } }
}

/** Whether a call failed because another transaction holds a lock. */
export function wantedLock(called: CallOutcome): boolean {
  return called.kind === 'stuck' || (called.kind === 'refused' && called.reason.code === reasonCodes.lockTimeout)
}
