// InnoDB refuses to read a table or partition that is newer than the snapshot. A partition that was dropped is simply
// missing, so Verdict has to look for it.
// Guess: the text names each table. A view hides one, and a report that only mentions the name ends needlessly.
import { escapeId } from 'mysql2'
import type { Connection } from '../connection/connection.ts'
import { errorNumber, errorNumbers } from '../connection/server-error.ts'
import { containsName } from './locking-reads.ts'

// The limit overrides `sql_select_limit`.
const selectPartitions = `
  select distinct table_name as owner, partition_name as name from information_schema.partitions
  where table_schema = database() and partition_name is not null limit 4294967295`

/** A statement may contain the name of a table without reading it, so these errors say nothing about its result. */
const unreadable: ReadonlySet<number | undefined> = new Set([errorNumbers.unknownTable, errorNumbers.tableAccessDenied])

/** The partitions that the participant's database had before a snapshot was taken. */
export class KnownPartitions {
  readonly #byTable = new Map<string, readonly string[]>()
  /** The tables that statements have named since the last check. */
  readonly #named = new Set<string>()

  async load(connection: Connection): Promise<void> {
    const rows = await connection.query<{ owner: string | Buffer; name: string | Buffer }>(selectPartitions)
    for (const [table, partitions] of Map.groupBy(rows, ({ owner }) => String(owner)))
      this.#byTable.set(
        table,
        partitions.map(({ name }) => String(name)),
      )
  }

  noteStatement(text: string): void {
    const lower = text.toLowerCase()
    for (const table of this.#byTable.keys()) if (containsName(lower, table.toLowerCase())) this.#named.add(table)
  }

  /**
   * Returns a table that a statement has named, and that has lost a partition. In a snapshot, `information_schema` may
   * itself show an earlier moment.
   */
  async findReducedTable(use: () => Connection): Promise<string | undefined> {
    for (const table of this.#named) {
      const connection = use()
      const partitions = this.#byTable.get(table)?.map((name) => escapeId(name, true))
      this.#named.delete(table)
      try {
        await connection.query(
          `select 1 from ${connection.database}.${escapeId(table, true)} partition (${partitions?.join(', ')}) limit 0`,
        )
      } catch (error) {
        if (errorNumber(error) === errorNumbers.unknownPartition) return table
        if (!unreadable.has(errorNumber(error))) throw error
      }
    }
    return undefined
  }
}
