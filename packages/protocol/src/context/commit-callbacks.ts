import type { DeferredTo } from '../model/deferred-call.ts'

/** Work that waits for the commit of one attempt of a transaction, or of one branch. */
export class CommitCallbacks {
  readonly #kept: (() => unknown)[] = []
  readonly #without: string | undefined
  /** Calls that participants keep until the commit. */
  readonly deferred: DeferredTo[] = []
  /**
   * A call that was deferred between a savepoint and the rollback to it. It may belong to the work that was undone, or to other code that ran at the same
   * time: so the transaction can neither make nor drop it, and has to abort.
   */
  ambiguous: DeferredTo | undefined

  /** @param without names code that is not told the outcome, if this belongs to such code */
  constructor(without?: string) {
    this.#without = without
  }

  get isEmpty(): boolean {
    return this.#kept.length === 0
  }

  keep(work: () => unknown): void {
    this.#check('afterCommit')
    this.#kept.push(work)
  }

  defer(call: DeferredTo): void {
    this.#check('after')
    this.deferred.push(call)
  }

  /** Returns a function that drops what is kept from now on. */
  savepoint(): () => void {
    const [kept, deferred] = [this.#kept.length, this.deferred.length]
    return () => {
      this.#kept.splice(kept)
      this.ambiguous ??= this.deferred[deferred]
    }
  }

  #check(what: string): void {
    if (this.#without !== undefined)
      throw new TypeError(
        `${what} was called by ${this.#without}: such a branch ends before the commit. Declare it no more, or let the caller do it.`,
      )
  }

  /** Runs all, one after another. Never rejects. */
  async run(report: (error: unknown) => void): Promise<void> {
    for (const work of this.#kept.splice(0)) await runReported(work, report)
  }
}

/** Runs a callback, and reports what it throws. Never rejects. */
export async function runReported(work: () => unknown, report: (error: unknown) => void): Promise<void> {
  try {
    await work()
  } catch (error) {
    report(error)
  }
}
