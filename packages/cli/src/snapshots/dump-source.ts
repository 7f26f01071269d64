import { execFile, spawn } from 'node:child_process'
import { once } from 'node:events'
import { type FileHandle, open } from 'node:fs/promises'
import { text } from 'node:stream/consumers'
import { promisify } from 'node:util'
import { CommandError } from '@verdict/admin'
import {
  changeOfDumpedSchemas,
  changeOfDumpedTables,
  selectGroups,
  serverMark,
  unreached,
} from '@verdict/postgres/internal'
import type { GroupId } from '@verdict/protocol'
import { messageOf } from '@verdict/protocol/internal'
import { processClock, withTimeLimit } from '@verdict/runtime/internal'
import type { Client } from 'pg'
import { databaseClient } from '../requests/database.ts'
import { checkLibpqParameters, libpqEnvironment } from './libpq-environment.ts'

/** Reads the server's facts, and turns off the timeouts that would end a session while it keeps a snapshot. */
const selectServer = `
  select ${serverMark} as server, current_database() as database, current_setting('server_version_num')::int / 10000 as version,
    array(select set_config(name, '0', false) from pg_settings
      where name in ('idle_session_timeout', 'idle_in_transaction_session_timeout', 'transaction_timeout'))`

interface Server {
  readonly server: string
  readonly database: string
  readonly version: number
}

interface GroupOfDatabase {
  readonly group: GroupId
  readonly isPrepared: boolean
}

/** SQLSTATE of an attempt to import a snapshot of another database on the same server. */
const featureNotSupported = '0A000'

/** How often the command checks whether `pg_dump` has begun to write. */
const outputPollMs = 20

/** The PostgreSQL database of one participant, with a session that can keep its snapshot for any length of time. */
export interface DumpSource {
  readonly participant: string
  readonly database: string
  /** Equal for participants that share a database. */
  readonly identity: string
  /** The groups that have transactions in its journal, and those that have a prepared one. */
  listGroups(): Promise<readonly GroupOfDatabase[]>
  /** Imports the participant's snapshot, so that the participant can end its branch. */
  keepSnapshot(marks: Readonly<Record<string, string>>): Promise<void>
  /**
   * Dumps the kept snapshot to a new file. Settles only after `pg_dump` has ended, and rejects if a migration may have
   * spoiled the dump.
   */
  readonly dump: (file: string, signal: AbortSignal) => Promise<void>
}

/**
 * Connects to the database whose address is in a variable, and checks that `pg_dump` can dump it.
 * @param sessions closes the connection
 * @throws CommandError
 */
