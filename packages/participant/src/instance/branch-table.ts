import type { Payload, Token, TraceContext, TransactionId } from '@verdict/protocol'
import { BoundedMap, TransientMap } from '@verdict/runtime/internal'
import { type Branch, mayBeDropped, rowOf } from '../core/branch.ts'
import type { Row } from '../core/row.ts'
import type { BranchRunner } from './branch-runner.ts'

/** How many branches of one instance are in each state. */
export type BranchCounts = Readonly<Record<'waiting' | 'open' | 'prepared', number>>

/**
 * What the table knows of every branch. Of a retired one it keeps nothing else, because a runner refers to its session,
 * its request and its callbacks, and thousands of branches are retained.
 */
export interface BranchRecord {
  readonly branch: Branch
  readonly openedAtMs: number
}

/** The branches that one instance knows: live ones, and some that have ended. */
export class BranchTable {
  /** Branches that hold something in the resource, or will. */
  readonly #live = new TransientMap<TransactionId, BranchRunner>()
  readonly #retired: BoundedMap<TransactionId, BranchRecord>
  /** Ids whose outcome is known here. No branch with such an id may run again. */
  readonly #ended: BoundedMap<TransactionId, true>

  constructor(maxNotes: number) {
    this.#retired = new BoundedMap(maxNotes)
    this.#ended = new BoundedMap(maxNotes)
  }

  get isEmpty(): boolean {
    return this.#live.size === 0
  }

  /** Branches that hold something in the resource, or will. */
  get all(): readonly BranchRunner[] {
    return [...this.#live.values()]
  }

  /** Counts the branches in each state. `waiting` is the number of branches that wait for admission. */
  counts(waiting: number): BranchCounts {
    const counts = { waiting, open: -waiting, prepared: 0 }
    for (const { branch } of this.#live.values()) counts[mayBeDropped(branch) ? 'open' : 'prepared'] += 1
    return counts
  }

  live(id: TransactionId): BranchRunner | undefined {
    return this.#live.get(id)
  }

  /** Finds a live or a retired branch. */
  find(id: TransactionId): BranchRecord | undefined {
    return this.#live.get(id) ?? this.#retired.get(id)
  }

  /** The trace context of a branch that was opened here. */
  traceOf(id: TransactionId): TraceContext | undefined {
    return this.find(id)?.branch.trace
  }

  /** The journal row that follows from the state in memory. Undefined if the row has to be read from the resource. */
  row(id: TransactionId): Row | undefined {
    const runner = this.#live.get(id)
    return runner && rowOf(runner.branch)
  }

  /**
   * Returns the results of a one-shot that was prepared here under this token. A run with another token may have
   * different results.
   */
  results(id: TransactionId, token: Token): readonly Payload[] | undefined {
    const vote = this.#live.get(id)?.branch.vote
    return vote?.kind === 'prepared' && vote.token === token ? vote.results : undefined
  }

  hasEnded(id: TransactionId): boolean {
    return this.#ended.has(id)
  }

  add(runner: BranchRunner): void {
    this.#retired.delete(runner.id)
    this.#live.set(runner.id, runner)
  }

  /** Replaces a live branch by its record, or removes it if it was released. Returns false if it was not live. */
  retire(runner: BranchRunner): boolean {
    const { id, branch, openedAtMs } = runner
    if (this.#live.get(id) !== runner) return false
    this.#live.delete(id)
    if (branch.stage === 'released') return true
    // The copy also detaches each string from any longer one that it was cut from.
    const kept = structuredClone({ ...branch, calls: [] })
    this.#retired.set(kept.id, { branch: kept, openedAtMs })
    return true
  }

  /** Remembers that the id has an outcome. */
  ended(id: TransactionId): void {
    this.#retired.delete(id)
    this.#ended.set(id, true)
  }
}
