import { type DeferredCallContext, refuse } from 'verdict'
import type { PostgresSession } from 'verdict/postgres'

type Context = DeferredCallContext & PostgresSession

export async function charge(payment: { order: number; cents: number }, { sql, key, signal }: Context) {
  const headers = { 'Content-Type': 'application/json', 'Idempotency-Key': key }
  const request: RequestInit = { method: 'POST', headers, body: JSON.stringify(payment), signal, redirect: 'error' }
  const { ok, status } = await fetch(process.env['CARDS_URL'] ?? '', request)
  if (status === 402) throw refuse('declined') // Nothing was charged, so do not retry.
  if (!ok) throw new Error(`The provider responded with status ${status}.`) // Verdict retries the call.
  await sql.query('insert into payments (order_id, cents) values ($1, $2)', [payment.order, payment.cents])
}
