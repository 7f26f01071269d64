import { type CallRow, LockTimeoutError, movedRows, outlastsVote } from '@verdict/lmdb/internal'
import type { Collected, KeyClaim, NewKey, ScheduleChange } from '@verdict/participant'
import { type CallKey, type GroupId, idsUpTo, type ParticipantName, type TransactionId } from '@verdict/protocol'
import type { Server, Transaction } from './server.ts'
import type { SessionSnapshot } from './snapshot.ts'
import { SimulatedSqlError, sqlStates } from './sql-error.ts'
import {
  type BranchName,
  callName,
  type JournalRow,
  nameKey,
  type PreparedTransaction,
  rowKey,
  type SimulatedValue,
  scheduleName,
  type Tables,
} from './tables.ts'

/** One session of the server. Its statements run one after another, in at most one local transaction at a time. */
export class Backend {
  /** The server, for statements that need no local transaction. */
  readonly server: Server
  readonly #instance: string
  readonly #fails: () => boolean
  #transaction: Transaction | undefined
  #lockTimeoutMs = 0
  #readOnly = false
  #snapshot: SessionSnapshot | undefined
  #tail: Promise<unknown> = Promise.resolve()

  /** `fails` decides by chance whether a statement has a serialization failure. */
  constructor(server: Server, instance: string, fails: () => boolean) {
    this.server = server
    this.#instance = instance
    this.#fails = fails
  }

  /** Runs a statement after all earlier ones. A crashed server runs none, and never replies. */
  run<T>(statement: (backend: Backend) => Promise<T> | T): Promise<T> {
    const result = this.#tail.then(() => (this.server.isUp ? statement(this) : new Promise<never>(() => {})))
    this.#tail = result.catch(() => {})
    return result
  }

