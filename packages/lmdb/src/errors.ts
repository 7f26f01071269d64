import { constants } from 'node:os'
import { errorsWithin, type Reason, reasonCodes, type TroubleCode } from '@verdict/protocol'
import { maxBranchBytes } from './limits.ts'

/** A key, a value or a transaction exceeds a size limit of the store, or a key ends in the middle of a character. */
export class LmdbLimitError extends Error {
  override readonly name = 'LmdbLimitError'
  readonly code = 'lmdb-limit'
}

export function branchTooLarge(): LmdbLimitError {
  return new LmdbLimitError(
    `A branch may write at most ${maxBranchBytes} bytes. Write less, or move writes that need not be atomic with the rest to another transaction.`,
  )
}

/**
 * An operation that is declared `readOnly` tried to write, or an operation in a snapshot tried to write or lock a key.
 */
export class LmdbReadOnlyError extends Error {
  override readonly name = 'LmdbReadOnlyError'
  readonly code = 'lmdb-read-only'

  constructor(key: string, isSnapshot = false) {
    super(
      isSnapshot
        ? `${JSON.stringify(key)} cannot be changed or locked in a snapshot. Read it with get, or use a transaction.`
        : `${JSON.stringify(key)} cannot be changed by an operation that is declared read-only. Remove \`readOnly\` from the operation.`,
    )
  }
}

/**
 * A write to the disk failed, and the message contains the cause. Free some space or repair the disk. The store then
 * recovers automatically, and it remains readable in the meantime. A disk counts as full if the write would leave no
 * more than 1 MiB free.
 */
export class LmdbBrokenError extends Error {
  override readonly name = 'LmdbBrokenError'
  readonly code = 'lmdb-broken'

  constructor(cause: unknown, why: string = String(cause)) {
    super(
      `A write to the LMDB store failed (${why}). Free some space on its disk, or repair the disk. The store then recovers automatically.`,
      { cause },
    )
  }
}

export function reasonFor(error: LmdbLimitError | LmdbReadOnlyError | LmdbBrokenError): Reason {
  return { code: reasonCodes.resourceRefused, message: error.message, retryable: error instanceof LmdbBrokenError }
}

const { ENOSPC, EDQUOT, EACCES, EROFS } = constants.errno

/** Causes that an operator can remove, by Node's code, or by LMDB's, which is the number of the system. */
const troubles = new Map<unknown, TroubleCode>([
  ...['ENOSPC', 'EDQUOT', ENOSPC, EDQUOT].map((code) => [code, 'disk-full'] as const),
  ...['EACCES', 'EROFS', EACCES, EROFS].map((code) => [code, 'no-right'] as const),
])

/** Why a branch does not end, if an operator can remove the cause. */
export function troubleCodeOf(error: unknown): TroubleCode | undefined {
  const codes = errorsWithin(error).map((cause) => (cause instanceof Error && 'code' in cause ? cause.code : undefined))
  return troubles.get(codes.find((code) => troubles.has(code)))
}
