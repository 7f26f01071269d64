// A snapshot in the session of a branch. The gate is a lock of the session, so it outlasts the restart of the XA
// transaction that takes the read view. Each step checks that the branch has not ended before it sends statements, so
// none can follow the branch's rollback. The reset after that rollback opens the gate, too.

import { type BranchSnapshot, ResourceRefusal, type SnapshotFacts } from '@verdict/participant'
import {
  type GroupId,
  groupOf,
  type ParticipantName,
  type Reason,
  reasonCodes,
  type TransactionId,
} from '@verdict/protocol'
import { timers } from '@verdict/runtime'
import { processClock, sleep } from '@verdict/runtime/internal'
import { contextOf, reason } from '@verdict/sql'
import type { BranchSession } from '../branch/session.ts'
import type { Connection } from '../connection/connection.ts'
import { errorNumber, errorNumbers, isServerError } from '../connection/server-error.ts'
import { KnownPartitions } from './dropped-partitions.ts'
import { selectTakenSlot } from './gate.ts'
import { LockingObjectSearch } from './locking-reads.ts'

/** What a snapshot needs from the resource. */
export interface SnapshotContext {
  readonly participant: ParticipantName
  /** The name of the gate at which the participant's one-phase commits wait. */
  readonly gate: string
  /**
   * Whether a one-phase commit is between its two steps on MariaDB.
   * @throws what the database throws
   */
  hasPreparedLone(): Promise<boolean>
}

const pollMs = 2 // about as long as a commit takes

/** After these the server may have rolled the transaction back, so that a later read would get a new read view. */
const endingErrors: ReadonlySet<number | undefined> = new Set([
  errorNumbers.deadlock,
  errorNumbers.changedSince,
  errorNumbers.lockTimeout,
])

export class MysqlSnapshot implements BranchSnapshot {
  readonly #connection: Connection
  readonly #session: BranchSession
  readonly #xa: string
  readonly #context: SnapshotContext
  readonly #partitions = new KnownPartitions()
  readonly #lockingObjects = new LockingObjectSearch()
  #withinMs = 0
  #timer: ReturnType<typeof timers.setTimeout> | undefined
  /** The error with which the transaction may have ended. */
  #ending: unknown
  /** The error of a statement that has met a table which is newer than the snapshot. */
  #newerTable: Error | undefined

  constructor(connection: Connection, session: BranchSession, xa: string, context: SnapshotContext) {
    this.#connection = connection
    this.#session = session
    this.#xa = xa
    this.#context = context
  }

  async join(): Promise<void> {
    const connection = this.#use()
    // MariaDB's query cache could answer the read that takes the read view, and its timeouts for idle transactions
    // would replace `wait_timeout`.
    const ofMariaDb = ['query_cache_type', 'idle_transaction_timeout', 'idle_readonly_transaction_timeout']
    const settings = [
      '@verdict_silence = @@wait_timeout',
      ...(connection.kind === 'MariaDB' ? ofMariaDb.map((name) => `${name} = 0`) : []),
    ]
    // A locking read of a newer row fails.
    if (connection.knowsSnapshotIsolation) settings.push('innodb_snapshot_isolation = 1')
    await connection.begin([`set ${settings.join(', ')}`])
    await this.#lockingObjects.load(() => this.#use())
    await this.#partitions.load(this.#use())
  }

  async close(withinMs: number): Promise<void> {
    const { gate } = this.#context
    const withinS = Math.ceil(withinMs / 1_000) // the server takes whole seconds
    this.#withinMs = withinMs
    await this.#whileClosed(async (connection) => {
      const [, [entrance]] = await Promise.all([
        // If this process hangs, the server ends the session, and with it the lock.
        connection.begin([`set wait_timeout = ${withinS}`]),
        connection.query<{ isHeld: number | null }>(`select get_lock('${gate}', ${withinS}) as isHeld limit 1`),
      ])
      if (entrance?.isHeld !== 1) throw this.#timedOut()
      // A commit whose session has ended between its two steps has no slot, and any instance may complete it.
      while (
        (await this.#use().query(selectTakenSlot(gate))).length > 0 ||
        (connection.kind === 'MariaDB' && (await this.#context.hasPreparedLone()))
      )
        await sleep(processClock, pollMs)
    })
  }

  async pin(): Promise<void> {
    const name = `'${this.#xa}'`
    await this.#whileClosed((connection) =>
      connection.begin([
        `xa end ${name}`,
        `xa rollback ${name}`,
        'set transaction isolation level repeatable read, read only',
        `xa start ${name}`,
        `select id from ${connection.database}.verdict_store limit 1`, // the first read takes the snapshot
      ]),
    )
  }

