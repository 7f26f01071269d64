// InnoDB reads the latest rows, and not those of the snapshot, whenever it locks what it reads. A read-only transaction
// refuses FOR UPDATE, but allows shared locks. These are taken by FOR SHARE, and by every read outside a SELECT: in
// SET, DO, INSERT … SELECT into a temporary table, and the expressions of a procedure. The server cannot be asked
// whether that has happened: `innodb_trx` is a cache, and MySQL's InnoDB status omits read-only transactions.
import { endAfter } from '@verdict/sql'
import { type Definition, NamedSchemas } from '../branch/named-schemas.ts'
import type { Connection } from '../connection/connection.ts'

const lineComment = String.raw`(?:--(?=\s)|#)[^\n]*\n`
const commentEnd = String.raw`(?:[^*]|\*(?!/))*\*/`

const start = String.raw`^(?:[\s(]|${lineComment}|/\*(?!M?!)${commentEnd})*`
const query = new RegExp(String.raw`${start}(?:select|with|values|table|show|explain|describe|desc)\b`, 'i')

/**
 * Matches USE or SET that reads no rows. A parenthesis could be a subquery or a function, and MariaDB's SET STATEMENT …
 * FOR runs any statement.
 */
const setting = new RegExp(String.raw`${start}(?:use|set)\b(?![^]*(?:\(|\bfor\b))`, 'i')

/** The views and stored routines that a snapshot must not use, by their names in lower case, and why. */
export type LockingObjects = ReadonlyMap<string, string>

/**
 * Why a statement could read past the snapshot. Undefined if it cannot.
 * @param text without string literals
 */
export function faultInRead(text: string, objects: LockingObjects): string | undefined {
  if (locksRows(text))
    return 'A snapshot takes no row locks, because a locking read would show a later moment. Remove FOR UPDATE, FOR SHARE or LOCK IN SHARE MODE: the rows of a snapshot never change.'
  if (!(query.test(text) || setting.test(text)) || /;\s*[^\s;]/.test(text))
    return 'A snapshot is read-only, and runs only single queries, USE, and SET with plain values. Other statements, such as CALL, could read a later moment. Read with SELECT, and use a transaction to write.'
  return faultInNames(text, objects)
}

function locksRows(text: string): boolean {
  return hasKeywords(text, /for\b/gi, /(?:share|update)\b/iy) || hasKeywords(text, /share\b/gi, /mode\b/iy)
}

/**
 * Whether only whitespace and comments stand between two keywords. The server may run or skip a version comment, so
 * both readings are followed, in one pass.
 */
function hasKeywords(text: string, first: RegExp, second: RegExp): boolean {
  const reached = new Set(Array.from(text.matchAll(first), ({ 0: word, index }) => index + word.length))
  let lineEnd = 0
  let blockEnd = 0
  for (let at = 0; at < text.length && reached.size > 0; at += 1) {
    if (!reached.delete(at)) continue
    if (lengthAt(second, text, at) > 0) return true
    const skipped = lengthAt(/\s+|\/\*M?!\d*|\*\//y, text, at)
    if (skipped > 0) reached.add(at + skipped)
    if (lineEnd <= at && lengthAt(/#|--\s/y, text, at) > 0) {
      lineEnd = endAfter(text, '\n', at)
      reached.add(lineEnd)
    } else if (blockEnd < at + '/**/'.length && text.startsWith('/*', at)) {
      blockEnd = endAfter(text, '*/', at + 2)
      reached.add(blockEnd)
    }
  }
  return false
}

function lengthAt(pattern: RegExp, text: string, at: number): number {
  pattern.lastIndex = at
  return pattern.exec(text)?.[0].length ?? 0
}

function faultInNames(text: string, objects: LockingObjects): string | undefined {
  const lower = text.toLowerCase()
  for (const [name, fault] of objects) if (containsName(lower, name)) return fault
  return undefined
}

/** Whether a text contains a name as a whole word. Both must be in lower case. */
export function containsName(text: string, name: string): boolean {
  if (!text.includes(name)) return false
  const escaped = name.replaceAll(/[$()*+.?[\\\]^{|}]/g, String.raw`\$&`)
  return new RegExp(String.raw`(?<![a-z_$])${escaped}(?![\w$])`).test(text)
}

/**
 * Finds the views and routines that lock rows, those whose definition the user may not read, and those that use any of
 * these.
 */
export class LockingObjectSearch {
  readonly #found = new Map<string, string>()
  readonly #schemas = new NamedSchemas('routines', 'views')
  readonly #definitions: Definition[] = []

  /** Like `faultInRead`. It returns a promise if the statement names a schema that must be read first. */
  faultIn(text: string, use: () => Connection): string | undefined | Promise<string | undefined> {
    const fault = faultInRead(text, this.#found)
    if (fault !== undefined) return fault
    this.#schemas.note(text)
    // A search between this statement and FOUND_ROWS() would replace the total.
    if (/\bsql_calc_found_rows\b/i.test(text)) this.#schemas.noteAll()
    if (!this.#schemas.hasUnread) return undefined
    if (/\bfound_rows\s*\(/i.test(text))
      return 'A snapshot must first look up the qualified names of this statement, which would replace the result of FOUND_ROWS(). Select FOUND_ROWS() by itself.'
    return this.load(use).then(() => faultInNames(text, this.#found))
  }

  /** Reads the service's database, the schemas that statements have named, and those that their objects name. */
  async load(use: () => Connection): Promise<void> {
    do {
      for (const definition of await this.#schemas.read(use())) {
        this.#definitions.push(definition)
        this.#schemas.note(definition.text)
      }
    } while (this.#schemas.hasUnread)
    for (let known = -1; known < this.#found.size;) {
      known = this.#found.size
      for (const { name, text } of this.#definitions) {
        const fault = this.#found.has(name.toLowerCase()) ? undefined : faultInDefinition(name, text, this.#found)
        if (fault !== undefined) this.#found.set(name.toLowerCase(), fault)
      }
    }
  }
}

function faultInDefinition(name: string, definition: string, objects: LockingObjects): string | undefined {
  if (definition === '')
    return `The statement may use the view or routine ${name}, whose definition the database user may not read. If it locks rows, it would show a later moment than the snapshot. Read the tables directly, or allow the user to read the definition: docs/guides/snapshots.md#snapshots-on-mysql-and-mariadb.`
  if (locksRows(definition))
    return `The statement may use the view or routine ${name}, which locks rows, and would show a later moment than the snapshot. Read the tables directly.`
  return faultInNames(definition, objects)
}
