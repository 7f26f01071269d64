import { execFile, spawn } from 'node:child_process'
import { once } from 'node:events'
import { createInterface } from 'node:readline'
import { text } from 'node:stream/consumers'
import { promisify } from 'node:util'
import { CommandError } from '@verdict/admin'
import { messageOf } from '@verdict/protocol/internal'

/** Enough for the table of contents of a million objects. */
const maxBuffer = 2 ** 28

const identifier = String.raw`(?:"(?:[^"]|"")+"|[^\s;"]+)`

/** What a dump of `verdict backup` needs of its target. */
export interface Dump {
  readonly path: string
  /** The major version of the server that was dumped. */
  readonly version: number
  /** The roles that own its objects or have privileges, as SQL names. */
  readonly roles: readonly string[]
  /** Returns the statement that creates its database under a name, which is given in SQL. */
  creation(name: string): string
  /** Returns the script with the owner, the settings and the privileges of that database. */
  properties(name: string): string
}

/**
 * Reads a whole dump once, so that a damaged one is found before anything is changed.
 * @throws CommandError
 */
export async function readDump(path: string): Promise<Dump> {
  const list = await restore(path, '--list')
  const schema = await restore(path, '--create', '--schema-only', '--file=-')
  await readData(path)
  // In the script, each object follows a comment with its type.
  const sections = schema
    .split(/^--\n-- Name: /m)
    .filter((one) => /^.*; Type: DATABASE|^DATABASE .*; Type: (ACL|COMMENT);/.test(one))
  const lines = sections
    .flatMap((one) => one.split('\n').slice(1))
    .filter((line) => !/^(\\|--|SET |SELECT |$)/.test(line))
  const creation = lines.find((line) => line.startsWith('CREATE DATABASE '))
  if (creation === undefined) throw damaged(path, 'it describes no database')
  const rename = (sql: string, name: string): string =>
    sql.replace(new RegExp(`\\bDATABASE ${identifier}`), () => `DATABASE ${name}`)
  const roles = schema.matchAll(
    new RegExp(`^(?:ALTER .* OWNER|GRANT .*) TO (${identifier})(?: WITH GRANT OPTION)?;$`, 'gm'),
  )
  return {
    path,
    version: Number(/Dumped from database version: (\d+)/.exec(list)?.[1]),
    roles: [...new Set(Array.from(roles, ([, role = 'PUBLIC']) => role))].filter((role) => role !== 'PUBLIC'),
    creation: (name) => rename(creation, name),
    properties: (name) => lines.flatMap((line) => (line === creation ? [] : rename(line, name))).join('\n'),
  }
}

async function restore(path: string, ...args: readonly string[]): Promise<string> {
  try {
    return (await promisify(execFile)('pg_restore', [...args, path], { maxBuffer })).stdout
  } catch (cause) {
    if (Object(cause).code !== 'ENOENT') throw damaged(path, Object(cause).stderr || messageOf(cause))
    throw new CommandError('failure', 'pg_restore is not on the PATH. Install the client programs of PostgreSQL.', {
      cause,
    })
  }
}

async function readData(path: string): Promise<void> {
  const child = spawn('pg_restore', ['--data-only', '--file=-', path], { stdio: ['ignore', 'ignore', 'pipe'] })
  const [errors] = await Promise.all([text(child.stderr), once(child, 'close')])
  if (child.exitCode !== 0) throw damaged(path, errors)
}

function damaged(path: string, why: string): CommandError {
  return new CommandError(
    'failure',
    `Nothing was changed, because ${path} cannot be read: ${why.trim()}. Check that the backup was copied completely, and that pg_restore is as new as the pg_dump that wrote it.`,
  )
}

/**
 * Restores a dump in one transaction, so that an interruption leaves the database empty.
 * @param env the variables with which libpq reaches the database
 * @param first SQL that belongs to the same transaction
 * @param onTable is called with each table whose rows are being read
 * @throws CommandError
 */
export async function loadDump(
  path: string,
  env: NodeJS.ProcessEnv,
  first: string,
  onTable: (name: string) => void,
): Promise<void> {
  const reader = spawn('pg_restore', ['--single-transaction', '--verbose', '--file=-', path], {
    stdio: ['ignore', 'pipe', 'pipe'],
  })
  createInterface(reader.stderr).on('line', (line) => {
    const [, table] = /processing data for table "(.*)"/.exec(line) ?? []
    if (table !== undefined) onTable(table)
  })
  const closed = once(reader, 'close')
  const errors = await runScript(env, (input) => {
    input.write(`begin;\n${first};\n`)
    reader.stdout.pipe(input) // the script ends with its own COMMIT
  })
  if (errors !== undefined) reader.stdout.destroy()
  await closed
  if (errors === undefined && reader.exitCode === 0) return
  throw new CommandError(
    'failure',
    `${path} could not be restored, and its database is still empty. Fix this, and repeat the command: ${errors ?? 'pg_restore has failed.'}`,
  )
}

/** Runs the script that `write` sends to `psql`. Returns the error that has stopped it, without any data of rows. */
export async function runScript(
  env: NodeJS.ProcessEnv,
  write: (input: NodeJS.WritableStream) => void,
): Promise<string | undefined> {
  const args = ['--no-psqlrc', '--no-password', '--quiet', '--set=ON_ERROR_STOP=1', '--set=VERBOSITY=terse']
  const child = spawn('psql', args, { env, stdio: ['pipe', 'ignore', 'pipe'] })
  write(child.stdin.on('error', () => undefined))
  const [errors] = await Promise.all([text(child.stderr), once(child, 'close')]).catch((cause: unknown) => {
    throw new CommandError(
      'failure',
      `psql cannot be run (${messageOf(cause)}). Install the client programs of PostgreSQL.`,
      { cause },
    )
  })
  return child.exitCode === 0 ? undefined : errors.replaceAll(/^WARNING:.*\n/gm, '').trim()
}
