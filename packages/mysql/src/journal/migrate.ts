import { randomBytes } from 'node:crypto'
import { ResourceUnfitError } from '@verdict/participant'
import { warnOnce } from '@verdict/protocol/internal'
import { droppedTables, isStoreError, noJournal, warnOfLoss } from '@verdict/sql'
import type { Connection } from '../connection/connection.ts'
import { errorNumber, errorNumbers, isServerError, type ServerError } from '../connection/server-error.ts'
import { laterTables, tables, version } from './schema.ts'

interface Store {
  readonly id: string
  readonly version: number
}

/**
 * The version in `verdict_store` while tables are being created. A table that is missing under any other version was
 * dropped.
 */
const incomplete = 0

const storeTable = 'verdict_store'

/** Without one of these the database cannot know which transactions have committed. */
const journalTables: readonly string[] = ['verdict_branch', 'verdict_floor']

const definitions: ReadonlyMap<string, string> = new Map(
  [...tables, ...laterTables].map((definition) => [/verdict_\w+/.exec(definition)?.[0] ?? '', definition]),
)

/**
 * Creates the tables unless they are there, and returns the identity of this database. Any number of instances may do
 * so at once. CREATE TABLE IF NOT EXISTS would wait for prepared branches, so it is only sent when a table is missing.
 *
 * Warns of tables that were dropped. If the journal is among them, the database gets a new identity before the empty
 * journal exists (rule R9).
 * @throws ResourceUnfitError if the user may not create them, or a later version has made them
 */
export async function migrate(connection: Connection): Promise<string> {
  // The row is read before the tables are listed, because another instance may be creating them.
  const before = (await findUnlisted(connection)).includes(storeTable) ? undefined : await readStore(connection)
  if (before !== undefined && before.version > version)
    throw new ResourceUnfitError(
      `The tables of Verdict in this database are of version ${before.version}, but this release supports versions up to ${version}. Start the release that created them, or a later one.`,
    )
  const unlisted = await findUnlisted(connection)
  const wasComplete = before
    ? before.version !== incomplete
    : unlisted.includes(storeTable) && (await hasRows(connection, unlisted))
  const dropped = wasComplete ? await findMissing(connection, unlisted) : []
  if (dropped.length > 0) warnOfLoss(droppedTables(dropped))

  if (unlisted.includes(storeTable)) await attemptToCreate(connection, storeTable)
  const identity = [randomBytes(16).toString('hex'), incomplete]
  if (before === undefined)
    await connection.query('insert ignore into verdict_store (only_row, id, version) values (1, ?, ?)', identity)
  else if (dropped.some((table) => journalTables.includes(table)))
    await connection.query('update verdict_store set id = ?, version = ? where id = ?', [...identity, before.id])
  for (const table of unlisted) {
    // If the user may not create the tables of deferred calls and schedules, the participant runs without them.
    if (journalTables.includes(table)) await attemptToCreate(connection, table)
    else if (table !== storeTable) await maySend(connection, [definitions.get(table) ?? ''])
  }

  const store = await readStore(connection)
  if (store === undefined) throw new Error('broken invariant: the table verdict_store has one row')
  if (store.version === incomplete)
    await connection.query('update verdict_store set version = ? where version = ?', [version, incomplete])
  return store.id
}

/**
 * Returns the identity of this database, and changes nothing.
 * @throws ResourceUnfitError unless the journal can be used as it is
 */
export async function requireJournal(connection: Connection): Promise<string> {
  const missing = await findMissing(connection, [storeTable, ...journalTables])
  const store = missing.length > 0 ? undefined : await readStore(connection)
  if (store?.version !== version) throw new ResourceUnfitError(noJournal)
  return store.id
}

export async function readStore(connection: Connection): Promise<Store | undefined> {
  return (await connection.query<Store>('select id, version from verdict_store'))[0]
}

/** Verdict's tables that do not exist, or on which the user has no privilege. */
async function findUnlisted(connection: Connection): Promise<readonly string[]> {
  const names = [...definitions.keys()]
  const text =
    'select table_name as name from information_schema.tables where table_schema = database() and table_name in (?)'
  const listed = await connection.query<{ name: string }>(text, [names])
  return names.filter((table) => !listed.some(({ name }) => name === table))
}

/** Returns the tables that the server reports as missing. The default is all of Verdict's. */
export async function findMissing(
  connection: Connection,
  names: Iterable<string> = definitions.keys(),
): Promise<readonly string[]> {
  const missing: string[] = []
  for (const table of names)
    if (errorNumber(await failureOf(connection, `select 1 from ${table} limit 0`)) === errorNumbers.unknownTable)
      missing.push(table)
  return missing
}

/** Whether one of the remaining tables shows that Verdict has worked in this database. */
async function hasRows(connection: Connection, unlisted: readonly string[]): Promise<boolean> {
  for (const table of definitions.keys())
    if (!unlisted.includes(table) && (await connection.query(`select 1 from ${table} limit 1`)).length > 0) return true
  return false
}

/** Which of the tables for deferred calls and schedules are usable. */
export interface OutboxTables {
  readonly hasCalls: boolean
  readonly hasSchedules: boolean
}

/**
 * Finds out whether the user may use the tables of deferred calls and schedules. If not, the participant runs without
 * them.
 */
export async function findOutboxTables(connection: Connection): Promise<OutboxTables> {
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
  for (const text of texts) if ((await failureOf(connection, text)) !== undefined) return false
  return true
}

/**
 * The server's error for a statement that is expected to fail at times. Unlike `query`, this does not report a missing
 * table as a loss.
 */
async function failureOf(connection: Connection, sql: string): Promise<ServerError | undefined> {
  try {
    await connection.send({ method: 'query', isFormatted: true, options: { sql } })
    return undefined
  } catch (error) {
    if (!isServerError(error)) throw error
    return error
  }
}

async function attemptToCreate(connection: Connection, table: string): Promise<void> {
  try {
    await connection.query(definitions.get(table) ?? '')
  } catch (cause) {
    if (!isStoreError(cause) || connection.lost) throw cause
    throw new ResourceUnfitError(
      `The tables of Verdict are missing, and the user ${connection.user} could not create them (${cause.message}). Grant CREATE on this database, or run the SQL that \`verdict mysql schema\` prints.`,
      { cause },
    )
  }
}

/** Warns of tables whose storage engine has no transactions, because writes to them cannot be rolled back. */
export async function warnOfEngines(connection: Connection): Promise<{ readonly isAllInnoDb: boolean }> {
  // MariaDB would wait for a table that is being altered. That ALTER may be waiting for a prepared branch, which only
  // this instance can resolve.
  const noWait = connection.kind === 'MariaDB' ? 'set statement lock_wait_timeout = 0 for ' : ''
  const text = `${noWait}select table_name as name, engine as engine from information_schema.tables
    where table_schema = database() and table_type = 'BASE TABLE' and engine <> 'InnoDB' order by table_name limit 5`
  const tables = await connection.query<{ name: string; engine: string }>(text)
  for (const { name, engine } of tables)
    warnOnce(
      `The table ${name} is ${engine}, expected InnoDB: writes to this table take effect at once, and stay even if the transaction aborts.`,
      { code: 'VERDICT_TABLE_WITHOUT_TRANSACTIONS' },
    )
  return { isAllInnoDb: tables.length === 0 }
}
