import { inspect } from 'node:util'
import type { RunningService } from 'verdict'
import type { Work } from './scenario.ts'

/**
 * How a transaction ends. With `none`, the work runs without Verdict. With `outside`, it does too, and the second
 * service gets its write all the same.
 */
export type Ending = 'none' | 'outside' | 'commit' | 'abort'

export const forcedAbortMessage = 'The test forces this transaction to abort.'

/** Leaves room for a busy machine, on which the three runs share the processors. */
const budgetMs = 60_000

/** Wraps work in transactions as the current attempt demands, and notes how they have ended. */
export class Transactions {
  /** Undefined in the plain run, and until the application has started. */
  service: RunningService | undefined
  errors: string[] = []
  forcedAborts = 0
  #endings: readonly Ending[] = []
  #begun = 0
  readonly #writeInSecondService: Work<void>

  constructor(writeInSecondService: Work<void>) {
    this.#writeInSecondService = writeInSecondService
  }

  beginAttempt(): void {
    this.errors = []
    this.forcedAborts = 0
  }

  /** The next transactions take these endings in turn. */
  endWith(endings: readonly Ending[]): void {
    this.#endings = endings
    this.#begun = 0
  }

  readonly transact = async <T>(work: Work<T>): Promise<T> => {
    const ending = this.#endings[this.#begun % this.#endings.length] ?? 'none'
    this.#begun += 1
    if (ending === 'none' || this.service === undefined) return work()
    const forcedAbort = new Error(forcedAbortMessage)
    const withSecondService = async (): Promise<T> => {
      // The application's work comes last, so that what it leaves running meets the end of the transaction.
      await this.#writeInSecondService()
      const value = await work()
      if (ending === 'abort') throw forcedAbort
      return value
    }
    if (ending === 'outside') return withSecondService()
    try {
      return await this.service.join(withSecondService, { budgetMs, wait: 'applied' })
    } catch (error) {
      if (error === forcedAbort) this.forcedAborts += 1
      else this.errors.push(inspect(error))
      throw error
    }
  }
}
