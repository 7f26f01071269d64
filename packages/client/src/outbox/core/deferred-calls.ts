import {
  type DeferredTo,
  maxDeferredBytes,
  maxDeferredCalls,
  maxDeferredInputBytes,
  type Operation,
  type ParticipantName,
  ProtocolError,
} from '@verdict/protocol'
import {
  type AfterOptions,
  bytesOfCall,
  encodeDeferredCalls,
  faultInAfter,
  type OutboxCall,
  termsOf,
} from '@verdict/protocol/internal'
import { ClientError } from '../../core/errors.ts'

/**
 * Reads the options of `after`.
 * @throws ClientError `bad-option`, ProtocolError `payload-too-large`
 */
export function readAfterOptions(options: AfterOptions, wallMs: number): ReturnType<typeof termsOf> {
  const fault = faultInAfter(options, wallMs)
  if (fault !== undefined) throw new ClientError('bad-option', fault)
  return termsOf(options)
}

/**
 * Checks a transaction's deferred calls against the limits, and numbers them.
 * @throws ClientError `too-many-calls`, ProtocolError `payload-too-large`
 */
export function numberCalls(calls: readonly DeferredTo[]): readonly OutboxCall[] {
  if (calls.length > maxDeferredCalls) {
    throw new ClientError(
      'too-many-calls',
      `The transaction defers ${calls.length} calls, but the limit is ${maxDeferredCalls} (not configurable). Combine several calls into one operation.`,
      'maxDeferredCalls',
    )
  }
  const oversized = calls.find(({ call }) => bytesOfCall(call) > maxDeferredInputBytes)
  if (oversized !== undefined) {
    const { participant, call } = oversized
    const what = `The input of ${participant}.${call.operation}${call.undo ? ', including its compensation,' : ''}`
    throw tooLarge(what, bytesOfCall(call), 'maxDeferredInputBytes')
  }
  const bytes = calls.reduce((sum, { call }) => sum + bytesOfCall(call), 0)
  if (bytes > maxDeferredBytes) throw tooLarge('The input of all deferred calls', bytes, 'maxDeferredBytes')
  return calls.map(({ participant, call }, index) => ({ called: participant, call: { n: index + 1, ...call } }))
}

/** Returns, for each called participant, the operations that store these calls in its own outbox. */
export function deferringOperations(calls: readonly OutboxCall[]): ReadonlyMap<ParticipantName, readonly Operation[]> {
  const byParticipant = Map.groupBy(calls, ({ called }) => called)
  return new Map(
    [...byParticipant].map(([participant, own]) => [participant, encodeDeferredCalls(own.map(({ call }) => call))]),
  )
}

const limits = { maxDeferredBytes, maxDeferredInputBytes }

function tooLarge(what: string, bytes: number, limit: keyof typeof limits): ProtocolError {
  return new ProtocolError(
    'payload-too-large',
    `${what} takes ${bytes} bytes, but the limit for deferred calls is ${limits[limit]} (not configurable). Store large data elsewhere and pass its key.`,
    { limit },
  )
}
