import 'reflect-metadata'
import { once } from 'node:events'
import type { AddressInfo } from 'node:net'
import { Module } from '@nestjs/common'
import { NestFactory } from '@nestjs/core'
import express from 'express'
import { type Contract, defineParticipant, startService, type Verdict } from 'verdict'
import { getVerdictToken, VerdictModule } from 'verdict/nestjs'
import { postgres } from 'verdict/postgres'
import { rehearse } from 'verdict/testing'
import { describe, expect, onTestFinished, test } from 'vitest'
import { clientOn, create, declined, installed, type Prisma, useBank } from './bank.ts'
import { testHazards } from './hazards.ts'
import { testStart } from './start.ts'

// test/compatibility/dependencies/prisma.test.ts runs the hazards at full size, on the oldest and the newest version of
// Prisma.

const bank = useBank()

describe('on a pool', () => testHazards(installed, bank, 'a pool', 4))
describe('the start', () => testStart(installed, bank))

function newClient(): Prisma {
  const prisma = clientOn(installed, { connectionString: bank.url() })
  onTestFinished(() => prisma.$disconnect())
  return prisma
}

const createAndFail = (prisma: Prisma, id: string): Promise<never> =>
  create(prisma, id).then(() => Promise.reject(declined))

test('a route commits or aborts with its caller', async () => {
  const prisma = newClient()
  const app = express().post('/:id', async ({ params }, response) => {
    response.json(await create(prisma, params.id))
  })
  const routes = { http: app, routes: ['POST /:id'], callers: ['shop'] }
  await using _bank = await startService({ name: 'bank', database: prisma, signals: [], ...routes })
  await using server = app.listen(0, '127.0.0.1')
  await once(server, 'listening')
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`
  await using shop = await startService({ name: 'shop', calls: { bank: url }, signals: [] })
  const post = async (id: string): Promise<unknown> => (await fetch(`${url}/${id}`, { method: 'POST' })).json()
  await expect(shop.transaction(() => post('a').then(() => Promise.reject(declined)))).rejects.toThrow('declined')
  expect((await shop.transaction(() => post('b'))).value).toEqual({ id: 'b', cents: 250 })
  await expect.poll(bank.ids).toBe('b')
})

test('a deferred call writes through the client, and a failed attempt leaves nothing', async () => {
  const prisma = newClient()
  let attempts = 0
  await using service = await startService({
    name: 'bank',
    database: prisma,
    signals: [],
    onEvent() {},
    callers: [],
    operations: {
      async open(id: string, { db }) {
        attempts += 1
        await create(db, `${id}${attempts}`)
        if (attempts === 1) throw declined
      },
    },
  })
  await service.transaction(async (tx) => {
    await create(prisma, 'a')
    tx.after<typeof service>('bank').open('b')
  })
  await expect.poll(bank.ids).toBe('a,b2')
})

test('a snapshot does not see a later commit, although a plain request reads it in the same tick', async () => {
  const prisma = newClient()
  type Services = { bank: Contract<Record<never, never>> }
  await using service = await startService<Services>({ name: 'bank', database: prisma, signals: [] })
  const begun = Promise.withResolvers<void>()
  const written = begun.promise.then(() => create(prisma, 'a'))
  const read = (): Promise<unknown> => written.then(() => prisma.account.findUnique({ where: { id: 'a' } }))
  const plain = read()
  const { value } = await service.snapshot(['bank'], async () => {
    await prisma.account.count()
    begun.resolve()
    return await read()
  })
  expect([value, await plain]).toEqual([null, { id: 'a', cents: 250 }])
})

test('rehearse passes a rule across rows that is guarded by a lock with $queryRaw', async () => {
  const prisma = newClient()
  await using service = await startService({ name: 'bank', database: prisma, signals: [] })
  const openUnlessFull = async (tx: Prisma, id: string): Promise<void> => {
    await tx.$queryRaw`select id from account where id = ${'owner'} for update`
    if ((await tx.account.count()) > 2) throw declined
    await create(tx, id)
  }
  const report = await rehearse({
    reset: () => bank.sql("delete from account; insert into account values ('owner', 0)"),
    run: (n) => service.transaction(() => prisma.$transaction((tx) => openUnlessFull(tx, `a${n}`))),
    check: async ({ committed }) => {
      expect(await bank.ids()).toBe([...committed.map((n) => `a${n}`).sort(), 'owner'].join())
      expect(committed.length).toBeLessThanOrEqual(2)
    },
  })
  expect(report.faults).toEqual([])
})

test('a connected PrismaService of NestJS joins, even in a transaction of onModuleInit', async () => {
  class PrismaService extends installed.PrismaClient {
    constructor() {
      super({ adapter: new installed.PrismaPg({ connectionString: bank.url() }) })
    }

    onModuleDestroy(): Promise<void> {
      return this.$disconnect()
    }
  }
  const connected = async (): Promise<PrismaService> => {
    const prisma = new PrismaService()
    await prisma.$connect()
    return prisma
  }
  class PrismaModule {}
  Module({ providers: [{ provide: PrismaService, useFactory: connected }], exports: [PrismaService] })(PrismaModule)
  const early = {
    provide: 'early',
    inject: [PrismaService, getVerdictToken()],
    useFactory: (prisma: PrismaService, verdict: Verdict) => ({
      onModuleInit: () => expect(verdict.transaction(() => createAndFail(prisma, 'a'))).rejects.toThrow('declined'),
    }),
  }
  const verdictModule = VerdictModule.forRootAsync({
    imports: [PrismaModule],
    inject: [PrismaService],
    useFactory: (prisma: PrismaService) => ({ name: 'bank', database: prisma }),
  })
  class App {}
  Module({ imports: [PrismaModule, verdictModule], providers: [early] })(App)
  const app = await NestFactory.createApplicationContext(App, { logger: false, abortOnError: false })
  onTestFinished(() => app.close())
  const [prisma, verdict] = [app.get(PrismaService), app.get<Verdict>(getVerdictToken())]
  await expect(verdict.transaction(() => createAndFail(prisma, 'b'))).rejects.toThrow('declined')
  await verdict.transaction(() => prisma.$transaction((tx) => create(tx, 'c')))
  expect(await bank.ids()).toBe('c')
})

test("serve refuses a pool in Prisma's place too", async () => {
  const pool = new installed.Pool({ connectionString: bank.url() })
  onTestFinished(() => pool.end())
  await create(clientOn(installed, pool), 'a')
  const serving = defineParticipant({ name: 'parts', resource: postgres(pool) }).serve()
  await expect(serving).rejects.toThrow('Pass the Prisma client instead of the pool')
})
