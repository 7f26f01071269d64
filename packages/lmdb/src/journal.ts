import { context, SpanKind, SpanStatusCode, trace as traceApi } from '@opentelemetry/api'
import type { BranchKey, BranchNote, CommitNote, Mode, NewCall } from '@verdict/participant'
import { type CallKey, type Digest, groupOf, type Outcome, type TransactionId } from '@verdict/protocol'
import { version } from '@verdict/protocol/internal'
import { conventions, otherLabel, spanNames, tracerOf } from '@verdict/protocol/telemetry'
import { decode, type EndedRow, encode, type PreparedRow } from './codec.ts'
import type { Change, Environment } from './environment.ts'
import { LmdbBrokenError } from './errors.ts'
import { Floors } from './floors.ts'
import { deferringFormat, format, formatChange, readMark } from './format.ts'
import { changesOfWrite, IdempotencyKeys } from './idempotency-keys.ts'
import type { LockClock, LockTable } from './locks.ts'
import type { CallOrigin } from './outbox/job-rows.ts'
import { DeferredCalls } from './outbox/jobs.ts'
import { Gate } from './snapshots/gate.ts'
import { Transaction } from './transaction.ts'

/**
 * The clock that a store uses for lock timeouts and the age of prepared branches. It does not affect the safety of your
 * data.
 */
export interface LmdbClock extends LockClock {
  /** Milliseconds of a monotonic clock. */
  nowMs(): number
  /**
   * Milliseconds since the Unix epoch. This time is stored with each prepared branch, so that its age is known after a
   * restart.
   */
  wallMs(): number
}

/** A prepared branch in memory: its row on disk, and the owner of its locks. */
export interface Prepared {
  readonly row: PreparedRow
  readonly transaction: Transaction
  /**
   * When the branch was prepared, by the store's clock. After a restart, this is an estimate from the wall clock. An
   * error is harmless, because the time only decides when the instance asks the leader for the outcome.
   */
  readonly preparedAtMs: number
}

/** The state of an id in the journal. */
export type Found =
  | { readonly state: 'nothing' | 'underway' }
  | { readonly state: 'prepared'; readonly prepared: Prepared }
  | { readonly state: 'ended'; readonly row: EndedRow }

/**
 * The rows of branches. An id has one row at any time, and each change is one durable batch. While a batch of an id is
 * being written, or its result is unknown, the id is `underway`, and no other change of it begins.
 */
export class Journal {
  readonly #environment: Environment
  readonly #locks: LockTable<Transaction>
  readonly #clock: LmdbClock
  /** In the order in which they were prepared. */
  readonly #prepared = new Map<TransactionId, Prepared>()
  readonly #underway = new Set<TransactionId>()
  /** Rows of ended branches below the floors are deleted. */
  readonly floors: Floors
  /** Deferred calls that wait for a commit, or are committed but not done yet. */
  readonly calls: DeferredCalls
  readonly keys: IdempotencyKeys
  /** One-phase commits wait here while a snapshot is opened. */
  readonly gate: Gate = new Gate()
  /** Branches with calls that are prepared, or are being prepared. */
  #deferring = 0

  /** Reads the prepared branches, and restores their locks. */
  constructor(environment: Environment, locks: LockTable<Transaction>, clock: LmdbClock) {
    this.#environment = environment
    this.#locks = locks
    this.#clock = clock
    this.floors = new Floors(environment)
    this.calls = new DeferredCalls(environment, () => clock.wallMs())
    this.keys = new IdempotencyKeys(environment, locks, () => clock.wallMs())
    const rows = [...environment.range('prepared')].map(({ value }) => decode(value) as PreparedRow)
    for (const row of rows.toSorted((a, b) => a.preparedAtWallMs - b.preparedAtWallMs)) this.#restore(row)
  }

  /** Up to `limit` branches that were prepared by this time, the oldest first. It reads no more of them. */
  oldest(limit: number, preparedByMs: number): readonly Prepared[] {
    const oldest: Prepared[] = []
    for (const prepared of this.#prepared.values()) {
      if (oldest.length >= limit || prepared.preparedAtMs > preparedByMs) break
      oldest.push(prepared)
    }
    return oldest
  }

  /** The number of prepared branches. */
  get count(): number {
    return this.#prepared.size
  }

