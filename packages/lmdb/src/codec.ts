import type { Mode, NewCall } from '@verdict/participant'
import {
  type CallKey,
  type Digest,
  encodeValue,
  type Payload,
  type Token,
  type TraceContext,
  type TransactionId,
  ValueTooLargeError,
} from '@verdict/protocol'
import { messageOf } from '@verdict/protocol/internal'
import { Packr } from 'msgpackr'
import { branchTooLarge } from './errors.ts'
import { maxBranchBytes, maxNesting } from './limits.ts'
import type { LockMode } from './locks.ts'

/** A branch's change of a key: the bytes of the new value, or null to delete it. */
export type Write = Uint8Array | null

/** A prepared branch on disk: everything that the next run needs to end it. */
export interface PreparedRow {
  readonly id: TransactionId
  readonly digest: Digest
  readonly token: Token
  readonly results?: readonly Payload[]
  readonly trace?: TraceContext
  /** Calls that wait for the commit. The store has format 3 while a row has any, or `taken`. */
  readonly calls?: readonly NewCall[]
  /** Calls for other participants that this transaction forwards. The commit deletes them. */
  readonly taken?: readonly CallKey[]
  readonly preparedAtWallMs: number
  readonly writes: readonly (readonly [key: string, write: Write])[]
  readonly locks: readonly (readonly [key: string, mode: LockMode])[]
}

/** The row of an ended branch. */
export type EndedRow =
  | {
      readonly state: 'committed'
      /** Missing in rows from before one-phase commits: their groups decided them. */
      readonly mode?: Mode
      readonly digest: Digest
      readonly token: Token
      readonly results?: readonly Payload[]
    }
  | { readonly state: 'aborted'; readonly digest: Digest }

// Only this package reads the format on disk. Without records each value is readable on its own.
const packr = new Packr({ useRecords: false, mapsAsObjects: true })

/**
 * Encodes a value that an operation stores.
 * @throws TypeError, with its path, for a part that could not be read back unchanged; LmdbLimitError for more than a
 *   branch may write
 */
export function encodeData(value: unknown): Uint8Array {
  try {
    return encodeValue(value, maxNesting, maxBranchBytes)
  } catch (cause) {
    if (cause instanceof ValueTooLargeError) throw branchTooLarge()
    const why = messageOf(cause)
    throw new TypeError(`The value cannot be stored: ${why}.`, { cause })
  }
}

/** Encodes rows of this package. The returned bytes are not shared. */
export function encode(value: unknown): Uint8Array {
  return new Uint8Array(packr.pack(value))
}

/** Decodes the result of `encode`. The caller gives the type. */
export function decode(bytes: Uint8Array): unknown {
  return packr.unpack(bytes)
}
