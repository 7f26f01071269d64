import type {
  BulkCallStore,
  CallBacklog,
  CallState,
  CallTry,
  ClaimOptions,
  DueCalls,
  DueOptions,
  DueTime,
  FoundCall,
  FoundDestination,
  NewCall,
  TakeOptions,
} from '@verdict/participant'
import type { CallKey, CallReport, GroupId, PassedCall, RetriedCalls } from '@verdict/protocol'
import { labelField } from '@verdict/protocol/internal'
import { decode, encode } from '../codec.ts'
import type { Change, Environment } from '../environment.ts'
import { CallIndex } from './job-index.ts'
import {
  beginTry,
  type CallOrigin,
  type CallRow,
  type CallStatus,
  endTry,
  isNew,
  newRow,
  passedCall,
  showsTry,
  waitingUntil,
  whileTheyFit,
} from './job-rows.ts'
import {
  discardRow,
  foundCall,
  isStoppedRow,
  matchingCalls,
  pageOfCalls,
  reportCalls,
  selectCalls,
  stopRow,
  tryAgain,
} from './operator.ts'

/**
 * The deferred calls of a store. One process owns the store, so locks and the order of calls are in memory. Inputs are
 * on disk only.
 */
export class DeferredCalls {
  readonly #environment: Environment
  readonly #wallMs: () => number
  readonly #index = new CallIndex((key) => this.#locked.has(key))
  /** Calls whose rows a local transaction has locked, or whose rows are being written. */
  readonly #locked = new Set<CallKey>()
  /** Calls for other participants that a branch deletes when it commits, by transaction id. */
  readonly #taken = new Map<object, readonly CallKey[]>()

  constructor(environment: Environment, wallMs: () => number) {
    this.#environment = environment
    this.#wallMs = wallMs
    for (const { key, value } of environment.range('call')) this.#note(key as CallKey, decode(value) as CallRow)
  }

