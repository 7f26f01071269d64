// Pays money out to sellers. Each step is a deferred call, which commits together with the next step that it defers.
import express from 'express'
import { Pool } from 'pg'
import { type CallContext, type DeferredCallContext, refuse, startService } from 'verdict'
import type { Ledger, Payout } from './ledger.ts'

type Context = CallContext & DeferredCallContext

const { DATABASE_URL, PORT, PROVIDER_URL = '' } = process.env
const pool = new Pool({ connectionString: DATABASE_URL })
pool.on('error', (error) => console.error(error.message)) // otherwise a database restart ends the process

async function setState({ id }: Payout, state: string) {
  await pool.query('update payouts set state = $2 where id = $1', [id, state])
}

async function debit(payout: Payout, { on, after }: Context): Promise<void> {
  await on<Ledger>('ledger').debit(payout)
  await setState(payout, 'debited')
  after<Payouts>('payouts', { otherwise: verdict.call<Payouts>('payouts').refund(payout) }).send(payout)
}

// This step calls no other service, so an outage of the ledger never repeats the request.
async function send(payout: Payout, { key, signal }: Context): Promise<void> {
  const headers = { 'Content-Type': 'application/json', 'Idempotency-Key': key }
  const body = JSON.stringify(payout)
  const response = await fetch(PROVIDER_URL, { method: 'POST', headers, body, signal, redirect: 'error' })
  if (response.status === 402) throw refuse('declined') // Nothing was paid, so start the compensation.
  if (response.status === 429) throw refuse('busy', undefined, { retryAfter: response.headers.get('Retry-After') })
  if (!response.ok) throw new Error(`The provider responded with status ${response.status}.`) // It may have paid.
  await setState(payout, 'paid')
}

async function refund(payout: Payout, { on }: Context): Promise<void> {
  await on<Ledger>('ledger').credit(payout)
  await setState(payout, 'refunded')
}

async function reject(payout: Payout): Promise<void> {
  await setState(payout, 'rejected')
}

// `callers` is empty, so no other service can start a step or a compensation.
const operations = { debit, send, refund, reject }
const verdict = await startService({ name: 'payouts', database: pool, callers: [], operations })
type Payouts = typeof verdict

const app = express().use(express.json())

// The client chooses the id, so it can repeat a request that got no response. The ledger may be down.
app.post('/payouts', async (request, response) => {
  const { id, seller, cents } = request.body
  const payout: Payout = { id, seller, cents }
  await verdict.transaction(async (tx) => {
    const insert = 'insert into payouts (id, seller, cents) values ($1, $2, $3) on conflict do nothing'
    const { rowCount } = await pool.query(insert, [id, seller, cents])
    const otherwise = verdict.call<Payouts>('payouts').reject(payout)
    if (rowCount === 1) tx.after<Payouts>('payouts', { about: `payout ${id}`, otherwise }).debit(payout)
  })
  response.sendStatus(202)
})

await new Promise((resolve) => app.listen(Number(PORT), '127.0.0.1', resolve))
