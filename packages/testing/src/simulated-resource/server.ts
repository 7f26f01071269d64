import { type CallRow, LockTable } from '@verdict/lmdb/internal'
import type { ScheduleRow } from '@verdict/participant'
import type { Epoch, GroupId, ParticipantName, TransactionId } from '@verdict/protocol'
import type { Clock } from '@verdict/runtime'
import type { WriteAheadLog } from './log.ts'
import { Gate, SessionSnapshot } from './snapshot.ts'
import { SimulatedSqlError, sqlStates } from './sql-error.ts'
import {
  type BranchName,
  type JournalRow,
  type LogRecord,
  nameKey,
  type PreparedTransaction,
  rowKey,
  type SimulatedValue,
  Tables,
} from './tables.ts'

/** A transaction that holds locks: a local one, or a prepared one, which has no session. */
export interface Transaction {
  /** The instance whose session began it. */
  readonly instance: string
  /** The Verdict transaction of the branch, which is reported to transactions that wait for its locks. */
  id?: TransactionId | undefined
  /** The name of its session, if its instance reports lock waits. */
  readonly session?: string | undefined
  readonly writes: Map<string, SimulatedValue>
  /** Notifications that its commit sends. */
  readonly notices: string[]
  /** Changes of deferred calls, by `callName`. */
  readonly calls: Map<string, CallRow | null>
  /** Changed rows of schedules, by `scheduleName`. */
  readonly schedules: Map<string, ScheduleRow>
  row?: JournalRow
  key?: JournalRow['key']
  /** Whether a statement failed: then it can only be rolled back. */
  failed: boolean
}

interface PreparedEntry {
  readonly prepared: PreparedTransaction
  readonly transaction: Transaction
  /** Whether another session is ending it now. */
  busy: boolean
}

export interface ServerOptions {
  readonly clock: Clock
  /** Number of the history, which each failover changes. */
  readonly history: number
  /** Most prepared transactions at a time. */
  readonly maxPrepared: number
}

/**
 * The database between two crashes: the tables that its log results in, and the locks of prepared transactions.
 * Promises of a crashed server never settle.
 */
export class Server {
  readonly tables: Tables = new Tables()
  readonly locks: LockTable<Transaction>
  readonly history: number
  readonly #log: WriteAheadLog
  readonly #clock: Clock
  readonly #maxPrepared: number
  readonly #prepared = new Map<string, PreparedEntry>()
  readonly #gates = new Map<ParticipantName, Gate>()
  #isUp = true

  constructor(log: WriteAheadLog, options: ServerOptions) {
    this.#log = log
    this.#clock = options.clock
    this.#maxPrepared = options.maxPrepared
    this.history = options.history
    this.locks = new LockTable(options.clock)
    for (const record of log.records) this.tables.apply(record)
    for (const prepared of this.tables.prepared.values()) this.#restore(prepared)
  }

  /** The database's clock, by which calls are due. */
  get wallMs(): number {
    return this.#clock.wallMs()
  }

  get isUp(): boolean {
    return this.#isUp
  }

  /** Stops all running statements and writes. */
  die(): void {
    this.#isUp = false
  }

  /** Resolves when all earlier changes are durable. */
  flush(): Promise<void> {
    return this.#log.flush()
  }

