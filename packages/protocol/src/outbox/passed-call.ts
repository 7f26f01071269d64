import { z } from 'zod'
import { parseId, type TransactionId } from '../model/id.ts'
import type { OwnerName } from '../model/names.ts'
import { decodePayload, type Payload, payload } from '../model/payload.ts'
import { ProtocolError } from '../model/protocol-error.ts'
import { label, listOf, matching, objectOf } from '../model/schema.ts'
import type { TraceContext } from '../model/trace.ts'
import { relayedTrace } from './call-label.ts'
import { type CallKey, partsThatFit } from './deferred-call.ts'

/** A deferred call on its way from the database that stored it to the participant that makes it (rule R31). */
export interface PassedCall {
  readonly key: CallKey
  readonly operation: string
  readonly input: Payload
  /** The call waits until this time. */
  readonly at?: Date
  /** The trace of the transaction that has deferred the call. It has further fields if the call has a label. */
  readonly trace?: TraceContext
  /** Its undo or, if it is one itself, the refusal: an encoded `UndoNote`. */
  readonly undo?: Payload
}

/**
 * The operation by which a participant takes over calls that another one has stored for it. No operation of a service
 * can have this name.
 */
export const receiveOperation = '(receive)'

/** Calls that one transaction passes on. */
export const maxPassedCalls = 64

/** Characters of a key. One that was passed on has the name of the participant that did so at its end. */
const maxKeyLength = 200

/** Bytes that a call takes in a message besides its input, with the longest trace and label. */
const frameBytes = 3_072

/** Whether the text begins with the id of a transaction, by which each try gets a separate id. */
function isCallKey(text: string): boolean {
  const id = text.slice(0, text.indexOf('.'))
  // People copy keys into commands. Only a schedule makes keys with a colon, and its calls are never passed on.
  if (text.length > maxKeyLength || !/^[\w-]+(\.[\w-]+)+$/.test(text)) return false
  try {
    parseId(id as TransactionId)
    return true
  } catch {
    return false
  }
}

const passedCall: z.ZodType<PassedCall> = objectOf<PassedCall>()({
  key: matching<CallKey>(isCallKey, 'the key of a deferred call'),
  operation: label(),
  input: payload,
  at: z.exactOptional(z.date()),
  trace: z.exactOptional(relayedTrace),
  undo: z.exactOptional(payload),
}).strict() // as for deferred calls: a field of a later release must not be dropped

const passedCalls = listOf(passedCall, 1, maxPassedCalls)

/** The inputs of `receiveOperation` that carry these calls: several, if one payload cannot hold them. */
export function passedInParts(calls: readonly PassedCall[]): readonly (readonly PassedCall[])[] {
  return partsThatFit(calls, frameBytes)
}

/** @throws ProtocolError `bad-payload` for anything but calls that this release knows */
export function decodePassedCalls(args: Payload): readonly PassedCall[] {
  const read = passedCalls.safeParse(decodePayload(args, 'Passed calls'))
  if (read.success) return read.data
  throw new ProtocolError('bad-payload', `The passed calls cannot be read: ${z.prettifyError(read.error)}`)
}

/**
 * The key of a call that was passed on. It names the participant that did so, which NATS permissions protect: no other
 * client can occupy the key, and keep the call from being taken over.
 */
export function passedKey(key: CallKey, by: OwnerName): CallKey {
  return `${key}.${by}` as CallKey
}
