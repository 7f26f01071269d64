import type { CallTry, ParticipantEvent } from '@verdict/participant'
import type { CallKey } from '@verdict/protocol'
import { transactionOfCall } from '@verdict/protocol/internal'
import type { SimulatedProcess } from '@verdict/runtime/simulated'
import type { Bank } from './bank.ts'
import { InvariantError } from './invariant-error.ts'
import type { JobStep } from './observed-jobs.ts'
import type { System } from './system.ts'

/** How long a healthy instance may take to report a failed attempt. It may store the failure first. */
const reportWithinMs = 3_000

/** The operations whose jobs have a compensation. */
const compensatedOperations: ReadonlySet<string> = new Set(['charge', 'step'])

/** One attempt of a job at one instance. */
interface Attempt {
  readonly of: CallTry
  readonly operation: string
  /** Whether it began after all faults had stopped. */
  readonly isUndisturbed: boolean
  isClosed: boolean
}

/** What the checker knows of one instance since its last start. */
interface Life {
  readonly incarnation: number
  /** The jobs whose transactions the instance has tried to open since all faults stopped. */
  readonly undisturbed: Set<CallKey>
  /** The latest attempt of each job. */
  readonly attempts: Map<CallKey, Attempt>
  /** The attempts that events have reported, by `nameOf`. */
  readonly reported: Set<string>
  /** The attempts that have failed and are not reported yet, by `nameOf`. */
  readonly unreported: Map<string, { readonly what: string; readonly atMs: number }>
}

/**
 * Checks the attempts of one bank's jobs:
 *
 * - Every failed or interrupted attempt produces an event, unless the instance crashes first.
 * - A job runs once if nothing crashed, timed out or threw.
 * - The attempt numbers of a job only grow, and its handler receives them.
 */
export class AttemptChecker {
  readonly #system: System
  readonly #bank: Bank
  readonly #lives = new Map<SimulatedProcess, Life>()
  /** The highest attempt number of each job. */
  readonly #tries = new Map<CallKey, number>()
  /** The jobs whose handlers have returned in an undisturbed attempt. */
  readonly #succeeded = new Set<CallKey>()

  constructor(system: System, bank: Bank) {
    this.#system = system
    this.#bank = bank
  }

  onStep(instance: SimulatedProcess, step: JobStep): void {
    const life = this.#lifeOf(instance)
    const key = 'of' in step ? step.of.key : step.key
    const attempt = life.attempts.get(key)
    switch (step.kind) {
      case 'reclaimed':
        this.#expectEvent(life, key, numberOf(step.of) - 1, 'was interrupted')
        return
      case 'opening':
        if (this.#system.isCalm) life.undisturbed.add(key)
        return
      case 'opened': {
        const { of, operation } = step
        // A compensation opens the job again, under the number of the attempt that was refused.
        if (of.hasFailed || (attempt?.of.tries === of.tries && !this.#mayRepeat)) return
        life.attempts.set(key, { of, operation, isUndisturbed: life.undisturbed.has(key), isClosed: false })
        return
      }
      case 'called':
        if (attempt !== undefined) this.#checkCall(instance, attempt, step.attempt)
        return
      case 'returned':
        // `spoilCommit` hides the error of a statement, and a handler that returns after its timeout is too late.
        if (attempt?.isUndisturbed && !attempt.isClosed && attempt.operation !== 'spoilCommit') this.#succeeded.add(key)
        return
      case 'closed':
        if (attempt?.of !== step.of) return
        attempt.isClosed = true
        if (step.result === 'rolled-back')
          this.#expectEvent(life, key, numberOf(step.of), `failed in ${attempt.operation}`)
    }
  }

  onEvent(instance: SimulatedProcess, event: ParticipantEvent): void {
    const life = this.#lifeOf(instance)
    const report = (key: CallKey, attempt: number): void => {
      life.reported.add(nameOf(key, attempt))
      life.unreported.delete(nameOf(key, attempt))
    }
    if (event.kind === 'failed' && event.call !== undefined && event.attempt !== undefined)
      report(event.call, event.attempt)
    // A refusal that starts a compensation is an expected result, and its event names only the transaction.
    if (event.kind === 'refused')
      for (const [key, { of, operation }] of life.attempts)
        if (compensatedOperations.has(operation) && transactionOfCall(key) === event.id) report(key, numberOf(of))
  }

  /**
   * @param calmSinceMs when all faults stopped. Before that, a paused instance or a slow database can delay an event.
   */
  check(calmSinceMs: number): void {
    for (const instance of this.#bank.instances) {
      if (!instance.running) continue
      for (const [name, { what, atMs }] of this.#lifeOf(instance).unreported)
        if (this.#system.simulation.nowMs > Math.max(atMs, calmSinceMs) + reportWithinMs)
          throw new InvariantError(`${name} ${what}, and ${instance.name} has emitted no event for it`)
    }
  }

  #checkCall(instance: SimulatedProcess, { of, operation }: Attempt, given: number | undefined): void {
    const job = `the job ${of.key} of ${operation}`
    if (given !== numberOf(of))
      throw new InvariantError(`${instance.name} runs attempt ${numberOf(of)} of ${job}, but its handler got ${given}`)
    if (this.#mayRepeat) return
    if (this.#succeeded.has(of.key))
      throw new InvariantError(`${instance.name} runs ${job} again, although nothing crashed, timed out or threw`)
    const before = this.#tries.get(of.key) ?? 0
    if (of.tries <= before)
      throw new InvariantError(`${instance.name} runs attempt ${of.tries} of ${job} after attempt ${before}`)
    this.#tries.set(of.key, of.tries)
  }

  /** Whether a store has gone back in time, so that it may run or relay a job again from the beginning. */
  get #mayRepeat(): boolean {
    const { banks, losses } = this.#system
    const names = banks.map(({ name }) => name)
    return names.some((name) => losses.timesWentBack(name) > 0 || losses.hadOf(name, names))
  }

  #expectEvent(life: Life, key: CallKey, attempt: number, what: string): void {
    const name = nameOf(key, attempt)
    if (!life.reported.has(name)) life.unreported.set(name, { what, atMs: this.#system.simulation.nowMs })
  }

  #lifeOf(instance: SimulatedProcess): Life {
    const { incarnation } = instance
    const known = this.#lives.get(instance)
    if (known?.incarnation === incarnation) return known
    const life: Life = {
      incarnation,
      undisturbed: new Set(),
      attempts: new Map(),
      reported: new Set(),
      unreported: new Map(),
    }
    this.#lives.set(instance, life)
    return life
  }
}

/** The number that handlers and events show. It starts again at 1 when an operator retries the job. */
function numberOf({ tries, forgiven }: CallTry): number {
  return tries - forgiven
}

function nameOf(key: CallKey, attempt: number): string {
  return `attempt ${attempt} of the job ${key}`
}
