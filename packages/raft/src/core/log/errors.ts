/** An id, a member list or a setting is invalid. Nothing was written. The message describes what was expected. */
export class ConfigurationError extends Error {
  override readonly name = 'ConfigurationError'
  readonly code = 'bad-configuration'
}

/**
 * A received message is not a valid message of this log. It was counted and dropped. Check which NATS users may publish
 * on the log's subjects.
 */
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
   * The folder contains no store, and was not changed. Check the path. If the store is lost, replace the replica with
   * `verdict group add`. `verdict group init` would create a different group, which knows nothing about this group's
   * decisions.
   */
  | 'uninitialised'
  /** A store cannot be created, because the folder already contains one. Choose an empty folder. */
  | 'initialised'
  /**
   * Another process, which the message names, has the store open. Or a process that started earlier runs as the same
   * replica on a copy of the store. Stop that process first, or use the store that belongs to this replica.
   */
  | 'in-use'
  /** The store belongs to another replica or another group. Check the path. */
  | 'foreign'
  /** The store was written by a newer release. Start that release. */
  | 'future-version'
  /**
   * The data on disk differs from what was written. Leave this replica stopped: the group keeps working as long as a
   * majority is up. Never start this replica on an empty or older store.
   */
  | 'damaged'
  /**
   * The store is older than what the replica has already acknowledged, for example because a backup was restored. Leave
   * this replica stopped, as for a damaged store.
   */
  | 'outdated'
  /**
   * The store has reached its size limit (`maxMapBytes`, or `VERDICT_MAX_STORE_SIZE` for a coordinator:
   * docs/operate/configuration.md#settings). The group keeps working as long as a majority is up. Raise the limit and
   * restart the replica.
   */
  | 'full'
  /**
   * A disk operation failed, or permission was denied. The message contains the operating system's error. Fix the cause
   * and restart the replica.
   */
  | 'failed'

/** The store cannot be used. A coordinator that gets this error prints the message and exits with code 1. */
export class StoreError extends Error {
  override readonly name = 'StoreError'
  readonly code: StoreErrorCode
  constructor(code: StoreErrorCode, message: string, options?: { readonly cause?: unknown }) {
    super(message, options)
    this.code = code
  }
}
