import type { Connection as Client, SqlValue } from 'mysql2'
import type { ClientCall } from './client-call.ts'

// What a statement does, as far as its text shows. Where that is not certain, it counts as one that may write: its branch is then prepared, which costs time
// and loses nothing.

/** Blanks and comments in front of a statement, but for those that the server runs. */
const leading = /^(?:\s+|\/\*(?!!)[\s\S]*?\*\/|(?:--(?=\s)|#)[^\n]*)*/

/** The first word of a statement, in lower case. */
export function firstWord(text: string): string {
  return /^\w*/.exec(text.replace(leading, ''))?.[0].toLowerCase() ?? ''
}

/** Whether a statement reads or writes rows, and nothing else. */
export function changesOnlyRows(text: string): boolean {
  return ['select', 'insert', 'update', 'delete', 'replace', 'with'].includes(firstWord(text))
}

/** Whether a statement may call a procedure or change the session. Functions and triggers cannot control transactions, so row statements do not count. */
export function isCommand(text: string): boolean {
  return !changesOnlyRows(text) && !['savepoint', 'release', 'rollback', 'show'].includes(firstWord(text))
}

/** A command about the transaction of its connection. */
export interface TransactionCommand {
  readonly kind: 'begin' | 'commit' | 'roll back' | 'set' | 'release' | 'roll back to' | 'isolate' | 'xa'
  /** Of a savepoint, without quotes. Of an isolation, its level. */
  readonly name: string
}

const commands: readonly (readonly [RegExp, TransactionCommand['kind']])[] = [
  [/^(?:begin(?: work)?$|start transaction\b)/, 'begin'],
  [/^commit\b/, 'commit'],
  [/^rollback(?: work)? to(?: savepoint)? (\S+)$/, 'roll back to'],
  [/^rollback\b/, 'roll back'],
  [/^savepoint (\S+)$/, 'set'],
  [/^release savepoint (\S+)$/, 'release'],
  [/^set (?:session |local )?transaction isolation level ([a-z]+(?: [a-z]+)?)/, 'isolate'],
  [/^xa\b/, 'xa'],
]

const commandWords: ReadonlySet<string> = new Set('begin start commit rollback savepoint release set xa'.split(' '))

/** Reads a command about a transaction or a savepoint. Undefined for any other statement. */
export function transactionCommand(text: string): TransactionCommand | undefined {
  if (!commandWords.has(firstWord(text))) return undefined
  const plain = text
    .replace(leading, '')
    .replace(/[\s;]+$/, '')
    .replaceAll(/\s+/g, ' ')
  for (const [form, kind] of commands) {
    const found = form.exec(plain.toLowerCase())
    if (found) return { kind, name: (found[1] ?? '').replaceAll('`', '') }
  }
  return undefined
}

const reads = /^[\s(]*(select|with|values|table|show|explain|describe|desc)\b/i

/** Words that a statement needs to write, or to lock what it reads. Most are also there in harmless positions, such as in a string. */
const writes = /\b(insert|update|delete|replace|into|share|lock)\b/i

/** Functions without effects. Any other one may be the service's own, or take a lock of the session. */
const harmless: ReadonlySet<string> = new Set(
  `abs all and any as avg between by case cast ceil ceiling char_length coalesce concat concat_ws convert count curdate current_timestamp date date_add
  date_format date_sub datediff day distinct else exists extract floor from from_unixtime greatest group_concat hour if ifnull in interval is isnull join
  json_arrayagg json_contains json_extract json_object json_objectagg json_unquote least left length like locate lower lpad max min minute mod month not now
  nullif on or over pow quarter right round row_number rtrim second select sign some sqrt substr substring sum then time timestampdiff trim truncate union
  bin_to_uuid char dense_rank elt field find_in_set format found_rows hex instr json_array json_length json_set json_value lag last_insert_id lead md5 rand
  rank rpad sha2 str_to_date substring_index unhex uuid uuid_to_bin
  unix_timestamp upper using utc_timestamp values weekday when where year`.split(/\s+/),
)

/** What stands before a parenthesis: the name of a function, a quoted one, or a comment behind it. */
const call = /(?:(\.\s*)?([\w$\u0080-\uffff]+)|[`"'/])\s*\(/g

/** Whether a statement only reads, and takes no lock that has to outlive the vote. A view may hide a function that writes. */
export function isPlainRead(text: string): boolean {
  const plain = text.replace(leading, '')
  if (!reads.test(plain) || writes.test(plain)) return false
  const commentAt = plain.search(/\/\*|--|#/)
  if (commentAt >= 0 && plain.includes('(', commentAt)) return false // a comment may part a function from its parenthesis
  return [...plain.matchAll(call)].every(
    ([, schema, name = '']) => schema === undefined && harmless.has(name.toLowerCase()),
  )
}

/** Whether a statement takes a lock by name. That belongs to the session, and would be gone with the vote. */
export function takesNamedLock(text: string): boolean {
  return /\b(?:get_lock|release_all_locks)\s*\(/i.test(text)
}

/** Whether a statement locks what it reads, and lets others do the same. */
export function takesSharedLock(text: string): boolean {
  return /\block\s+in\s+share\s+mode\b|\bfor\s+share\b/i.test(text)
}

/** Whether a statement locks the rows that it reads. */
export function takesRowLock(text: string): boolean {
  return /\bfor\s+update\b/i.test(text) || takesSharedLock(text)
}

/** Whether a statement is a query that may read tables, also in a function. */
export function readsTables(text: string): boolean {
  return reads.test(text.replace(leading, '')) && (/\bfrom\b/i.test(text) || !isPlainRead(text))
}

/** The names that follow UPDATE, FROM and JOIN in a statement, without quotes and schema. */
export function tablesIn(text: string): readonly string[] {
  const names = text.matchAll(/\b(?:(?<!for\s)update|from|join)\s+(?:[\w$`]+\.)?`?([\w$]+)/gi)
  return [...names].map(([, name = '']) => name.toLowerCase())
}

/** Whether a statement only changes a variable, the role or the database of its session. */
export function isSetting(text: string): boolean {
  return ['set', 'use'].includes(firstWord(text))
}

/** Whether a statement leaves a value in its session for a later statement: in a variable, or for FOUND_ROWS(). */
export function leavesValue(text: string): boolean {
  return /:=|\binto\s+@|\bsql_calc_found_rows\b/i.test(text) || (firstWord(text) === 'call' && text.includes('@'))
}

/** Whether a statement switches `autocommit` on, and does nothing else. */
export function enablesAutocommit(text: string): boolean {
  return /^\s*set\s+(?:session\s+|@@(?:session\.)?)?autocommit\s*=\s*(?:1|on|true)[\s;]*$/i.test(text)
}

const maxLabelLength = 60

/** The label of a statement in messages: its beginning, up to the first literal, and without numbers. */
export function labelOf(text: string): string {
  const [label = ''] = /^[^'"]{0,500}/.exec(text.trimStart()) ?? []
  const plain = label.replaceAll(/(?<![\w$`])\d[\w.]*/g, '…').replaceAll(/\s+/g, ' ')
  return plain.slice(0, maxLabelLength).trim() || 'a statement'
}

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
  return text.includes("'") ? text.replaceAll(quoted, (_, captured: string | undefined) => captured ?? "''") : text
}

function isLiteral(value: unknown): boolean {
  if (Array.isArray(value)) return value.every(isLiteral)
  return typeof value !== 'object' || value === null || value instanceof Date || value instanceof Uint8Array
}
