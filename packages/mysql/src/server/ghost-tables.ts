// gh-ost fills a copy of a table from the binary log, which gets a branch's rows at XA PREPARE. It ignores XA ROLLBACK,
// so the copy keeps aborted writes. Verdict cannot prevent that, but can warn before the copy replaces the table.
import type { StoreFinding } from '@verdict/protocol'
import { emitWarning } from '@verdict/protocol/internal'
import { timers } from '@verdict/runtime'
import { describeFault } from '@verdict/sql'
import type { Connection } from '../connection/connection.ts'

/** Short enough that a migration is noticed within a minute, even if two checks fail. */
const pauseMs = 15_000

/** Tables that a finding names, so that it stays short. */
const maxNamed = 5

// With any column but the name, MariaDB would open the tables and wait for their locks.
const selectGhosts = `select table_name as name from information_schema.tables
  where table_schema = database() and table_name like '|_%|_gho' escape '|' order by table_name limit ${maxNamed}`

/** Reports the tables of gh-ost in the participant's database, as at most one finding. */
export async function findGhostTables(connection: Connection): Promise<readonly StoreFinding[]> {
  const names = (await connection.query<{ name: string }>(selectGhosts)).map(({ name }) => name)
  if (names.length === 0) return []
  return [
    {
      severity: 'warning',
      isUrgent: true,
      what: `A migration with gh-ost has created ${names.join(', ')}. Do not switch over (cut-over), because gh-ost also copies the writes of aborted transactions.`,
      cure: 'Stop gh-ost, and drop its _gho and _ghc tables. Use ALTER TABLE or pt-online-schema-change instead: docs/operate/mysql-tools.md#changing-a-schema-online.',
    },
  ]
}

/**
 * Logs each migration once. It needs its own timer, because a store is examined only while someone monitors it.
 * @returns a function that stops the checks
 */
export function watchGhostTables(find: () => Promise<readonly StoreFinding[]>): () => void {
  let logged: string | undefined
  async function check(): Promise<void> {
    const [message] = (await find()).map(describeFault)
    if (message !== undefined && message !== logged) emitWarning(message, { code: 'VERDICT_UNSAFE_MIGRATION' })
    logged = message
  }
  // The health check reports a database that fails.
  const timer = timers.setInterval(() => void check().catch(() => undefined), pauseMs).unref()
  return () => timers.clearInterval(timer)
}
