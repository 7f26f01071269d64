// The service `orders` or `stock`, for tests that mix releases: `peer.ts NAME`. `GET /steps/STEP` runs one of the steps
// below, and responds with its result or with the code of its abort.
import { once } from 'node:events'
import type { AddressInfo } from 'node:net'
import { setTimeout as sleep } from 'node:timers/promises'
import express from 'express'
import pg from 'pg'
import { type Contract, isTransactionAborted, Refusal, startService, type Transaction } from 'verdict'

const [, , name = ''] = process.argv
const pool = new pg.Pool({ connectionString: process.env['DATABASE_URL'] })

const note = async (text: string): Promise<void> => void (await pool.query('insert into note values ($1)', [text]))
const lock = async (): Promise<void> => void (await pool.query('update counter set n = n + 1'))
const count = async (): Promise<number> => (await pool.query('select from note')).rows.length

function decline(): never {
  throw new Refusal('declined', 'It is always declined.', false)
}

type Peer = Contract<{
  note: typeof note
  lock: typeof lock
  count: typeof count
  decline: typeof decline
  pass: (text: string) => Promise<void>
}>

const pass = (text: string, { on }: Pick<Transaction, 'on'>): Promise<void> => on<Peer>('orders').note(text)

const app = express()
app.post('/notes/:text', async ({ params }, response) => {
  await note(params.text)
  response.sendStatus(201)
})

const verdict = await startService({
  name,
  database: pool,
  operations: { note, lock, count, decline, pass },
  http: app,
  routes: ['POST /notes/:text'],
  callers: ['orders', 'stock'],
  ...(name === 'orders' && { calls: { stock: 'http://stock.invalid' } }),
})

const patient = { budgetMs: 60_000 }
const serializable = { ...patient, isolationLevel: 'serializable' } as const

function describeError(error: unknown): string {
  return isTransactionAborted(error) ? error.reason.code : String(error)
}

const noteInBoth = (text: string) => async (tx: Transaction) => {
  await note(text)
  await tx.on<Peer>('stock').note(text)
}

/** Locks the counters of both services in opposite orders, and returns the sorted outcomes. */
async function deadlock(): Promise<string[]> {
  const gates = [Promise.withResolvers<void>(), Promise.withResolvers<void>()]
  const run = (own: number) =>
    verdict.transaction(
      async (tx) => {
        await (own === 0 ? lock() : tx.on<Peer>('stock').lock())
        gates[own]?.resolve()
        await gates[1 - own]?.promise
        await (own === 0 ? tx.on<Peer>('stock').lock() : lock())
      },
      { ...patient, retry: 'never' },
    )
  return (await Promise.all([0, 1].map((own) => run(own).then(({ outcome }) => outcome, describeError)))).toSorted()
}

/** Reads stock beside a prepared branch that waits for the reader's lock. Only the leader can let the reader pass. */
async function passUndecided(): Promise<string[]> {
  const [locked, prepared] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()]
  const read = async (tx: Transaction): Promise<void> => {
    await lock()
    locked.resolve()
    await prepared.promise
    await tx.on<Peer>('stock').count()
  }
  const reader = verdict.transaction(read, { ...patient, waitForCommits: 'always', retry: 'never' })
  await locked.promise
  const writer = verdict.submit(
    [verdict.call<Peer>('stock').note('undecided'), verdict.call<Peer>('orders').lock()],
    patient,
  )
  while ((await pool.query("select from pg_prepared_xacts where database = 'stock'")).rows.length === 0) await sleep(10)
  prepared.resolve()
  return (await Promise.all([reader, writer])).map(({ outcome }) => outcome)
}

const steps: Readonly<Record<string, () => Promise<unknown>>> = {
  async request() {
    const order = async (): Promise<void> => {
      await note('request')
      await fetch('http://stock.invalid/notes/request', { method: 'POST' })
    }
    return (await verdict.transaction(order, { ...patient, about: 'a labelled order' })).outcome
  },
  chain: async () => (await verdict.transaction((tx) => tx.on<Peer>('stock').pass('chain'), patient)).outcome,
  serializable: async () => (await verdict.transaction(noteInBoth('serializable'), serializable)).outcome,
  async submit() {
    const calls = [verdict.call<Peer>('orders').note('submit'), verdict.call<Peer>('stock').note('submit')]
    return (await verdict.submit(calls, serializable)).outcome
  },
  async lease() {
    await using lease = await verdict.lock('shard')
    return (await lease.transaction(noteInBoth('lease'), { ...patient, waitForCommits: 'always' })).outcome
  },
  async defer() {
    const defer = async (tx: Transaction): Promise<void> => {
      await noteInBoth('deferring')(tx)
      tx.after<Peer>('stock').note('deferred')
    }
    return (await verdict.transaction(defer, patient)).outcome
  },
  decline: async () => (await verdict.transaction((tx) => tx.after<Peer>('stock').decline(), patient)).outcome,
  deadlock,
  passUndecided,
  async snapshot() {
    const options = { ...patient, maxPauseMs: 1_000 }
    const read = await verdict.snapshot(
      ['orders', 'stock'],
      async (snapshot) => [await snapshot.on<Peer>('orders').count(), await snapshot.on<Peer>('stock').count()],
      options,
    )
    return read.value
  },
  /** Responds while its transaction holds a lock in stock, which it never releases. */
  hang: () =>
    new Promise((resolve, reject) => {
      const hold = async (tx: Transaction): Promise<void> => {
        await tx.on<Peer>('stock').lock()
        resolve('locked')
        await new Promise(() => {})
      }
      verdict.transaction(hold, patient).catch(reject)
    }),
}

app.get('/steps/:step', async ({ params }, response) => {
  response.json(await steps[params.step]?.().catch(describeError))
})

const server = app.listen(0, '127.0.0.1')
await once(server, 'listening')
console.log(`listening on ${(server.address() as AddressInfo).port}`)