  /** PREPARE TRANSACTION. Other sessions see the name at once, before it is durable. */
  async prepare(
    transaction: Transaction,
    name: BranchName,
    note: Pick<PreparedTransaction, 'trace' | 'owner'>,
  ): Promise<'prepared' | 'rolled-back'> {
    if (transaction.failed) {
      this.locks.release(transaction)
      return 'rolled-back'
    }
    const { row, writes, notices, calls } = transaction
    if (notices.length > 0) {
      this.locks.release(transaction)
      throw new SimulatedSqlError(sqlStates.notSupported, 'cannot prepare a transaction that has executed notify')
    }
    if (!row) throw new Error('broken invariant: a branch is prepared without its row')
    if (this.#prepared.size >= this.#maxPrepared) {
      this.locks.release(transaction)
      throw new SimulatedSqlError(sqlStates.tooManyPrepared, 'maximum number of prepared transactions reached')
    }
    const locks = this.locks.heldBy(transaction)
    const found = { row, writes, calls, locks, history: this.history, preparedAtMs: this.#clock.nowMs() }
    const prepared = { name, ...found, ...note }
    const record: LogRecord = { kind: 'prepare', prepared }
    this.#append(record)
    this.tables.apply(record)
    this.#prepared.set(nameKey(name), { prepared, transaction, busy: false })
    await this.#log.flush()
    return 'prepared'
  }

  /** COMMIT PREPARED or ROLLBACK PREPARED, by a role or a superuser. Other sessions see the end once it is durable. */
  async end(name: BranchName, kind: 'commit-prepared' | 'rollback-prepared', role?: string): Promise<void> {
    const entry = this.#prepared.get(nameKey(name))
    if (!entry) throw new SimulatedSqlError(sqlStates.undefinedPrepared, `${nameKey(name)} does not exist`)
    if (role !== undefined && entry.prepared.owner !== role)
      throw new SimulatedSqlError(sqlStates.insufficientPrivilege, `permission denied to finish ${nameKey(name)}`)
    if (entry.busy) throw new SimulatedSqlError(sqlStates.preparedBusy, `${nameKey(name)} is busy`)
    entry.busy = true
    await this.#appendAndApply({ kind, name })
    this.#prepared.delete(nameKey(name))
    this.locks.release(entry.transaction)
  }

  /** COMMIT of a local transaction. Other sessions see it once it is durable. */
  async commit(transaction: Transaction): Promise<'committed' | 'rolled-back'> {
    const { writes, notices, calls, schedules, row, failed } = transaction
    const gate = !failed && row?.mode === 'lone' ? this.#gateOf(row.participant) : undefined
    const closed = gate?.acquire(transaction, true)
    if (closed) await closed
    if (!failed && (writes.size + notices.length + calls.size + schedules.size > 0 || row))
      await this.#appendAndApply({ kind: 'commit', writes, notices, calls, schedules, ...(row && { row }) })
    gate?.release(transaction)
    this.locks.release(transaction)
    return failed ? 'rolled-back' : 'committed'
  }

  newSnapshot(participant: ParticipantName): SessionSnapshot {
    return new SessionSnapshot(participant, this.tables, this.#gateOf(participant), this.#clock)
  }

  /** Raises the floor of a group. False if it is already as high. */
  async raiseFloor(participant: ParticipantName, group: GroupId, epoch: Epoch): Promise<boolean> {
    if ((this.tables.floor(participant, group) ?? 0) >= epoch) {
      await this.flush()
      return false
    }
    await this.#appendAndApply({ kind: 'floor', participant, group, epoch })
    return true
  }

  async deleteRows(rows: readonly JournalRow[]): Promise<void> {
    const there = rows.filter((row) => this.hasRow(row))
    if (there.length > 0) await this.#appendAndApply({ kind: 'delete', rows: there })
  }

  async deleteExpiredKeys(limit: number): Promise<number> {
    const expired = [...this.tables.keys.values()].filter(({ expiresAtMs }) => expiresAtMs <= this.wallMs)
    const keys = expired.slice(0, limit).map(({ hash }) => hash)
    if (keys.length > 0) await this.#appendAndApply({ kind: 'delete', rows: [], keys })
    return keys.length
  }

  /** Lists transactions that were prepared at least `minAgeMs` ago, oldest first. */
  listPrepared(minAgeMs: number): readonly PreparedTransaction[] {
    const latestMs = this.#clock.nowMs() - minAgeMs
    return [...this.tables.prepared.values()].filter(({ preparedAtMs }) => preparedAtMs <= latestMs)
  }

  hasRow(row: JournalRow): boolean {
    return this.tables.rows.has(rowKey(row.participant, row.id))
  }

  /** The name of a prepared transaction that holds locks. */
  nameOf(transaction: Transaction): BranchName | undefined {
    for (const entry of this.#prepared.values()) if (entry.transaction === transaction) return entry.prepared.name
    return undefined
  }

  #gateOf(participant: ParticipantName): Gate {
    const gate = this.#gates.getOrInsertComputed(participant, () => new Gate())
    return gate
  }

  async #appendAndApply(record: LogRecord): Promise<void> {
    this.#append(record)
    await this.#log.flush()
    this.tables.apply(record)
  }

  #append(record: LogRecord): void {
    if (!this.#isUp) throw new Error('broken invariant: a dead server writes to the log')
    this.#log.append(record)
  }

  #restore(prepared: PreparedTransaction): void {
    const { id } = prepared.name
    const { row, writes, calls } = prepared
    const changes = { writes: new Map(writes), calls: new Map(calls), schedules: new Map(), notices: [] }
    const transaction = { instance: 'recovery', id, ...changes, row, failed: false }
    this.#prepared.set(nameKey(prepared.name), { prepared, transaction, busy: false })
    for (const [key, mode] of prepared.locks) this.locks.restore(transaction, key, mode)
  }
}
