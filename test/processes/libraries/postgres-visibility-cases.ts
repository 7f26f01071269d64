import { once } from 'node:events'
import { createRequire } from 'node:module'
import type { AddressInfo } from 'node:net'
import { Readable } from 'node:stream'
import { connect, type Transaction, type TransactionOptions, type Verdict } from '@verdict/client'
import { outside } from '@verdict/context'
import { joinHttp } from '@verdict/http'
import { currentSession, defineParticipant, type Resource } from '@verdict/participant'
import { postgres } from '@verdict/postgres'
import { type InProcess, startInProcess } from '@verdict/testing'
import express from 'express'
import pg from 'pg'
import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from 'vitest'
import { TestDatabase } from '../../../packages/postgres/test/test-database.ts'
import { type Library, librariesOf, type Session } from '../differential/libraries.ts'
import { TenantHooks } from '../differential/tenant-hooks.ts'
import { joinedServices, tables } from './joined-services.ts'
import { add, find, loadPrisma8 } from './prisma/prisma-8-client.ts'

// Rule R38. `shop` uses the library under test, and `stock` a pool of `pg`. Both run whatever code a test gives them.

type Code = () => unknown
type Service = ReturnType<typeof defineService>

const stack = new AsyncDisposableStack()
const codes: Code[] = []
const urls = { shop: '', stock: '' }
let testDb: TestDatabase
let verdict: InProcess
let client: Verdict
let stockPool: pg.Pool
let stock: Service
let shop: Service
let lastCents = 1_000

const run = async (index: number): Promise<void> => void (await codes[index]?.())
const app = express().post('/:index', ({ params }, response) => run(Number(params.index)).then(() => response.end()))

function defineService(name: string, resource: Resource<object>) {
  return defineParticipant({
    name,
    resource,
    callers: ['shop'],
    http: { server: app, routes: ['* /*'] },
    operations: { run },
  })
}

function serve(service: Service, lockTimeoutMs = 5_000) {
  return service.serve({ settings: { lockTimeoutMs }, onEvent: () => undefined })
}

async function startOthers(): Promise<void> {
  testDb = stack.use(await TestDatabase.make())
  await testDb.sql(tables)
  await testDb.sql('create database stock')
  const connectionString = new URL('/stock', testDb.server.url).href
  stockPool = stack.adopt(new pg.Pool({ connectionString }), (pool) => pool.end())
  await stockPool.query("create table account as select 'a1' as id, 0 as cents")
  verdict = stack.use(await startInProcess())
  stock = defineService('stock', postgres(stockPool, { capacity: 4 }))
  stack.use(await serve(stock))
  client = stack.use(await connect({ owner: 'shop' }))
  for (const name of ['shop', 'stock'] as const) {
    const server = stack.use(app.listen(0, '127.0.0.1'))
    await once(server, 'listening')
    urls[name] = `http://127.0.0.1:${(server.address() as AddressInfo).port}`
  }
  joinHttp(urls)
}

async function inRoute(name: keyof typeof urls, code: Code): Promise<void> {
  const response = await fetch(`${urls[name]}/${codes.push(code) - 1}`, { method: 'POST' })
  if (!response.ok) throw new Error(await response.text())
}

const inOperation = (tx: Transaction, name: string, code: Code): Promise<unknown> =>
  tx.on<Service>(name).run(codes.push(code) - 1)

const locally = (tx: Transaction, code: Code): Promise<unknown> => tx.local(shop, async () => void (await code()))

function transaction(work: (tx: Transaction) => Promise<unknown>, options?: TransactionOptions): Promise<unknown> {
  return client.transaction(async (tx) => void (await work(tx)), { wait: 'applied', budgetMs: 30_000, ...options })
}

const read = "select cents from account where id = 'a1'"
const lockStock = (): Promise<unknown> => inRoute('stock', () => stockPool.query(`${read} for update`))

/** Calls `onList` whenever a waiter has read the prepared branches of a service. Sweeps read far fewer. */
function watchLists({ resource }: Service, onList: () => void): void {
  const inDoubt = resource.inDoubt.bind(resource)
  const spy = vi.spyOn(resource, 'inDoubt').mockImplementation(async (minAgeMs, limit) => {
    const rows = await inDoubt(minAgeMs, limit)
    if (limit >= 1_000_000) onList()
    return rows
  })
  onTestFinished(() => spy.mockRestore())
}

