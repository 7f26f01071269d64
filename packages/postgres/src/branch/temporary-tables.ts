// Guess: only the text that creates a table shows ON COMMIT. A missed table keeps its rows until the branch ends.
import { copyText } from '@verdict/protocol/internal'
import { attempt } from '@verdict/sql'
import type { Connection } from '../connection/connection.ts'
import { plainName } from './constraint-modes.ts'
import type { Scope } from './scope.ts'

const onCommit = /\bon\s+commit\s+(?:drop|delete)\b/i
const definition =
  /\btable\s+(?:if\s+not\s+exists\s+)?(?:pg_temp\.)?("[^"]+"|[\w$]+)[^;]*?(?:\bon\s+commit\s+(drop|delete)\b|;|$)/gi

// `pg_depend` has an index by schema, which `pg_class` lacks. In a read-only transaction the rows are those of other
// code.
const selectTables = `
  select format('pg_temp.%I', relname) as qualified, lower(relname) as name, pg_relation_size(oid) > 0 as "isUsed" from pg_class
  where oid = any(array(select objid from pg_depend where refclassid = 'pg_namespace'::regclass and refobjid = pg_my_temp_schema()))
    and relnamespace = pg_my_temp_schema() and relkind = 'r' and lower(relname) = any((select $1::text[])::text[])
    and not current_setting('transaction_read_only')::boolean`

interface Row {
  readonly qualified: string
  readonly name: string
  readonly isUsed: boolean
}

interface Table {
  readonly isDropped: boolean
  /** The scope that has defined it, until that ends. Commits inside that scope leave the table alone. */
  readonly scope: Scope | undefined
}

/** The temporary tables of a session that have the clause ON COMMIT, which the catalogue does not store. */
export class TemporaryTables {
  readonly #connection: Connection
  readonly #tables = new Map<string, Table>()

  constructor(connection: Connection) {
    this.#connection = connection
    for (const { text } of connection.setup) this.noteSource(text, undefined)
  }

  /**
   * Notes SQL that runs in the session, and that may create such a table.
   * @param scope undefined if that SQL has committed
   */
  noteSource(text: string, scope: Scope | undefined): void {
    if (!onCommit.test(text)) return
    for (const [, found = '', action] of text.matchAll(definition)) {
      const name = copyText(plainName(found))
      if (action === undefined || this.#tables.get(name)?.scope !== undefined) continue
      const isDropped = action.toLowerCase() === 'drop'
      if (scope || !isDropped) this.#tables.set(name, { isDropped, scope })
    }
  }

  /** The commands that do to the tables what the commit of this scope would do. None if all are empty. */
  async commandsAtEnd(ending: Scope): Promise<readonly string[]> {
    const names = [...this.#tables].flatMap(([name, { scope = ending }]) => (scope === ending ? [name] : []))
    if (names.length === 0) return []
    const connection = this.#connection
    const statement = { name: 'verdict_temporary', text: selectTables, values: [names] }
    const found = await attempt(connection.contain(() => connection.query<Row>(statement)))
    const rows = found instanceof Error ? [] : found.rows
    const dropped = rows.filter(({ name }) => this.#tables.get(name)?.isDropped)
    const emptied = rows.filter((row) => !dropped.includes(row))
    const listOf = (tables: readonly Row[]): string => tables.map(({ qualified }) => qualified).join()
    return [
      ...(dropped.length > 0 ? [`drop table ${listOf(dropped)} cascade`] : []),
      ...(emptied.some(({ isUsed }) => isUsed) ? [`truncate ${listOf(emptied)}`] : []),
    ]
  }

  end(ended: Scope): void {
    for (const [name, { isDropped, scope }] of this.#tables) {
      if (scope === ended && isDropped) this.#tables.delete(name)
      else if (scope === ended) this.#tables.set(name, { isDropped, scope: undefined })
    }
  }
}
