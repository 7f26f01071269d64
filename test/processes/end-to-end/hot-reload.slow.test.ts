import { mkdtempDisposableSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { InDoubt, TransactionAborted } from '@verdict/client'
import { defineParticipant } from '@verdict/participant'
import { type PostgresSession, postgres } from '@verdict/postgres'
import { connectNats, natsVariables, systemClock, systemRandom } from '@verdict/runtime'
import pg from 'pg'
import { afterAll, beforeAll, expect, test, vi } from 'vitest'
import { z } from 'zod'
import { startNats } from '../../../infra/servers/nats.ts'
import { startPostgres } from '../../../infra/servers/postgres.ts'
import { startMemoryReplica } from '../../../packages/testing/test/memory-replica.ts'

type Stock = typeof import('./hot-reload/stock.ts').stock

const resources = new AsyncDisposableStack()
const warnings: string[] = []
const onWarning = ({ message }: Error): void => void warnings.push(message)

beforeAll(async () => {
  const nats = resources.use(await startNats())
  vi.stubEnv(natsVariables.servers, nats.url)
  const world = { clock: systemClock, random: systemRandom, bus: await connectNats({ name: 'n1' }) }
  resources.defer(() => world.bus.close())
  const coordinator = await startMemoryReplica(world)
  resources.defer(() => coordinator.stop())
  const folder = mkdtempDisposableSync(join(tmpdir(), 'verdict-hot-'))
  resources.defer(() => folder.remove())
  Object.assign(globalThis, { stockFolder: join(folder.path, 'stock') })
  process.on('warning', onWarning)
})
afterAll(async () => {
  process.off('warning', onWarning)
  await resources.disposeAsync()
})

/** Evaluates the program once more, with all that it imports from this repository, as a tool does after a change. */
async function reload() {
  vi.resetModules()
  return import('./hot-reload/serve.ts')
}

function definePayments(connectionString: string) {
  const run = (cents: number, { sql }: PostgresSession) => sql.query('update account set cents = cents - $1', [cents])
  const pay = {
    input: z.number(),
    run: async (cents: number, session: PostgresSession) => void (await run(cents, session)),
  }
  return defineParticipant({ name: 'payments', resource: postgres({ connectionString }), operations: { pay } })
}
type Payments = ReturnType<typeof definePayments>

test('the newest code answers, and each transaction happens once, however often the code is replaced', async () => {
  await using database = await startPostgres()
  const sql = new pg.Client({ connectionString: database.url })
  sql.on('error', () => {})
  await sql.connect()
  await sql.query('create table account as select 0 as cents')
  const servePayments = () => definePayments(database.url).serve({ takeOver: true })
  await servePayments()
  const { verdict } = await reload()

  let isOver = false
  let sold = 0
  const buy = async () => {
    while (!isOver) {
      const sale = verdict.transaction(async (tx) => {
        await tx.on<Stock>('stock').add(-1)
        await tx.on<Payments>('payments').pay(1)
      })
      const isSold = await sale.then(
        () => true,
        async (error: InDoubt | TransactionAborted) =>
          error.name === 'InDoubt' && (await verdict.outcome(error.doubt)).outcome === 'committed',
      )
      if (isSold) sold += 1
    }
  }
  const buyers = [buy(), buy(), buy(), buy()]
  for (let round = 0; round < 5; round += 1) {
    const before = sold
    const [again] = await Promise.all([reload(), servePayments()])
    expect(again.verdict).toBe(verdict)
    await expect.poll(() => sold).toBeGreaterThan(before)
  }
  isOver = true
  await Promise.all(buyers)

  const count = () => verdict.transaction((tx) => tx.on<Stock>('stock').count({}))
  await expect.poll(async () => (await count()).value).toBe(-sold)
  await expect.poll(async () => (await sql.query('select cents from account')).rows).toEqual([{ cents: -sold }])
  const { value } = await verdict.transaction((tx) => tx.on<Stock>('stock').load({}))
  expect(value).toBe((globalThis as { loads?: number }).loads)
  expect(warnings).toEqual([])
})
