import { ResourceUnfitError } from '@verdict/participant'
import { connectionMessage, droppedTables, noJournal, warnOfLoss } from '@verdict/sql'
import { upgradeMarker } from '../branch/marker.ts'
import type { Connection } from '../connection/connection.ts'
import { sqlStates } from '../connection/error-reason.ts'
import { isServerError, sqlState } from '../connection/server-error.ts'
import { warnIfPublished } from '../server/publications.ts'
import { queryOf } from '../server/server-settings.ts'
import { checkFloor, hasEarlierCheck } from './floor.ts'
import { type Found, readFound, tableNames } from './found-tables.ts'
import { journalTables } from './journal.ts'
import { laterTables, migrationFrom, version as newest, repairJournal, replacementNote } from './schema.ts'

const migrationLock = 7_236_182_004 // an arbitrary number; instances start one after another behind this lock

// A prepared branch keeps a lock on the table that its row is in. A migration that waits for it would block other
// branches from preparing.
const migrationTimeoutMs = 3_000

/**
 * Creates the journal, or migrates it. Any number of instances may do so at once. The connection keeps a lock until it
 * ends. Warns of tables that were dropped, and creates them again.
 * @param wasUsed finds out whether the participant has used this database before, which is the only evidence if the
 *   whole schema was dropped
 * @throws ResourceUnfitError if a later version made the journal, branches in doubt lock it, or another role has to
 *   create it
 */
export async function migrate(connection: Connection, wasUsed: () => Promise<boolean>): Promise<void> {
  let found: Found | undefined
  try {
    found = await readFound(queryOf(connection))
    if (found.version !== newest || found.needsRepair) {
      // Before the transaction, not in it: one that has begun may not see what was created while it waited.
      await lockMigrations(connection)
      found = await readFound(queryOf(connection))
      if (found.version === 0 && !found.needsRepair && (await wasUsed()))
        found = { ...found, needsRepair: true, dropped: tableNames }
    }
    if (found.dropped.length > 0) warnOfLoss(droppedTables(found.dropped))
    if (found.version !== newest || found.needsRepair)
      await bringUpToDate(connection, found) // otherwise no right to create anything is needed
    else if (found.mayAddTables) await addTables(connection)
    if (found.missing.length > 0)
      await warnIfPublished(queryOf(connection), found.missing, found.needsRepair ? newest : found.version)
    if ((await connection.query(hasEarlierCheck)).rowCount === 1) await replaceCheck(connection)
    await upgradeMarker(connection)
  } catch (cause) {
    if (sqlState(cause) !== sqlStates.insufficientPrivilege) throw cause
    throw new ResourceUnfitError(whatToRun(connection.role, found, connectionMessage(cause)), { cause })
  }
}

/** @throws ResourceUnfitError unless the journal can be used as it is */
export async function requireJournal(connection: Connection): Promise<void> {
  const { version, needsRepair } = await readFound(queryOf(connection))
  if (version !== newest || needsRepair) throw new ResourceUnfitError(noJournal)
}

/** The command that prints the SQL for an administrator, quoted for a message. */
export function schemaCommand(from: number, role: string): string {
  const word = /^[\w-]+$/.test(role) ? role : `'${role.replaceAll("'", "'\\''")}'`
  return `\`verdict postgres schema ${from === 0 ? '' : `--from ${from} `}--role ${word}\``
}

/** The advice for a role without the right to create tables: which command prints the SQL for an administrator. */
function whatToRun(role: string, found: Found | undefined, why: string): string {
  const print = (from: number): string => `${schemaCommand(from, role)} prints`
  if (found === undefined)
    return `The role ${role} may not use the tables of Verdict (${why}). Have their owner run the SQL that ${print(newest)}.`
  if (found.needsRepair)
    return `Verdict's tables are incomplete, and the role ${role} may not repair them (${why}). Have their owner run the SQL that ${print(newest)}. ${found.dropped.length > 0 ? droppedTables(found.dropped) : ''}`.trimEnd()
  if (found.version > 0)
    return `The tables of Verdict are of version ${found.version}, this release needs ${newest}, and the role ${role} may not change them (${why}). Have their owner run the SQL that ${print(found.version)}.`
  return `The tables of Verdict are missing, and the role ${role} may not create them (${why}). Have an administrator run the SQL that ${print(0)}, or CREATE SCHEMA verdict AUTHORIZATION ${role}, so that the service can create them.`
}

async function bringUpToDate(connection: Connection, { hasSchema, version, needsRepair }: Found): Promise<void> {
  if (version > newest) {
    throw new ResourceUnfitError(
      `The tables of Verdict in this database are of version ${version}, but this release supports versions up to ${newest}. Start the release that created them, or a later one.`,
    )
  }
  const changing = connection.script([
    'begin',
    `set local lock_timeout = ${migrationTimeoutMs}`,
    ...(needsRepair ? [repairJournal, ...laterTables] : migrationFrom(version, hasSchema)),
    'commit',
  ])
  await changing.catch((cause: unknown) => {
    if (sqlState(cause) !== sqlStates.lockNotAvailable) throw cause
    throw new ResourceUnfitError(
      'The tables of Verdict could not be migrated, because branches in doubt hold locks on them. Run the release that prepared these branches until they are finished, and then start this release.',
      { cause },
    )
  })
}

/**
 * Replaces the trigger's function. The tables and their version stay. Rows of every version of Verdict are checked by
 * the present function.
 */
async function replaceCheck(connection: Connection): Promise<void> {
  await lockMigrations(connection)
  await connection.command(checkFloor)
}

/**
 * Creates the tables of deferred calls and schedules, if an earlier release made the others. Their version stays, so
 * that this release can still be rolled back. If the server refuses, the participant runs without deferred calls.
 */
async function addTables(connection: Connection): Promise<void> {
  await lockMigrations(connection)
  await connection.script(['begin', ...laterTables, 'commit']).catch(async (error: unknown) => {
    if (!isServerError(error)) throw error
    await connection.command('rollback')
  })
}

/** Takes the lock until the connection ends. */
async function lockMigrations(connection: Connection): Promise<void> {
  await connection.command(`select pg_advisory_lock(${migrationLock})`)
}

/** What distinguishes the present journal from an earlier one in the same database. */
export interface JournalIdentity {
  /** The oids of its tables. */
  readonly tables: string
  /** Null unless it replaces a journal that was lost. */
  readonly replacement: string | null
}

export async function readJournalIdentity(connection: Connection): Promise<JournalIdentity> {
  const text = `select ${journalTables}::text as tables, case when starts_with(note, $1) then substr(note, length($1) + 1) end as replacement
    from obj_description('verdict.branch'::regclass, 'pg_class') as note`
  const [found] = (await connection.query<JournalIdentity>({ text, values: [replacementNote] })).rows
  if (found === undefined) throw new Error('broken invariant: the identity of the journal is one row')
  return found
}
