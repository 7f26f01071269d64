import { missingTable, replacedJournal } from '@verdict/sql'
import type pg from 'pg'

/**
 * Whether the server sent this error. The service, its library and this package may each have their own copy of `pg`,
 * with its own classes.
 */
export function isServerError(error: unknown): error is pg.DatabaseError {
  return error instanceof Error && 'severity' in error && 'code' in error
}

const undefinedTable = '42P01'
const undefinedSchema = '3F000'

/** The name of the table, if the error reports that one of Verdict's does not exist. */
function missingTableOf(error: unknown): string | undefined {
  if (!isServerError(error)) return undefined
  if (error.code === undefinedSchema && /\bverdict\b/.test(error.message)) return 'verdict.branch'
  if (error.code !== undefinedTable) return undefined
  return /\bverdict\.(?:branch|floor|call|schedule)\b/.exec(error.message)?.[0]
}

/**
 * The message for an error which shows that Verdict's tables were dropped or replaced. A row for a replaced journal has
 * no digest (see `digestIn`).
 */
export function lossBehind(error: unknown): string | undefined {
  const table = missingTableOf(error)
  if (table !== undefined) return missingTable(table)
  const isReplaced = isServerError(error) && error.schema === 'verdict' && error.column === 'digest'
  return isReplaced ? replacedJournal : undefined
}

/** SQLSTATEs of unreadable data and of syntax errors. Their messages quote the input. */
export const quotesInput: RegExp = /^(22|42601)/

/**
 * The server's message without the quoted data or statement, which may be secret.
 *
 * @param message the server's, if a library has added text to the error's own
 */
export function withoutInput({ code = '', message }: pg.DatabaseError, text: string = message): string {
  return quotesInput.test(code) ? text.replace(/"[\s\S]*"|(\b0x[\da-f]+\s*)+/gi, '…') : text
}

/** The SQLSTATE of an error from the server. Undefined for any other error, as for a lost connection. */
export function sqlState(error: unknown): string | undefined {
  return isServerError(error) ? error.code : undefined
}

const maxValues = 65_535 // the protocol counts them in two bytes

export const severalStatements = 'The text has several statements. Send them one by one.'

const nul =
  'has the character NUL (\\0), which PostgreSQL cannot store in text or JSON. Remove it, or store the data as bytea.'

/**
 * The cause of an error whose message from PostgreSQL does not name it. Undefined if the message does.
 *
 * @param values how many values the statement had
 */
export function causeOf(error: pg.DatabaseError, text: string, values: number): string | undefined {
  if (values > maxValues) {
    return `The statement has ${values} values, and PostgreSQL takes ${maxValues} at most. Give many rows as one list for each column: INSERT … SELECT * FROM unnest($1::text[], $2::int[]).`
  }
  if (text.includes('\0')) return `The text of the statement ${nul}`
  const { code, message, routine } = error
  if (code === '22P05' || (code === '22021' && /\b0x00\b/.test(message))) return `A value ${nul}`
  // The parser finds all syntax errors but this one.
  if (code === '42601' && routine === 'exec_parse_message') return severalStatements
  return undefined
}
