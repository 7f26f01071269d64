import { InDoubt, TransactionAborted, type Verdict } from 'verdict'
import { z } from 'zod'

/** An order, as customers of the shop send it. */
export const orderSchema = z.strictObject({
  orderId: z.string().min(1),
  customer: z.string().min(1),
  sku: z.string().min(1),
  quantity: z.number().int().positive(),
  cents: z.number().int().positive(),
})

export type Order = z.infer<typeof orderSchema>

/** How an order ended. */
export type Placed =
  | { readonly outcome: 'committed'; readonly id: string; readonly replayed: boolean }
  | {
      readonly outcome: 'refused'
      readonly id: string
      readonly participant: string | undefined
      readonly code: string
      readonly message: string
      /** Whether another attempt can help, and under which key: an id from `newId()` keeps a recorded abort. */
      readonly tryAgain: 'no' | 'with-this-key' | 'with-a-new-key'
    }
  | { readonly outcome: 'in-doubt'; readonly id: string; readonly message: string }

/** The base URLs of the other services. Orders earn no points in a shop without `loyalty`. */
export type ServiceUrls = Readonly<Record<'inventory' | 'payments' | 'orders', string> & { loyalty?: string }>

/** Places an order in all services or in none. The customer chooses the key, and a repeat never charges twice. */
export async function placeOrder(verdict: Verdict, urls: ServiceUrls, key: string, order: Order): Promise<Placed> {
  try {
    const { receipt, replayed } = await verdict.transaction(() => callServices(urls, order), {
      idempotencyKey: key && JSON.stringify([order.customer, key]),
      fingerprint: order,
    })
    return { outcome: 'committed', id: receipt.id, replayed }
  } catch (error) {
    if (!(error instanceof TransactionAborted || error instanceof InDoubt)) throw error
    const failure = describeFailure(error.id, error)
    return failure.outcome === 'refused' && error.retryable ? { ...failure, tryAgain: 'with-this-key' } : failure
  }
}

/** Like `placeOrder`, but with an id from `newId()` as the key, for which checkout needs no database. */
export async function placeOrderWithId(verdict: Verdict, urls: ServiceUrls, id: string, order: Order): Promise<Placed> {
  try {
    const { replayed } = await verdict.transaction(() => callServices(urls, order), { id })
    return { outcome: 'committed', id, replayed }
  } catch (error) {
    return describeFailure(id, error)
  }
}

/**
 * Makes the same calls without a transaction, for the comparison in the demo. If a call fails, the earlier calls keep
 * their effects. The customer must not retry, because that would reserve the items again.
 */
export async function placeOrderWithoutTransaction(urls: ServiceUrls, id: string, order: Order): Promise<Placed> {
  try {
    await callServices(urls, order)
    return { outcome: 'committed', id, replayed: false }
  } catch (error) {
    const code = error instanceof RefusalError ? error.code : 'call-failed'
    return { outcome: 'refused', id, participant: undefined, code, message: String(error), tryAgain: 'no' }
  }
}

async function callServices(urls: ServiceUrls, order: Order): Promise<void> {
  const { orderId, customer, sku, quantity, cents } = order
  await post(`${urls.inventory}/reservations`, { orderId, sku, quantity })
  await post(`${urls.payments}/charges`, { orderId, account: customer, cents })
  await post(`${urls.orders}/orders`, order)
  if (urls.loyalty) await post(`${urls.loyalty}/earnings`, { orderId, member: customer, cents })
}

/** A service has responded with 409 and a reason for the customer, such as `out-of-stock`. */
class RefusalError extends Error {
  override readonly name = 'RefusalError'
  readonly code: string

  constructor({ code, message }: z.infer<typeof refusalSchema>) {
    super(message)
    this.code = code
  }
}

const refusalSchema = z.object({ code: z.string(), message: z.string() })

async function post(url: string, body: object): Promise<void> {
  const headers = { 'content-type': 'application/json' }
  const response = await fetch(url, { method: 'POST', headers, body: JSON.stringify(body) })
  if (response.status === 409) throw new RefusalError(refusalSchema.parse(await response.json()))
  if (!response.ok) throw new Error(`POST ${url} failed with status ${response.status}.`)
}

/** Returns the result of an order whose transaction has aborted or is in doubt. Any other error is thrown again. */
export function describeFailure(id: string, error: unknown): Placed {
  if (error instanceof InDoubt) return { outcome: 'in-doubt', id, message: error.message }
  if (!(error instanceof TransactionAborted)) throw error
  const { code, message } = error.cause instanceof RefusalError ? error.cause : error.reason
  const tryAgain = !error.retryable ? 'no' : error.recorded ? 'with-a-new-key' : 'with-this-key'
  return { outcome: 'refused', id, participant: error.reason.participant, code, message, tryAgain }
}
