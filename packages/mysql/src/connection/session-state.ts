// Guess: a variable of `init_connect` is lost at a reset if neither the server's list nor that text shows it.
import { ResourceUnfitError } from '@verdict/participant'
import { escapeId, type FieldPacket, format } from 'mysql2'
import type { Answer } from '../branch/client-call.ts'
import type { ServerKind } from '../server/server-kind.ts'
import { errorNumber, errorNumbers, isServerError } from './server-error.ts'

// Resetting a session does not make it a new connection. The reset discards what the handshake and `init_connect` have
// set, and it keeps the current role.

/** A session in which no application code has run yet. */
export interface NewSession {
  readonly kind: ServerKind
  query(text: string): Promise<Answer>
  reset(): Promise<void>
}

/** How to return a session that was reset to the state in which it began. */
export interface InitialState {
  /** Assignments for a SET statement. */
  readonly assignments: readonly string[]
  /** The SET ROLE statement. */
  readonly setRole: string
  /** Whether the user has any role to choose from. */
  readonly hasRoles: boolean
  /** Whether the server has the variable `innodb_snapshot_isolation`, as MariaDB has since 10.11.8. */
  readonly knowsSnapshotIsolation: boolean
}

/** These variables change by themselves, or with USE. A session cannot set `max_user_connections`. */
const volatile =
  /^(?:timestamp|rand_seed\d|statement_id|identity|(?:last_)?insert_id|last_gtid|in_transaction|max_user_connections|(?:warning|error)_count|(?:character_set|collation)_database)$/

/** These variables are always set, because the driver learns from the reply how to encode statements. */
const encoding = /^(?:character_set_(?:client|results)|collation_connection)$/

/** Reads the state of a new session, and resets the session to find out which part of that state a reset discards. */
export async function readInitialState(session: NewSession): Promise<InitialState> {
  const roles = await readRoles(session)
  const before = await readVariables(session)
  const userVariables = await readUserVariables(session, before.get('init_connect') ?? '')
  await session.reset()
  const after = await readVariables(session)
  const assignments: string[] = []
  for (const [name, value] of before) {
    const assignment = `${name} = ${literalOf(name, value)}`
    const isLost = after.get(name) !== value && !volatile.test(name)
    if (encoding.test(name) || (isLost && (await canAssign(session, name, assignment)))) assignments.push(assignment)
  }
  const knowsSnapshotIsolation = before.has('innodb_snapshot_isolation')
  return { assignments: [...assignments, ...userVariables], ...roles, knowsSnapshotIsolation }
}

/** Text arrives as bytes if the session has no character set for results. */
type Row = Readonly<Record<string, string | number | Buffer | null>>

async function rowsOf(session: NewSession, text: string): Promise<readonly Row[]> {
  return (await session.query(text))[0] as Row[]
}

async function readRoles(session: NewSession): Promise<Pick<InitialState, 'setRole' | 'hasRoles'>> {
  const [{ role, roles } = {}] = await rowsOf(
    session,
    'select current_role() as role, (select count(*) from information_schema.applicable_roles) as roles',
  )
  // MySQL returns NONE or a list of quoted names. MariaDB returns NULL or one name without quotes.
  const names = role === null ? 'none' : session.kind === 'MySQL' ? String(role) : escapeId(String(role), true)
  return { setRole: `set role ${names}`, hasRoles: roles !== 0 }
}

async function readVariables(session: NewSession): Promise<ReadonlyMap<string, string>> {
  const rows = await rowsOf(session, 'show session variables')
  return new Map(rows.map(({ Variable_name: name, Value }) => [String(name), String(Value ?? '')]))
}

function literalOf(name: string, value: string): string {
  if (name === 'character_set_results' && value === '') return 'null'
  return /^-?\d+(?:\.\d+)?$/.test(value) ? value : format('?', [value])
}

/** SHOW SESSION VARIABLES also lists global variables, which other sessions may have changed in the meantime. */
async function canAssign(session: NewSession, name: string, assignment: string): Promise<boolean> {
  try {
    await session.query(`set ${assignment}`)
    return true
  } catch (error) {
    if (!isServerError(error)) throw error
    const number = errorNumber(error)
    if (number === errorNumbers.globalVariable || number === errorNumbers.readOnlyVariable) return false
    throw new ResourceUnfitError(
      `A new connection has its own value of the variable ${name}, but the server refuses to set that value for transactions (error ${number}), so they could store other values than the pool. Allow the database user to set the variable, or set it globally.`,
    )
  }
}

const userVariableTables: Readonly<Record<ServerKind, string>> = {
  MariaDB: 'information_schema.user_variables',
  MySQL: 'performance_schema.user_variables_by_thread where thread_id = ps_current_thread_id()',
}

/**
 * Returns assignments for the user variables of the session. MySQL lists them only for privileged users, so names are
 * also taken from `init_connect`.
 */
async function readUserVariables(session: NewSession, initConnect: string): Promise<readonly string[]> {
  if (initConnect === '') return []
  const listed = await rowsOf(session, `select variable_name as name from ${userVariableTables[session.kind]}`).catch(
    (error: unknown) => (isServerError(error) ? [] : Promise.reject(error)),
  )
  const names = [...listed.map(({ name }) => String(name)), ...(initConnect.match(/(?<=(?<!@)@)[\w$.]+/g) ?? [])]
  const assignments: string[] = []
  for (const name of new Set(names)) {
    const variable = `@${escapeId(name, true)}`
    const literal = await readUserVariable(session, variable)
    if (literal !== undefined) assignments.push(`${variable} = ${literal}`)
  }
  return assignments
}

/** The protocol's column types for the numbers that a user variable can hold. */
const columnTypes = { double: 5, integer: 8, decimal: 246 }

/** Returns a literal with the value, type and collation of a user variable, or undefined if the variable is NULL. */
async function readUserVariable(session: NewSession, variable: string): Promise<string | undefined> {
  const [rows, fields] = await session.query(
    `select ${variable} as value, hex(concat(${variable})) as hex, charset(${variable}) as charset, collation(${variable}) as collation`,
  )
  const [{ hex, charset, collation } = {}] = rows as Row[]
  if (hex === null) return undefined
  const type = (fields as FieldPacket[])[0]?.columnType
  const text = Buffer.from(String(hex), 'hex').toString()
  if (type === columnTypes.integer || type === columnTypes.decimal) return text
  if (type === columnTypes.double) return text.includes('e') ? text : `${text}e0`
  return `_${String(charset)} x'${String(hex)}' collate ${escapeId(String(collation))}`
}
