import type { Process } from '../../../infra/servers/process.ts'
import { until } from '../../../infra/servers/until.ts'
import type { Shop } from '../../../infra/shop/shop.ts'
import type { Trace, TraceBackend } from '../../../infra/traces/backend.ts'
import { armCrash } from './crash-point.ts'
import { newKey, submitOrder } from './customer.ts'
import { newOrder, penniless } from './order.ts'

const takeUpMs = 30_000 // the budget of an order, and as much again for its spans to arrive

// Transactions whose traces are looked at, by the tests and by the pictures of docs/guides/tracing.md. Each gives the
// transaction's id.

export async function committed(shop: Shop): Promise<string> {
  const key = await newKey(shop)
  await submitOrder(shop, key, newOrder())
  return key
}

/** Payments refuses the charge because the customer has no money. Inventory has reserved by then. */
export async function refused(shop: Shop): Promise<string> {
  const key = await newKey(shop)
  await submitOrder(shop, key, newOrder({ customer: penniless }))
  return key
}

/** The leader crashes when the decision is recorded, before it sends the outcome: another leader finds the record. */
export async function recovered(shop: Shop): Promise<string> {
  const key = await newKey(shop)
  const crash = armCrash([await leaderOf(shop)], 'before outcome')
  const placing = submitOrder(shop, key, newOrder())
  await (await crash.victim()).start()
  await placing
  return key
}

/**
 * The leader and checkout crash during prepare, and another leader resumes the commit when a participant inquires. On a
 * busy machine the transaction's time may be over before another replica leads, and it is aborted without that. Then
 * another order is placed.
 */
export async function takenUp(shop: Shop, backend: TraceBackend): Promise<string> {
  const key = await newKey(shop)
  const crash = armCrash([await leaderOf(shop)], 'after prepare')
  const placing = submitOrder(shop, key, newOrder())
  await crash.victim()
  // Checkout fails like a machine, whose connection stays open. After a kill, the branches that have not voted would be
  // rolled back within 3 s.
  process.kill(Number(shop.checkout.pid), 'SIGSTOP')
  // Checked before the customer can retry.
  const isTakenUp = await until(() => takeUpOf(backend, key), takeUpMs).then(
    () => true,
    () => false,
  )
  await shop.checkout.kill()
  const gone = [...shop.replicas, shop.checkout].filter(({ isRunning }) => !isRunning)
  await Promise.all(gone.map((service) => service.start()))
  await placing
  return isTakenUp ? key : takenUp(shop, backend)
}

async function leaderOf(shop: Shop): Promise<Process> {
  return (await until(() => shop.leader())).service
}

/** The trace that this transaction's client began, as far as the backend has it. */
export async function traceOf(backend: TraceBackend, id: string): Promise<Trace | undefined> {
  const [trace] = await backend.traces(`name = transaction AND "verdict.transaction.id" = "${id}"`, 1)
  return trace
}

/** The trace in which a leader resumed the commit without a waiting client. */
export async function takeUpOf(backend: TraceBackend, id: string): Promise<Trace | undefined> {
  const [trace] = await backend.traces(`name = "take up" AND "verdict.transaction.id" = "${id}"`, 1)
  return trace
}
