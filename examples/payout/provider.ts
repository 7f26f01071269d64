// A mock of a payment provider. Like a real one, it pays once for each idempotency key.
import { once } from 'node:events'
import type { AddressInfo } from 'node:net'
import express from 'express'
import type { Payout } from './ledger.ts'

/** The provider declines a payout of this amount. */
export const declinedCents = 600
/** It answers the first request for this amount with 429 and `Retry-After`. */
export const delayedCents = 429
/** It pays this amount, and then answers the first request with 500. */
export const failingCents = 500

export async function startProvider() {
  /** What the provider has paid, by the idempotency key. */
  const paid = new Map<string, Payout>()
  const seenKeys = new Set<string>()

  const app = express().use(express.json())
  app.post('/', (request, response) => {
    const [key, payout]: [string, Payout] = [String(request.get('Idempotency-Key')), request.body]
    const isFirst = !seenKeys.has(key)
    seenKeys.add(key)
    if (payout.cents === declinedCents) return response.sendStatus(402)
    if (payout.cents === delayedCents && isFirst) return response.set('Retry-After', '2').sendStatus(429)
    paid.set(key, payout)
    return response.sendStatus(payout.cents === failingCents && isFirst ? 500 : 201)
  })
  const server = app.listen(0, '127.0.0.1').unref()
  await once(server, 'listening')
  return { url: `http://127.0.0.1:${(server.address() as AddressInfo).port}`, paid }
}
