import { inspect } from 'node:util'
import { maxTextLength } from '@verdict/protocol'
import { copyText, sharedSymbol } from '@verdict/protocol/internal'
import type { RetryAfter } from './retry-after.ts'

/** The options of `refuse`: what the client receives in addition to the code and the message. */
export interface RefuseOptions {
  /**
   * Whether the same request may succeed if the caller retries it later, unchanged.
   * @default false, or true if the options have `retryAfter`
   */
  readonly retryable?: boolean
  /**
   * In a deferred call, the earliest time of the next attempt: seconds, a `Date`, or the value of a `Retry-After`
   * header. **It makes the refusal retryable even if it is `null` or `undefined`**, so a missing header starts no
   * compensation. The pause is at most a day, and never shorter than usual. A time that cannot be read is ignored. The
   * attempt counts, so after the last one the call fails.
   * @default the usual pause
   */
  readonly retryAfter?: string | number | Date | null | undefined
  /**
   * The HTTP status, from 400 to 499, that the caller's server should respond with after this refusal.
   * @default 409
   */
  readonly status?: number
}

/** The error that `refuse` creates. Your error classes may extend it. */
export class Refusal extends Error {
  override readonly name = 'Refusal'
  /** A stable code that programs can check. */
  readonly code: string
  readonly retryable: boolean
  readonly status: number | undefined

  constructor(code: string, message: string, retryable = false, status?: number) {
    super(message)
    this.code = code
    this.retryable = retryable
    this.status = status
  }
}

/**
 * Whether an error is a refusal. It may come from another copy of this package, as one that several services share has.
 */
export function isRefusal(error: unknown): error is Refusal {
  if (error instanceof Refusal) return true
  const { code, retryable }: Partial<Refusal> = Object(error)
  return (
    error instanceof Error && error.name === 'Refusal' && typeof code === 'string' && typeof retryable === 'boolean'
  )
}

/**
 * Creates the error that an operation throws to refuse a call: `throw refuse('insufficient-funds', { account })`. The
 * branch rolls back, the transaction aborts, and the client receives the code and the message.
 * @param code a stable code that programs can check: words joined by `-`
 * @param details a message, or plain data that is shown after the code
 */
export function refuse(
  code: string,
  details?: string | Readonly<Record<string, unknown>>,
  options: RefuseOptions = {},
): Refusal {
  const { retryable = 'retryAfter' in options, status, retryAfter } = options
  const message =
    typeof details === 'string' ? details : details === undefined ? code : `${code} ${describeDetails(details)}`
  const refusal = new Refusal(code, copyText(message.slice(0, maxTextLength)), retryable, status)
  return retryAfter === undefined ? refusal : Object.defineProperty(refusal, retryAfterKey, { value: retryAfter })
}

/** A symbol, because a subclass of `Refusal` may have a field `retryAfter` with another meaning. */
const retryAfterKey = sharedSymbol('retry after')

/** Returns the option `retryAfter` of an error that `refuse` has created. */
export function retryAfterOf(error: unknown): RetryAfter {
  return Object(error)[retryAfterKey]
}

/** Formats details as JSON. Details without a JSON form are inspected, so that they never hide the refusal. */
function describeDetails(details: Readonly<Record<string, unknown>>): string {
  try {
    return JSON.stringify(details, (_, value: unknown) => {
      if (typeof value === 'bigint') return value.toString()
      if (value instanceof Set) return [...value]
      return value instanceof Map ? Object.fromEntries(value) : value
    })
  } catch {
    return inspect(details, { breakLength: Number.POSITIVE_INFINITY })
  }
}
