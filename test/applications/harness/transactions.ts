import { inspect } from 'node:util'
import type { RunningService } from 'verdict'
import type { Work } from './scenario.ts'

/** How the transactions of an attempt end. With `none`, the work runs without Verdict. */
export type Ending = 'none' | 'commit' | 'abort'

/** Leaves room for a busy machine, on which the three runs share the processors. */
const budgetMs = 60_000

/** Wraps work in transactions as the current attempt demands, and notes how they have ended. */
export class Transactions {
  /** Undefined in the plain run, and until the application has started. */
  service: RunningService | undefined
  errors: string[] = []
  forcedAborts = 0
  #ending: Ending = 'none'
  readonly #writeInSecondService: Work<void>

  constructor(writeInSecondService: Work<void>) {
    this.#writeInSecondService = writeInSecondService
  }

  beginAttempt(ending: Ending): void {
    this.#ending = ending
    this.errors = []
    this.forcedAborts = 0
  }

  readonly transact = async <T>(work: Work<T>): Promise<T> => {
    if (this.#ending === 'none' || this.service === undefined) return work()
    const forcedAbort = new Error('The test forces this transaction to abort.')
    const withSecondService = async (): Promise<T> => {
      // The application's work comes last, so that what it leaves running meets the end of the transaction.
      await this.#writeInSecondService()
      const value = await work()
      if (this.#ending === 'abort') throw forcedAbort
      return value
    }
    try {
      return await this.service.join(withSecondService, { budgetMs, wait: 'applied' })
    } catch (error) {
      if (error === forcedAbort) this.forcedAborts += 1
      else this.errors.push(inspect(error))
      throw error
    }
  }
}
