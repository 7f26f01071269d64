import type { GroupId, ParticipantName, Reason } from '@verdict/protocol'

// Plain data about deferred calls and schedules, which the outbox shares with the resources and with telemetry.

/** The new state of a deferred call after an unsuccessful attempt. */
export type CallState =
  | { readonly state: 'waiting'; readonly pauseMs: number; readonly reason: Reason }
  /**
   * The call is not retried until an operator retries it. `isStopped`: an operator stopped it, which does not count as
   * an attempt.
   */
  | { readonly state: 'failed'; readonly reason: Reason; readonly isStopped?: true }
  /** The call never runs. The reason records which operator discarded it, and why. */
  | { readonly state: 'discarded'; readonly reason: Reason }

/** The due calls that a poll of the outbox has found. */
export interface DueCalls {
  /** The number of calls that may run concurrently with other calls, at most `maxFound`. */
  readonly count: number
  /** Whether the last attempt of some call started but never finished. That call may have crashed its process. */
  readonly hasInterrupted: boolean
  /** Whether the store has no deferred call of the participant at all, due or not. */
  readonly isEmpty: boolean
}

/** Metrics about deferred calls that need an operator's attention. */
export interface CallBacklog {
  /** The number of calls that have failed permanently. Counting may stop at the limit of the poll. */
  readonly failed: number
  /**
   * How long the oldest call that no instance is running has been due, in ms, or 0 if there is none. Calls to
   * operations that this instance lacks are included.
   */
  readonly dueForMs: number
}

/** A participant to which stored deferred calls must be forwarded, with the group whose transactions deferred them. */
export interface Destination {
  readonly called: ParticipantName
  readonly group: GroupId
}

/** A `Destination` that was found in the outbox, with the time for which its calls have been due. */
export interface FoundDestination extends Destination {
  /** How long its first call has been due, in ms. */
  readonly dueForMs: number
}

/** How a try ended. */
export type TryResult =
  | { readonly kind: 'done' }
  /** The service refused the call for good: another try would do the same. With `hasUndo` its undo takes its place. */
  | { readonly kind: 'refused'; readonly reason: Reason; readonly hasUndo?: boolean }
  | { readonly kind: 'failed'; readonly reason: Reason }

/** What a store keeps of a schedule. */
export interface ScheduleRow {
  /** The text of the instance that has looked last. */
  readonly text: string
  /** The last time that was done, by the wall clock. It only grows. A new text counts from here, too. */
  readonly lastMs: number
}
