import type { PlannedTransaction, VisibilityPlan } from './visibility-plan.ts'

interface Miss {
  readonly reader: PlannedTransaction
  readonly at: string
  readonly writer: string
}

/**
 * Checks rule R38 from what the transactions observe. It notes every row that a read does not find. That is a violation
 * if the row exists in the end, because only then is it known which of the earlier holders have committed.
 * Nothing excuses a miss: a transaction that cannot see a commit must abort before it gets a result.
 */
export class VisibilityChecker {
  readonly reached = new Map<string, number>()
  readonly #plan: VisibilityPlan
  /** The holders of each guard, in their order. */
  readonly #holders = new Map<string, PlannedTransaction[]>()
  /** For each transaction, the earlier holders of its guard. */
  readonly #predecessors = new Map<PlannedTransaction, readonly PlannedTransaction[]>()
  /** For each transaction, the commits that it can know of without a lock. */
  readonly #known = new Map<PlannedTransaction, Set<string>>()
  readonly #committed = new Set<string>()
  readonly #misses: Miss[] = []

  constructor(plan: VisibilityPlan) {
    this.#plan = plan
  }

  get committed(): number {
    return this.#committed.size
  }

  reach(state: string): void {
    this.reached.set(state, (this.reached.get(state) ?? 0) + 1)
  }

  onBegin(transaction: PlannedTransaction): void {
    this.#known.set(transaction, new Set(this.#committed))
  }

  /** From now on, each read of the transaction must show the commits that are already decided. */
  onCall(transaction: PlannedTransaction): void {
    for (const name of this.#committed) this.#known.get(transaction)?.add(name)
  }

  onGuard(transaction: PlannedTransaction): void {
    const guard = `${transaction.guard === 'lease' ? 'lease' : 'row'} ${transaction.guardAt}`
    // After a crash, a repeated request takes the lock again. Its first branch has not committed.
    const earlier = (this.#holders.get(guard) ?? []).filter((holder) => holder !== transaction)
    this.#predecessors.set(transaction, earlier)
    this.#holders.set(guard, [...earlier, transaction])
  }

  onCommit({ name, style, guard }: PlannedTransaction): void {
    this.#committed.add(name)
    this.reach(`style ${style}`)
    this.reach(`guard ${guard}`)
  }

  /** Reads the rows of all transactions at one service. */
  async read(reader: PlannedTransaction, at: string, peek: (key: string) => Promise<unknown>): Promise<void> {
    const known = this.#known.get(reader)
    // The branches of a submit do not wait for each other's locks.
    const isGuarded = reader.style !== 'submit' || reader.guard === 'lease'
    const holders = ((isGuarded && this.#predecessors.get(reader)) || []).map(({ name }) => name)
    const expected = [...holders, ...(known ?? [])]
    if (reader.guard === 'none' && expected.length > 0) this.reach('read without a guard')
    const names = this.#plan.transactions.map(({ name }) => name)
    const values = await Promise.all(names.map(peek))
    const found = names.filter((_, index) => values[index] !== undefined)
    const isSequential = reader.style !== 'parallel' && reader.style !== 'submit'
    if (isSequential) for (const name of found) if (name !== reader.name) known?.add(name)
    for (const writer of expected) if (!found.includes(writer)) this.#misses.push({ reader, at, writer })
  }

  /** Returns the violations, once every branch has ended. */
  violations(hasRow: (at: string, key: string) => boolean, hadFaults: boolean): string[] {
    const failures = hadFaults ? 0 : this.#plan.transactions.length - this.committed
    return [
      ...this.#misses
        .filter((miss) => hasRow(miss.at, miss.writer) && !this.#hasLockedAgain(miss))
        .map(({ reader, at, writer }) => `R38: a read at ${at} has missed ${writer}: ${JSON.stringify(reader)}`),
      ...(failures > 0 ? [`${failures} transactions have failed without a fault.`] : []),
    ]
  }

  /** Whether the writer has lost its lock in a crash, and taken it again after the reader. */
  #hasLockedAgain({ reader, writer }: Miss): boolean {
    const follows = (later: string, earlier: string): boolean =>
      [...this.#predecessors].some(([{ name }, all]) => name === later && all.some((one) => one.name === earlier))
    return follows(reader.name, writer) && follows(writer, reader.name)
  }
}
