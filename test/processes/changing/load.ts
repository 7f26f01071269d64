import { setTimeout as pause } from 'node:timers/promises'
import { TransactionAborted, type Verdict } from '@verdict/client'
import { until } from '../../../infra/servers/until.ts'
import type { Bank } from '../end-to-end/rolling/bank.ts'

const pauseMs = 100 // keeps the load light, also while every transfer is refused at once
const budgetMs = 5_000

/** What the client has learned about a transfer. */
export interface Transfer {
  readonly name: string
  readonly account: number
  readonly outcome: 'committed' | 'aborted' | 'unknown'
}

/**
 * The bank from which each caller takes its cents. They go to `payments`, so the last caller uses one-phase commits.
 */
const sources = ['orders', 'orders', 'payments'] as const

/** Callers that run transfers one after another, each on a separate account. */
export class Load {
  /** In the order in which they ended. */
  readonly transfers: Transfer[] = []
  #callers: readonly Promise<void>[] = []
  #isRunning = false
  #begun = 0

  start(verdict: Verdict): void {
    this.#isRunning = true
    this.#callers = sources.map(async (source, account) => {
      while (this.#isRunning) {
        await this.transfer(verdict, source, account)
        await pause(pauseMs)
      }
    })
  }

  async stop(): Promise<void> {
    this.#isRunning = false
    await Promise.all(this.#callers)
  }

  /** Waits until two transfers of each caller that begin from now on have committed, or have failed. */
  async seeSeveral(result: 'committed' | 'failed'): Promise<void> {
    const begun = this.#begun
    const counts = ({ name, outcome }: Transfer): boolean =>
      Number(name) > begun && (outcome === 'committed') === (result === 'committed')
    const hasTwo = (account: number): boolean =>
      this.transfers.filter((transfer) => transfer.account === account && counts(transfer)).length >= 2
    await until(() => [...sources.keys()].every(hasTwo), 90_000)
  }

  async transfer(verdict: Verdict, source: string, account: number, limitMs = budgetMs): Promise<Transfer> {
    this.#begun += 1
    const name = String(this.#begun)
    const outcome: Transfer['outcome'] = await verdict
      .transaction(
        async (tx) => {
          await tx.on<Bank>(source).move({ transfer: name, account, cents: -1 })
          await tx.on<Bank>('payments').move({ transfer: name, account, cents: 1 })
        },
        { budgetMs: limitMs },
      )
      .then(
        () => 'committed',
        (error: unknown) => (error instanceof TransactionAborted ? 'aborted' : 'unknown'),
      )
    const transfer = { name, account, outcome }
    this.transfers.push(transfer)
    return transfer
  }
}
