// Loads a dump with `pg_restore` and `psql`. Nothing here depends on the language of their messages or the server's.
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempDisposable, writeFile } from 'node:fs/promises'
import { devNull, tmpdir } from 'node:os'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { text } from 'node:stream/consumers'
import { pipeline } from 'node:stream/promises'
import { CommandError } from '@verdict/admin'
import { messageOf } from '@verdict/protocol/internal'
import { type Dump, isEventTrigger } from './dump-file.ts'

/** A transaction locks all that it creates, such as a table with its type, its TOAST table and an index. */
const locksPerEntry = 6

/** A foreign key or a materialized view reads whole tables, and locks each of their partitions and indexes. */
const readsTables = / (FK CONSTRAINT|MATERIALIZED VIEW DATA) /
const locksPerRead = 500

/** Since version 17, one entry stands for up to 1,000 large objects, and each of them needs a lock. */
const largeObjects = / BLOB METADATA | - LARGE OBJECTS /
const locksPerLargeObjects = 1000

/** The database that receives a dump. */
interface Destination {
  /** The variables with which libpq reaches it. */
  readonly env: NodeJS.ProcessEnv
  /** The major version of its server. */
  readonly version: number
  /** How many locks one transaction may take. */
  readonly locks: number
  /** The schema that marks a complete load. Until then, its name ends with the number of loaded entries. */
  readonly marker: string
  /** How many entries an earlier run has committed. */
  readonly loaded: number
}

type Script = Iterable<string> | AsyncIterable<string | Buffer>

/**
 * Restores a dump in as few transactions as the server's locks allow. Each of them also renames the marker, so every
 * entry is loaded exactly once, even if the command is interrupted.
 * @param onTable is called with each table whose rows are being read
 * @throws CommandError
 */
export async function loadDump(
  { path, entries }: Dump,
  { env, version, locks, marker, loaded }: Destination,
  onTable: (name: string) => void,
): Promise<void> {
  await using folder = await mkdtempDisposable(join(tmpdir(), 'verdict-restore-'))
  const list = join(folder.path, 'contents')
  const markerAt = (count: number): string => (count === entries.length ? marker : `${marker}_${count}`)
  let start = loaded
  do {
    const end = start + countFitting(entries.slice(start), locks)
    await writeFile(list, `${entries.slice(start, end).join('\n')}\n`)
    const reader = spawn('pg_restore', ['--single-transaction', '--verbose', `--use-list=${list}`, '--file=-', path], {
      env: { ...process.env, LC_ALL: 'C' },
      stdio: ['ignore', 'pipe', 'pipe'],
    })
    createInterface(reader.stderr).on('line', (line) => {
      const [, table] = /processing data for table "(.*)"/.exec(line) ?? []
      if (table !== undefined) onTable(table)
    })
    const closed = once(reader, 'close')
    const mark = start === 0 ? 'create schema' : `alter schema ${markerAt(start)} rename to`
    const errors = await runScript(
      env,
      adaptScript(reader.stdout, withoutEventTriggers(`${mark} ${markerAt(end)}`), version),
    )
    if (errors !== undefined) reader.stdout.destroy()
    await closed
    if (errors !== undefined || reader.exitCode !== 0)
      throw new CommandError(
        'failure',
        `${path} could not be restored, and its database is ${start === 0 ? 'still empty' : 'incomplete'}. Fix this, and repeat the command: ${errors ?? 'pg_restore has failed.'}`,
      )
    start = end
  } while (start < entries.length)
}

/** Restored event triggers could refuse or record a command on the marker. Only a superuser can have restored them. */
export function withoutEventTriggers(command: string): string {
  const setRole = (value: string): string =>
    `select set_config('session_replication_role', ${value}, true) where current_setting('is_superuser') = 'on'`
  return `${setRole("'replica'")}; ${command}; ${setRole('null')}`
}

/** Returns how many of the first entries fit into one transaction, which takes at least one. */
function countFitting(entries: readonly string[], locks: number): number {
  let needed = 0
  for (const [index, entry] of entries.entries()) {
    needed += locksOf(entry)
    if (needed > locks && index > 0) return index
  }
  return entries.length
}

function locksOf(entry: string): number {
  // They come last and in one transaction, because they could refuse the next change of the marker.
  if (isEventTrigger(entry)) return 0
  if (largeObjects.test(entry)) return locksPerLargeObjects
  return readsTables.test(entry) ? locksPerRead : locksPerEntry
}

/** Adds a statement to the transaction of a `pg_restore` script, and edits only the settings before its data. */
async function* adaptScript(script: AsyncIterable<Buffer>, first: string, version: number): AsyncIterable<Buffer> {
  let head: string | undefined = ''
  for await (const chunk of script) {
    if (head === undefined) {
      yield chunk
      continue
    }
    head += chunk.toString('latin1')
    const end = head.indexOf('\nSET row_security')
    if (end === -1) continue
    const settings = head
      .slice(0, end)
      .replace(version < 17 ? 'SET transaction_timeout = 0;' : '', '')
      .replace('client_min_messages = warning', 'client_min_messages = error')
    yield Buffer.from(`${settings}\n${first};${head.slice(end)}`, 'latin1')
    head = undefined
  }
  if (head !== undefined) throw new Error('the script of pg_restore does not begin with the usual settings')
}

/** Runs all statements, even after one has failed. Returns their errors. */
export function tryStatements(env: NodeJS.ProcessEnv, statements: string): Promise<string | undefined> {
  const settings = 'set default_transaction_read_only = off; set client_min_messages = error;'
  return runScript(env, [`\\unset ON_ERROR_STOP\n${settings}\n${statements}\n\\echo :LAST_ERROR_SQLSTATE\n`])
}

/** Runs a script in `psql`, which fails if it stops or echoes an SQLSTATE. Returns its errors, without data of rows. */
export async function runScript(env: NodeJS.ProcessEnv, script: Script): Promise<string | undefined> {
  const args = ['--no-psqlrc', '--no-password', '--quiet', '--set=ON_ERROR_STOP=1', '--set=VERBOSITY=terse']
  const child = spawn('psql', [...args, `--output=${devNull}`], { env })
  const unsent = pipeline(script, child.stdin).then(() => undefined, messageOf)
  const ended = Promise.all([text(child.stdout), text(child.stderr), once(child, 'close')])
  const [echoed, errors] = await ended.catch((cause: unknown) => {
    throw new CommandError(
      'failure',
      `psql cannot be run (${messageOf(cause)}). Install the client programs of PostgreSQL.`,
      { cause },
    )
  })
  return child.exitCode === 0 && !/^(?!00000)[\dA-Z]{5}$/m.test(echoed) ? await unsent : errors.trim()
}
