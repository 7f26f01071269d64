import type { Connection as Client, SqlValue } from 'mysql2'
import type { ClientCall } from '../branch/client-call.ts'

/** Matches a quoted name or a comment, which it captures, or a string literal. */
const quoted = /(`[^`]*`|"[^"\\]*(?:\\[\s\S][^"\\]*)*"|\/\*[\s\S]*?\*\/|(?:--\s|#).*)|'[^'\\]*(?:\\[\s\S][^'\\]*)*'/g

/**
 * Returns the text by which a statement is classified. The driver fills values into the text of `query`, and a value can be a name (`??`) or SQL
 * (`mysql.raw`), so these are filled in here too. String literals are emptied, because a word such as "update" in a user's data is not SQL.
 */
export function filledText(client: Client, { method, options, values = options.values }: ClientCall): string {
  const { sql, namedPlaceholders } = options
  if (method === 'execute' || values === undefined) return withoutLiterals(sql)
  const hasOnlyLiterals = !client.config.queryFormat && !sql.includes('??') && isLiteral(values)
  if (hasOnlyLiterals) return withoutLiterals(sql)
  const filled: string = Reflect.apply(client.format.bind(client), undefined, [
    sql,
    values as SqlValue,
    namedPlaceholders,
  ])
  return withoutLiterals(filled)
}

function withoutLiterals(text: string): string {
  return text.includes("'") ? text.replaceAll(quoted, (_, kept: string | undefined) => kept ?? "''") : text
}

function isLiteral(value: unknown): boolean {
  if (Array.isArray(value)) return value.every(isLiteral)
  return typeof value !== 'object' || value === null || value instanceof Date || value instanceof Uint8Array
}
