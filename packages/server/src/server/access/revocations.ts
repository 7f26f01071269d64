import { CommandError } from '@verdict/admin'
import { messageOf, withoutLogin } from '@verdict/protocol/internal'
import { readText } from '@verdict/runtime'
import type { Revocations } from './tokens.ts'

/** A time without a zone would mean something else on each server. */
const line =
  /^([a-z0-9-]{1,30})[\s,;:=]+(\d{4}-\d\d-\d\d[T ]\d\d:\d\d(?::\d\d(?:\.\d+)?)?\s*(?:Z|[+-]\d\d:?\d\d))[\s,;]*$/i

/**
 * Reads the file of `--revoked`. Each line has a name and a time, and `#` begins a comment.
 * @throws CommandError, which does not quote the file, because a token may have been pasted into it
 */
export function readRevocations(file: string): Revocations {
  const revocations = new Map<string, number>()
  for (const [index, text] of textOf(file)
    .split(/\r\n|\r|\n/)
    .entries()) {
    const content = text
      .replaceAll(/#.*|["']/g, '')
      .trim()
      .replace(/UTC$/i, 'Z')
    if (content === '') continue
    const [, typedName = '', time = ''] = line.exec(content) ?? []
    const name = typedName.toLowerCase()
    const atMs = Date.parse(time.toUpperCase().replace(' ', 'T').replaceAll(/\s/g, ''))
    if (Number.isNaN(atMs) || !isDay(time.slice(0, 10)))
      throw new CommandError(
        'usage',
        `Line ${index + 1} of ${file} cannot be used: expected a name and a time with its zone, such as orders 2026-01-31T12:00:00Z.`,
      )
    revocations.set(name, Math.max(atMs, revocations.get(name) ?? 0))
  }
  return revocations
}

/** `Date.parse` reads 31 February as a day in March. */
function isDay(day: string): boolean {
  return new Date(day).toISOString().startsWith(day)
}

function textOf(file: string): string {
  try {
    return readText(file)
  } catch (cause) {
    throw new CommandError(
      'usage',
      `The file of --revoked cannot be read: ${withoutLogin(messageOf(cause))}. Create it, even if it is empty.`,
      { cause },
    )
  }
}
