import { trace } from '@opentelemetry/api'
import {
  type Digest,
  type Epoch,
  type GroupId,
  groupOf,
  type Outcome,
  parseId,
  type Reason,
  type StoreCondition,
  type TransactionId,
  type TroubleCode,
} from '@verdict/protocol'
import type { LockWaitSource } from '../src/contract/lock-waits.ts'
import type { BranchNote, CommitNote, OpenBranch } from '../src/contract/open-branch.ts'
import type { HeldRow, Resource } from '../src/contract/resource.ts'
import type {
  BranchKey,
  Collected,
  CommitResult,
  History,
  PrepareResult,
  ReadOnlyResult,
  Row,
} from '../src/core/row.ts'

export interface MemorySession {
  /** Writes a value that becomes final with the branch. */
  readonly write: (value: string) => void
}

interface Branch {
  readonly readOnly: boolean
  readonly writes: string[]
  ended: boolean
}

interface Prepared extends BranchNote {
  readonly writes: readonly string[]
  history: History
}

type Method =
  | 'open'
  | 'endReadOnly'
  | 'prepare'
  | 'commit'
  | 'rollback'
  | 'finish'
  | 'look'
  | 'inDoubt'
  | 'tombstone'
  | 'raiseFloor'
  | 'collect'
  | 'forget'
  | 'examine'

/** A store in memory that the instances of a participant share. A test can stop, script and read it. */
export class MemoryStore {
  readonly rows = new Map<TransactionId, Exclude<Row, { state: 'prepared' | 'underway' | 'nothing' }>>()
  readonly prepared = new Map<TransactionId, Prepared>()
  /** All committed effects. */
  readonly effects: string[] = []
  readonly floors = new Map<GroupId, Epoch>()
  /** The error behind each result `busy` of `finish`. */
  busyError: Error | undefined
  readonly troubleCodes = new Map<unknown, TroubleCode>()
  condition: StoreCondition = { findings: [] }
  /** Every method that was called, in order. */
  readonly log: string[] = []
  readonly open = new Set<Branch>()
  /** The longest wait for a lock that each opened branch was given. */
  readonly lockTimeoutsMs: number[] = []
  /** How long the store is to keep each opened branch at least. */
  readonly budgetsMs: (number | undefined)[] = []
  /** The minimum age that each sweep for prepared branches has asked for. */
  readonly minAgesMs: number[] = []
  /** The trace in which each method was called last. */
  readonly traceIds: Partial<Record<Method, string>> = {}
  capacity = 8
  lockWaits: LockWaitSource | undefined
  durability: 'full' | 'weak' = 'full'
  /** Whether it can end a branch that has only read before the others. */
  endsReadOnly = false
  readonly #held = new Map<Method, Promise<void>>()
  readonly #scripts = new Map<Method, unknown[]>()

  /** Blocks a method until the returned function is called. */
  hold(method: Method): () => void {
    const gate = Promise.withResolvers<void>()
    this.#held.set(method, gate.promise)
    return () => {
      this.#held.delete(method)
      gate.resolve()
    }
  }

  /** What the next calls of the method return without doing anything. An Error is thrown. */
  script(method: Method, ...answers: readonly unknown[]): void {
    this.#scripts.set(method, [...(this.#scripts.get(method) ?? []), ...answers])
  }

  /** Drops the scripted answers that a method has not given yet. */
  repair(method: Method): void {
    this.#scripts.delete(method)
  }

  /** One instance's view. */
  resource(): Resource<MemorySession> {
    return {
      start: async () => ({
        durability: this.durability,
        capacity: this.capacity,
        ...(this.lockWaits && { lockWaits: this.lockWaits }),
      }),
      open: async ({ lockTimeoutMs, readOnly = false, budgetMs }) => {
        this.lockTimeoutsMs.push(lockTimeoutMs)
        this.budgetsMs.push(budgetMs)
        return this.#enter('open', () => this.#open(readOnly))
      },
      finish: async (key, ending, onBusy) => {
        const finished = await this.#enter('finish', () => this.#finish(key, ending))
        if (this.busyError !== undefined) onBusy?.(this.busyError)
        return finished
      },
      look: async (id) => this.#enter('look', () => this.#row(id)),
      inDoubt: async (minAgeMs) => {
        this.minAgesMs.push(minAgeMs)
        return this.#enter('inDoubt', () => [...this.prepared.values()].map(heldRow))
      },
      tombstone: async (id, digest) => this.#enter('tombstone', () => this.#tombstone(id, digest)),
      raiseFloor: async (group, floor) => this.#enter('raiseFloor', () => this.#raiseFloor(group, floor)),
      floors: async () => new Map(this.floors),
      collect: async (group, limit, after) => this.#enter('collect', () => this.#collect(group, limit, after)),
      forget: async (ids) => this.#enter('forget', () => this.#forget(ids)),
      explain: (error) => (error instanceof Error ? explained.get(error.message) : undefined),
      troubleCode: (error) => this.troubleCodes.get(error),
      examine: async () => this.#enter('examine', () => this.condition),
      stop: async () => {
        this.log.push('stop')
      },
    }
  }

