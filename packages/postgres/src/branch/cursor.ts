// `pg-cursor` and `pg-query-stream` keep a portal open, which would block the branch's only connection:
//   for await (const row of client.query(new QueryStream(text))) await pool.query(update, [row.id])
// In a branch they get an SQL cursor instead, so that other statements can run between two pages.

import { EventEmitter } from 'node:events'
import { expectMembers } from '@verdict/protocol/internal'
import { unsafe } from '@verdict/sql'
import type pg from 'pg'
import type { Statement } from '../connection/connection.ts'

/** The methods by which `pg` passes the server's messages to a cursor. */
export interface Cursor {
  submit(connection: object): void
  handleRowDescription(message: { readonly fields: unknown }): void
  handleDataRow(message: { readonly fields: unknown }): void
  handlePortalSuspended(): void
  handleCommandComplete(message: { readonly text: string }): void
  handleReadyForQuery(): void
  handleError(error: unknown): void
}

export function isCursor(statement: unknown): statement is Cursor {
  const { read, handlePortalSuspended } = Object(statement) as Record<string, unknown>
  return typeof read === 'function' && typeof handlePortalSuspended === 'function'
}

/** The cursor parses its rows itself. */
const asText = { rowMode: 'array', types: { getTypeParser: () => (text: string) => text } } as const

/** Cursors are numbered within their branch, because each name gets its own entries in pg_stat_statements. */
const cursorCounts = new WeakMap<object, number>()

/** Runs a cursor with DECLARE, FETCH and CLOSE statements, which it sends through `run`. */
export function serveCursor(
  cursor: Cursor,
  branch: object,
  client: pg.Client,
  run: (statement: Statement) => Promise<unknown>,
): void {
  // As `pg` does for each query, so that the type parsers of the service's pool apply.
  const result = Reflect.get(cursor, '_result') as { _types?: unknown } | undefined
  expectMembers('pg-cursor', cursor, ['_result._types'], unsafe('cursors may ignore custom type parsers'))
  if (result) result._types ??= client
  const count = (cursorCounts.get(branch) ?? 0) + 1
  cursorCounts.set(branch, count)
  cursor.submit(new Portal(cursor, `verdict_cursor_${count}`, run))
}

/** Takes the place of the driver's connection. Its methods are the protocol messages that a cursor sends. */
class Portal extends EventEmitter {
  readonly #cursor: Cursor
  readonly #run: (statement: Statement) => Promise<unknown>
  readonly #name: string
  /** Resolves when all earlier messages have been handled. */
  #last: Promise<void> = Promise.resolve()
  #text = ''
  #rowCount = 0
  #hasFailed = false

  constructor(cursor: Cursor, name: string, run: (statement: Statement) => Promise<unknown>) {
    super()
    this.#cursor = cursor
    this.#name = name
    this.#run = run
  }

  parse({ text }: { readonly text: string }): void {
    this.#text = text
  }

  bind({ values }: { readonly values: readonly unknown[] | null }): void {
    this.#send({ text: `declare ${this.#name} no scroll cursor for ${this.#text}`, values: values ?? [] })
  }

  describe(): void {
    this.#send({ text: `fetch 0 from ${this.#name}` }, ({ fields }) => this.#cursor.handleRowDescription({ fields }))
  }

  execute({ rows: wanted }: { readonly rows: number }): void {
    const count = Math.trunc(wanted) > 0 ? Math.trunc(wanted) : 'all'
    this.#send({ text: `fetch ${count} from ${this.#name}`, ...asText }, ({ rows }) => {
      this.#rowCount += rows.length
      for (const fields of rows) this.#cursor.handleDataRow({ fields })
      if (rows.length === count) this.#cursor.handlePortalSuspended()
      else this.#cursor.handleCommandComplete({ text: `SELECT ${this.#rowCount}` })
    })
  }

  close(): void {
    if (!this.#hasFailed) this.#send({ text: `close ${this.#name}` })
  }

  flush(): void {}

  sync(): void {
    void this.#last.then(() => {
      if (!this.#hasFailed) this.#cursor.handleReadyForQuery()
      this.emit('readyForQuery')
    })
  }

  /** Sends at once, in the context of the code that reads, and handles the replies in order. */
  #send(statement: Statement, onResult?: (result: pg.QueryArrayResult) => void): void {
    const answer = this.#run(statement)
    answer.catch(() => undefined) // it is handled below, after the earlier ones
    this.#last = this.#last.then(async () => {
      try {
        const result = await answer
        if (!this.#hasFailed) onResult?.(result as pg.QueryArrayResult)
      } catch (error) {
        if (this.#hasFailed) return
        this.#hasFailed = true
        this.#cursor.handleError(error)
      }
    })
  }
}
