import { inspect } from 'node:util'
import { maxTextLength } from '@verdict/protocol'
import { copyText } from '@verdict/protocol/internal'

/** The options of `refuse`: what the client receives in addition to the code and the message. */
export interface RefuseOptions {
  /**
   * Whether the same request may succeed if the caller retries it later, unchanged.
   * @default false
   */
  readonly retryable?: boolean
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
  { retryable = false, status }: RefuseOptions = {},
): Refusal {
  const message =
    typeof details === 'string' ? details : details === undefined ? code : `${code} ${describeDetails(details)}`
  return new Refusal(code, copyText(message.slice(0, maxTextLength)), retryable, status)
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
