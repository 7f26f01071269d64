/** The codes of `ParticipantError`. Trying again helps with none. */
export type ParticipantErrorCode =
  /** An operation has a name, a schema or a function that cannot be used; or the resource, an option or a setting cannot. */
  | 'bad-definition'
  /**
   * `serve` was called for a definition that is served already, or for one whose resource works for another participant. Define another one, with a
   * resource of its own, or start another process. After hot reloading take over: docs/operate/configuration.md#code-that-is-replaced-while-it-runs.
   */
  | 'already-serving'
  /** `tx.local` was given a participant that this process does not serve. Await its `serve` before the first transaction. */
  | 'not-served'
  /**
   * Another instance of this name uses another store, or the service did before, as its group remembers. The message names both stores. Correct the
   * address, or give the service a name of its own. To move to another store, stop all instances first, and run `verdict store moved`:
   * docs/reference/cli.md#verdict-store-moved.
   */
  | 'other-store'
  /**
   * Another instance of this name works as another role of PostgreSQL. Neither could end what the other has prepared. Let both act as one role:
   * docs/reference/resources.md#logins-that-change.
   */
  | 'other-role'
  /** The JavaScript runtime does not carry the context of `AsyncLocalStorage` everywhere. Use a supported version of Node.js. */
  | 'unsupported-runtime'

/** A participant that cannot be served as it is defined or used. The message says what to change. */
export class ParticipantError extends Error {
  override readonly name = 'ParticipantError'
  readonly code: ParticipantErrorCode
  readonly retryable = false

  constructor(code: ParticipantErrorCode, message: string, options?: { readonly cause?: unknown }) {
    super(message, options)
    this.code = code
  }
}
