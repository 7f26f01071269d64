/** A statement or a call of an attempt, described so that a retry can be compared with it. */
export interface Step<T> {
  /** A retry may skip an `other`, such as BEGIN or a library's look at the catalogue. */
  readonly kind: 'read' | 'write' | 'other'
  /** Names the statement or the route in messages, without its values. */
  readonly label: string
  readonly text: string
  /** The parameters, which are compared only for a read. */
  readonly values?: unknown
  /** Returns the parts of a result on which the callback's path may depend. Throws if the step has failed. */
  contentOf(result: T): unknown
}

/** Records a step, and calls `send` before it returns. */
export type RecordStep = <T>(step: Step<T>, send: () => Promise<T>) => Promise<T>

/** The `sql` of a branch whose statements can be compared. */
export interface RecordingSession {
  recordSteps(record: RecordStep): void
}
