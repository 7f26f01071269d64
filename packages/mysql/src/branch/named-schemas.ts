// A server with a schema for each tenant has thousands of routines and views. A statement can only use those in the
// service's database and in the schemas that it names, so only these are read.
import { copyText } from '@verdict/protocol/internal'
import type { Connection } from '../connection/connection.ts'
import { withoutComments } from './statement.ts'

/** A stored routine or a view. */
export interface Definition {
  readonly name: string
  /** Empty if the user may not read it. */
  readonly text: string
}

const catalogues = {
  routines: ['routine_name as name, routine_definition as text from information_schema.routines', 'routine_schema'],
  views: ['table_name as name, view_definition as text from information_schema.views', 'table_schema'],
} as const

/** Each schema is one part of a UNION. More parts would cost more than a scan of a small server. */
const maxSchemas = 30

/** A name has at most 64 characters. */
const name = '(?:`[^`]{1,64}`|"[^"]{1,64}"|[\\w$\\u0080-\\uffff]{1,64})'

/** These match the schema in `USE a` and `CALL a.b`, in `a.b(`, and in any `a.b`. The last two also match tables. */
const afterKeyword = new RegExp(String.raw`\b(?:use|call(?=\s*${name}\s*\.))\b\s*(${name})`, 'gi')
const ofFunction = new RegExp(String.raw`\.(?<=(${name})\s*\.)(?=\s*${name}\s*(?:\.\s*${name}\s*)?\()`, 'g')
const ofAnything = new RegExp(String.raw`\.(?<=(${name})\s*\.)(?!\d+\b)`, 'g')

/** A comment that the server runs, or a quote within a name, could hide a schema from those patterns. */
const hidesNames = /\/\*M?!|\w(?:``|"")\w/

/** A name that needs no escaping, and that the catalogue's character set can hold. */
const plainName = /^[\w$ .\u0080-\ud7ff-]+$/

/** Reads the definitions in the schemas that statements have named, and each of them once. */
export class NamedSchemas {
  readonly #kinds: readonly (keyof typeof catalogues)[]
  readonly #named = new Set<string>()
  #readCount = 0
  #scan: 'unneeded' | 'needed' | 'done' = 'unneeded'

  constructor(...kinds: readonly (keyof typeof catalogues)[]) {
    this.#kinds = kinds
  }

  get hasUnread(): boolean {
    return this.#scan === 'needed' || (this.#scan === 'unneeded' && this.#readCount < this.#named.size)
  }

  /** Notes the schemas in a statement or a definition. */
  note(sql: string): void {
    // The catalogue may drop the escapes in the strings of a definition, and then any part can look like a comment.
    const text = `${sql}\n${withoutComments(sql)}`
    if (hidesNames.test(text)) this.noteAll()
    for (const pattern of [afterKeyword, this.#kinds.includes('views') ? ofAnything : ofFunction])
      for (const [, schema = ''] of text.matchAll(pattern)) this.#add(schema)
  }

  /** Notes SQL that may use any schema. */
  noteAll(): void {
    if (this.#scan === 'unneeded') this.#scan = 'needed'
  }

  /**
   * Returns the definitions that no earlier call has returned, or all of them if a scan has become necessary.
   * @throws what the database throws
   */
  async read(connection: Connection): Promise<readonly Definition[]> {
    this.#add(connection.database)
    if (!this.hasUnread) return []
    const named = [...this.#named]
    const isScan = this.#scan === 'needed' || named.length - this.#readCount > maxSchemas
    // MariaDB looks a schema up only for `=`, and scans for IN. The limit overrides `sql_select_limit`.
    const conditions = isScan ? ["not in ('sys', 'mysql')"] : named.slice(this.#readCount).map((one) => `= '${one}'`)
    const parts = this.#kinds.flatMap((kind) => {
      const [source, column] = catalogues[kind]
      return conditions.map((condition) => `select ${source} where ${column} ${condition}`)
    })
    const rows = await connection.query<{ name: string | Buffer; text: string | Buffer | null }>(
      `${parts.join(' union all ')} limit 4294967295`,
    )
    this.#readCount = named.length
    if (isScan) this.#scan = 'done'
    return rows.map((row) => ({ name: String(row.name), text: String(row.text ?? '') }))
  }

  #add(quoted: string): void {
    const schema = quoted.replaceAll(/^[`"]|[`"]$/g, '')
    if (!plainName.test(schema)) this.noteAll()
    else if (!['sys', 'mysql'].includes(schema) && !this.#named.has(schema)) this.#named.add(copyText(schema))
  }
}