  async reopen(): Promise<SnapshotFacts> {
    const [[entrance]] = await this.#whileClosed((connection) =>
      Promise.all([
        connection.query<{ wasHeld: number | null }>(`select release_lock('${this.#context.gate}') as wasHeld limit 1`),
        connection.begin(['set wait_timeout = @verdict_silence']),
      ]),
    )
    timers.clearTimeout(this.#timer)
    if (entrance?.wasHeld !== 1) throw this.#timedOut()
    this.#session.enterSnapshot({
      faultIn: (text) => {
        this.#partitions.noteStatement(text)
        const fault = this.#lockingObjects.faultIn(text, () => this.#use())
        return fault instanceof Promise ? this.#verify(fault) : fault
      },
      verify: (answer) => this.#verify(answer),
    })
    // Neither server reports the position in the binary log at which an XA transaction has taken its read view.
    return { groups: await this.#findGroups(), marks: {} }
  }

  async findRefusal(): Promise<Reason | undefined> {
    const { refusal: shared } = this.#session.shared
    if (shared !== undefined) return shared
    if (this.#newerTable !== undefined)
      return changedTable(`A table in «${contextOf(this.#newerTable)?.statement}» was created, truncated or rebuilt`)
    const table = await this.#partitions.findReducedTable(() => this.#use())
    return table === undefined ? undefined : changedTable(`${table} lost a partition`)
  }

  /**
   * Finds each group by one look into the primary key. The ids of a group begin with its own id and `_`, and a backtick
   * is the next character.
   */
  async #findGroups(): Promise<readonly GroupId[]> {
    const text = `select id from ${this.#connection.database}.verdict_branch where id > ? and participant = ? and state = 'committed' order by id limit 1`
    const groups: GroupId[] = []
    for (;;) {
      const after = groups.at(-1)?.concat('`') ?? ''
      const [row] = await this.#use().query<{ id: string | Buffer }>(text, [after, this.#context.participant])
      if (row === undefined) return groups
      groups.push(groupOf(String(row.id) as TransactionId))
    }
  }

  /** Returns the result of a statement that was just sent, unless an earlier one may have ended the transaction. */
  async #verify<T>(answer: Promise<T>): Promise<T> {
    try {
      const result = await answer
      if (this.#ending !== undefined) throw this.#ending
      return result
    } catch (error) {
      if (endingErrors.has(errorNumber(error))) this.#ending ??= error
      if (isServerError(error) && error.errno === errorNumbers.newerTable) this.#newerTable ??= error
      throw error
    }
  }

  /** Runs a step. If it or the time until the next one takes too long, the session is closed, which opens the gate. */
  async #whileClosed<T>(step: (connection: Connection) => Promise<T>): Promise<T> {
    const connection = this.#use()
    this.#restartTimer()
    try {
      const result = await step(connection)
      this.#restartTimer()
      return result
    } catch (error) {
      throw connection.lost && errorNumber(error) === undefined ? this.#timedOut() : error
    }
  }

  #restartTimer(): void {
    timers.clearTimeout(this.#timer)
    this.#timer = timers.setTimeout(() => this.#session.hasEnded || this.#connection.destroy(), this.#withinMs).unref()
  }

  /** The connection, unless it is lost, or may belong to another branch by now. */
  #use(): Connection {
    if (this.#session.hasEnded) throw refusal('The branch ended while its snapshot was opened.')
    if (this.#connection.lost) throw this.#timedOut()
    return this.#connection
  }

  #timedOut(): ResourceRefusal {
    return refusal(
      'The session that holds back one-phase commits timed out or was lost before the snapshot was open. A one-phase commit or another snapshot may have been in progress for too long.',
    )
  }
}

function changedTable(change: string): Reason {
  const message = `${change} after the snapshot was taken, so the server no longer shows its rows of that moment. Run the report again.`
  return reason(reasonCodes.operationFailed, message, false)
}

function refusal(message: string): ResourceRefusal {
  return new ResourceRefusal(reason(reasonCodes.resourceRefused, message, true))
}
