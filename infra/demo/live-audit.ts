import { setTimeout as sleep } from 'node:timers/promises'
import { ClientError, connect, isTransactionAborted, type Transaction } from 'verdict'
import type { Inventory } from '../../services/inventory/src/inventory.ts'
import type { Loyalty } from '../../services/loyalty/src/loyalty.ts'
import type { Orders } from '../../services/orders/src/orders.ts'
import type { Payments } from '../../services/payments/src/payments.ts'
import type { Shop } from '../shop/shop.ts'
import { AuditTally, type Totals } from './audit-tally.ts'
import type { Ledger } from './ledger.ts'

const pauseMs = 150 // between two audits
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
  const hasLoyalty = shop.loyalty !== undefined
  const participants = ['orders', 'payments', 'inventory', ...(hasLoyalty ? ['loyalty'] : [])]
  const tally = new AuditTally()
  await using verdict = await connect({ servers: shop.nats.url, owner: 'audit' })

  const read = async (view: Pick<Transaction, 'on'>): Promise<Totals> => {
    const [placed, paidCents, reservedItems, earnings] = await Promise.all([
      view.on<Orders>('orders').totals(),
      view.on<Payments>('payments').paidCents(),
      view.on<Inventory>('inventory').reservedItems(),
      hasLoyalty ? view.on<Loyalty>('loyalty').countEarnings() : undefined,
    ])
    return { placed, paidCents, reservedItems, earnings }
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
