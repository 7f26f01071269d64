import { z } from 'zod'
import { maxIdsPerMessage, maxTextLength } from '../model/limits.ts'
import type { GroupId } from '../model/names.ts'
import { decodePayload, type Payload } from '../model/payload.ts'
import { ProtocolError } from '../model/protocol-error.ts'
import { boundedText, label, listOf, objectOf } from '../model/schema.ts'
import type { CallKey } from './deferred-call.ts'

/** The operation by which an operator lists the deferred calls of a participant, and has them tried again. No operation of a service can have this name. */
export const callsOperation = '(calls)'

/** Deferred calls that are to be tried again: these, all that wait or have failed, all that have failed, or all that other groups have deferred. */
export type RetriedCalls = readonly CallKey[] | 'all' | 'failed' | 'foreign'

/** The input of `callsOperation`. Without `retry` nothing changes. */
export interface CallsRequest {
  readonly retry?: RetriedCalls
  /** The call that is shown. */
  readonly show?: CallKey
}

/** What an operator decides of a call that is not done (rule R34). */
export interface CallEnd {
  /**
   * `stopped`: the call is no longer retried, as if it had failed. Only a call in that state can be ended. `undone`: its compensation starts, as if its
   * operation had refused. `discarded`: the call is dropped without compensation.
   */
  readonly how: 'stopped' | 'undone' | 'discarded'
  readonly by: string
  readonly because: string
}

/** A deferred call that is not done. */
export interface ListedCall {
  readonly key: CallKey
  /** With the participant before it, if that is another one: `mailer.send`. */
  readonly operation: string
  readonly state: 'waiting' | 'failed'
  /** How often it was tried since it was deferred, or since an operator had it tried again. */
  readonly tries: number
  /** When it is tried next. */
  readonly due: Date
  /** The group whose transaction has deferred it. */
  readonly group: GroupId
  /** Why the last try failed. */
  readonly reason?: string
}

/** A deferred call that has a row: it is not done, or was discarded. */
export interface ShownCall extends Omit<ListedCall, 'state'> {
  readonly state: ListedCall['state'] | 'discarded'
  /** Whether its last try began and has no end yet. */
  readonly isBegun: boolean
  /** The operations that undo it. */
  readonly undo: readonly string[]
  /** Of an undo: why the operation that it undoes was refused. */
  readonly refusal?: string
  /** The trace of the transaction that has deferred the call. */
  readonly traceparent?: string
}

/** The deferred calls of a participant that are not done. */
export interface CallReport {
  readonly waiting: number
  readonly failed: number
  /** How many of them other groups have deferred. An instance makes them only once it has received something from that group. */
  readonly foreign: number
  /** Some of the calls: those that have failed first, then the ones that are due first. */
  readonly calls: readonly ListedCall[]
  /** How many calls are tried again, if that was requested. */
  readonly retried?: number
  /** The call that was to be shown. Absent if there is none. */
  readonly shown?: ShownCall
}

/** Limit on the calls in one report. With their reasons they fit into one payload. */
export const maxReportedCalls = 50

/** Characters of a reason in a report. */
export const maxReportedReason = 200

export const callKey: z.ZodType<CallKey> = boundedText(1, 200) as unknown as z.ZodType<CallKey>

export const callEnd: z.ZodType<CallEnd> = objectOf<CallEnd>()({
  how: z.enum(['stopped', 'undone', 'discarded']),
  by: label(),
  because: boundedText(1, maxTextLength),
})

const callsRequest: z.ZodType<CallsRequest> = objectOf<CallsRequest>()({
  retry: z.exactOptional(z.union([z.enum(['all', 'failed', 'foreign']), listOf(callKey, 1, maxIdsPerMessage)])),
  show: z.exactOptional(callKey),
}).strict()

/** @throws ProtocolError `bad-payload` */
export function decodeCallsRequest(args: Payload): CallsRequest {
  const read = callsRequest.safeParse(decodePayload(args, 'A request for deferred calls'))
  if (read.success) return read.data
  throw new ProtocolError(
    'bad-payload',
    `The request for deferred calls cannot be read: ${z.prettifyError(read.error)}`,
  )
}
