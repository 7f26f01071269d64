import { setTimeout as sleep } from 'node:timers/promises'
import { comesTrue, until } from '../../../infra/servers/until.ts'
import { type Attempt, changedRows, type Row, type StepResult } from './comparison.ts'
import { type Meter, measure } from './costs.ts'
import type { Observer } from './databases.ts'
import { countEntries } from './ledger.ts'
import type { Task } from './plan.ts'
import type { StepOptions, Steps, Work } from './scenario.ts'
import { type Ending, forcedAbortMessage, type Transactions } from './transactions.ts'

/** A step has ended when the database is idle and unchanged at two looks that are this far apart. */
const quietMs = 120
/** How long the work that a step names in `until` may take. If it is lost, the comparison reports its rows. */
const backgroundMs = 20_000
/** A query that runs in the transaction of another request shows only if the two requests end differently. */
const mixedEndings: readonly Ending[] = ['abort', 'commit', 'outside']

/** Runs the steps of a scenario in the way of one run, and records what each has returned and written. */
export class Recorder implements Steps {
  readonly results: StepResult[] = []
  readonly #task: Task
  readonly #database: Observer
  readonly #transactions: Transactions
  readonly #meter: Meter
  readonly #wrapsSteps: boolean
  /** The rows after the latest attempt. A write that comes even later counts for the next one. */
  #rows: readonly Row[] | undefined

  /** @param wrapsSteps - False if the application calls `transact` itself. */
  constructor(task: Task, database: Observer, transactions: Transactions, meter: Meter, wrapsSteps: boolean) {
    this.#task = task
    this.#database = database
    this.#transactions = transactions
    this.#meter = meter
    this.#wrapsSteps = wrapsSteps
  }

  readonly write: Steps['write'] = (name, work, options) => this.#step(name, [work], true, options)

  readonly read: Steps['read'] = (name, work, options) => this.#step(name, [work], false, options)

  readonly writeTogether: Steps['writeTogether'] = async (name, works, options) => {
    await this.#step(name, works, true, options)
  }

  async #step<T>(name: string, works: readonly Work<T>[], writes: boolean, options: StepOptions = {}): Promise<T> {
    console.log(`--- ${name}`)
    const { run } = this.#task
    const ending = writes && run !== 'plain' ? 'commit' : 'none'
    this.#rows ??= await this.#settledRows()
    const restoreSequences = ending === 'commit' ? await this.#database.saveSequences() : undefined

    let aborted: Attempt | undefined
    if (writes && run === 'aborted') {
      aborted = (await this.#attempt(() => this.#run(works, ['abort']), options)).attempt
      if (aborted.rows.length === 0) await restoreSequences?.()
    }
    const isMixed = run === 'aborted' && works.length > 1
    const { attempt, ends } = await this.#attempt(
      () => (isMixed ? this.#runMixed(works) : this.#run(works, [ending])),
      options,
    )
    const { fails, randomKeys } = options
    this.results.push({ name, writes, ...attempt, aborted, fails: fails?.source, randomKeys: randomKeys?.source })

    // Work that has failed is repeated without Verdict, so that later steps begin with the rows of the plain run.
    const failed = works.filter((_, index) => ends[index]?.status === 'rejected')
    if (ending === 'none' || failed.length === 0) return firstValue(ends)
    if (attempt.rows.length === 0) await restoreSequences?.()
    return firstValue((await this.#attempt(() => this.#run(failed, ['none']), options)).ends)
  }

  #run<T>(works: readonly Work<T>[], endings: readonly Ending[]): Promise<PromiseSettledResult<T>[]> {
    this.#transactions.endWith(endings)
    return Promise.allSettled(works.map((work) => (this.#wrapsSteps ? this.#transactions.transact(work) : work())))
  }

  /** Runs the works at the same time with different endings, and then repeats those that were forced to abort. */
  async #runMixed<T>(works: readonly Work<T>[]): Promise<PromiseSettledResult<T>[]> {
    const ends = await this.#run(works, mixedEndings)
    const aborted = works.filter((_, index) => wasForcedToAbort(ends[index]))
    await this.#settledRows()
    const repeated = await this.#run(aborted, ['commit'])
    return ends.map((end) => (wasForcedToAbort(end) ? (repeated.shift() ?? end) : end))
  }

  async #attempt<T>(
    runWorks: Work<readonly PromiseSettledResult<T>[]>,
    options: StepOptions,
  ): Promise<{ readonly attempt: Attempt; readonly ends: readonly PromiseSettledResult<T>[] }> {
    const { ledger, run } = this.#task
    const transactions = this.#transactions
    const entriesBefore = await countEntries(ledger, run)
    transactions.beginAttempt()
    const [ends, cost] = await measure(this.#meter, runWorks)
    const responses = ends.map(toResponse)
    if (options.until !== undefined && ends.every(({ status }) => status === 'fulfilled'))
      await comesTrue(options.until, backgroundMs)

    const before = this.#rows ?? []
    this.#rows = await this.#settledRows()
    const ledgerEntries = (await countEntries(ledger, run)) - entriesBefore
    const { errors, forcedAborts } = transactions
    const rows = changedRows(before, this.#rows)
    return { ends, attempt: { responses, rows, ledgerEntries, errors, forcedAborts, cost } }
  }

  /** Applications go on writing after they have responded, and do not report when they have finished. */
  #settledRows(): Promise<Row[]> {
    return until(async () => {
      if (await this.#database.isBusy()) return false
      const earlier = await this.#database.rows()
      await sleep(quietMs)
      if (await this.#database.isBusy()) return false
      const rows = await this.#database.rows()
      return changedRows(earlier, rows).length === 0 && rows
    })
  }
}

/** Copies the value, because the application may change it later. */
function toResponse(end: PromiseSettledResult<unknown>): Attempt['responses'][number] {
  if (end.status === 'fulfilled') return { value: JSON.parse(JSON.stringify(end.value ?? null)) }
  console.log(end.reason)
  return { error: String((end.reason as Partial<Error>).message) }
}

/** The error may have passed through the application's API, which keeps only its message. */
function wasForcedToAbort(end: PromiseSettledResult<unknown> | undefined): boolean {
  return end?.status === 'rejected' && (end.reason as Partial<Error>).message === forcedAbortMessage
}

function firstValue<T>([end]: readonly PromiseSettledResult<T>[]): T {
  return (end as PromiseFulfilledResult<T>).value
}
