import { setTimeout as sleep } from 'node:timers/promises'
import type { Order } from '../../../infra/demo/order.ts'
import type { Shop } from '../../../infra/shop/shop.ts'

const retryPauseMs = 100
const answerTimeoutMs = 20_000 // longer than a transaction's budget and its grace

/** The outcome of an order, as the customer receives it. */
export type OrderReply =
  | { readonly outcome: 'committed'; readonly id: string; readonly replayed: boolean }
  | {
      readonly outcome: 'refused'
      readonly id: string
      readonly participant?: string
      readonly code: string
      readonly tryAgain: 'no' | 'with-this-key' | 'with-a-new-key'
    }

/** A fresh idempotency key, as soon as checkout gives one. */
export async function newKey(shop: Shop): Promise<string> {
  for (;;) {
    const response = await post(shop, '/keys')
    if (response?.ok) return ((await response.json()) as { key: string }).key
    await sleep(retryPauseMs)
  }
}

/**
 * Retries with the same key until the shop returns an outcome. No reply, "in doubt" and "try again with this key" are
 * not outcomes.
 */
export async function submitOrder(shop: Shop, key: string, order: Order): Promise<OrderReply> {
  for (;;) {
    const response = await post(shop, '/orders', { 'idempotency-key': key }, order)
    if (response !== undefined && [201, 409].includes(response.status)) {
      const reply = (await response.json()) as OrderReply
      if (reply.outcome === 'committed' || reply.tryAgain !== 'with-this-key') return reply
    } else if (response !== undefined && response.status !== 503) {
      throw new Error(`Checkout answered ${response.status}: ${await response.text()}`)
    }
    await sleep(retryPauseMs)
  }
}

async function post(shop: Shop, path: string, headers = {}, body?: Order): Promise<Response | undefined> {
  try {
    return await fetch(`${shop.checkoutUrl}${path}`, {
      method: 'POST',
      headers: { 'content-type': 'application/json', ...headers },
      signal: AbortSignal.timeout(answerTimeoutMs),
      ...(body === undefined ? {} : { body: JSON.stringify(body) }),
    })
  } catch {
    return undefined
  }
}
