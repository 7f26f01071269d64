import { AsyncResource } from 'node:async_hooks'
import type pg from 'pg'
import { startService } from 'verdict'
import { expect, onTestFinished, test } from 'vitest'
import { type Bank, clientOn, create, type Prisma, type PrismaKit } from './bank.ts'

interface Internals {
  readonly _requestHandler: { dataloader: unknown }
  readonly _engine: { name: string; requestBatch: (...call: unknown[]) => Promise<unknown> }
  readonly _engineConfig: { adapter?: { adapterName: string } }
}

const start = (database: object): ReturnType<typeof startService<object>> =>
  startService({ name: 'starting', database, signals: [] })

function collectForOneTurn({ _engine: engine }: Internals): void {
  const send = engine.requestBatch.bind(engine)
  const queue: (() => void)[] = []
  const flush = (): void => {
    for (const run of queue.splice(0)) run()
  }
  engine.requestBatch = (...call) =>
    new Promise((resolve) => {
      if (queue.push(() => resolve(send(...call))) === 1) setImmediate(flush)
    })
}

/** Other set-ups and future versions of Prisma, imitated on a real client, and a part of the refusal. */
const unfit: readonly (readonly [string, (client: Internals) => unknown, string])[] = [
  ['has no loader', ({ _requestHandler }) => Reflect.set(_requestHandler, 'dataloader', undefined), 'does not know'],
  ['collects requests in a second stage', collectForOneTurn, 'does not know'],
  [
    'loses the asynchronous context',
    ({ _engine }) => Reflect.set(_engine, 'requestBatch', AsyncResource.bind(_engine.requestBatch.bind(_engine))),
    'does not know',
  ],
  [
    'has the adapter for MariaDB',
    ({ _engineConfig }) => Object.assign(_engineConfig.adapter ?? {}, { adapterName: '@prisma/adapter-mariadb' }),
    'pass a pool of mysql2 instead',
  ],
  ['has the native engine', ({ _engine }) => Reflect.set(_engine, 'name', 'LibraryEngine'), 'engineType = "client"'],
  ['has no adapter', ({ _engineConfig }) => Reflect.set(_engineConfig, 'adapter', undefined), '@prisma/adapter-pg'],
]

/** Defines the tests of what `startService` accepts and refuses. */
export function testStart(kit: PrismaKit, bank: Bank): void {
  function newPool(): pg.Pool {
    const pool = new kit.Pool({ connectionString: bank.url() })
    onTestFinished(() => pool.end())
    return pool
  }

  test.each(unfit)('a client that %s is refused', async (_, change, remedy) => {
    const prisma = clientOn(kit, newPool())
    change(Reflect.get(prisma, '_originalClient'))
    await expect(start(prisma)).rejects.toMatchObject({
      code: 'resource-unfit',
      message: expect.stringContaining(remedy),
    })
  })

  test('the check at the start runs no extension, and takes no connection of the pool', async () => {
    const pool = newPool()
    const needsTenant = (): Promise<never> => Promise.reject(new Error('no tenant'))
    await using _service = await start(clientOn(kit, pool).$extends({ query: { $allOperations: needsTenant } }))
    expect(pool.totalCount).toBe(0)
  })

  const remedy = 'Pass the Prisma client instead of the pool'

  test("a pool in Prisma's place is refused at the start if Prisma is connected", async () => {
    const pool = newPool()
    await clientOn(kit, pool).$connect()
    await expect(start(pool)).rejects.toThrow(remedy)
  })

  test("a pool in Prisma's place is refused at Prisma's first query otherwise", async () => {
    const pool = newPool()
    const prisma = clientOn(kit, pool)
    await using service = await start(pool)
    const cause = { message: expect.stringContaining(remedy) }
    await expect(service.transaction(() => create(prisma, 'a'))).rejects.toMatchObject({ cause })
    await expect(create(prisma, 'a')).rejects.toThrow(remedy)
    expect(await bank.ids()).toBe('')
  })

  test('a service may pass its pool if Prisma uses another one', async () => {
    const pool = newPool()
    const prisma: Prisma = clientOn(kit, newPool())
    await create(prisma, 'a')
    await using service = await start(pool)
    await service.transaction(() => pool.query("insert into account values ('b', 1)"))
    await create(clientOn(kit, newPool()), 'c')
    expect(await bank.ids()).toBe('a,b,c')
  })
}
