import type { Found, ReadOnlyEnded, Reason, TraceContext } from '@verdict/protocol'
import { type CallOutcome, type LocalOutcome, otherList, otherRun, type TransactionResult } from '../core/answer.ts'
import { isCommittedWithHazards, isInDoubt, isTransactionAborted } from '../core/errors.ts'
import type { Receipt } from '../core/receipt.ts'

type CodeAndMessage = Pick<Reason, 'code' | 'message'>

/** Result of a transaction or a call, for its span and its metric. */
export interface SpanResult {
  readonly outcome?: 'committed' | 'aborted' | 'in-doubt' | 'hazard'
  readonly path?: Receipt['path']
  /** Reason of an outcome that is no failure of the call itself: a group that reports an abort has worked. */
  readonly reason?: CodeAndMessage
  readonly failure?: CodeAndMessage
  /** Trace context that was found in the record. */
  readonly found?: TraceContext | undefined
  /** What the caller's own code threw, or an error without a code. */
  readonly exception?: Error
}

/** Result of a call: the value of an operation, the end of a branch, the result of a commit, or a record. */
export type Answered =
  | CallOutcome
  | LocalOutcome
  | ReadOnlyEnded['answer']
  | TransactionResult
  | { readonly found: Found }

/** Result of a call that returned. An abort is an outcome, and no failure of the group that reports it. */
export function resultOf(answered: Answered): SpanResult {
  if ('found' in answered) {
    const { found } = answered
    if (found.kind !== 'recorded') return {}
    return { outcome: found.outcome, found: found.trace, ...(found.reason && { reason: found.reason }) }
  }
  switch (answered.kind) {
    case 'value':
    case 'read-only':
    case 'written':
      return {}
    case 'committed':
      return { outcome: 'committed', path: answered.path }
    case 'hazards':
      return { outcome: 'hazard' }
    case 'aborted':
      return { outcome: 'aborted', reason: answered.reason }
    case 'refused':
    case 'failed':
    case 'unusable':
      return { failure: answered.reason }
    case 'busy':
      return { failure: otherRun }
    case 'conflict':
      return { failure: otherList }
    case 'expired':
      return { failure: { code: 'in-doubt', message: 'The records from that period have been deleted.' } }
  }
}

/** Result of a call that threw. It has no outcome if nothing was begun, or if it was no transaction. */
export function failureOf(error: unknown): SpanResult {
  if (isTransactionAborted(error)) {
    const { reason, cause } = error
    return { outcome: 'aborted', failure: reason, ...(cause instanceof Error && { exception: cause }) }
  }
  if (isInDoubt(error)) return { outcome: 'in-doubt', failure: error }
  if (isCommittedWithHazards(error)) return { outcome: 'hazard', failure: error }
  if (!(error instanceof Error)) return { failure: unexpected(String(error)) }
  const { message } = error
  if ('code' in error && typeof error.code === 'string') return { failure: { code: error.code, message } }
  return { failure: unexpected(message), exception: error }
}

function unexpected(message: string): CodeAndMessage {
  return { code: 'unexpected', message }
}