  find(id: TransactionId): Found {
    if (this.#underway.has(id)) return { state: 'underway' }
    const prepared = this.#prepared.get(id)
    if (prepared) return { state: 'prepared', prepared }
    const ended = this.#environment.get('ended', id)
    return ended ? { state: 'ended', row: decode(ended) as EndedRow } : { state: 'nothing' }
  }

  /**
   * Makes effects and row durable. `busy` if another write of the id is in progress.
   * @throws LmdbBrokenError if nothing was written
   */
  async prepare(transaction: Transaction, note: BranchNote): Promise<'prepared' | 'exists' | 'busy' | 'expired'> {
    const { id, digest, token, results, trace, calls } = note
    const existing = this.#existingRow(id)
    if (existing) return existing
    const taken = this.calls.takenBy(transaction)
    const row: PreparedRow = {
      id,
      digest,
      token,
      ...(results && { results }),
      ...(trace && { trace }),
      ...(calls && { calls }),
      ...(taken.length > 0 && { taken }),
      preparedAtWallMs: this.#clock.wallMs(),
      writes: [...transaction.writes],
      locks: this.#locks.heldBy(transaction),
    }
    const prepared: Change = { space: 'prepared', key: id, value: encode(row) }
    const changes = changesCalls(row) ? [prepared, ...this.#beginDeferring()] : [prepared]
    await this.#write(id, changes).catch((error: unknown) => {
      if (changesCalls(row) && error instanceof LmdbBrokenError) this.#endDeferring()
      throw error
    })
    this.#prepared.set(id, { row, transaction, preparedAtMs: this.#clock.nowMs() })
    return 'prepared'
  }

  /** Commits effects and a row `committed` in one batch. `busy` and errors are as for `prepare`. */
  commit(transaction: Transaction, note: CommitNote): Promise<'committed' | 'exists' | 'busy' | 'expired'> {
    return this.gate.pass(() => this.#commit(transaction, note))
  }

  async #commit(transaction: Transaction, note: CommitNote): Promise<'committed' | 'exists' | 'busy' | 'expired'> {
    const { id } = note
    const existing = this.#existingRow(id)
    if (existing) return existing
    const changes = [
      ...effectsOf([...transaction.writes], note, 'lone'),
      ...this.calls.added(note.calls, originOf(note)),
      ...deletionsOf(this.calls.takenBy(transaction)),
    ]
    await this.#write(id, changes)
    this.calls.written(changes)
    return 'committed'
  }

  /**
   * Commits the effects of a deferred call and the calls that it has deferred, and deletes its row in the same batch.
   * Errors are as for `prepare`.
   */
  async commitCall(
    transaction: Transaction,
    key: CallKey,
    origin: CallOrigin,
    deferred: readonly NewCall[] | undefined,
  ): Promise<'committed'> {
    const writes = [...transaction.writes].map(([name, value]): Change => ({ space: 'data', key: name, value }))
    const changes: readonly Change[] = [
      ...writes,
      { space: 'call', key, value: null },
      ...this.calls.added(deferred, origin),
    ]
    await this.#environment.write(changes)
    this.calls.written(changes)
    return 'committed'
  }

  /**
   * Ends the branch that is prepared under exactly this key.
   * @throws LmdbBrokenError if nothing was written: the branch stays prepared
   */
  async finish({ id, digest, token }: BranchKey, ending: Outcome | 'discarded'): Promise<'done' | 'absent' | 'busy'> {
    const found = this.find(id)
    if (found.state === 'underway') return 'busy'
    if (found.state !== 'prepared') return 'absent'
    const { row, transaction } = found.prepared
    if (row.digest !== digest || row.token !== token) return 'absent'
    const changes: readonly Change[] = [
      { space: 'prepared', key: id, value: null },
      ...endOf(row, ending),
      ...(ending === 'committed' ? [...this.calls.added(row.calls, originOf(row)), ...deletionsOf(row.taken)] : []),
      ...(changesCalls(row) && this.#deferring === 1 ? formatChange(this.#environment, format) : []),
    ]
    await this.#write(id, changes)
    if (changesCalls(row)) this.#endDeferring()
    this.calls.written(changes)
    this.#prepared.delete(id) // only now, because a snapshot relies on a commit being either listed or visible
    this.#locks.release(transaction)
    this.calls.release(transaction)
    return 'done'
  }

  /**
   * Writes a durable row `aborted`, unless a row exists.
   * @throws LmdbBrokenError if nothing was written
   */
  async writeTombstone(id: TransactionId, digest: Digest): Promise<'done' | 'exists' | 'busy' | 'expired'> {
    const existing = this.#existingRow(id)
    if (existing) return existing
    await this.#write(id, [endedChange(id, { state: 'aborted', digest })])
    return 'done'
  }

  /**
   * Why no new row of this id may be written. Undefined if it may: the id is then `underway`. Id and floor are checked
   * in the same turn. If an earlier row was deleted, the floor had been raised before (rule R12).
   */
  #existingRow(id: TransactionId): 'exists' | 'busy' | 'expired' | undefined {
    const { state } = this.find(id)
    if (state !== 'nothing') return state === 'underway' ? 'busy' : 'exists'
    return this.floors.isExpired(id) ? 'expired' : undefined
  }

