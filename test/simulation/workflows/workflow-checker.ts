import type { CallRefusal } from '@verdict/protocol'
import type { Bank } from '../bank.ts'
import { refusalCode } from '../chains/call-tree.ts'
import { runRow, tallyRow } from '../chains/rows.ts'
import type { Reached } from '../coverage-report.ts'
import { InvariantError } from '../invariant-error.ts'
import { type Ending, failures, partsOf, type Step, type Work } from './plan.ts'

const kinds = ['deferred call', 'compensation', 'scheduled call'] as const

export const checkedStates: readonly string[] = [
  ...kinds.map((kind) => `${kind} commits with its calls`),
  'step commits alone',
  'step writes only in other services',
  'called services only read',
  'step makes an HTTP request',
  'step is called back',
  'step follows a step with calls',
  'called service defers a step',
  'step commits after an attempt with calls',
  'step is compensated after its calls',
  'step refuses because of an outage',
  'step ignores a failed call',
  'row of a step is locked by a prepared branch',
]

/** One call of the handler of a step. */
export interface Run {
  readonly number: number
  readonly step: Step
  readonly key: string
  readonly ending: Ending
}

/**
 * Checks rule R43 from the rows of the databases, without regard to what Verdict reports:
 *
 * - The writes of a step appear once in all its services, and come from one run, which has returned.
 * - They appear only together with the removal of the step's row.
 * - A step runs only when all writes of the transaction that deferred it are visible (rule R39).
 * - A compensation runs only after a planned refusal, and only if the step has left nothing.
 */
export class WorkflowChecker {
  readonly reached: Reached = new Map()
  banks: readonly Bank[] = []
  readonly #isUndisturbed: boolean
  readonly #starts: Work[] = []
  /** For each step, the transaction that defers it, or the step that it compensates. */
  readonly #origins = new Map<Step, Work>()
  readonly #runs = new Map<Step, Run[]>()
  readonly #returned = new Set<Run>()
  #count = 0
  #revisions = ''
  #failure: InvariantError | undefined

  /** @param isUndisturbed whether the history has no faults and no conflicts, so that only planned failures happen */
  constructor(isUndisturbed: boolean) {
    this.#isUndisturbed = isUndisturbed
  }

  reach(state: string): void {
    this.reached.set(state, (this.reached.get(state) ?? 0) + 1)
  }

  onStart(start: Work): void {
    this.#starts.push(start)
    this.#noteOrigins(start)
  }

