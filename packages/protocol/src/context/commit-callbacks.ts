import type { DeferredTo } from '../outbox/deferred-call.ts'

/** What a rollback to a savepoint could not undo with certainty. */
export interface RollbackDoubts {
  /** Another service was called since the savepoint, and that call stays. */
  readonly hasCall: boolean
  /** A callback was dropped that may belong to code which ran in parallel. */
  readonly hasForeignCallback: boolean
}

/** Follows a savepoint of a database, until it is released. */
export interface CallbackSavepoint {
  /** Drops the callbacks that the code of the savepoint has kept. The savepoint stays open. */
  rollBack(): RollbackDoubts
  release(): void
}

interface Kept {
  readonly work: () => unknown
}

/** Tells whether some code has worked inside a savepoint. Undefined means that this is unknown. */
type IsInside = () => boolean | undefined

interface OpenSavepoint {
  readonly examine: () => IsInside
  readonly kept: (readonly [Kept, IsInside])[]
  readonly calls: IsInside[]
}

/** Work that waits for the commit of one attempt of a transaction, or of one branch. */
export class CommitCallbacks {
  readonly #kept = new Set<Kept>()
  readonly #savepoints = new Set<OpenSavepoint>()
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
    return this.#kept.size === 0
  }

  keep(work: () => unknown): void {
    this.#check('afterCommit')
    const kept = { work }
    this.#kept.add(kept)
    for (const savepoint of this.#savepoints) savepoint.kept.push([kept, savepoint.examine()])
  }

  defer(call: DeferredTo): void {
    this.#check('after')
    this.deferred.push(call)
  }

  /** Records that the running code calls another service. */
  noteCall(): void {
    for (const savepoint of this.#savepoints) savepoint.calls.push(savepoint.examine())
  }

  /** @param examine is called by the code that keeps a callback or makes a call. Its result is consulted at a rollback. */
  openSavepoint(examine: () => IsInside): CallbackSavepoint {
    const savepoint: OpenSavepoint = { examine, kept: [], calls: [] }
    const deferred = this.deferred.length
    this.#savepoints.add(savepoint)
    return {
      rollBack: () => {
        const dropped = savepoint.kept
          .splice(0)
          .filter(([kept, isInside]) => isInside() !== false && this.#kept.delete(kept))
        const hasForeignCallback = dropped.some(([, isInside]) => isInside() === undefined)
        const hasCall = savepoint.calls.splice(0).some((isInside) => isInside() !== false)
        this.ambiguous ??= this.deferred[deferred]
        return { hasCall, hasForeignCallback }
      },
      release: () => void this.#savepoints.delete(savepoint),
    }
  }

  /** Returns a function that drops what any code keeps from now on. */
  savepoint(): () => void {
    const savepoint = this.openSavepoint(() => () => true)
    return () => void savepoint.rollBack()
  }

  #check(what: string): void {
    if (this.#without !== undefined)
      throw new TypeError(
        `${what} was called by ${this.#without}, but a read-only branch finishes before the commit. Remove readOnly from the operation, or do this work in the caller.`,
      )
  }

  /** Runs all, one after another. Never rejects. */
  async run(report: (error: unknown) => void): Promise<void> {
    const all = [...this.#kept]
    this.#kept.clear()
    for (const { work } of all) await runReported(work, report)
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
