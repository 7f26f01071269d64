import { NoSessionError } from '@verdict/participant'
import { describeHolders, type LockHolder, maxTextLength, type Reason, reasonCodes } from '@verdict/protocol'
import { copyText } from '@verdict/protocol/internal'
import { BranchMisuseError } from '../branch/branch-misuse.ts'

export function reason(code: string, message: string, retryable: boolean): Reason {
  return { code, message: copyText(message.slice(0, maxTextLength)), retryable }
}

/** The reason for an error about a lock, with its holders if they are known. */
export function lockReason(code: string, message: string, error: Error): Reason {
  const heldBy = contextOf(error)?.holders ?? []
  if (heldBy.length === 0) return reason(code, message, true)
  return { ...reason(code, `${message} There ${describeHolders(heldBy)}.`, true), heldBy }
}

/**
 * The reason for an error of the database or of the branch's session, or for one that has it as its cause. Undefined
 * for others. The text that a library adds is left out, since it may quote values.
 *
 * @param reasonOf the reason for an error of the database. Undefined for any other error, and for one that only repeats
 *   its cause.
 */
export function findReason(error: unknown, reasonOf: (error: Error) => Reason | undefined): Reason | undefined {
  for (let cause = error; cause instanceof Error; cause = cause.cause) {
    const isMisuse = cause instanceof BranchMisuseError || cause instanceof NoSessionError
    const found = isMisuse ? reason(reasonCodes.operationFailed, cause.message, false) : reasonOf(cause)
    if (found !== undefined) return found
  }
  return undefined
}

/** What was known when a statement of an operation failed, beyond the error itself. */
export interface ErrorContext {
  /** The server's message. Knex later adds the statement with all its values. */
  readonly message: string
  /** The statement without its values. */
  readonly statement: string
  /** Time since it was sent. */
  readonly afterMs: number
  /** The holders of the lock that the error is about. Empty if they are unknown. */
  readonly holders: readonly LockHolder[]
  /** What is wrong with the statement. */
  readonly cause: string | undefined
}

const contexts = new WeakMap<Error, ErrorContext>()

/** Attaches context to an error of the database. The first one stays. */
export function attachContext(error: Error, context: ErrorContext): void {
  if (contexts.has(error)) return
  contexts.set(error, context)
  // Operation and log find it where PostgreSQL puts its hints.
  if (context.cause !== undefined) Object.assign(error, { hint: context.cause })
}

export function contextOf(error: Error): ErrorContext | undefined {
  return contexts.get(error)
}
