import { type BranchNote, type Mode, ResourceUnfitError, type Row } from '@verdict/participant'
import {
  type Digest,
  groupOf,
  type ParticipantName,
  type Payload,
  type Token,
  type TransactionId,
} from '@verdict/protocol'
import { saidBy } from './address.ts'
import type { Connection, Statement } from './connection.ts'
import { callsInsertion, valuesOfCalls } from './deferred-calls.ts'
import { sqlStates } from './error-reason.ts'
import { checkFloor, hasEarlierCheck } from './floor.ts'
import { laterTables, migrationFrom, version as newest } from './schema.ts'
import { isServerError, sqlState } from './server-error.ts'

const migrationLock = 7_236_182_004 // an arbitrary number; instances start one after another behind this lock

// A prepared branch keeps a lock on the table that its row is in. A migration that waits for it would block other branches from preparing.
const migrationTimeoutMs = 3_000

/**
 * Creates the journal, or migrates it. Any number of instances may do so at once. The connection keeps a lock until it ends.
 * @throws ResourceUnfitError if a later version made the journal, branches in doubt lock it, or another role has to create it
 */
export async function migrate(connection: Connection): Promise<void> {
  let found: Found | undefined
  try {
    found = await readFound(connection)
    if (found.version !== newest)
      await bringUpToDate(connection) // otherwise no right to create anything is needed
    else {
      if (found.mayAddTables) await addTables(connection)
      if ((await connection.query(hasEarlierCheck)).rowCount === 1) await replaceCheck(connection)
    }
  } catch (cause) {
    if (sqlState(cause) !== sqlStates.insufficientPrivilege) throw cause
    throw new ResourceUnfitError(whatToRun(connection.role, found, saidBy(cause)), { cause })
  }
}

/** The advice for a role without the right to create tables: which command prints the SQL for an administrator. */
function whatToRun(role: string, found: Found | undefined, why: string): string {
  const word = /^[\w-]+$/.test(role) ? role : `'${role.replaceAll("'", "'\\''")}'`
  const print = (from: number): string =>
    `\`verdict postgres schema ${from === 0 ? '' : `--from ${from} `}--role ${word}\` prints`
  if (found === undefined)
    return `The role ${role} may not use the tables of Verdict (${why}). Let their owner run what ${print(newest)}.`
  if (found.version > 0)
    return `The tables of Verdict are of version ${found.version}, this release needs ${newest}, and the role ${role} may not change them (${why}). Let their owner run what ${print(found.version)}.`
  return `The tables of Verdict are missing, and the role ${role} may not make them (${why}). Let an administrator run what ${print(0)}, or CREATE SCHEMA verdict AUTHORIZATION ${role}, in which the service makes them itself.`
}

async function bringUpToDate(connection: Connection): Promise<void> {
  // Before the transaction, not in it: one that has begun may not see what was created while it waited.
  await lockMigrations(connection)
  const { hasSchema, version } = await readFound(connection)
  if (version > newest) {
    throw new ResourceUnfitError(
      `The tables of Verdict in this database are of version ${version}, this release knows versions up to ${newest}. Start the release that made them, or a later one.`,
    )
  }
  const changing = connection.script([
    'begin',
    `set local lock_timeout = ${migrationTimeoutMs}`,
    ...migrationFrom(version, hasSchema),
    'commit',
  ])
  await changing.catch((cause: unknown) => {
    if (sqlState(cause) !== sqlStates.lockNotAvailable) throw cause
    throw new ResourceUnfitError(
      'The tables of Verdict could not be brought up to date, since branches in doubt hold them. Let the release that prepared these branches end them, then start this one.',
      { cause },
    )
  })
}

/**
 * Replaces the trigger's function. The tables and their version stay. Rows of every version of Verdict are checked by the present function.
 */
async function replaceCheck(connection: Connection): Promise<void> {
  await lockMigrations(connection)
  await connection.command(checkFloor)
}

/**
 * Creates the tables of deferred calls and schedules, if an earlier release made the others. Their version stays, so that this release can still be taken
 * back. If the server refuses, the participant runs without deferred calls.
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

interface Found {
  readonly hasSchema: boolean
  /** Whether the table of deferred calls or that of schedules is missing, and this role may create it. */
  readonly mayAddTables: boolean
  readonly version: number
}

async function readFound(connection: Connection): Promise<Found> {
  const { rows } = await connection.query<{ hasSchema: boolean; hasVersion: boolean; mayAddTables: boolean }>({
    text: `select to_regnamespace('verdict') is not null as "hasSchema", to_regclass('verdict.version') is not null as "hasVersion",
      (to_regclass('verdict.call') is null or to_regclass('verdict.schedule') is null)
        and coalesce(has_schema_privilege(to_regnamespace('verdict')::oid, 'create'), false) as "mayAddTables"`,
  })
  const [found] = rows
  const mayAddTables = found?.mayAddTables === true
  if (!found?.hasVersion) return { hasSchema: found?.hasSchema === true, version: 0, mayAddTables }
  const versions = await connection.query<{ version: number }>({ text: 'select version from verdict.version' })
  return { hasSchema: true, version: versions.rows[0]?.version ?? 0, mayAddTables }
}

/** The properties of a branch's local transaction. */
export interface BranchStart {
  readonly lockTimeoutMs: number
  /** How long the server keeps the transaction and its locks without a message of its client. Undefined: forever. */
  readonly silenceMs: number | undefined
  readonly readOnly: boolean
}

