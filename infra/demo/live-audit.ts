import { setTimeout as sleep } from 'node:timers/promises'
import { ClientError, isTransactionAborted, startService } from 'verdict'
import type { Shop } from '../shop/shop.ts'
import { AuditTally, type Totals } from './audit-tally.ts'
import type { Ledger } from './ledger.ts'

const pauseMs = 500 // between two audits, each of which delays commits and takes processor time from the orders
const budgetMs = 2_000 // a restart may take longer, and then the audit counts as unavailable
const lastBudgetMs = 30_000 // for the audit after the last order, which must succeed

export interface LiveAuditOptions {
  readonly shop: Shop
  readonly ledger: Ledger
  /** If false, the same reads run in an ordinary transaction, which does not see one moment. */
  readonly snapshots: boolean
  readonly signal: AbortSignal
}

/** Compares the totals of all services again and again while `work` runs, and once more after it. */
export async function auditDuring(work: () => Promise<unknown>, options: LiveAuditOptions): Promise<AuditTally> {
  const { shop, ledger, snapshots, signal } = options
  const { urls } = shop
  const participants = Object.keys(urls)
  const tally = new AuditTally()
  const servers = await shop.coordinators.addressFor('audit')
  await using verdict = await startService({ name: 'audit', calls: urls, servers, signals: [] })

  const read = async (): Promise<Totals> => {
    const [placed, paid, reserved, earned] = await Promise.all([
      getTotals<Totals['placed']>(urls.orders),
      getTotals<{ cents: number }>(urls.payments),
      getTotals<{ items: number }>(urls.inventory),
      urls.loyalty ? getTotals<{ earnings: number }>(urls.loyalty) : undefined,
    ])
    return { placed, paidCents: paid.cents, reservedItems: reserved.items, earnings: earned?.earnings }
  }
  const audit = async (limits: { budgetMs: number; signal: AbortSignal }): Promise<void> => {
    const { committed, inFlight } = ledger
    try {
      const { value } = await (snapshots
        ? verdict.snapshot(participants, read, limits)
        : verdict.transaction(read, limits))
      tally.add(value, { committed, inFlight })
    } catch (error) {
      const isTemporary = isTransactionAborted(error) || (error instanceof ClientError && error.retryable)
      tally.addFailure(error instanceof Error ? error.message : String(error), !isTemporary)
    }
  }

  let isWorking = true
  const auditAgainAndAgain = async (): Promise<void> => {
    while (isWorking && !signal.aborted) {
      await audit({ budgetMs, signal })
      await sleep(pauseMs)
    }
  }
  const working = work().finally(() => {
    isWorking = false
  })
  await Promise.all([working, auditAgainAndAgain()])
  if (!signal.aborted) await audit({ budgetMs: lastBudgetMs, signal })
  return tally
}

async function getTotals<T>(serviceUrl: string): Promise<T> {
  const response = await fetch(`${serviceUrl}/totals`)
  if (!response.ok) throw new Error(`GET ${serviceUrl}/totals failed with status ${response.status}.`)
  return (await response.json()) as T
}