  begin(lockTimeoutMs: number, readOnly = false, id?: TransactionId, session?: string): void {
    this.#readOnly = readOnly
    this.#transaction = {
      instance: this.#instance,
      id,
      session,
      writes: new Map(),
      notices: [],
      calls: new Map(),
      schedules: new Map(),
      failed: false,
    }
    this.#lockTimeoutMs = lockTimeoutMs
  }

  /** Reports the locks and waits of the open transaction under another id. */
  rename(id: TransactionId): void {
    if (this.#transaction !== undefined) this.#transaction.id = id
  }

  /** Makes the local transaction a snapshot, which only reads. */
  beginSnapshot(participant: ParticipantName): void {
    this.#readOnly = true
    this.#snapshot = this.server.newSnapshot(participant)
  }

  /** Runs a step of the snapshot as a statement. */
  inSnapshot<T>(step: (snapshot: SessionSnapshot) => Promise<T> | T): Promise<T> {
    return this.#statement(async () => {
      if (!this.#snapshot) throw new Error('broken invariant: a step of a snapshot that has not joined')
      return step(this.#snapshot)
    })
  }

  /** Reads without a lock, as a plain `select` does. */
  peek(key: string): Promise<SimulatedValue | undefined> {
    return this.#statement(async (transaction) => this.#valueOf(transaction, key))
  }

  /** Reads under a shared lock, as `select … for share` does. A snapshot needs no lock. */
  get(key: string): Promise<SimulatedValue | undefined> {
    if (this.#snapshot) return this.peek(key)
    return this.#statement(async (transaction) => {
      await this.#lock(transaction, dataKey(key), 'shared')
      return this.#valueOf(transaction, key)
    })
  }

  /** Reads under an exclusive lock, as `select … for update` does. */
  getForUpdate(key: string): Promise<SimulatedValue | undefined> {
    return this.#statement(async (transaction) => {
      if (this.#snapshot) throw new SimulatedSqlError(sqlStates.readOnlyTransaction, 'cannot lock a row in a snapshot')
      await this.#lock(transaction, dataKey(key), 'exclusive')
      return this.#valueOf(transaction, key)
    })
  }

  put(key: string, value: SimulatedValue): Promise<void> {
    return this.#statement(async (transaction) => {
      this.#checkWritable()
      await this.#lock(transaction, dataKey(key), 'exclusive')
      transaction.writes.set(key, value)
    })
  }

  /**
   * Adds to a number (0 when there is none) and returns the sum; fails like a check constraint when that is below
   * `min`.
   */
  add(key: string, delta: number, min: number): Promise<number> {
    return this.#statement(async (transaction) => {
      this.#checkWritable()
      await this.#lock(transaction, dataKey(key), 'exclusive')
      const before = this.#valueOf(transaction, key) ?? 0
      if (typeof before !== 'number')
        throw new TypeError(`Cannot add to ${key}, because its value is a string and not a number`)
      const sum = before + delta
      if (sum < min)
        throw new SimulatedSqlError(sqlStates.checkViolation, `${key} would be ${sum}, but the minimum is ${min}`)
      transaction.writes.set(key, sum)
      return sum
    })
  }

  /** Sends a notification with the commit: an effect without a row. */
  notify(text: string): Promise<void> {
    return this.#statement(async ({ notices }) => void notices.push(text))
  }

  /** Sets a savepoint, and returns the statement that rolls back to it. Locks stay, as in MySQL. */
  savepoint(): Promise<() => void> {
    return this.#statement(async (transaction) => {
      const writes = [...transaction.writes]
      const notices = transaction.notices.length
      return () => {
        transaction.writes.clear()
        for (const [key, value] of writes) transaction.writes.set(key, value)
        transaction.notices.length = notices
        transaction.failed = false
      }
    })
  }

  /** Whether the local transaction has any effect that its commit makes final. */
  hasEffects(): boolean {
    if (this.#transaction === undefined) return false
    if (this.#transaction.key) return true
    const { writes, notices, calls } = this.#transaction
    return writes.size + notices.length + calls.size > 0
  }

  /** Whether its locks must be held after the vote, although it wrote nothing. */
  mustKeepLocks(othersMayLock: boolean): boolean {
    return outlastsVote(this.server.locks.heldBy(this.#current()), othersMayLock)
  }

  /** Writes the row of a deferred call, or deletes it (null). */
  changeCall(participant: ParticipantName, key: CallKey, row: CallRow | null): Promise<void> {
    return this.#statement(async ({ calls }) => void calls.set(callName(participant, key), row))
  }

  /** Locks the row of a deferred call, and returns it. Undefined if there is none, or another session has locked it. */
  async lockCall(participant: ParticipantName, key: CallKey): Promise<CallRow | undefined> {
    if (this.isCallLocked(participant, key)) return undefined
    const { locks, tables } = this.server
    await locks.acquire(this.#current(), callLock(participant, key), 'exclusive', 0)
    return tables.call(participant, key)
  }

  /** Changes the rows of a schedule. False if they do not allow it, or another session has locked them. */
  async moveSchedule(participant: ParticipantName, change: ScheduleChange): Promise<boolean> {
    const { locks, tables } = this.server
    const lock = `schedule ${participant} ${change.name}`
    if (locks.held().some((held) => held.key === lock)) return false
    await locks.acquire(this.#current(), lock, 'exclusive', 0)
    const rows = movedRows(change, (key) => tables.schedule(scheduleName(participant, key)))
    if (rows === undefined) return false
    await this.#statement(async ({ schedules }) => {
      for (const [key, row] of rows) schedules.set(scheduleName(participant, key), row)
    })
    return true
  }

  isCallLocked(participant: ParticipantName, key: CallKey): boolean {
    return this.server.locks.held().some((held) => held.key === callLock(participant, key))
  }

  /**
   * Inserts a row into the journal. The unique key makes it wait for concurrent inserts of the same row, also by
   * prepared transactions.
   */
  insertRow(row: JournalRow, lockTimeoutMs: number): Promise<void> {
    return this.#statement(async (transaction) => {
      this.#lockTimeoutMs = lockTimeoutMs
      await this.#lock(transaction, journalKey(row.participant, row.id), 'exclusive')
      if (this.server.hasRow(row)) throw new SimulatedSqlError(sqlStates.uniqueViolation, `${row.id} has a row already`)
      transaction.row = transaction.key ? { ...row, key: transaction.key } : row
    })
  }

  /** Locks an idempotency key without waiting, unless it is stored. */
  claimKey(hash: string): Promise<KeyClaim> {
    return this.#statement(async (transaction): Promise<KeyClaim> => {
      const stored = this.server.tables.keys.get(hash)
      if (stored) return { kind: 'stored', id: stored.id, fingerprint: stored.fingerprint, value: stored.value }
      const lock = `idempotency ${hash}`
      if (this.server.locks.isHeldByOther(transaction, lock)) return { kind: 'busy' }
      await this.#lock(transaction, lock, 'exclusive')
      return { kind: 'claimed' }
    })
  }

  /** Writes an idempotency key, which commits with the journal row. False if another transaction has the key. */
  async insertKey(key: NewKey): Promise<boolean> {
    if ((await this.claimKey(key.hash)).kind !== 'claimed') return false
    this.#current().key = { ...key, expiresAtMs: this.server.wallMs + key.keepMs }
    return true
  }

  async prepare(
    name: BranchName,
    note: Pick<PreparedTransaction, 'trace' | 'owner'>,
  ): Promise<'prepared' | 'rolled-back'> {
    const transaction = this.#current()
    this.#transaction = undefined
    return this.server.prepare(transaction, name, note)
  }

  async commit(): Promise<'committed' | 'rolled-back'> {
    const transaction = this.#current()
    this.#transaction = undefined
    return this.server.commit(transaction)
  }

  /** Rolls back the local transaction, if there is one. */
  rollback(): void {
    this.#snapshot?.openGate()
    if (this.#transaction) this.server.locks.release(this.#transaction)
    this.#transaction = undefined
  }

  /**
   * Makes the running statement and all later ones fail, and releases the locks, as a cancel request does in
   * PostgreSQL.
   */
  cancel(): void {
    if (this.#transaction === undefined) return
    this.#transaction.failed = true
    this.server.locks.release(this.#transaction)
  }

  /** Whether a branch with this name was prepared before a failover. */
  isOfOtherHistory(name: BranchName): boolean {
    const prepared = this.server.tables.prepared.get(nameKey(name))
    return prepared !== undefined && prepared.history !== this.server.history
  }

  /** Lists prepared transactions, oldest first. */
  listPrepared(participant: ParticipantName, minAgeMs = 0): readonly PreparedTransaction[] {
    return this.server.listPrepared(minAgeMs).filter(({ name }) => name.participant === participant)
  }

  readRow(participant: ParticipantName, id: TransactionId): JournalRow | undefined {
    return this.server.tables.rows.get(rowKey(participant, id))
  }

  async collect(
    participant: ParticipantName,
    group: GroupId,
    limit: number,
    after: TransactionId | undefined,
  ): Promise<Collected> {
    const passed = rowsBelowFloor(this.server.tables, participant, group, after).slice(0, limit)
    const collected = collectedOf(passed, limit)
    await this.server.deleteRows(passed.filter(({ id }) => !collected.logged.some((row) => row.id === id)))
    return collected
  }

  /** Deletes committed rows of logged transactions that are at or below the floor. */
  forget(participant: ParticipantName, ids: readonly TransactionId[]): Promise<void> {
    const rows = ids.flatMap((id) => this.readRow(participant, id) ?? [])
    return this.server.deleteRows(
      rows.filter((row) => isLogged(row) && this.server.tables.isExpired(participant, row.id)),
    )
  }

  #current(): Transaction {
    if (!this.#transaction) throw new Error('broken invariant: a statement outside a local transaction')
    return this.#transaction
  }

  #valueOf({ writes }: Transaction, key: string): SimulatedValue | undefined {
    return writes.get(key) ?? (this.#snapshot?.values ?? this.server.tables.values).get(key)
  }

  #checkWritable(): void {
    if (this.#readOnly)
      throw new SimulatedSqlError(sqlStates.readOnlyTransaction, 'cannot write in a read-only transaction')
  }

  async #statement<T>(run: (transaction: Transaction) => Promise<T>): Promise<T> {
    const transaction = this.#current()
    if (transaction.failed)
      throw new SimulatedSqlError(sqlStates.failedTransaction, 'the transaction has failed before')
    try {
      if (this.#fails()) throw new SimulatedSqlError(sqlStates.serializationFailure, 'could not serialize access')
      return await run(transaction)
    } catch (error) {
      transaction.failed = true
      throw error
    }
  }

  async #lock(transaction: Transaction, key: string, mode: 'shared' | 'exclusive'): Promise<void> {
    try {
      await this.server.locks.acquire(transaction, key, mode, this.#lockTimeoutMs)
    } catch (cause) {
      const heldBy = cause instanceof LockTimeoutError ? cause.heldBy : []
      throw new SimulatedSqlError(sqlStates.lockNotAvailable, String(cause), heldBy)
    }
  }
}

function dataKey(key: string): string {
  return `data ${key}`
}

function callLock(participant: ParticipantName, key: CallKey): string {
  return `call ${callName(participant, key)}`
}

function journalKey(participant: ParticipantName, id: TransactionId): string {
  return `journal ${rowKey(participant, id)}`
}

/** Rows of a group at or below its floor, after the id `after`, in a stable order. */
function rowsBelowFloor(
  tables: Tables,
  participant: ParticipantName,
  group: GroupId,
  after: TransactionId | undefined,
): readonly JournalRow[] {
  const floor = tables.floor(participant, group)
  if (floor === undefined) return []
  const rows = [...tables.rows.values()].filter((row) => row.participant === participant)
  const ordered = rows.toSorted((a, b) => (a.id < b.id ? -1 : 1))
  return idsUpTo(group, floor, after).flatMap((range) =>
    ordered.filter(({ id }) => range.after < id && id < range.before),
  )
}

/** Result of one page of `collect`. */
function collectedOf(passed: readonly JournalRow[], limit: number): Collected {
  const logged = passed.filter(isLogged).flatMap(({ id, digest, token }) => (token ? [{ id, digest, token }] : []))
  return {
    deleted: passed.length - logged.length,
    logged,
    last: passed.length < limit ? undefined : passed.at(-1)?.id,
  }
}

function isLogged({ state, mode }: JournalRow): boolean {
  return state === 'committed' && mode !== 'lone'
}