/**
 * The statements that begin a branch's local transaction. They set a tag that no other transaction has. By it the row detects if the
 * operation ended the transaction, or changed the role, unnoticed.
 */
export function beginBranch(
  { role, isolation }: Connection,
  { lockTimeoutMs, silenceMs, readOnly }: BranchStart,
): readonly string[] {
  const tag = `'${role.replaceAll("'", "''")}'`
  return [
    // By name, since the default of role or server may have changed since the session was opened.
    `begin isolation level ${isolation} ${readOnly ? 'read only' : 'read write'}`,
    `set local lock_timeout = ${lockTimeoutMs}`,
    ...(silenceMs === undefined ? [] : [`set local idle_in_transaction_session_timeout = ${silenceMs}`]),
    `set local verdict.branch = ${tag}`,
  ]
}

// The row waits only briefly for another one of its id, while deferred constraints, which run after it, wait as long as any statement.
// Hence the two lock time-outs: before it (`where`), and after it (`returning`).
// NOT NULL columns turn problems into errors, so that PREPARE or COMMIT, sent right behind, cannot succeed. The problems: no tag (`state`),
// nothing written (`xid`), unless the row alone is enough, and a server that no longer flushes (`mode`).
// The session waits for its flush, and is notified if the wait for a standby is cancelled, whatever operation, role or server have set
// meanwhile.
const insertRow = `
  insert into verdict.branch (participant, id, digest, token, results, trace, mode, state, xid)
  select $1::text, $2::text, $3::text, $4::text, $5::bytea[], $6::jsonb,
    case when not $13::boolean or (current_setting('fsync') = 'on' and current_setting('full_page_writes') = 'on') then $10::text end,
    case when current_setting('verdict.branch', true) = current_user then 'committed' end,
    case when $11::boolean then pg_current_xact_id_if_assigned() else pg_current_xact_id() end
  where set_config('lock_timeout', $7, true) is not null and set_config('synchronous_commit', $8, true) is not null
    and set_config('client_min_messages', 'warning', true) is not null and set_config('verdict.floor', $12, true) is not null
  returning set_config('lock_timeout', $9, true)`

// One statement writes the row and the deferred calls, so that neither can be there without the other. The row comes first: it keeps other branches of
// the id out, which have calls of the same keys. A call that is missing ends in a division by zero, so that PREPARE or COMMIT cannot succeed.
const insertRowWithCalls = `
  with branch as (${insertRow}),
    written as (${callsInsertion(14, 'branch')} returning 1)
  select 1 / (count(*) = cardinality($16::text[]))::integer from written`

/** The kind of row that a branch writes for itself. */
export interface RowKind {
  readonly mode: Mode
  /** Whether the branch must have written something else before. */
  readonly writes: boolean
}

export interface RowOptions {
  readonly kind: RowKind
  /** Limit on the wait for another row of the same id. */
  readonly rowTimeoutMs: number
  /** Limit on every other wait for a lock. */
  readonly lockTimeoutMs: number
}

/** The last statement of a branch: writes its row, and its deferred calls. */
export function rowOf(
  participant: ParticipantName,
  note: BranchNote,
  { synchronousCommit, keepsSnapshot, needsFlush }: Connection,
  options: RowOptions,
): Statement {
  const { id, digest, token, results, trace, calls = [] } = note
  const what = [
    id,
    digest,
    token,
    results?.map((value) => Buffer.from(value)) ?? null,
    trace ? JSON.stringify(trace) : null,
  ]
  const { mode, writes } = options.kind
  const floor = keepsSnapshot ? 'elsewhere' : ''
  const waits = [`${options.rowTimeoutMs}ms`, synchronousCommit, `${options.lockTimeoutMs}ms`]
  const how = [...waits, mode, writes, floor, needsFlush]
  const values = [participant, ...what, ...how]
  if (calls.length === 0) return { name: 'verdict_row', text: insertRow, values }
  const deferred = valuesOfCalls(participant, calls, { group: groupOf(id), trace })
  return { name: 'verdict_row_calls', text: insertRowWithCalls, values: [...values, ...deferred] }
}

/** Writes a row `aborted`, unless a row exists. */
export function tombstoneOf(participant: ParticipantName, id: TransactionId, digest: Digest): Statement {
  return {
    name: 'verdict_tombstone',
    text: `insert into verdict.branch (participant, id, digest, state, xid)
      values ($1, $2, $3, 'aborted', pg_current_xact_id()) on conflict do nothing`,
    values: [participant, id, digest],
  }
}

export interface JournalRow {
  readonly state: 'committed' | 'aborted'
  readonly mode: Mode
  readonly digest: Digest
  readonly token: Token | null
  readonly results: readonly Buffer[] | null
}

export function selectRow(participant: ParticipantName, id: TransactionId): Statement {
  return {
    name: 'verdict_look',
    text: 'select state, mode, digest, token, results from verdict.branch where participant = $1 and id = $2',
    values: [participant, id],
  }
}

/** Converts a row into the form of the resource contract. */
export function endedRow({ state, mode, digest, token, results }: JournalRow): Row {
  if (state === 'aborted') return { state }
  if (token === null) throw new Error('broken invariant: a committed row has a token')
  // A Buffer may be a view of a larger one, but a payload is plain bytes.
  const payloads = results?.map((value) => new Uint8Array(value) as Payload)
  return { state, mode, digest, token, ...(payloads ? { results: payloads } : {}) }
}
