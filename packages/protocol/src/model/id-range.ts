import { base32ToNumber, numberToBase32 } from './base32.ts'
import { type Epoch, epochBits, type TransactionId } from './id.ts'
import type { GroupId } from './names.ts'

/** The ids between two texts, exclusive, in byte order, so that an ordered index finds them. */
export interface IdRange {
  readonly after: string
  readonly before: string
}

const letters = 26

/**
 * All ids of a group up to an epoch, as ranges for an ordered index, older ones roughly first. With `after`, only those
 * that follow that id. Epochs are in base32, whose digits 26 to 31 are numerals and sort before the letters, its digits
 * 0 to 25. So there are two ranges for each position: the letters below its digit, and the numerals below it.
 */
export function idsUpTo(group: GroupId, epoch: Epoch, after?: TransactionId): readonly IdRange[] {
  const text = numberToBase32(epoch, epochBits)
  const ranges = text
    .split('')
    .flatMap((digit, index) => below(`${group}_${text.slice(0, index)}`, base32ToNumber(digit)))
  ranges.push({ after: `${group}_${text}_`, before: `${group}_${text}${next('_')}` })
  if (after === undefined) return ranges
  const index = ranges.findIndex((range) => range.after < after && after < range.before)
  if (index === -1) return ranges
  return ranges.slice(index).map((range, position) => (position === 0 ? { ...range, after } : range))
}

/** The ranges of all texts that continue `prefix` with a digit below this value. */
function below(prefix: string, value: number): readonly IdRange[] {
  const ranges: IdRange[] = []
  if (value > 0) ranges.push({ after: `${prefix}a`, before: prefix + next(digitOf(Math.min(value, letters) - 1)) })
  if (value > letters) ranges.push({ after: `${prefix}2`, before: prefix + next(digitOf(value - 1)) })
  return ranges
}

function digitOf(value: number): string {
  return numberToBase32(value, 5)
}

/** The next character in byte order. */
function next(character: string): string {
  return String.fromCharCode(character.charCodeAt(0) + 1)
}
