import { execFile, spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { text } from 'node:stream/consumers'
import { promisify } from 'node:util'
import { CommandError } from '@verdict/admin'
import { messageOf } from '@verdict/protocol/internal'
import { CleanupStack } from '../snapshots/cleanup-stack.ts'

/** Enough for the table of contents of a million objects. */
const maxBuffer = 2 ** 28

const identifier = String.raw`(?:"(?:[^"]|"")+"|[^\s;"]+)`

const ownership = new RegExp(`^ALTER .* OWNER TO (${identifier});$`)
const grant = new RegExp(`GRANT .* TO (${identifier})(?: WITH GRANT OPTION)?;$`)

/** What a dump of `verdict backup` needs of its target. */
export interface Dump {
  readonly path: string
  /** The major version of the server that was dumped. */
  readonly version: number
  readonly encoding: string | undefined
  /** The objects to restore, as a list for `pg_restore`. */
  readonly contents: string
  /** The roles that own its objects or have privileges, as SQL names. */
  readonly roles: readonly string[]
  /** Returns the statement that creates its database under a name, which is given in SQL. */
  creation(name: string): string
  /** Returns the statement that gives that database its owner. */
  ownership(name: string): string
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
  const sections = schema.split(/^--\n-- Name: /m)
  const ofType = (type: RegExp): readonly string[] => sections.filter((one) => type.test(one))
  const lines = ofType(/^.*; Type: DATABASE|^DATABASE .*; Type: ACL;/)
    .flatMap((one) => one.split('\n').slice(1))
    .filter((line) => !/^(\\|--|SET |SELECT |$)/.test(line))
  const creation = lines.find((line) => line.startsWith('CREATE DATABASE '))
  if (creation === undefined) throw damaged(path, 'it describes no database')
  const owner = lines.filter((line) => ownership.test(line))
  const comment = ofType(/^DATABASE .*; Type: COMMENT;/).flatMap(
    (one) => /^COMMENT ON DATABASE .*';$/ms.exec(one) ?? [],
  )
  const scriptOf = (statements: readonly string[], name: string): string =>
    statements.map((sql) => sql.replace(new RegExp(`\\bDATABASE ${identifier}`), () => `DATABASE ${name}`)).join('\n')
  return {
    path,
    version: Number(/Dumped from database version: (\d+)/.exec(list)?.[1]),
    encoding: / ENCODING = '(\w+)'/.exec(creation)?.[1],
    roles: [...new Set(sections.flatMap(rolesIn))].filter((role) => role !== 'PUBLIC'),
    // Only a superuser may comment on an extension that another superuser has installed.
    contents: list.replaceAll(/^.* COMMENT - EXTENSION .*\n/gm, ''),
    creation: (name) => scriptOf([creation], name),
    ownership: (name) => scriptOf(owner, name),
    properties: (name) => scriptOf([...lines.filter((line) => line !== creation), ...comment], name),
  }
}

/** The owner of an object comes last in its section, and the body of a function may look like a statement. */
function rolesIn(section: string): readonly string[] {
  const lines = section.split('\n')
  const isPrivileges = /^.*; Type: (DEFAULT )?ACL;/.test(section)
  const statements = isPrivileges ? lines : lines.filter((line) => ownership.test(line)).slice(-1)
  return statements.flatMap((line) => (ownership.exec(line) ?? grant.exec(line))?.[1] ?? [])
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
  { path, contents }: Dump,
  env: NodeJS.ProcessEnv,
  first: string,
  onTable: (name: string) => void,
): Promise<void> {
  await using cleanup = new CleanupStack()
  const folder = await mkdtemp(join(tmpdir(), 'verdict-restore-'))
  cleanup.defer(() => rm(folder, { recursive: true, force: true }))
  const list = join(folder, 'contents')
  await writeFile(list, contents)
  const reader = spawn('pg_restore', ['--single-transaction', '--verbose', `--use-list=${list}`, '--file=-', path], {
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

/** Runs the script that `write` sends to `psql`. Returns its errors, without any data of rows. */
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
  return child.exitCode === 0 && !/^(psql:\S+ )?ERROR:/m.test(errors)
    ? undefined
    : errors.replaceAll(/^(WARNING|NOTICE):.*\n/gm, '').trim()
}