  async #enter<T>(method: Method, act: () => T): Promise<T> {
    this.log.push(method)
    const active = trace.getActiveSpan()?.spanContext()
    if (active !== undefined) this.traceIds[method] = active.traceId
    await this.#held.get(method)
    if (trace.getActiveSpan()?.isRecording()) trace.getTracer('store').startSpan(`store ${method}`).end()
    const script = this.#scripts.get(method)
    if (script === undefined || script.length === 0) return act()
    const answer = script.shift()
    if (answer instanceof Error) throw answer
    return answer as T
  }

  #open(readOnly: boolean): OpenBranch<MemorySession> {
    const branch: Branch = { writes: [], readOnly, ended: false }
    this.open.add(branch)
    return {
      session: {
        write: (value) => {
          if (branch.ended) throw new Error('the branch has ended')
          if (readOnly) throw new Error('the branch is read-only')
          branch.writes.push(value)
        },
      },
      get hasWritten() {
        return branch.writes.length > 0
      },
      ...(this.endsReadOnly && {
        endReadOnly: async () => this.#enter('endReadOnly', () => this.#endReadOnly(branch)),
      }),
      prepare: async (note) => {
        branch.ended = true
        return this.#enter('prepare', () => this.#prepare(branch, note)).finally(() => this.open.delete(branch))
      },
      commit: async (note) => {
        branch.ended = true
        return this.#enter('commit', () => this.#commit(branch, note)).finally(() => this.open.delete(branch))
      },
      rollback: async () => {
        if (!branch.ended) this.log.push('rollback')
        branch.ended = true
        await this.#held.get('rollback')
        this.open.delete(branch)
      },
    }
  }

  #endReadOnly(branch: Branch): ReadOnlyResult {
    if (branch.ended) return { kind: 'refused', reason: { code: 'ended', message: '', retryable: true } }
    if (branch.writes.length > 0) return { kind: 'written' }
    branch.ended = true
    this.open.delete(branch)
    return { kind: 'read-only' }
  }

  #prepare(branch: Branch, note: BranchNote): PrepareResult {
    if (branch.writes.length === 0 && !note.serializable) return { kind: 'read-only' }
    if (branch.readOnly) throw new Error('the branch is read-only, and can have no row')
    if (this.#row(note.id).state !== 'nothing') return { kind: 'exists' }
    if (this.#isExpired(note.id)) return { kind: 'expired' }
    this.prepared.set(note.id, { ...note, writes: branch.writes, history: 'same' })
    return { kind: 'prepared' }
  }

  #commit(branch: Branch, { id, digest, token, results, rowAlways }: CommitNote): CommitResult {
    if (branch.writes.length === 0 && !rowAlways) return { kind: 'read-only' }
    if (this.#row(id).state !== 'nothing') return { kind: 'exists' }
    if (this.#isExpired(id)) return { kind: 'expired' }
    this.effects.push(...branch.writes)
    this.rows.set(id, { state: 'committed', mode: 'lone', digest, token, ...(results && { results }) })
    return { kind: 'committed' }
  }

  #finish({ id, digest, token }: BranchKey, ending: Outcome | 'discarded'): 'done' | 'absent' {
    const branch = this.prepared.get(id)
    if (branch?.digest !== digest || branch.token !== token) return 'absent'
    this.prepared.delete(id)
    if (ending === 'committed') {
      this.effects.push(...branch.writes)
      this.rows.set(id, {
        state: 'committed',
        mode: 'logged',
        digest,
        token,
        ...(branch.results && { results: branch.results }),
      })
    } else if (ending === 'aborted') this.rows.set(id, { state: 'aborted' })
    return 'done'
  }

  #row(id: TransactionId): Row {
    const branch = this.prepared.get(id)
    if (branch === undefined) return this.rows.get(id) ?? { state: 'nothing' }
    const { digest, token, history } = branch
    return { state: 'prepared', digest, token, history }
  }

  #tombstone(id: TransactionId, _digest: Digest): 'done' | 'exists' | 'expired' {
    if (this.#row(id).state !== 'nothing') return 'exists'
    if (this.#isExpired(id)) return 'expired'
    this.rows.set(id, { state: 'aborted' })
    return 'done'
  }

  #isExpired(id: TransactionId): boolean {
    return parseId(id).epoch <= (this.floors.get(groupOf(id)) ?? 0)
  }

  #raiseFloor(group: GroupId, floor: Epoch): 'raised' | 'stood' {
    if ((this.floors.get(group) ?? 0) >= floor) return 'stood'
    this.floors.set(group, floor)
    return 'raised'
  }

  #collect(group: GroupId, limit: number, after: TransactionId | undefined): Collected {
    const old = [...this.rows].filter(([id]) => groupOf(id) === group && this.#isExpired(id))
    const all = old.toSorted(([one], [other]) => (one < other ? -1 : 1))
    const passed = all.filter(([id]) => after === undefined || id > after).slice(0, limit)
    const logged = passed.flatMap(([id, row]) =>
      row.state === 'committed' && row.mode === 'logged' ? [{ id, digest: row.digest, token: row.token }] : [],
    )
    for (const [id] of passed) if (!logged.some((row) => row.id === id)) this.rows.delete(id)
    const last = passed.length < limit ? undefined : passed.at(-1)?.[0]
    return { deleted: passed.length - logged.length, logged, last }
  }

  #forget(ids: readonly TransactionId[]): void {
    for (const id of ids) if (this.#isExpired(id)) this.rows.delete(id)
  }
}

const explained = new Map<string, Reason>([
  ['lock', { code: 'lock-timeout', message: 'It waited too long for a lock.', retryable: true }],
])

function heldRow({ id, digest, token, history, trace: of }: Prepared): HeldRow {
  return { id, digest, token, history, ...(of && { trace: of }) }
}
