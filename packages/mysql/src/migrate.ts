import { randomBytes } from 'node:crypto'
import { ResourceUnfitError } from '@verdict/participant'
import { warnOnce } from '@verdict/protocol'
import { isStoreError } from '@verdict/sql'
import type { Connection } from './connection.ts'
import { laterTables, tables, version } from './schema.ts'
import { isServerError } from './server-error.ts'

interface Store {
  readonly id: string
  readonly version: number
}

/**
 * Creates the tables unless they are there, and returns the identity of this database. Any number of instances may do so at once. CREATE TABLE IF NOT EXISTS
 * would wait for prepared branches, so it is only sent when a table is missing.
 * @throws ResourceUnfitError if the user may not create them, or a later version has made them
 */
export async function migrate(connection: Connection): Promise<string> {
  const text = `select count(*) as count from information_schema.tables
    where table_schema = database() and table_name in ('verdict_branch', 'verdict_floor', 'verdict_store')`
  const [found] = await connection.query<{ count: number }>(text)
  if (found?.count !== tables.length) for (const table of tables) await attemptToCreate(connection, table)
  const read = async (): Promise<Store | undefined> =>
    (await connection.query<Store>('select id, version from verdict_store'))[0]
  let store = await read()
  if (store === undefined) {
    const values = [randomBytes(16).toString('hex'), version]
    await connection.query('insert ignore into verdict_store (only_row, id, version) values (1, ?, ?)', values)
    store = await read()
  }
  if (store === undefined) throw new Error('broken invariant: the table verdict_store has one row')
  if (store.version > version)
    throw new ResourceUnfitError(
      `The tables of Verdict in this database are of version ${store.version}, this release knows versions up to ${version}. Start the release that made them, or a later one.`,
    )
  return store.id
}

/** What the database keeps besides branches. */
export interface KeptTables {
  readonly hasCalls: boolean
  readonly hasSchedules: boolean
}

/**
 * Creates the tables of deferred calls and schedules, if an earlier release made the others. Their version stays, so that this release can still be taken back. If
 * the user may not create or use them, the participant runs without.
 */
export async function addTables(connection: Connection): Promise<KeptTables> {
  const [found] = await connection.query<{ count: number }>(
    `select count(*) as count from information_schema.tables
      where table_schema = database() and table_name in ('verdict_call', 'verdict_schedule')`,
  )
  if (found?.count !== laterTables.length) await maySend(connection, laterTables)
  // EXPLAIN needs the rights of its statement, and does not run it.
  const uses = (table: string): readonly string[] => [
    `explain insert into ${table} select * from ${table}`,
    `explain update ${table} set participant = participant`,
  ]
  const hasCalls = await maySend(connection, [...uses('verdict_call'), 'explain delete from verdict_call'])
  return { hasCalls, hasSchedules: hasCalls && (await maySend(connection, uses('verdict_schedule'))) }
}

/** Whether the server runs these statements. */
async function maySend(connection: Connection, texts: readonly string[]): Promise<boolean> {
  try {
    for (const text of texts) await connection.query(text)
    return true
  } catch (error) {
    if (!isServerError(error)) throw error
    return false
  }
}

async function attemptToCreate(connection: Connection, table: string): Promise<void> {
  try {
    await connection.query(table)
  } catch (cause) {
    if (!isStoreError(cause) || connection.lost) throw cause
    throw new ResourceUnfitError(
      `The tables of Verdict are missing, and the user ${connection.user} could not make them (${cause.message}). Grant CREATE on this database, or run what \`verdict mysql schema\` prints.`,
      { cause },
    )
  }
}

/** Warns of tables whose engine knows no transactions: what operations write there is final at once. */
export async function warnOfEngines(connection: Connection): Promise<void> {
  const text = `select table_name as name, engine as engine from information_schema.tables
    where table_schema = database() and table_type = 'BASE TABLE' and engine <> 'InnoDB' order by table_name limit 5`
  for (const { name, engine } of await connection.query<{ name: string; engine: string }>(text))
    warnOnce(
      `The table ${name} is ${engine}, expected InnoDB: what operations write there is final at once, whatever becomes of the transaction.`,
      { code: 'VERDICT_TABLE_WITHOUT_TRANSACTIONS' },
    )
}
