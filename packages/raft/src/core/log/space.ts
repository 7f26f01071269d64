import type { LogIndex } from './entry.ts'

/**
 * The ordered key-value storage of a state machine, kept in the same store as the log. Reads see all earlier writes. A
 * key has at most 400 printable ASCII characters, and a value has at most 512 KiB.
 */
export interface StateSpace {
  get(key: string): Uint8Array | undefined
  put(key: string, value: Uint8Array): void
  delete(key: string): void
  /** Returns at most `limit` entries in key order whose key starts with `prefix` and sorts after `after`. */
  list(prefix: string, limit: number, after?: string): readonly (readonly [key: string, value: Uint8Array])[]
}

/**
 * The state machine that the log replicates. It must be deterministic: the same commands in the same order must produce
 * the same state on every replica.
 */
export interface StateMachine<Result> {
  /**
   * Checks a space that another version may have written. It is called at startup, and after a state image is
   * installed. If it throws, the replica fails to start or stops, so the machine never applies commands to data that it
   * cannot read.
   */
  check?(space: Pick<StateSpace, 'get'>): void
  /**
   * Checks a command before it enters the log. If it throws, `propose` rejects with that error and nothing else
   * happens. Refuse here whatever `apply` cannot handle, because once such a command is in the log, it stops every
   * replica that reaches it, again after every restart.
   */
  checkCommand?(command: Uint8Array): void
  /**
   * Applies one committed command, and returns the result that `propose` resolves with. It must access nothing but
   * `space`, and must not use randomness or a clock. If it throws, the replica stops, because replicas could otherwise
   * diverge. See `checkCommand`.
   */
  apply(space: StateSpace, index: LogIndex, command: Uint8Array): Result
}

/** LMDB limits keys to 1,978 bytes. Keys sort by code units only if each unit is one byte. */
export const maxKeyLength = 400

const keyPattern = /^[\x20-\x7e]+$/

/**
 * The maximum size of a value. One message of a state image must carry a whole value. This limit is half of the default
 * NATS payload, and twice the largest command.
 */
export const maxValueBytes: number = 512 * 1024

export function isSpaceKey(key: string): boolean {
  return key.length <= maxKeyLength && keyPattern.test(key)
}
