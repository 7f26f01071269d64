import { execFile, spawn } from 'node:child_process'
import { once } from 'node:events'
import { text } from 'node:stream/consumers'
import { promisify } from 'node:util'
import { CommandError } from '@verdict/admin'
import { messageOf } from '@verdict/protocol/internal'

/** Enough for the table of contents of a million objects. */
const maxBuffer = 2 ** 28

const identifier = String.raw`(?:"(?:[^"]|"")+"|[^\s;"]+)`

const ownership = new RegExp(`^ALTER .* OWNER TO (${identifier});$`)
const grant = new RegExp(`GRANT .* TO (${identifier})(?: WITH GRANT OPTION)?;$`)
const setting = new RegExp(
  `^ALTER (?:ROLE ${identifier} IN )?DATABASE ${identifier} SET (${identifier}) TO (?:'[^']*'|[^';])*;$`,
  'gm',
)

/** Settings that wait until after the load, because they could stop it, make it less durable, or misread its rows. */
const lateSetting =
  /^(role|session_authorization|default_transaction_read_only|temp_file_limit|\w+_timeout|synchronous_commit|array_nulls)$/

/** How a database sorts and classifies text. */
export interface Locale {
  readonly collate: string | undefined
  readonly ctype: string | undefined
  /** The locale of ICU or of the built-in provider, if the database uses one of them. */
  readonly provided: string | undefined
  readonly rules: string | undefined
}

/** What a dump of `verdict backup` needs of its target. */
export interface Dump {
  readonly path: string
  /** The major version of the server that was dumped. */
  readonly version: number
  readonly encoding: string | undefined
  /** The name of the database that was dumped. */
  readonly database: string | undefined
  readonly locale: Locale
  /** The objects to restore, in their order, as lines of a list for `pg_restore`. */
  readonly entries: readonly string[]
  /** The roles that own its objects or have privileges, as SQL names. */
  readonly roles: readonly string[]
  /** Returns the statement that creates its database under a name, which is given in SQL. */
  creation(name: string): string
  /** Returns the statement that gives that database its owner. */
  ownership(name: string): string
  /** Returns the script with those settings of that database on which the loaded data may depend. */
  settings(name: string): string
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
  const settings = ofType(/^.*; Type: DATABASE PROPERTIES;/)
    .flatMap((one) => [...one.matchAll(setting)])
    .flatMap(([sql, name = '']) => (lateSetting.test(name) ? [] : sql))
  const option = (name: string): string | undefined =>
    new RegExp(` ${name} = '((?:[^']|'')*)'`).exec(creation)?.[1]?.replaceAll("''", "'")
  const scriptOf = (statements: readonly string[], name: string): string =>
    statements.map((sql) => sql.replace(new RegExp(`\\bDATABASE ${identifier}`), () => `DATABASE ${name}`)).join('\n')
  return {
    path,
    version: Number(/Dumped from database version: (\d+)/.exec(list)?.[1]),
    encoding: option('ENCODING'),
    database: /^; +dbname: (.*)/m.exec(list)?.[1],
    locale: {
      collate: option('(?:LC_COLLATE|LOCALE)'),
      ctype: option('(?:LC_CTYPE|LOCALE)'),
      provided: option('(?:ICU|BUILTIN)_LOCALE'),
      rules: option('ICU_RULES'),
    },
    roles: [...new Set(sections.flatMap(rolesIn))].filter((role) => role !== 'PUBLIC'),
    entries: entriesIn(list),
    creation: (name) => scriptOf([creation], name),
    settings: (name) => scriptOf(settings, name),
    ownership: (name) => scriptOf(owner, name),
    properties: (name) => scriptOf([...lines.filter((line) => line !== creation), ...comment], name),
  }
}

function entriesIn(list: string): readonly string[] {
  // Only a superuser may comment on an extension that another superuser has installed.
  const entries = list.split(/\r?\n/).filter((line) => /^\d+;/.test(line) && !line.includes(' COMMENT - EXTENSION '))
  return entries.sort((one, other) => passOf(one) - passOf(other))
}

/** Whether an entry is an event trigger, or describes one. */
export function isEventTrigger(entry: string): boolean {
  return /^\d+; \d+ \d+ ((COMMENT|SECURITY LABEL) - )?EVENT TRIGGER /.test(entry)
}

/** `pg_restore` reads its list several times, so that no privilege and no event trigger hinders the load. */
function passOf(entry: string): number {
  if (isEventTrigger(entry)) return 4
  if (/^\d+; \d+ \d+ MATERIALIZED VIEW DATA /.test(entry)) return 3
  return /^\d+; \d+ \d+ (DEFAULT )?ACL /.test(entry) ? 2 : 1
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
