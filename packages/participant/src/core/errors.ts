import { withLinkToCode } from '@verdict/protocol/internal'

/** The codes of `ParticipantError`. None of these errors is retryable. */
export type ParticipantErrorCode =
  /** The name, schema or function of an operation is invalid, or the resource, an option or a setting is invalid. */
  | 'bad-definition'
  /**
   * `serve` was called for a participant that is already being served, or whose resource belongs to another
   * participant. Define another participant with a separate resource, or start another process. If you use hot
   * reloading, set `takeOver`: docs/guides/bundling-and-serverless.md#hot-reloading.
   */
  | 'already-serving'
  /**
   * `tx.local` was called with a participant that this process does not serve. Await the participant's `serve` before
   * the first transaction. In NestJS, it also means that a transaction began too early during the start:
   * docs/guides/nestjs.md#startup-and-shutdown.
   */
  | 'not-served'
  /**
   * Another instance with this name uses a different database, or the coordinator group remembers a different database
   * for this name. The message names both databases. Correct the address, or give the service a unique name. To move to
   * another database, stop all instances and then run `verdict store moved`: docs/reference/cli.md#verdict-store-moved.
   */
  | 'other-store'
  /**
   * Another instance with this name uses a different PostgreSQL role, so neither instance could finish the transactions
   * that the other has prepared. Make both act as the same role:
   * docs/reference/resources.md#rotating-database-credentials.
   */
  | 'other-role'
  /**
   * The JavaScript runtime is Bun or Deno, or loses the context of `AsyncLocalStorage`. Use a supported version of
   * Node.js.
   */
  | 'unsupported-runtime'

/** A participant is defined or used incorrectly. The message explains what to change. */
export class ParticipantError extends Error {
  override readonly name = 'ParticipantError'
  readonly code: ParticipantErrorCode
  readonly retryable = false

  constructor(code: ParticipantErrorCode, message: string, options?: { readonly cause?: unknown }) {
    super(withLinkToCode(message, code), options)
    this.code = code
  }
}
