/** With what code the process exits. Scripts rely on it: docs/reference/cli.md has them. */
export const exitCodes = {
  /** The command succeeded. */
  ok: 0,
  /** The command failed. The reason is on stderr. */
  failure: 1,
  /** An option, a name, an id or the path of a manifest is invalid. */
  usage: 2,
  /**
   * Not found: the transaction has no record or nothing to abort or resolve, it is too early to decide it after a
   * restore, no store is recorded for the participant, the group has no such replica, the lock is free, or the setting
   * has no value.
   */
  notFound: 3,
  /** NATS or the group's leader could not be reached in time, or NATS permissions deny the request. */
  unavailable: 4,
  /**
   * Refused: `--yes` is missing, the transaction to abort is already committed, a replica does not support the new
   * format, the backup would be older than `--max-age` or would omit a participant, the group rejects a membership
   * change, or the setting was changed concurrently.
   */
  unsafe: 5,
  /** An operator command timed out and may have taken effect. It is safe to repeat, except for `call retry`. */
  unknown: 6,
} as const

export type ExitCode = (typeof exitCodes)[keyof typeof exitCodes]

/** A command failed. The message states what was wrong, what was expected and what to do. */
export class CommandError extends Error {
  override readonly name = 'CommandError'
  readonly exitCode: ExitCode

  constructor(failure: Exclude<keyof typeof exitCodes, 'ok'>, message: string, options?: ErrorOptions) {
    super(message, options)
    this.exitCode = exitCodes[failure]
  }
}