export async function openDumpSource(
  participant: string,
  variable: string,
  sessions: AsyncDisposableStack,
): Promise<DumpSource> {
  const { client, address } = await databaseClient(variable, 'verdict backup')
  await client.connect().catch((error: unknown) => {
    throw new CommandError('failure', `${variable}: ${messageOf(unreached(error, address))}`)
  })
  sessions.defer(() => client.end())
  const [facts] = (await client.query<Server>(selectServer)).rows
  if (facts === undefined) throw new Error('broken invariant: the facts of a server are one row')
  const env = await libpqEnvironment(client, address.connectionString, sessions)
  checkLibpqParameters(address.connectionString, variable, await checkPgDump(env, variable, facts.version))
  const otherDatabase = new CommandError(
    'usage',
    `${variable} points to another database than the one that ${participant} uses. Set it to the participant's database on the primary server.`,
  )
  let kept: string | undefined
  return {
    participant,
    database: facts.database,
    identity: `${facts.server} ${facts.database}`,
    // Without the schema, the snapshot reports the wrong database.
    listGroups: () =>
      client.query<GroupOfDatabase>(selectGroups).then(
        ({ rows }) => rows,
        () => [],
      ),
    async keepSnapshot({ snapshot, server }) {
      if (snapshot === undefined)
        throw new CommandError(
          'usage',
          `${participant} does not use PostgreSQL, so this command cannot dump it. ${otherStores}`,
        )
      if (server !== facts.server) throw otherDatabase
      await client.query('begin isolation level repeatable read, read only')
      await client.query(`set transaction snapshot ${client.escapeLiteral(snapshot)}`).catch((error: unknown) => {
        throw error instanceof Error && 'code' in error && error.code === featureNotSupported ? otherDatabase : error
      })
      kept = (await client.query<{ name: string }>('select pg_export_snapshot() as name')).rows[0]?.name
    },
    async dump(file, signal) {
      if (kept === undefined) throw new Error('broken invariant: a snapshot is kept before it is dumped')
      await using output = await open(file, 'wx', 0o600)
      signal.throwIfAborted()
      const args = ['--format=custom', '--no-password', `--snapshot=${kept}`]
      const child = spawn('pg_dump', args, { env, stdio: ['ignore', output.fd, 'pipe'] })
      signal.addEventListener('abort', () => child.kill())
      const ended = Promise.all([child.stderr && text(child.stderr), once(child, 'close')])
      try {
        // `pg_dump` locks all tables before it writes. A check after its end would also report a harmless migration
        // that has waited for these locks.
        await waitForOutput(output, ended)
        await refuseChange(client, participant, changeOfDumpedTables)
      } catch (error) {
        child.kill()
        await ended
        throw error
      }
      const [errors] = await ended
      if (child.exitCode !== 0)
        throw new CommandError(
          'failure',
          `No backup was made, because the dump of ${participant} failed: ${errors?.trim() || `pg_dump ended with ${child.signalCode ?? child.exitCode}.`}`,
        )
      await refuseChange(client, participant, changeOfDumpedSchemas)
      await output.sync()
    },
  }
}

/** Resolves once the file has content, or its writer has ended. */
async function waitForOutput(file: FileHandle, ended: Promise<unknown>): Promise<void> {
  for (let isDone = false; !isDone;)
    isDone =
      (await withTimeLimit(processClock, outputPollMs, () => ended.then(() => true))) || (await file.stat()).size > 0
}

/**
 * @param change an SQL expression that describes a change since the session's snapshot, or is null
 * @throws CommandError if there is such a change
 */
async function refuseChange(client: Client, participant: string, change: string): Promise<void> {
  let found: string | null | undefined
  try {
    // A session refreshes its cache of the catalog only when it takes a new lock, so each check releases its locks.
    await client.query('savepoint verdict_check; set local jit = off')
    found = (await client.query<{ change: string | null }>(`select ${change} as change`)).rows[0]?.change
    await client.query('rollback to verdict_check')
  } catch (cause) {
    const message = `No backup was made, because the tables of ${participant} could not be checked: ${messageOf(cause)}`
    throw new CommandError('failure', message, { cause })
  }
  if (!found) return
  throw new CommandError(
    'failure',
    `No backup was made, because the dump of ${participant} could lack rows: ${found} after the snapshot was taken. Run the backup again when the migration has ended.`,
  )
}

export const otherStores = 'For MySQL and LMDB, see "Systems with MySQL or LMDB" in docs/operate/backup-and-restore.md.'

/**
 * Returns the major version of `pg_dump`.
 * @throws CommandError if `pg_dump` is missing, or older than the server
 */
async function checkPgDump(env: NodeJS.ProcessEnv, variable: string, needed: number): Promise<number> {
  const advice = `Install the client programs of PostgreSQL ${needed} or later, and put them first in PATH.`
  const { stdout } = await promisify(execFile)('pg_dump', ['--version'], { env }).catch((cause: unknown) => {
    throw new CommandError('failure', `pg_dump cannot be run (${messageOf(cause).trim()}). ${advice}`, { cause })
  })
  const version = Number(/\d+/.exec(stdout)?.[0])
  if (version >= needed) return version
  throw new CommandError('failure', `pg_dump ${version} is too old for the server in ${variable}. ${advice}`)
}
