import { z } from 'zod'
import { type Operation, operation } from '../model/branch-list.ts'
import { describeValue } from '../model/describe-value.ts'
import { type OwnerName, type ParticipantName, participant } from '../model/names.ts'
import { decodePayload, encodePayload, type Payload } from '../model/payload.ts'
import { ProtocolError } from '../model/protocol-error.ts'
import { type Reason, reason } from '../model/reason.ts'
import { listOf, objectOf } from '../model/schema.ts'

/** A call that is planned, and made later or never: `verdict.call('orders').cancel({ id })`. */
export interface PlannedOperation {
  readonly participant: ParticipantName
  readonly operation: Operation
}

/** What a deferred call has beside its input. Stores keep it as bytes. */
export interface UndoNote {
  /** The undo of the call: these take its place if its operation refuses for good (rule R30). */
  readonly calls?: readonly PlannedOperation[]
  /** Of a call that is an undo itself: why the operation that it undoes was refused. */
  readonly refusal?: Reason
}

/** Calls of one undo. More work is a call that defers others. */
const maxUndoCalls = 16

/** Characters of a refusal that an undo is given. With the largest input it still fits into one payload. */
const maxRefusalLength = 300

const planned: z.ZodType<PlannedOperation> = objectOf<PlannedOperation>()({ participant, operation })

const undoNote: z.ZodType<UndoNote> = objectOf<UndoNote>()({
  calls: z.exactOptional(listOf(planned, 1, maxUndoCalls)),
  refusal: z.exactOptional(reason),
}).strict() // a field of a later release must not be dropped: the call would be undone in another way than its caller asked for

/** What is wrong with the undo that a program gives. Undefined if nothing is. */
export function faultInUndo(given: unknown): string | undefined {
  const calls: readonly unknown[] = Array.isArray(given) ? given : [given]
  const expected = `expected planned calls, such as verdict.call('orders').cancel({ id })`
  if (calls.length === 0 || calls.length > maxUndoCalls)
    return `otherwise has ${calls.length} calls: expected 1 to ${maxUndoCalls} (not configurable).`
  const wrong = calls.findIndex((call) => !planned.safeParse(call).success)
  return wrong < 0 ? undefined : `otherwise is ${describeValue(calls[wrong])}: ${expected}.`
}

/** @throws ProtocolError `payload-too-large` */
export function encodeUndo(given: PlannedOperation | readonly PlannedOperation[]): Payload {
  const calls = 'participant' in given ? [given] : given
  const copies = calls.map(({ participant, operation: { name, args } }) => ({ participant, operation: { name, args } }))
  return encodePayload({ calls: copies }, 'The compensation of a deferred call')
}

/** @param by the participant that has refused. A name in the reason itself proves nothing. */
export function encodeRefusal({ code, message, retryable }: Reason, by: ParticipantName | OwnerName): Payload {
  const refusal = { code, message: message.slice(0, maxRefusalLength).toWellFormed(), retryable, participant: by }
  return encodePayload({ refusal }, 'The refusal of a deferred call')
}

/** @throws ProtocolError `bad-payload` for anything but an undo that this release knows */
export function decodeUndoNote(bytes: Payload | undefined): UndoNote {
  if (bytes === undefined) return {}
  const read = undoNote.safeParse(decodePayload(bytes, 'The compensation of a deferred call'))
  if (read.success) return read.data
  throw new ProtocolError(
    'bad-payload',
    `The compensation of a deferred call cannot be read: ${z.prettifyError(read.error)}`,
  )
}

/** Bytes of a call that count against the limits of its input. */
export function bytesOfCall({ input, undo }: { readonly input: Payload; readonly undo?: Payload }): number {
  return input.length + (undo?.length ?? 0)
}
