import type { CallKey, ParticipantName, Payload, TraceContext } from '@verdict/protocol'

/** A deferred call to be stored. The store writes it together with the journal row of the branch (rule R29). */
export interface NewCall {
  readonly key: CallKey
  readonly operation: string
  readonly input: Payload
  /** The earliest time at which an instance may run the call. */
  readonly at?: Date
  /** The delay before an instance may run the call, in ms. */
  readonly delayMs?: number
  /**
   * How long the call is hidden from other instances, in ms, so that the instance that stores it can run it
   * immediately.
   */
  readonly leaseMs?: number
  /**
   * The participant that runs the call, if it is not the one that stores it. Such a call is forwarded immediately, and
   * any delay passes at the called participant.
   * @default the participant of the branch
   */
  readonly called?: ParticipantName
  /**
   * The trace of the transaction that deferred the call, if another transaction forwarded it.
   * @default the trace of the branch
   */
  readonly trace?: TraceContext
  /**
   * An encoded `UndoNote`, which the store saves unchanged. It holds the compensation of this call or, if this call is
   * a compensation, the refusal that triggered it.
   */
  readonly undo?: Payload
}
