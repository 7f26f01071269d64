import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { connect, explain, isTransactionAborted, type Verdict } from '@verdict/client'
import type { Coordinator } from '@verdict/coordinator'
import { connectNats, systemClock, systemRandom, type World } from '@verdict/runtime'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { type NatsServer, startNats } from '../../../infra/servers/nats.ts'
import { type PostgresServer, startPostgres } from '../../../infra/servers/postgres.ts'
import { nodeCommand, Process } from '../../../infra/servers/process.ts'
import { query } from '../../../infra/servers/query.ts'
import { startMemoryReplica } from '../../../packages/testing/test/memory-replica.ts'
import type { Payments } from '../../../services/payments/test/participant.ts'
import { armCrash, type CrashPoint } from './crash-point.ts'
import { partsProgram } from './parts-shop/start.ts'

const opening = 1_000

let nats: NatsServer
let database: PostgresServer
let world: World & { readonly bus: Awaited<ReturnType<typeof connectNats>> }
let coordinator: Coordinator
let payments: Process
let verdict: Verdict
const logFolder = mkdtempSync(join(tmpdir(), 'verdict-lone-'))

/** Starts a group, which a client needs to connect, and payments as a process with a PostgreSQL server. */
beforeAll(async () => {
  ;[nats, database] = await Promise.all([startNats(), startPostgres()])
  world = { clock: systemClock, random: systemRandom, bus: await connectNats({ servers: nats.url, name: 'test' }) }
  coordinator = await startMemoryReplica(world)
  payments = new Process({
    name: 'payments',
    command: nodeCommand(partsProgram, `${import.meta.dirname}/crash-points.ts`),
    environment: { SERVICE: 'payments', DATABASE_URL: database.url, VERDICT_NATS_URL: nats.url },
    logFolder,
  })
  await payments.start()
  verdict = await connect({ world, owner: 'teller' })
})
afterAll(async () => {
  await verdict.close()
  await payments.terminate()
  await coordinator.stop()
  await world.bus.close()
  await Promise.all([nats.stop(), database.stop()])
  rmSync(logFolder, { recursive: true, force: true })
})

let orders = 0
/** Creates a new account, and a charge for it. */
async function newCharge(): Promise<{ orderId: string; account: string; cents: number }> {
  orders += 1
  const account = `customer-${orders}`
  await query(database, 'insert into account (id, cents) values ($1, $2)', [account, opening])
  return { orderId: `order-${orders}`, account, cents: 70 }
}

/** A transaction must outlast the restart of payments, also on a busy machine. */
const options = { budgetMs: 60_000 }

const ways = {
  'by a call': (charge: Awaited<ReturnType<typeof newCharge>>) =>
    verdict.transaction((tx) => tx.on<Payments>('payments').charge(charge), options),
  'in one shot': (charge: Awaited<ReturnType<typeof newCharge>>) =>
    verdict.submit([verdict.call<Payments>('payments').charge(charge)], options),
}

describe.each(Object.keys(ways) as (keyof typeof ways)[])('a one-phase transaction %s', (way) => {
  test('is decided by its participant: no log entry, no prepared transaction, one row', async () => {
    const charge = await newCharge()
    const { receipt } = await ways[way](charge)
    expect(receipt).toMatchObject({ path: 'lone', participants: ['payments'], applied: true })
    expect(receipt.cost).toMatchObject({ hops: 2, flushes: 1, logEntries: 0 })
    expect(explain(receipt)).toContain('lone at payments')
    expect(coordinator.record(receipt.id)).toBeUndefined()
    expect(await query(database, 'select mode from verdict.branch where id = $1', [receipt.id])).toEqual([
      { mode: 'lone' },
    ])
    expect(await query(database, 'select gid from pg_prepared_xacts')).toEqual([])
  })

  test.each<{ point: CrashPoint; expected: 'committed' | 'aborted' }>([
    // A one-shot is sent again, and runs.
    { point: 'before COMMIT', expected: way === 'by a call' ? 'aborted' : 'committed' },
    { point: 'after COMMIT', expected: 'committed' },
    { point: 'before loneDecided', expected: 'committed' },
    { point: 'after loneDecided', expected: 'committed' },
  ])(
    'is reported as $expected, and charged accordingly, when payments is killed $point',
    async ({ point, expected }) => {
      const charge = await newCharge()
      const crash = armCrash([payments], point)
      const running = ways[way](charge).then(
        () => 'committed',
        (error: unknown) => (isTransactionAborted(error) ? 'aborted' : Promise.reject(error)),
      )
      await (await crash.victim()).start()
      expect(await running).toBe(expected)
      const [account] = await query(database, 'select cents from account where id = $1', [charge.account])
      expect(Number(account?.['cents'])).toBe(expected === 'committed' ? opening - charge.cents : opening)
      expect(await query(database, 'select 1 from payment where order_id = $1', [charge.orderId])).toHaveLength(
        expected === 'committed' ? 1 : 0,
      )
    },
  )
})