  /**
   * The changes that write these calls, for the batch that commits the branch or the call by which they were deferred.
   * A row that exists under the key of a call stays.
   */
  added(calls: readonly NewCall[] | undefined, origin: CallOrigin): readonly Change[] {
    const nowMs = this.#wallMs()
    return (calls ?? [])
      .filter(({ key }) => this.#index.get(key) === undefined)
      .map((call) => ({ space: 'call', key: call.key, value: encode(newRow(call, origin, nowMs)) }))
  }

  /** The changes that delete the failed runs of a schedule, except for the newest ones. */
  withoutOldFailures(due: DueTime): readonly Change[] {
    return this.#index.oldFailures(due).map((key) => ({ space: 'call', key, value: null }))
  }

  /** Updates the index once these changes are durable. */
  written(changes: readonly Change[]): void {
    for (const { space, key, value } of changes) {
      if (space !== 'call') continue
      if (value === null) this.#index.delete(key as CallKey)
      else this.#note(key as CallKey, decode(value) as CallRow)
    }
  }

  look(options: DueOptions, limit: number): DueCalls & CallBacklog {
    return this.#index.countDue(options, this.#wallMs(), limit)
  }

  async claim(options: ClaimOptions): Promise<CallTry | undefined> {
    const first = this.#index.firstDue(options, this.#wallMs())
    return first && this.#begin(...first, options.leaseMs)
  }

  async claimNew(key: CallKey, leaseMs: number): Promise<CallTry | undefined> {
    const call = this.#index.get(key)
    return call && isNew(call) && !this.#locked.has(key) ? this.#begin(key, call, leaseMs) : undefined
  }

  /** Locks the row of a call, and reads it. Undefined if it is locked, gone, or another attempt has begun. */
  lock(of: CallTry): CallRow | undefined {
    if (!this.#isFree(of)) return undefined
    this.#locked.add(of.key)
    return this.#read(of.key)
  }

  unlock(key: CallKey): void {
    this.#locked.delete(key)
  }

  destinations(groups: readonly GroupId[], limit: number): readonly FoundDestination[] {
    return this.#index.destinations(groups, this.#wallMs(), limit)
  }

  /** Locks calls for another participant until the branch of this transaction has ended, and reads them. */
  take(transaction: object, of: TakeOptions): readonly PassedCall[] {
    const keys = this.#index.firstForOthers(of, this.#wallMs())
    const calls = whileTheyFit(
      keys.map((key) => passedCall(key, this.#read(key))),
      of.maxBytes,
    )
    const taken = calls.map(({ key }) => key)
    if (taken.length > 0) this.restoreTaken(transaction, [...this.takenBy(transaction), ...taken])
    return calls
  }

  /** The calls that the commit of this transaction deletes. */
  takenBy(transaction: object): readonly CallKey[] {
    return this.#taken.get(transaction) ?? []
  }

  restoreTaken(transaction: object, keys: readonly CallKey[]): void {
    this.#taken.set(transaction, keys)
    for (const key of keys) this.#locked.add(key)
  }

  /** Unlocks the calls that the branch of this transaction took, once it has ended. */
  release(transaction: object): void {
    for (const key of this.takenBy(transaction)) this.#locked.delete(key)
    this.#taken.delete(transaction)
  }

  async endAttempt(of: CallTry, to: CallState): Promise<boolean> {
    if (!this.#isFree(of)) return false
    await this.#change(of.key, endTry(of, to, this.#wallMs()))
    return true
  }

  find(key: CallKey): FoundCall | undefined {
    const row = this.#find(key)
    return row && foundCall(key, row)
  }

  list(group: GroupId): CallReport {
    return reportCalls(this.#index, group, (key) => this.#find(key)?.reason)
  }

  async retry(calls: RetriedCalls, group: GroupId, skipsStopped = false): Promise<number> {
    const selected = selectCalls(this.#free(), calls, group).filter(
      ([key]) => !(skipsStopped && isStoppedRow(this.#find(key))),
    )
    await Promise.all(selected.map(([key, call]) => this.#change(key, tryAgain(call, group, this.#wallMs()))))
    return selected.length
  }

  readonly bulk: BulkCallStore = {
    search: async (filter, group, limit, after) =>
      pageOfCalls(
        matchingCalls(this.#index, filter, group, this.#wallMs()),
        limit,
        after,
        (key) => this.#find(key)?.reason,
      ),
    count: async (filter, group) => [...matchingCalls(this.#index, filter, group, this.#wallMs())].length,
    stop: (keys, reason) => this.#changeFree(keys, (row) => stopRow(row, reason, this.#wallMs())),
    discard: (keys, reason) => this.#changeFree(keys, (row) => discardRow(row, reason)),
  }

  /** Changes those of the jobs that are not locked and for which `change` returns something, and returns their keys. */
  async #changeFree(
    keys: readonly CallKey[],
    change: (row: CallRow) => Partial<CallRow> | undefined,
  ): Promise<readonly CallKey[]> {
    const changed = keys.map(async (key) => {
      const row = this.#locked.has(key) ? undefined : this.#find(key)
      const to = row && change(row)
      if (to === undefined) return []
      await this.#change(key, to)
      return [key]
    })
    return (await Promise.all(changed)).flat()
  }

  async advance(groups: readonly GroupId[], upTo: Date): Promise<void> {
    const dueMs = this.#wallMs()
    await Promise.all(waitingUntil(this.#free(), groups, upTo, dueMs).map((key) => this.#change(key, { dueMs })))
  }

  async drop(isGone: (group: GroupId) => boolean, dueForMs: number): Promise<void> {
    const sinceMs = this.#wallMs() - dueForMs
    const gone = [...this.#free()].filter(([, { group, dueMs }]) => isGone(group) && dueMs <= sinceMs)
    const changes = gone.map(([key]): Change => ({ space: 'call', key, value: null }))
    if (changes.length > 0) await this.#environment.write(changes)
    this.written(changes)
  }

  /** Scans all calls, so it is only for operators and tests. */
  *#free(): Iterable<readonly [CallKey, CallStatus]> {
    for (const one of this.#index) if (!this.#locked.has(one[0])) yield one
  }

  async #begin(key: CallKey, call: CallStatus, leaseMs: number): Promise<CallTry> {
    await this.#change(key, beginTry(call, leaseMs, this.#wallMs()))
    return { key, tries: call.tries + 1, forgiven: call.forgiven, isCounted: true }
  }

  #isFree(of: CallTry): boolean {
    return !this.#locked.has(of.key) && showsTry(this.#index.get(of.key), of)
  }

  async #change(key: CallKey, changed: Partial<CallRow>): Promise<void> {
    this.#locked.add(key)
    try {
      const changes: readonly Change[] = [{ space: 'call', key, value: encode({ ...this.#read(key), ...changed }) }]
      await this.#environment.write(changes)
      this.written(changes)
    } finally {
      this.#locked.delete(key)
    }
  }

  /** The row of a call that may have ended just now. */
  #find(key: CallKey): CallRow | undefined {
    const found = this.#environment.get('call', key)
    return found && (decode(found) as CallRow)
  }

  #read(key: CallKey): CallRow {
    const found = this.#find(key)
    if (found === undefined) throw new Error(`broken invariant: the row of ${key} is gone`)
    return found
  }

  #note(key: CallKey, { input: _input, trace, undo: _undo, reason: _reason, ...status }: CallRow): void {
    this.#index.set(key, trace && labelField(trace).about ? { ...status, trace } : status)
  }
}