/**
 * Commits a new balance in both services, and returns it. `late` applies it only after a waiter has found the branch,
 * or at the end of the test if it is stuck.
 */
async function commitLate(late: Service, inShop: (text: string) => unknown, isStuck = false): Promise<number> {
  const [held, released] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()]
  const finish = late.resource.finish.bind(late.resource)
  const spy = vi.spyOn(late.resource, 'finish').mockImplementation(async (...request) => {
    held.resolve()
    await released.promise
    return await finish(...request)
  })
  lastCents += 1
  const update = `update account set cents = ${lastCents} where id = 'a1'`
  const committed = transaction(async (tx) => {
    await locally(tx, () => inShop(update))
    await inRoute('stock', () => stockPool.query(update))
  })
  onTestFinished(async () => {
    released.resolve()
    spy.mockRestore()
    await committed
  })
  await Promise.race([held.promise, committed])
  if (!isStuck) watchLists(late, released.resolve)
  return lastCents
}

/** Defines the tests for the libraries whose names `isIncluded` accepts. */
export function testVisibility(isIncluded: (library: string) => boolean): void {
  beforeAll(startOthers)
  afterAll(() => stack.disposeAsync())
  const libraries = Object.entries(librariesOf('postgres')).filter(([name]) => isIncluded(name))
  const services = Object.entries(joinedServices).filter(([name]) => isIncluded(name))

  describe.each(libraries)('with %s', (name, open) => {
    let library: Library
    let pool: Session
    function serveShop(lockTimeoutMs?: number): void {
      beforeAll(async () => {
        library = await open({ url: testDb.server.url, isPostgres: true, hooks: new TenantHooks(true) })
        pool = library.pool
        shop = defineService('shop', library.join({ capacity: 4 }))
        const serving = await serve(shop, lockTimeoutMs)
        return () => serving.stop().then(() => library.end())
      })
    }
    const query = (text: string): PromiseLike<unknown> => pool.query(text)
    const asCaller = async (tx: Transaction, code: Code): Promise<unknown> =>
      library.follows ? locally(tx, code) : code()
    const expectCents = async (session: Session, cents: number): Promise<void> =>
      expect(library.rowsOf(await session.query(read))).toMatchObject([{ cents }])

    describe('a read after a lock in another service', () => {
      serveShop()

      describe.each([
        ['the caller', asCaller],
        ['an operation', (tx: Transaction, code: Code) => inOperation(tx, 'shop', code)],
        ['a route', (_: Transaction, code: Code) => inRoute('shop', code)],
      ])('sees the previous commit, with %s', (_, inShop) => {
        test('as the reader', async () => {
          const cents = await commitLate(shop, query)
          await transaction((tx) => lockStock().then(() => inShop(tx, () => expectCents(pool, cents))))
        })

        test('as the holder of the lock', async () => {
          const cents = await commitLate(stock, query)
          await transaction(async (tx) => {
            await inShop(tx, () => query(`${read} for update`))
            await inRoute('stock', async () => expect((await stockPool.query(read)).rows).toEqual([{ cents }]))
          })
        })
      })

      test('sees it in a REPEATABLE READ transaction of the library, in parallel queries and cursors', async () => {
        const cents = await commitLate(shop, query)
        const readAll = async (session: Session): Promise<void> => {
          const pages = library.hasCursors && name !== 'postgres-js' ? session.cursor?.(read) : undefined
          if (pages) expect((await Readable.from(pages).toArray()).flat()).toEqual([{ cents }])
          await Promise.all([expectCents(session, cents), expectCents(session, cents)])
        }
        await transaction(async (tx) => {
          await lockStock()
          await asCaller(tx, () => pool.transaction(readAll, { level: 'repeatable read' }))
        })
      })

      if (name !== 'pg') return

      test("misses the commit with waitForCommits: 'never'", async () => {
        const cents = await commitLate(shop, query)
        const work = async (): Promise<void> => {
          await lockStock()
          expect(library.rowsOf(await query(read))).not.toEqual([{ cents }])
        }
        await transaction(work, { waitForCommits: 'never' })
      })

      test('waits for a stuck commit even if it is not awaited, and then aborts the transaction', async () => {
        const work = async (): Promise<void> => {
          await query(read)
          await outside(() => commitLate(shop, query, true))
          await lockStock()
          void query(read)
        }
        await expect(transaction(work)).rejects.toMatchObject({ reason: { code: 'lock-timeout', retryable: true } })
      })
    })

    describe('a stuck commit', () => {
      serveShop(100)

      test('aborts the caller with a retryable lock-timeout, even if it catches the error', async () => {
        await commitLate(shop, query, true)
        const inner = (): Promise<unknown> => pool.transaction(async (session) => void (await session.query(read)))
        for (const code of [() => query(read), inner, () => inner().catch(() => undefined)]) {
          const aborted = transaction((tx) => asCaller(tx, code))
          await expect(aborted).rejects.toMatchObject({ reason: { code: 'lock-timeout', retryable: true } })
        }
      })
    })
  })

  test('tx.local without a joined pool sees earlier commits, also after a lock in another service', async () => {
    const resource = postgres({ connectionString: testDb.server.url, capacity: 4 })
    shop = defineService('shop', resource)
    const serving = await serve(shop)
    onTestFinished(() => serving.stop())
    const query = async (text: string): Promise<unknown> => (await currentSession(resource).sql.query(text)).rows
    const first = await commitLate(shop, query)
    await transaction(async (tx) => {
      await locally(tx, async () => expect(await query(read)).toEqual([{ cents: first }]))
      vi.restoreAllMocks()
      const cents = await outside(() => commitLate(shop, query))
      await lockStock()
      await locally(tx, async () => expect(await query(read)).toEqual([{ cents }]))
    })
  })

  test('the vote waits for the delayed query of a release listener', async () => {
    const pool = stack.adopt(new pg.Pool({ connectionString: testDb.server.url }), (opened) => opened.end())
    shop = defineService('shop', postgres(pool, { capacity: 4 }))
    const serving = await serve(shop)
    onTestFinished(() => serving.stop())
    let cleared: Promise<unknown> | undefined
    pool.on('release', (_, released) => {
      cleared = released.query(`select set_config('app.tenant', '', false)`)
    })
    await transaction(async () => {
      const held = await pool.connect()
      await held.query("insert into account values ('listener', 1)")
      await outside(() => commitLate(shop, (text) => pool.query(text)))
      await lockStock()
      cleared = undefined
      held.release()
    })
    expect(await cleared).toMatchObject({ rowCount: 1 })
    expect(await testDb.cents('listener')).toBe(1)
  })

  if (isIncluded('prisma'))
    test('Prisma 8 sees the previous commit after a lock in another service', async () => {
      const pool = stack.adopt(new pg.Pool({ connectionString: testDb.server.url }), (opened) => opened.end())
      const db = loadPrisma8().client({ pg: pool })
      shop = defineService('shop', postgres(db as never, { capacity: 4 }))
      const serving = await serve(shop)
      onTestFinished(() => serving.stop())
      await commitLate(shop, () => add(db, 'late'))
      await transaction(async () => {
        await lockStock()
        expect(await find(db, 'late')).toMatchObject({ id: 'late' })
      })
    })

  test.each(services)(
    "the README's order sends one list in each service and no inquiry with %s",
    async (name, make) => {
      const service = await make(createRequire(import.meta.url), testDb.server.url)
      shop = defineService('shop', service.resource)
      const serving = await serve(shop)
      onTestFinished(async () => void (await serving.stop().then(service.end)))
      const onList = vi.fn<() => void>()
      watchLists(shop, onList)
      watchLists(stock, onList)
      using publish = vi.spyOn(verdict.world.bus, 'publish')
      const order = (id: string, options = {}) =>
        transaction(async (tx) => {
          await locally(tx, () => service.add(id))
          await inRoute('stock', () => stockPool.query('update account set cents = cents - 1'))
        }, options)
      await order(`${name} (for update)`, { waitForCommits: 'never', wait: 'applied' })
      expect(onList).not.toHaveBeenCalled()
      await order(`${name} again`)
      expect(onList).toHaveBeenCalledTimes(2)
      const messages = Buffer.concat(publish.mock.calls.map(([, payload]) => payload))
      expect([messages.includes('vote'), messages.includes('inquiry')]).toEqual([true, false])
    },
  )
}
