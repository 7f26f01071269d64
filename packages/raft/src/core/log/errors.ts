/** Ids, members or settings that cannot be used. Nothing was written. The message says what was expected. */
export class ConfigurationError extends Error {
  override readonly name = 'ConfigurationError'
  readonly code = 'bad-configuration'
}

/** A received message that is none of this log. It was counted and dropped. See who may publish on the subjects. */
export class MalformedMessageError extends Error {
  override readonly name = 'MalformedMessageError'
  readonly code = 'malformed-message'
  constructor(found: string) {
    super(`A message of Raft cannot be used: ${found}.`)
  }
}

/** The codes of `StoreError`. */
export type StoreErrorCode =
  /**
   * The folder holds no store, and was left as it is. Name the right one. If the store is lost, `verdict group add` lets another replica take its
   * place; `verdict group init` makes another group, which knows nothing of what this one decided.
   */
  | 'uninitialised'
  /** A store was to be made where one is. Choose an empty folder. */
  | 'initialised'
  /**
   * Another process, which the message names, has the store, or an earlier one runs as the same replica on a copy of it. Stop it first, or name the
   * store of this replica.
   */
  | 'in-use'
  /** The store belongs to another replica or another group. Name the right one. */
  | 'foreign'
  /** A later release wrote the store. Start that one. */
  | 'future-version'
  /**
   * The disk does not have what was written. Leave this replica out: the group goes on while a majority is up. It must never start on an empty or an
   * older store.
   */
  | 'damaged'
  /** The store is older than what the replica has promised, as after a restored backup. Leave this replica out, as one whose store is damaged. */
  | 'outdated'
  /**
   * The store holds as much as it may (`maxMapBytes`, and for a coordinator `VERDICT_MAX_STORE_SIZE`: docs/operate/configuration.md#settings). The group goes on
   * while a majority is up. Raise the size, then start again.
   */
  | 'full'
  /** The disk, or the right to use it, failed. The message has the system's reason. Repair that and start again. */
  | 'failed'

/** A store that cannot be used. A coordinator that meets one prints the message and exits with code 1. */
export class StoreError extends Error {
  override readonly name = 'StoreError'
  readonly code: StoreErrorCode
  constructor(code: StoreErrorCode, message: string, options?: { readonly cause?: unknown }) {
    super(message, options)
    this.code = code
  }
}
