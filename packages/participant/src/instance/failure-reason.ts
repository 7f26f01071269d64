import { NestedCallError } from '@verdict/context'
import {
  cutReason,
  describeError,
  errorsWithin,
  maxLabelLength,
  ProtocolError,
  type Reason,
  reasonCodes,
  refusingStatus,
  type TransactionId,
} from '@verdict/protocol'
import { appendMessage, explainInLogs, isLockConflict, messageOf } from '@verdict/protocol/internal'
import { ChainError } from '../chain/nested-calls.ts'
import { isRefusal } from '../contract/refusal.ts'
import { type Resource, ResourceRefusal } from '../contract/resource.ts'

/** A failed operation, and what is known about the failure. */
export interface Failing {
  readonly participant: string
  readonly operation: string
  readonly id: TransactionId
  /** Whether the call's time limit had passed. */
  readonly outOfTime: boolean
  /** The time limit of the call. */
  readonly leftMs: number
  /** The configured maximum wait for a lock. */
  readonly lockTimeoutMs: number
  readonly explain: Resource<object>['explain']
}

/** Converts the error of an operation into the reason that its caller gets. */
export function failureReason(error: unknown, failing: Failing): Reason {
  const { participant, operation } = failing
  return bounded({ ...whyFailed(error, failing), participant, operation })
}

/** Returns the reason of the first of these errors that is a lock conflict. */
export function findConflict(errors: readonly unknown[], failing: Failing): Reason | undefined {
  return errors.map((error) => failureReason(error, failing)).find(({ code }) => isLockConflict(code))
}

/**
 * Finds the reason behind an HTTP error response, because a route exposes its errors only as a status. A lock conflict
 * is reported whatever the status is. Other errors are reported only if the route has failed.
 * @param errors the errors of the route's statements and calls, newest first
 */
export function reasonBehind(response: Reason, errors: readonly unknown[], failing: Failing): Reason {
  const reasons = errors.map((error) => failureReason(error, failing))
  const conflict = reasons.find(({ code }) => isLockConflict(code))
  const hasFailed = response.code === reasonCodes.operationFailed
  const found = conflict ?? (hasFailed ? reasons.find(({ code }) => code !== reasonCodes.operationFailed) : undefined)
  // Any other error is a misuse of the branch, whose message names the remedy.
  const shown = found ?? (hasFailed ? reasons[0] : undefined)
  if (shown === undefined) return response
  return bounded({ ...(found ?? response), message: `${response.message} ${shown.message}` })
}

/**
 * Returns the resource's reason for an error, such as a lock timeout, or undefined if the resource does not recognize
 * the error.
 */
export function resourceReason(
  error: unknown,
  failing: Pick<Failing, 'participant' | 'id' | 'lockTimeoutMs' | 'explain'>,
): Reason | undefined {
  const explained = explain(error, failing)
  return explained && bounded({ ...withLockAdvice(explained, failing), participant: failing.participant })
}

function whyFailed(error: unknown, failing: Failing): Reason {
  const { participant, operation, outOfTime, leftMs } = failing
  const isKnown =
    isRefusal(error) ||
    error instanceof NestedCallError ||
    error instanceof ChainError ||
    error instanceof ProtocolError
  if (isKnown) {
    const { code, retryable } = error
    const status = refusingStatus(error)
    return { code, message: messageOf(error), retryable, ...(status !== undefined && { status }) }
  }
  const explained = explain(error, failing)
  if (explained !== undefined) return withLockAdvice(explained, failing)
  if (outOfTime) {
    return {
      code: reasonCodes.budgetSpent,
      message: `${participant}.${operation} did not return within the remaining ${leftMs} ms of the transaction's time limit (budgetMs).`,
      retryable: true,
    }
  }
  const message = `${participant}.${operation} failed: ${describeError(error)}`
  const advice = 'Add its class to the option refusals, so that callers receive its message and its HTTP status.'
  // As a refusal, this class would also make an outage of a called service final, and start a compensation.
  const isAbort = Object(error).code === 'transaction-aborted'
  return {
    code: reasonCodes.operationFailed,
    message: refusingStatus(error) === undefined || isAbort ? message : appendMessage(message, advice),
    retryable: false,
    ...exceptionOf(error),
  }
}

/**
 * Returns the class name of a NestJS exception, which is recognized by `getStatus`, so that the caller can respond with
 * the same class.
 */
function exceptionOf(error: unknown): Pick<Reason, 'exception'> {
  const { name, getStatus }: Readonly<Record<string, unknown>> = Object(error)
  const isException = typeof getStatus === 'function' && typeof name === 'string' && name !== ''
  return isException ? { exception: name.slice(0, maxLabelLength) } : {}
}

/**
 * Asks the resource to explain an error, or one of its causes. The explanation contains no values, so logs and spans
 * show it too.
 */
function explain(error: unknown, failing: Pick<Failing, 'explain'>): Reason | undefined {
  for (const one of errorsWithin(error)) {
    const reason = one instanceof ResourceRefusal ? one.reason : failing.explain(one)
    if (reason === undefined) continue
    if (!(one instanceof ResourceRefusal)) explainInLogs(error, reason.message)
    return reason
  }
  return undefined
}

/**
 * Adds advice to a lock time-out. If the transaction itself holds the lock, through another participant on the same
 * store, retrying is useless.
 */
function withLockAdvice(reason: Reason, { id, lockTimeoutMs }: Pick<Failing, 'id' | 'lockTimeoutMs'>): Reason {
  if (reason.heldBy?.some(({ transaction }) => transaction === id) !== true) {
    if (reason.code !== reasonCodes.lockTimeout) return reason
    const most = `The lock timeout is at most ${lockTimeoutMs} ms (settings.lockTimeoutMs).`
    return { ...reason, message: `${reason.message} ${most}` }
  }
  const message = `The transaction is waiting for its own lock: two of its participants use the same database and change the same data. Make both changes in one participant. ${reason.message}`
  return { ...reason, message, retryable: false }
}

/** Truncates the texts of a reason to the size that a log entry allows. */
function bounded(reason: Reason): Reason {
  return cutReason({ ...reason, code: reason.code || reasonCodes.operationFailed })
}