  /** Called by the handler of a step. */
  onRun(step: Step, key: string, refusal: CallRefusal | undefined): Run {
    if (step.kind === 'scheduled call') this.#noteOrigins(step)
    const earlier = this.#runs.getOrInsert(step, [])
    const run = { number: ++this.#count, step, key, ending: step.endings[earlier.length] ?? 'returns' }
    const fault = this.#faultAtBegin(step, refusal)
    // Verdict would catch the error, and retry the step.
    if (fault !== undefined) this.#failure ??= new InvariantError(`the ${step.kind} ${step.name} runs ${fault}`)
    earlier.push(run)
    return run
  }

  /** The handler has returned, and none of its calls has failed. */
  onReturn(run: Run): void {
    this.#returned.add(run)
  }

  /** Runs after each event of the simulation. */
  step(): void {
    if (this.#failure !== undefined) throw this.#failure
    const revisions = this.banks.map(({ database }) => database.revision).join()
    if (revisions === this.#revisions) return
    this.#revisions = revisions
    const waiting = new Set<string>(
      this.banks.flatMap(({ database }) => database.deferredCalls().map(({ key }) => key)),
    )
    for (const [step, [run]] of this.#runs) {
      if (run === undefined || !waiting.has(run.key) || !this.#hasEffect(step)) continue
      if (!this.#bank(step).isCallPrepared(run.key))
        throw new InvariantError(`the ${step.kind} ${step.name} has taken effect, but its row can still be claimed`)
      this.reach('row of a step is locked by a prepared branch')
    }
  }

  /** Runs when no job is left. */
  atRest(): void {
    this.step()
    for (const start of this.#starts) {
      const hasCommitted = this.#hasEffect(start)
      this.#expectWrites(start, hasCommitted)
      for (const next of nextOf(start)) this.#checkStep(next, hasCommitted)
    }
    for (const step of this.#runs.keys()) if (step.kind === 'scheduled call') this.#checkStep(step, true)
  }

  #faultAtBegin(step: Step, refusal: CallRefusal | undefined): string | undefined {
    if (this.#hasEffect(step)) return 'again, although it has taken effect'
    if (step.compensation !== undefined && this.#runs.has(step.compensation)) return 'after its compensation'
    const origin = this.#origins.get(step)
    if (origin === undefined) return undefined
    if (step.kind !== 'compensation') {
      const missing = writersOf(origin).find((part) => this.#tally(part) === 0)
      return missing && `before the write of ${missing.name} is visible at ${missing.at}`
    }
    if (this.#hasEffect(origin)) return `although ${origin.name} has taken effect`
    const hasRefused = this.#runs.get(origin as Step)?.some(({ ending }) => ending.endsWith('refuses'))
    return hasRefused && refusal?.code === refusalCode
      ? undefined
      : `after ${refusal?.code}, which no service has refused`
  }

  #checkStep(step: Step, isDeferred: boolean): void {
    const { compensation } = step
    const isCompensated = compensation !== undefined && this.#runs.has(compensation)
    const isDone = isDeferred && !isCompensated
    this.#expectWrites(step, isDone)
    if (isDone) this.#checkRuns(step)
    if (isCompensated && step.calls.length > 0) this.reach('step is compensated after its calls')
    if (compensation !== undefined) this.#checkStep(compensation, isDeferred && isCompensated)
    for (const next of nextOf(step)) this.#checkStep(next, isDone)
  }

  #expectWrites(work: Work, isDone: boolean): void {
    for (const part of writersOf(work))
      if (this.#tally(part) !== Number(isDone))
        throw new InvariantError(
          `${part.name} has taken effect ${this.#tally(part)} times at ${part.at}, expected ${Number(isDone)}`,
        )
  }

  #checkRuns(step: Step): void {
    const runs = this.#runs.get(step) ?? []
    const [run, other] = runs.filter(({ number }) =>
      this.banks.some(({ database }) => database.value(runRow(number)) !== undefined),
    )
    if (other !== undefined) throw new InvariantError(`the writes of ${step.name} come from several runs`)
    if (run === undefined || !this.#returned.has(run))
      throw new InvariantError(`the writes of ${step.name} come from a run that has failed`)
    const expected = 1 + step.endings.filter((ending) => failures.some((failure) => failure === ending)).length
    if (this.#isUndisturbed && runs.length !== expected)
      throw new InvariantError(`${step.name} has run ${runs.length} times without a fault, expected ${expected}`)
    for (const state of statesOf(step, this.#origins.get(step), runs.length)) this.reach(state)
  }

  #noteOrigins(work: Work | Step): void {
    const compensation = 'kind' in work ? work.compensation : undefined
    for (const step of [...nextOf(work), ...(compensation ? [compensation] : [])]) {
      this.#origins.set(step, work)
      this.#noteOrigins(step)
    }
  }

  #hasEffect(work: Work): boolean {
    return writersOf(work).some((part) => this.#tally(part) > 0)
  }

  #tally(part: Work): number {
    return Number(this.#bank(part).database.value(tallyRow(part.name)) ?? 0)
  }

  #bank({ at }: Work): Bank {
    return this.banks.find(({ name }) => name === at) as Bank
  }
}

function writersOf(work: Work): readonly Work[] {
  return partsOf(work).filter(({ writes }) => writes !== 'never')
}

function nextOf(work: Work): readonly Step[] {
  return partsOf(work).flatMap(({ next }) => next)
}

/** Returns the states that a committed step has reached. */
function statesOf(step: Step, origin: Work | undefined, runs: number): readonly string[] {
  const called = step.calls.flatMap(partsOf)
  if (called.length === 0) return ['step commits alone']
  const isIdle = ({ writes, usesSharedRow, next }: Work): boolean =>
    writes === 'never' && !usesSharedRow && next.length === 0
  const states = {
    [`${step.kind} commits with its calls`]: true,
    'step writes only in other services': isIdle(step),
    'called services only read': called.every(isIdle),
    'step makes an HTTP request': step.calls.some(({ isHttp }) => isHttp),
    'step is called back': called.some(({ at }) => at === step.at),
    'step follows a step with calls': origin !== undefined && 'kind' in origin && origin.calls.length > 0,
    'called service defers a step': called.some(({ next }) => next.length > 0),
    'step commits after an attempt with calls': runs > 1,
  }
  return Object.keys(states).filter((state) => states[state])
}
