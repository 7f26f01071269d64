import type { Operation } from '@verdict/protocol'

/** A statement or a call of an attempt, described so that a retry can be compared with it. */
export interface Step<T> {
  /** A `read` certainly does not write. Any other step may, but a retry may skip an `other` without a warning. */
  readonly kind: 'read' | 'write' | 'other'
  /** Names the statement or the route in messages, without its values. */
  readonly label: string
  readonly text: string
  /** The parameters of a read. */
  readonly values?: unknown
  /**
   * Returns the rows of a result, and throws if the step has failed. Unless the step is a read, they follow its row
   * count or its status.
   */
  contentOf(result: T): readonly unknown[]
  /** Sends a read again in a later attempt. Returns undefined if that is impossible, or may have an effect. */
  repeat?(sender: StepSender): Promise<unknown> | undefined
}

/** The ways in which a read can be sent to one participant at this moment. */
export interface StepSender {
  /** Runs a statement in the form that the session itself has recorded. */
  readonly statement?: ((statement: object) => Promise<unknown> | undefined) | undefined
  readonly call?: ((operation: Operation) => Promise<unknown>) | undefined
}

/**
 * Records a step, and calls `send` before it returns. If the step may write, reads that the retry has skipped are first
 * sent through `sender`, which must keep their order.
 */
export type RecordStep = <T>(step: Step<T>, send: () => Promise<T>, sender: StepSender) => Promise<T>

/** The `sql` of a branch whose statements can be compared. */
export interface RecordingSession {
  recordSteps(record: RecordStep): void
  /** Implements `StepSender.statement` after the callback has ended. */
  repeatRead(statement: object): Promise<unknown> | undefined
}
