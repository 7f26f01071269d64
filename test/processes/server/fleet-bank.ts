// One instance of a bank. `north` begins transfers to `south`. Its only setting for Verdict is the token in
// `VERDICT_NATS_URL`.
import { setTimeout as sleep } from 'node:timers/promises'
import express from 'express'
import { Pool } from 'pg'
import { startService } from 'verdict'

const { BANK = '', DATABASE_URL, SOUTH_URL } = process.env
const pool = new Pool({ connectionString: DATABASE_URL })
const app = express().use(express.json())

/** How long a caller has something else to do between two calls, so that most restarts meet open transactions. */
const thoughtMs = 300

interface Entry {
  readonly transfer: string
  readonly account: string
  readonly cents: number
}

async function book({ transfer, account, cents }: Entry): Promise<void> {
  // Each caller has one account, so its next transfer waits if a restart has delayed the outcome of the last one.
  await pool.query('update account set cents = cents + $2 where name = $1', [account, cents])
  await pool.query('insert into entry values ($1, $2)', [transfer, cents])
}

app.post('/entries', async (request, response) => {
  await book(request.body as Entry)
  response.sendStatus(201)
})

const verdict = await startService({
  name: BANK,
  database: pool,
  http: app,
  routes: ['POST /entries'],
  callers: ['north'],
  operations: { book: (entry: Entry) => book(entry) },
  ...(SOUTH_URL !== undefined && { calls: { south: SOUTH_URL }, connectAtStart: true }),
})
type Bank = typeof verdict

const kinds: Readonly<Record<string, (debit: Entry, credit: Entry) => Promise<unknown>>> = {
  http: (debit, credit) =>
    verdict.transaction(async () => {
      await book(debit)
      await sleep(Math.random() * thoughtMs)
      const headers = { 'content-type': 'application/json' }
      await fetch(`${SOUTH_URL}/entries`, { method: 'POST', headers, body: JSON.stringify(credit) })
    }),
  operation: (debit, credit) =>
    verdict.transaction(async (tx) => {
      await tx.on<Bank>('south').book(credit)
      await sleep(Math.random() * thoughtMs)
      await book(debit)
    }),
  'one-shot': (debit, credit) =>
    verdict.submit([verdict.call<Bank>('north').book(debit), verdict.call<Bank>('south').book(credit)]),
}

app.post('/transfers/:kind/:transfer', async (request, response) => {
  const { kind, transfer } = request.params
  try {
    await kinds[kind]?.({ transfer, account: kind, cents: -1 }, { transfer, account: kind, cents: 1 })
    response.json({ code: 'committed' })
  } catch (error) {
    response.json({ code: (error as { code?: string }).code, message: String(error) })
  }
})

const server = app.listen(0, '127.0.0.1', () =>
  console.log(JSON.stringify({ msg: 'serving', address: server.address() })),
)
