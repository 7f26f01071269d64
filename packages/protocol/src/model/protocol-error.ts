import { shareInstanceOf } from '../copies.ts'
/**
 * Every code of `ProtocolError`, with `retryable`: whether the same request may succeed later without any change by the
 * caller.
 */
export const protocolErrors = {
  /**
   * A name is invalid. Names of participants, owners, groups and namespaces may contain only `a-z`, `0-9` and `-`, and
   * have a maximum length. Names of locks, elections, settings and instance lists may have up to 128 characters and no
   * spaces.
   */
  'bad-name': { retryable: false },
  /** The string is not a transaction id. Store ids exactly as `newId()` returned them. */
  'bad-id': { retryable: false },
  /**
   * A branch list is empty, too long or not sorted, names a participant twice, or mixes interactive and one-shot
   * branches.
   */
  'bad-list': { retryable: false },
  /**
   * Part of an argument or value cannot be sent without being changed. The message gives its path, such as
   * `lines[0].deliverBy`. For the supported types, see docs/reference/options.md#supported-value-types.
   */
  'bad-payload': { retryable: false },
  /**
   * The arguments or a value exceed 64 KiB. For the value of a setting, a leader or a service instance, the limit is 60
   * KiB. Store large data elsewhere and pass its key.
   */
  'payload-too-large': { retryable: false },
  /**
   * A received message was damaged, or one of its fields violates the protocol. The message was counted and dropped,
   * and had no effect.
   */
  'malformed-message': { retryable: false },
  /**
   * A received message uses another version of the protocol. Run releases that use the same protocol version:
   * docs/operate/upgrading.md.
   */
  'unsupported-version': { retryable: false },
} as const

/** The codes of `ProtocolError`. */
export type ProtocolErrorCode = keyof typeof protocolErrors

/** A breach of the protocol. The message states what was found, what was expected and what to do. */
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
    'It is not a Verdict message, or it comes from another release. Find the sender, and run releases that use the same protocol version.'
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
