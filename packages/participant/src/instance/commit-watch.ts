import type { TransactionId } from '@verdict/protocol'
import type { Timer } from '@verdict/runtime'
import type { Row } from '../core/row.ts'
import type { BranchRunner } from './branch-runner.ts'
import type { InstanceContext } from './instance-context.ts'

/**
 * Polls the journal for branches that have `afterCommit` callbacks, and that left memory without a known outcome.
 * Another instance may finish the transaction, so no message need arrive here, where the callbacks are.
 */
export class CommitWatch {
  readonly #context: InstanceContext
  readonly #look: (id: TransactionId) => Promise<Row>
  readonly #onCommitted: (runner: BranchRunner) => void
  readonly #timers = new Map<BranchRunner, Timer>()
  #stopped = false

  /** @param look reads a journal row, and never rejects */
  constructor(
    context: InstanceContext,
    look: (id: TransactionId) => Promise<Row>,
    onCommitted: (runner: BranchRunner) => void,
  ) {
    this.#context = context
    this.#look = look
    this.#onCommitted = onCommitted
  }

  /** @param missingMs how long the journal has shown no row of the branch */
  add(runner: BranchRunner, missingMs = 0): void {
    if (this.#stopped || !runner.hasCallbacksInDoubt) return
    const { world, settings } = this.#context
    if (missingMs >= settings.alarmAfterMs) this.#giveUp(runner, 'the database has no record of it')
    else if (this.#timers.size >= settings.maxNotes) this.#giveUp(runner, 'too many wait (settings.maxNotes)')
    else {
      const timer = world.clock.after(settings.maxRetryMs, () => void this.#check(runner, missingMs))
      this.#timers.set(runner, timer)
    }
  }

  /** Reports the callbacks that are lost, including those of the branches that are still in memory. */
  stop(live: readonly BranchRunner[]): void {
    this.#stopped = true
    for (const timer of this.#timers.values()) timer.cancel()
    for (const runner of [...this.#timers.keys(), ...live])
      if (runner.hasCallbacksInDoubt) this.#giveUp(runner, 'this instance is stopping')
    this.#timers.clear()
  }

  async #check(runner: BranchRunner, missingMs: number): Promise<void> {
    const row = runner.hasCallbacksInDoubt ? await this.#look(runner.id) : undefined
    if (!this.#timers.delete(runner) || row === undefined || row.state === 'aborted') return
    // A missing row proves nothing yet, because the database may still be running the last statement (rule R14).
    if (row.state === 'nothing') this.add(runner, missingMs + this.#context.settings.maxRetryMs)
    else if (row.state !== 'committed') this.add(runner, missingMs)
    else if (runner.branch.token === row.token) this.#onCommitted(runner)
  }

  #giveUp({ id }: BranchRunner, cause: string): void {
    const message = `The afterCommit callbacks of a transaction have not run, because its outcome is unknown here and ${cause}. Use tx.after for work that must not be lost.`
    this.#context.emit({ kind: 'failed', id, what: 'waiting to run afterCommit callbacks', error: new Error(message) })
  }
}
