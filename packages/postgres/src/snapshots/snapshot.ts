// A snapshot in the session of a branch. The gate is a lock of the session, because the query that takes it must
// precede the transaction that is pinned. Each step sends all its statements at once, so none can follow the branch's
// rollback. The reset after that rollback opens the gate, too.
import { type BranchSnapshot, ResourceRefusal, type SnapshotFacts } from '@verdict/participant'
import { type GroupId, type ParticipantName, type Reason, reasonCodes } from '@verdict/protocol'
import { attempt, BranchMisuseError, reason } from '@verdict/sql'
import type { BranchSession } from '../branch/session.ts'
import type { Connection } from '../connection/connection.ts'
import { sqlStates } from '../connection/error-reason.ts'
import { sqlState } from '../connection/server-error.ts'
import { type BranchStart, beginBranch } from '../journal/journal.ts'
import { schemaCommand } from '../journal/migrate.ts'
import { version } from '../journal/schema.ts'
import { selectReadChange } from './changed-tables.ts'
import { gateLock, gateOf } from './gate.ts'
import { serverMark } from './server-mark.ts'

const selectGate = `
  select from pg_trigger join pg_proc on pg_proc.oid = tgfoid
  where tgrelid = to_regclass('verdict.branch') and tgenabled in ('A', 'O') and strpos(prosrc, $1) > 0`

/** SQL: changes if the transaction ends, or stops being a read-only snapshot. */
const moment = `concat_ws(' ', pg_current_snapshot(), current_setting('transaction_isolation'), current_setting('transaction_read_only'))`

// The recursion finds each group by one look into the primary key. The ids of a group begin with its own id and `_`,
// and a backtick is the next character.
const groupOfRow = `split_part(id, '_', 1) || '_' || split_part(id, '_', 2)`
const withGroups = `
  with recursive found(group_id) as (
    (select ${groupOfRow} from verdict.branch order by id limit 1)
    union all
    select (select ${groupOfRow} from verdict.branch where id > group_id || '\`' order by id limit 1) from found where group_id is not null
  )`

/** SQL: each group with rows in the journal or with prepared branches, of any participant. */
export const selectGroups: string = `${withGroups}
  select group_id as group, false as "isPrepared" from found where group_id is not null
  union select split_part(gid, '_', 3) || '_' || split_part(gid, '_', 4), true from pg_prepared_xacts
    where database = current_database() and starts_with(gid, 'verdict_')`

const selectFacts = `${withGroups}
  select pg_export_snapshot() as snapshot, ${serverMark} as server, ${moment} as moment, array(
    select group_id from found, lateral (
      select from verdict.branch where id > group_id || '_' and id < group_id || '\`' and participant = $1 and state = 'committed' order by id limit 1
    ) as committed
  ) as groups`

interface Facts {
  readonly snapshot: string
  readonly server: string
  readonly moment: string
  readonly groups: readonly GroupId[]
}

/** It has a name, because planning it takes longer than running it. */
const selectState = {
  name: 'verdict_snapshot_state',
  text: `select ${moment} as moment, locks, change from (${selectReadChange}) as read`,
}

interface State {
  readonly moment: string
  readonly locks: string
  readonly change: string | null
}

const leftSnapshot =
  'A statement ended the snapshot, or reset its isolation level or its read-only mode, so further reads could show a later moment. Do not change transaction_isolation or transaction_read_only in a snapshot.'

export class PostgresSnapshot implements BranchSnapshot {
  readonly #connection: Connection
  readonly #session: BranchSession
  readonly #start: BranchStart & { readonly participant: ParticipantName }
  readonly #gate: string
  #lsn: string | undefined
  /** Whether the session was still in the snapshot after each statement so far. */
  #isIntact = Promise.resolve(true)
  /** Set once a statement has read a table that has changed its shape. */
  #changedTable: string | undefined
  /**
   * The locks after the last statement. Empty while that statement runs and if it has failed, because it may release
   * them.
   */
  #checked = { locks: '' }

  constructor(
    connection: Connection,
    session: BranchSession,
    start: BranchStart & { readonly participant: ParticipantName },
  ) {
    this.#connection = connection
    this.#session = session
    this.#start = start
    this.#gate = gateOf(`'${start.participant}'`) // a name has no quotes
  }

  async join(): Promise<void> {
    const connection = this.#use()
    if ((await connection.query({ text: selectGate, values: [gateLock] })).rowCount !== 0) return
    throw refusal(
      `The trigger check_floor on verdict.branch is disabled, or is that of a release without snapshots. Have the owner of Verdict's tables enable it, and run the SQL that ${schemaCommand(version, connection.role)} prints.`,
      false,
    )
  }

