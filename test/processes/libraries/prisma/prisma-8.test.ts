import 'reflect-metadata'
import { Module } from '@nestjs/common'
import { NestFactory } from '@nestjs/core'
import pg from 'pg'
import { type Contract, outside, type RunningService, startService, type Verdict } from 'verdict'
import { getVerdictToken, VerdictModule } from 'verdict/nestjs'
import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { clientOn, declined, installed, useBank } from './bank.ts'
import { add, find, loadPrisma8, type Prisma8 } from './prisma-8-client.ts'
import { testPrisma8 } from './prisma-8-hazards.ts'

// test/compatibility/dependencies/prisma.test.ts runs the hazards at full size, on the newest version.

const bank = useBank()
const kit = loadPrisma8()

describe('on a pool', () => testPrisma8(kit, bank, 'a pool', 4))
describe('on an address', () => testPrisma8(kit, bank, 'an address', 4))

const start = (database: object): ReturnType<typeof startService<object>> =>
  startService({ name: 'starting', database, signals: [] })

const addAndFail = (db: Prisma8, id: string): Promise<never> => add(db, id).then(() => Promise.reject(declined))

function newPool(): pg.Pool {
  const pool = new pg.Pool({ connectionString: bank.url() })
  onTestFinished(() => pool.end())
  return pool
}

test('transactions keep working after Prisma has found a stale connection in the pool', async () => {
  const pool = newPool()
  const db = kit.client({ pg: pool })
  await using service = await start(db)
  const idle = await pool.connect()
  const check = vi.spyOn(idle, 'query').mockRejectedValue(new Error('Connection terminated') as never)
  const clock = vi.spyOn(Date, 'now').mockReturnValue(0) // Prisma checks only a connection that has been idle
  idle.release()
  clock.mockRestore()
  await add(db, 'a')
  expect(check).toHaveBeenCalledOnce()
  await service.transaction(() => add(db, 'b'))
  expect(await bank.ids()).toBe('a,b')
})

test('a query in an open branch sends one statement', async () => {
  const db = kit.client({ pg: newPool() })
  await using service = await start(db)
  await service.transaction(async () => {
    await add(db, 'a')
    await add(db, 'c') // the connection looks for deferred triggers once in ten seconds
    using query = vi.spyOn(pg.Client.prototype, 'query')
    await add(db, 'b')
    const texts = query.mock.calls.map(([statement]) => String(Object(statement).text))
    const ofBranch = query.mock.contexts[texts.findIndex((text) => text.startsWith('INSERT'))]
    expect(texts.filter((_, at) => query.mock.contexts[at] === ofBranch)).toHaveLength(1)
  })
})

test('a client with the option cursor writes and reads in a transaction', async () => {
  const db = kit.client({ pg: newPool(), cursor: { batchSize: 1 } })
  await using service = await start(db)
  await add(db, 'a')
  const { value } = await service.transaction(() => add(db, 'b').then(() => db.orm.public.account.all()))
  expect(value).toHaveLength(2)
})

test('a client that connects in onModuleInit of NestJS joins a transaction there', async () => {
  const db = kit.client({})
  const early = {
    provide: 'early',
    inject: [getVerdictToken()],
    useFactory: (verdict: Verdict) => ({
      async onModuleInit() {
        await db.connect({ url: bank.url() })
        await expect(verdict.transaction(() => addAndFail(db, 'a'))).rejects.toThrow('declined')
        await verdict.transaction(() => add(db, 'b'))
      },
    }),
  }
  class App {}
  Module({
    imports: [VerdictModule.forRootAsync({ useFactory: () => ({ name: 'bank', database: db }) })],
    providers: [early],
  })(App)
  const app = await NestFactory.createApplicationContext(App, { logger: false, abortOnError: false })
  await app.close()
  await db.close() // not in a hook, because after a failure it may wait for a query forever
  expect(await bank.ids()).toBe('b')
})

describe('the hook activityFinalized', () => {
  interface Context {
    state(key: object): { verb?: string }
    inTransaction(): boolean
  }

  /** Records each statement with its outcome, and with the rows that other sessions see at that time. */
  class Recorder {
    readonly name = 'recorder'
    readonly #heard: string[]

    constructor(heard: string[]) {
      this.#heard = heard
    }

    async beforeEncode({ sql }: { sql: string }, context: Context): Promise<void> {
      context.state(this.#heard).verb = `${sql.slice(0, 6)}${context.inTransaction() ? '' : ' alone'}`
    }

    async activityFinalized(_: object, { outcome }: { outcome: string }, context: Context): Promise<void> {
      const { verb } = context.state(this.#heard)
      if (verb) this.#heard.push(`${verb} ${outcome} [${await outside(() => bank.ids())}]`)
    }
  }

  test.each(['a callback', 'db.transaction', 'an operation'])('gets the real outcome of a write in %s', async (at) => {
    const heard: string[] = []
    const db = kit.client({ pg: newPool(), middleware: [Object.freeze(new Recorder(heard))] })
    const operations = { add: async (id: string): Promise<void> => void (await add(db, id)) }
    await using started = await startService({ name: 'bank', database: db, signals: [], callers: [], operations })
    const service = started as unknown as RunningService<{ bank: Contract<{ add(id: string): void }> }>
    const write = (id: string): Promise<unknown> =>
      service.transaction(async (tx) => {
        if (at === 'an operation') await tx.on('bank').add(id)
        else await (at === 'a callback' ? add(db, id) : db.transaction((inner) => add(inner, id)))
        if (id === 'a') throw declined
      })
    await expect(write('a')).rejects.toThrow('declined')
    await expect.poll(() => heard).toEqual(['INSERT rolled-back []'])
    await write('b')
    await expect.poll(() => heard.slice(1)).toEqual(['INSERT committed [b]'])
    await add(db, 'c')
    expect(heard.slice(2)).toEqual(['INSERT alone committed [b,c]'])
  })

  test('runs for a read in a snapshot', async () => {
    const heard: string[] = []
    const db = kit.client({ pg: newPool(), middleware: [new Recorder(heard)] })
    await using service = await start(db)
    await service.snapshot(['starting'], () => find(db, 'a'))
    await expect.poll(() => heard).toEqual(['SELECT committed []'])
  })
})

/** Imitates a future version on a real client. */
function without(ownerOf: (db: Prisma8) => object, member: string): Prisma8 {
  const db = kit.client({ pg: newPool() })
  db.runtime()
  Reflect.set(ownerOf(db), member, undefined)
  return db
}

test.each<[string, () => object]>([
  ['is serverless', kit.serverless],
  ['has no address', () => kit.client({})],
  ['has a single connection', () => kit.client({ pg: new pg.Client(bank.url()) })],
  ['has no driver', () => without((db) => db.runtime(), 'driver')],
  ['checks its signature in another way', () => without((db) => db.runtime(), 'ensureSignatureChecked')],
  ['creates drivers in another way', () => without((db) => db.stack.driver, 'create')],
])('a client that %s is refused', async (_, make) => {
  const message = expect.stringContaining('postgres({ contract, url })')
  await expect(start(make())).rejects.toMatchObject({ code: 'resource-unfit', message })
})

test('a client of Prisma 7 on the same pool is refused, because it would merge queries', async () => {
  const pool = newPool()
  await clientOn(installed, pool).$connect()
  await expect(start(kit.client({ pg: pool }))).rejects.toThrow('Prisma merges the queries')
})
