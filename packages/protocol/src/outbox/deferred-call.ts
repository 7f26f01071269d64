import { hash } from 'node:crypto'
import { z } from 'zod'
import type { Operation } from '../model/branch-list.ts'
import type { TransactionId } from '../model/id.ts'
import { maxDeferredCalls, maxDelayMs, maxPayloadBytes } from '../model/limits.ts'
import type { ParticipantName } from '../model/names.ts'
import { decodePayload, encodePayload, type Payload, payload } from '../model/payload.ts'
import { ProtocolError } from '../model/protocol-error.ts'
import { label, listOf, objectOf, wholeNumber } from '../model/schema.ts'
import { bytesOfCall } from './undo.ts'

/**
 * Names a deferred call: the id of its transaction, a dot, and the number of the call in it, or a hash if an operation
 * has deferred it. It is the same at each try, so other systems can recognise a repeated request by it.
 */
export type CallKey = string & { readonly __brand: 'CallKey' }

/**
 * A deferred call: a participant stores it as part of its branch, and makes it once the transaction is committed (rule
 * R29).
 */
export interface DeferredCall {
  /** 1 for the first deferred call of the transaction, then 2, 3, … */
  readonly n: number
  readonly operation: string
  readonly input: Payload
  /** The call waits until this time. */
  readonly at?: Date
  /** The call waits for so long after its participant has stored it. */
  readonly delayMs?: number
  /** Its undo, as an encoded `UndoNote`. */
  readonly undo?: Payload
  /** Its own label. Without one, it has that of its transaction. */
  readonly about?: string
}

/** A deferred call and the participant that it calls, before the calls of the transaction are numbered. */
export interface DeferredTo {
  readonly participant: ParticipantName
  readonly call: Omit<DeferredCall, 'n'>
}

/**
 * The operation by which a participant stores deferred calls in its branch. No operation of a service can have this
 * name.
 */
export const deferOperation = '(defer)'

/** Bytes that a call takes in a message besides its input. */
const frameBytes = 512

const deferredCall: z.ZodType<DeferredCall> = objectOf<Omit<DeferredCall, 'about'>>()({
  n: wholeNumber(1, maxDeferredCalls),
  operation: label(),
  input: payload,
  at: z.exactOptional(z.date()),
  delayMs: z.exactOptional(wholeNumber(0, maxDelayMs)),
  undo: z.exactOptional(payload),
}).strict() // if a field of a later release were dropped, the call would not be made as its caller requested

const deferredCalls = listOf(deferredCall, 1, maxDeferredCalls)

export function callKey(id: TransactionId, n: number): CallKey {
  return `${id}.${n}` as CallKey
}

/**
 * The key of a call that an operation has deferred. It is the same in each copy of a one-shot and at each try, and no
 * other call has it.
 * @param id the transaction that all of it began with
 * @param by the participant of the operation or, if that is a deferred call itself, its key
 * @param n 1 for the first call that was deferred there, then 2, 3, …
 */
export function deferredCallKey(id: TransactionId, by: ParticipantName | CallKey, n: number): CallKey {
  return `${id}.${hash('sha256', `${by} ${n}`, 'base64url').slice(0, 20)}` as CallKey
}

/**
 * The key of the nth call of an undo. It is the same whichever try was refused, and no call that the operation defers
 * has it.
 */
export function undoKey(key: CallKey, n: number): CallKey {
  return deferredCallKey(transactionOfCall(key), `undo ${key}` as CallKey, n)
}

/** The transaction that has deferred the call. For one that a deferred call has deferred, that of the first one. */
export function transactionOfCall(key: CallKey): TransactionId {
  return key.slice(0, key.indexOf('.')) as TransactionId
}

/**
 * An operation that may carry deferred calls. Their labels are not in its arguments, where a release without labels
 * would refuse them.
 */
export interface DeferringOperation extends Operation {
  /** The own label of each call, or null. Absent if no call has one. */
  readonly labels?: readonly (string | null)[]
}

/** The operations that carry these calls to a participant: several, if one payload cannot hold them. */
export function encodeDeferredCalls(calls: readonly DeferredCall[]): readonly DeferringOperation[] {
  return partsThatFit(calls, frameBytes).map((part) => ({
    name: deferOperation,
    args: encodePayload(
      part.map(({ about: _about, ...call }) => call),
      'Deferred calls',
    ),
    ...(part.some(({ about }) => about !== undefined) && { labels: part.map(({ about }) => about ?? null) }),
  }))
}

/**
 * Splits calls into lists that each fit into one payload.
 * @param frameBytes what a call takes besides its input and its undo
 */
export function partsThatFit<Call extends { readonly input: Payload; readonly undo?: Payload }>(
  calls: readonly Call[],
  frameBytes: number,
): readonly (readonly Call[])[] {
  const parts: Call[][] = []
  let room = 0
  for (const call of calls) {
    const bytes = bytesOfCall(call) + frameBytes
    const last = parts.at(-1)
    if (last === undefined || bytes > room) {
      parts.push([call])
      room = maxPayloadBytes - frameBytes
    } else last.push(call)
    room -= bytes
  }
  return parts
}

/** @throws ProtocolError `bad-payload` for anything but deferred calls that this release knows */
export function decodeDeferredCalls(args: Payload, labels: DeferringOperation['labels'] = []): readonly DeferredCall[] {
  const read = deferredCalls.safeParse(decodePayload(args, 'Deferred calls'))
  if (read.success) return read.data.map((call, at) => (labels[at] ? { ...call, about: labels[at] } : call))
  throw new ProtocolError('bad-payload', `The deferred calls cannot be read: ${z.prettifyError(read.error)}`)
}
