import { LmdbLimitError } from './errors.ts'
import { maxKeyBytes } from './limits.ts'

/** Begins with a code point that Unicode reserves for internal use. It is stored, so it must never change. */
export const reservedPrefix = '\u{10FFFF}verdict-idempotency-key:'

/** Whether a write with this name stores an idempotency key. A time and a hash follow the prefix. */
export function isReserved(key: string): boolean {
  return key.startsWith(reservedPrefix) && /^\d{16}[\da-f]{64}$/.test(key.slice(reservedPrefix.length))
}

/** @throws LmdbLimitError if this cannot be the key of an entry */
export function checkKey(key: string): void {
  if (Buffer.byteLength(key) > maxKeyBytes) throw new LmdbLimitError(`A key may have at most ${maxKeyBytes} bytes.`)
  if (isReserved(key)) throw new LmdbLimitError('This key is reserved for Verdict. Use another prefix.')
  checkText(key)
}

/**
 * Checks a key, or a part of one. Half surrogate pairs all become the same bytes in UTF-8, so that two keys would
 * become one.
 * @throws LmdbLimitError
 */
export function checkText(text: string): void {
  if (text.isWellFormed()) return
  throw new LmdbLimitError(
    `The key ${JSON.stringify(text)} is cut in the middle of a character. Cut strings between characters, for example with [...text].slice(0, 20).join(''). Values that version 0.1.0 wrote under such a key are stored under key.toWellFormed().`,
  )
}
