// A team can make the server refuse or shorten statements whose plan looks careless or large. That is meant for its own
// statements, but Verdict sends some of its own in the same sessions.
import type { ServerKind } from '../server/server-kind.ts'

const noLimit = '18446744073709551615'

/** Assignments that turn the guards off. */
export const withoutGuards: readonly string[] = [
  'sql_safe_updates = 0',
  'sql_big_selects = 1',
  `sql_select_limit = ${noLimit}`,
]

/** SQL: whether the session has a guard. */
export const hasGuards: string = `@@sql_safe_updates or not @@sql_big_selects or @@sql_select_limit < ${noLimit}`

/** Returns a statement to which the guards do not apply. The session keeps them. */
export function unguarded(kind: ServerKind, text: string): string {
  if (kind === 'MySQL') {
    const hints = withoutGuards.map((one) => `set_var(${one})`).join(' ')
    return text.replace(/^\s*(select|insert|update|delete)\s+(?:\/\*\+(.*?)\*\/)?/, `$1 /*+ ${hints} $2 */ `)
  }
  const prefix = `set statement ${withoutGuards.join(', ')}`
  if (text.startsWith('set statement ')) return text.replace('set statement', `${prefix},`)
  return /^\s*(?:select|insert|update|delete)\s/.test(text) ? `${prefix} for ${text}` : text
}