  /** Marks the store as one of format 2, if no prepared branch has calls. */
  async lowerFormat(): Promise<void> {
    if (this.#deferring > 0 || readMark(this.#environment)?.format !== deferringFormat) return
    await this.#environment.write(formatChange(this.#environment, format))
  }

  /**
   * A release that reads format 2 alone would commit a prepared branch without its calls. So it refuses the store until
   * that has ended.
   */
  #beginDeferring(): readonly Change[] {
    this.#deferring += 1
    return formatChange(this.#environment, deferringFormat)
  }

  /**
   * If several branches end at the same time, none of them is the last while its end is written, so the format is
   * lowered afterwards. This write is queued before the write of any later branch with calls. If it fails, the next
   * start lowers the format.
   */
  #endDeferring(): void {
    this.#deferring -= 1
    void this.lowerFormat().catch(() => undefined)
  }

  async #write(id: TransactionId, changes: readonly Change[]): Promise<void> {
    this.#underway.add(id)
    try {
      await traceFlush(() => this.#environment.write(changes))
    } catch (error) {
      if (error instanceof LmdbBrokenError) this.#underway.delete(id) // after any other error the write may be there
      throw error
    }
    this.#underway.delete(id)
  }

  #restore(row: PreparedRow): void {
    if (changesCalls(row)) this.#deferring += 1
    const transaction = new Transaction(this.#environment, this.#locks, {
      lockTimeoutMs: 0,
      readOnly: true,
      id: row.id,
    })
    transaction.close()
    for (const [key, mode] of row.locks) this.#locks.restore(transaction, key, mode)
    if (row.taken) this.calls.restoreTaken(transaction, row.taken)
    const ageMs = Math.max(0, this.#clock.wallMs() - row.preparedAtWallMs)
    this.#prepared.set(row.id, { row, transaction, preparedAtMs: this.#clock.nowMs() - ageMs })
  }
}

function originOf({ id, trace }: Pick<BranchNote, 'id' | 'trace'>): CallOrigin {
  return { group: groupOf(id), trace }
}

function endOf(row: PreparedRow, ending: Outcome | 'discarded'): readonly Change[] {
  const { id, digest, writes } = row
  switch (ending) {
    case 'committed':
      return effectsOf(writes, row, 'logged')
    case 'aborted':
      return [endedChange(id, { state: 'aborted', digest })]
    case 'discarded':
      return []
  }
}

/** The branch's writes, and a row `committed`. */
function effectsOf(
  writes: PreparedRow['writes'],
  { id, digest, token, results }: BranchNote,
  mode: Mode,
): readonly Change[] {
  const ended: EndedRow = { state: 'committed', mode, digest, token, ...(results && { results }) }
  return [...writes.flatMap(changesOfWrite), endedChange(id, ended)]
}

/**
 * Whether the outcome of the branch changes rows of deferred calls, which a release that reads format 2 alone does not
 * know.
 */
function changesCalls({ calls, taken }: PreparedRow): boolean {
  return calls !== undefined || taken !== undefined
}

function deletionsOf(calls: readonly CallKey[] = []): readonly Change[] {
  return calls.map((key) => ({ space: 'call', key, value: null }))
}

function endedChange(id: TransactionId, row: EndedRow): Change {
  return { space: 'ended', key: id, value: encode(row) }
}

/** Traces a write until it is flushed, as a part of the active span. If that is not recorded, the write just runs. */
function traceFlush(write: () => Promise<void>): Promise<void> {
  if (traceApi.getActiveSpan()?.isRecording() !== true) return write()
  const attributes = { [conventions.dbSystem]: 'lmdb' }
  const span = tracerOf('@verdict/lmdb', version).startSpan(spanNames.flush, { kind: SpanKind.INTERNAL, attributes })
  return context.with(traceApi.setSpan(context.active(), span), async () => {
    try {
      await write()
    } catch (error) {
      span.setStatus({ code: SpanStatusCode.ERROR })
      span.setAttribute(conventions.errorType, error instanceof LmdbBrokenError ? error.code : otherLabel)
      throw error
    } finally {
      span.end()
    }
  })
}