  async close(withinMs: number): Promise<void> {
    const connection = this.#use()
    const closing = connection.script([
      ...(connection.proxied ? [connection.proxied.check] : []),
      // The server ends a silent session, and with it the lock. These settings are committed, so that they outlast an
      // error as the lock does.
      `set idle_in_transaction_session_timeout = ${withinMs}`,
      `set idle_session_timeout = ${withinMs}`,
      'commit',
      'begin isolation level read committed',
      `set local lock_timeout = ${withinMs}`,
      `select pg_advisory_lock(${this.#gate})`,
    ])
    await closing.catch((error: unknown) => {
      if (sqlState(error) !== sqlStates.lockNotAvailable) throw error
      throw refusal(`A one-phase commit or another snapshot was in progress for more than ${withinMs} ms.`, true)
    })
  }

  async pin(): Promise<void> {
    const connection = this.#use()
    const { lockTimeoutMs } = this.#start
    const { role, hasTcpTimeout } = connection
    const [position] = await Promise.all([
      // Some servers, such as Aurora, refuse this. The error then fails only the transaction that is rolled back next.
      attempt(connection.query<{ lsn: string }>({ text: 'select pg_current_wal_insert_lsn()::text as lsn' })),
      connection.script([
        'rollback',
        ...beginBranch(
          { role, hasTcpTimeout, isolation: 'repeatable read' },
          { lockTimeoutMs, silenceMs: undefined, readOnly: true },
        ),
        'select', // the first query takes the snapshot
      ]),
    ]).catch(this.#explainTimeout)
    if (!(position instanceof Error)) this.#lsn = position.rows[0]?.lsn
  }

  async reopen(): Promise<SnapshotFacts> {
    const connection = this.#use()
    const { participant, silenceMs } = this.#start
    const [unlocked, , { rows }] = await Promise.all([
      connection.query<{ wasHeld: boolean }>({ text: `select pg_advisory_unlock(${this.#gate}) as "wasHeld"` }),
      connection.script([`set local idle_in_transaction_session_timeout = ${silenceMs ?? 'default'}`]),
      connection.query<Facts>({ text: selectFacts, values: [participant] }),
      // So that a failed statement does not bring the gate's timeout back.
      connection.script(['savepoint verdict_snapshot']),
    ]).catch(this.#explainTimeout)
    if (unlocked.rows[0]?.wasHeld !== true) throw gateOpened()
    const [facts] = rows
    if (facts === undefined) throw new Error('broken invariant: the facts of a snapshot are one row')
    this.#session.enterSnapshot((answer) => this.#verify(answer, facts.moment))
    return {
      groups: facts.groups,
      marks: { snapshot: facts.snapshot, server: facts.server, ...(this.#lsn && { lsn: this.#lsn }) },
    }
  }

  async findRefusal(): Promise<Reason | undefined> {
    this.#use()
    if (this.#changedTable !== undefined) return reason(reasonCodes.operationFailed, this.#changedTable, false)
    return await this.#session.findSharingRefusal()
  }

  /**
   * Returns the result of a statement that was just sent, if the session is still in the snapshot afterwards. The text
   * of a statement cannot show that: before PostgreSQL 16 any function can leave the snapshot by RESET
   * transaction_isolation. The tables that it has read are checked at once too, because the next statement may fail in
   * a savepoint, which releases their locks.
   */
  async #verify<T>(answer: Promise<T>, pinned: string): Promise<T> {
    const earlier = this.#checked
    const checked = { locks: '' }
    this.#checked = checked
    const reading = attempt(this.#connection.query<State>({ ...selectState, values: [earlier.locks] }))
    // After a failed statement the check fails, too. It is repeated after the rollback to a savepoint.
    const isIntact = Promise.all([this.#isIntact, reading]).then(
      ([wasIntact, read]) => wasIntact && (read instanceof Error || read.rows[0]?.moment === pinned),
    )
    this.#isIntact = isIntact
    const [result, read] = await Promise.all([answer, reading])
    if (read instanceof Error) throw read
    if (!(await isIntact)) throw new BranchMisuseError(leftSnapshot)
    checked.locks = read.rows[0]?.locks ?? ''
    const change = read.rows[0]?.change
    if (change)
      this.#changedTable ??= `${change} after the snapshot was taken, so PostgreSQL may no longer show its rows of that moment. Run the report again.`
    if (this.#changedTable !== undefined) throw new BranchMisuseError(this.#changedTable)
    return result
  }

  readonly #explainTimeout = (error: unknown): never => {
    throw this.#connection.lost || sqlState(error) === sqlStates.idleInTransaction ? gateOpened() : error
  }

  /** The connection, unless it may belong to another branch by now. */
  #use(): Connection {
    if (this.#session.hasEnded) throw refusal('The branch of the snapshot has ended.', true)
    return this.#connection
  }
}

function gateOpened(): ResourceRefusal {
  return refusal(
    'The session that held back one-phase commits timed out or was lost before the snapshot was open.',
    true,
  )
}

function refusal(message: string, retryable: boolean): ResourceRefusal {
  return new ResourceRefusal(reason(reasonCodes.resourceRefused, message, retryable))
}
