import { connect, type Verdict } from '@verdict/client'
import { defineParticipant } from '@verdict/participant'
import { postgres, postgresJs } from '@verdict/postgres'
import { type InProcess, startInProcess } from '@verdict/testing'
import { sql } from 'drizzle-orm'
import { drizzle } from 'drizzle-orm/node-postgres'
import type pg from 'pg'
import createSql, { type Sql, type TransactionSql } from 'postgres'
import { afterAll, beforeAll, beforeEach, describe, expect, test } from 'vitest'
import { z } from 'zod'
import { TestDatabase } from '../../../packages/postgres/test/test-database.ts'
import { type Shop, shops, tables } from './shops.ts'

// An operation that misuses its library is refused, so a transaction is never reported as committed with missing or
// extra writes.

let testDb: TestDatabase
let verdict: InProcess
let client: Verdict
beforeAll(async () => {
  testDb = await TestDatabase.make()
  await testDb.sql(tables)
  verdict = await startInProcess()
  client = await connect({ world: verdict.world, owner: 'test' })
})
afterAll(async () => {
  await client.close()
  await verdict.stop()
  await testDb[Symbol.asyncDispose]()
})
beforeEach(() => testDb.sql('update account set cents = 100'))

/**
 * Runs operations concurrently, each in a separate transaction. Returns `committed` or the reason of the abort for
 * each.
 */
async function run<Db>(db: (pool: pg.Pool) => Db, ...works: ((db: Db) => unknown)[]): Promise<readonly string[]> {
  const till = defineParticipant({
    name: 'till',
    resource: postgres({ connectionString: testDb.server.url, db }),
    operations: {
      work: { input: z.number(), run: async (n, session) => void (await works[n]?.(session.db)) },
    },
  })
  await using _serving = await till.serve({ world: verdict.world })
  const all = works.map((_, n) => client.submit([client.call<typeof till>('till').work(n)]))
  const ends = await Promise.allSettled(all)
  return ends.map((end) => (end.status === 'fulfilled' ? 'committed' : String(end.reason.message)))
}

const cents = () => Promise.all(['a1', 'a2'].map((id) => testDb.cents(id)))

// The first test of the file: Prisma's engine is loaded once in a process.
test('a commit includes a statement that is not awaited, also if Prisma still has to load its engine', async () => {
  const [outcome] = await run(shops.prisma, (shop) => void shop.take('a1'))
  expect([
    ['committed', 99, 100],
    [expect.stringContaining('Await every query'), 100, 100],
  ]).toContainEqual([outcome, ...(await cents())])
})

describe.each(Object.entries(shops))('%s', (_, db) => {
  test('an inner transaction that continued after a failure does not count as committed', async () => {
    const careless = (shop: Shop) =>
      shop.inside(async (inner) => {
        await inner.take('a1')
        await inner.add('a2').catch(() => undefined)
      })
    expect(await run(db, careless)).toEqual([expect.stringContaining('A constraint was violated at account')])
  })

  test("a db that is used after its operation has returned writes nothing in another operation's transaction", async () => {
    let retained: Shop | undefined
    const [both, done] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()]
    const first = async (): Promise<void> => {
      await both.promise
      await retained?.take('a1').finally(done.resolve)
    }
    const second = async (shop: Shop): Promise<void> => {
      retained = shop
      both.resolve()
      await done.promise
      await shop.take('a2')
    }
    expect(await run(db, first, second)).toEqual([
      expect.stringContaining('which belongs to another transaction'),
      'committed',
    ])
    expect(await cents()).toEqual([100, 99])
  })
})

test.each<[string, (sql: Sql, work: (sql: Sql) => Promise<void>) => Promise<unknown>]>([
  ['sql', (sql, work) => work(sql)],
  ['transaction', (sql, work) => sql.begin((tx) => work(tx as unknown as Sql))],
])('a query of another operation on a %s is not written there, even if postgres.js queues it', async (_, inside) => {
  const db = postgresJs((branch) => createSql({ ...branch, max: 1 }))
  const pay = (on: Sql, id: string) => on`update account set cents = cents - 1 where id = ${id}`.execute()
  const [captured, done] = [Promise.withResolvers<Sql>(), Promise.withResolvers<void>()]
  const first = async (): Promise<void> => {
    const retained = await captured.promise
    await (async () => pay(retained, 'a1'))().finally(done.resolve)
  }
  const second = async (own: Sql): Promise<void> => {
    await own`select 1`
    const paying = pay(own, 'a2')
    captured.resolve(own)
    await Promise.all([paying, done.promise])
  }
  expect(await run(db, first, (sql) => inside(sql, second))).toEqual([
    expect.stringContaining('which belongs to another transaction'),
    'committed',
  ])
  expect(await cents()).toEqual([100, 99])
})

const take = (id: string) => sql`update account set cents = cents - 1 where id = ${id}`

test('a statement that Drizzle sends after its transaction was rolled back is not written', async () => {
  const late = Promise.withResolvers<void>()
  const ends = await run(drizzle, async (db) => {
    const inside = db.transaction(async (tx) => {
      void Promise.allSettled([tx.execute(take('a1')).then(() => tx.execute(take('a1')))]).then(() => late.resolve())
      throw new Error('taken back')
    })
    await expect(inside).rejects.toThrow('taken back')
    await late.promise
  })
  expect(ends).toEqual([expect.stringContaining('or was rolled back: update account')])
  expect(await cents()).toEqual([100, 100])
})

test("parallel nested transactions of Drizzle do not roll back each other's writes", async () => {
  const ends = await run(drizzle, (db) =>
    db.transaction(async (tx) => {
      const isTaken = Promise.withResolvers<void>()
      const failing = tx.transaction(async () => {
        await isTaken.promise
        throw new Error('taken back')
      })
      const taking = tx.transaction((inner) => inner.execute(take('a1'))).finally(isTaken.resolve)
      await Promise.allSettled([failing, taking])
    }),
  )
  expect(ends).toEqual([expect.stringContaining('parallel transactions were begun inside another transaction')])
})

test("parallel savepoints of postgres.js do not roll back each other's writes, and sequential savepoints work", async () => {
  const pay = (on: TransactionSql) => on`update account set cents = cents - 1 where id = ${'a1'}`
  const beside = (sql: Sql) =>
    sql.begin(async (tx) => {
      const isPaid = Promise.withResolvers<void>()
      const failing = tx.savepoint(async () => {
        await isPaid.promise
        throw new Error('taken back')
      })
      const paying = tx.savepoint(pay).finally(isPaid.resolve)
      await Promise.allSettled([failing, paying])
    })
  const nested = (sql: Sql) =>
    sql.begin(async (tx) => {
      await tx.savepoint((part) => part.savepoint(pay))
      await tx.savepoint(pay)
    })
  expect(await run(postgresJs(createSql), beside)).toEqual([expect.stringContaining('parallel transactions')])
  expect(await run(postgresJs(createSql), nested)).toEqual(['committed'])
  expect(await cents()).toEqual([98, 100])
})
