import { shareInstanceOf } from '../context/copies.ts'
/** Every code of `ProtocolError`, with `retryable`: whether the same request may succeed later without any change by the caller. */
export const protocolErrors = {
  /**
   * The name of a participant, owner, group or namespace has other characters than `a-z`, `0-9` and `-`, or is too long; or that of a lock, an
   * election, a setting or a service has a space, or more than 128 characters.
   */
  'bad-name': { retryable: false },
  /** A text is not a transaction id. Store ids exactly as `newId()` made them. */
  'bad-id': { retryable: false },
  /** A list of branches is empty, too long, not sorted, names a participant twice, or mixes called and one-shot branches. */
  'bad-list': { retryable: false },
  /**
   * A part of arguments or of a value could not arrive as it is; the message names its path, as in `lines[0].deliverBy`. What can travel:
   * docs/reference/options.md#values-that-travel.
   */
  'bad-payload': { retryable: false },
  /**
   * Arguments or a value are larger than 64 KiB, or the value of a setting, a leader or an instance than 60 KiB. Store large data elsewhere and pass
   * its key.
   */
  'payload-too-large': { retryable: false },
  /** A received message was damaged, or a field of it is not what the protocol says. It was counted and dropped, and changed nothing. */
  'malformed-message': { retryable: false },
  /** A message of another version of the protocol arrived. Run releases that speak the same version: docs/operate/upgrading.md. */
  'unsupported-version': { retryable: false },
} as const

/** The codes of `ProtocolError`. */
export type ProtocolErrorCode = keyof typeof protocolErrors

/** A breach of the protocol. The message says what was found, what was expected and what to do. */
export class ProtocolError extends Error {
  override readonly name = 'ProtocolError'
  readonly code: ProtocolErrorCode
  readonly retryable: boolean
  /** The name of the limit that was exceeded, if it was one. */
  readonly limit: string | undefined

  constructor(
    code: ProtocolErrorCode,
    message: string,
    options?: { readonly cause?: unknown; readonly limit?: string },
  ) {
    super(message, options)
    this.code = code
    this.retryable = protocolErrors[code].retryable
    this.limit = options?.limit
  }
}
shareInstanceOf(ProtocolError, 'ProtocolError')

/** The error for bytes on the bus that are no message of this protocol. */
export function foreignMessage(): WireError {
  const message =
    'It is no message of Verdict, or of another release. See what sends it, and run releases that speak the same version.'
  return new WireError('unsupported-version', message, 0)
}

/** A received message that cannot be used. `request` is the number it carried, where that can still be trusted. */
export class WireError extends ProtocolError {
  readonly request: number | undefined

  constructor(
    code: 'malformed-message' | 'unsupported-version',
    message: string,
    request: number | undefined,
    options?: { readonly cause?: unknown },
  ) {
    super(code, message, options)
    this.request = request
  }
}
