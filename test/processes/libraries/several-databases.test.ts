import 'reflect-metadata'
import { type DynamicModule, Module } from '@nestjs/common'
import { NestFactory } from '@nestjs/core'
import { startInProcess } from '@verdict/testing'
import pg from 'pg'
import { defineParticipant, type RunningService, startService } from 'verdict'
import { getVerdictToken, VerdictModule } from 'verdict/nestjs'
import { postgres as postgresResource } from 'verdict/postgres'
import { afterAll, expect, onTestFinished, test } from 'vitest'
import { startPostgres } from '../../../infra/servers/postgres.ts'
import { query } from '../../../infra/servers/query.ts'

const stack = new AsyncDisposableStack()
afterAll(() => stack.disposeAsync())
const postgres = stack.use(await startPostgres())
stack.use(await startInProcess())
let databases = 0

/** Creates a database with one account, and returns the options of its service. */
async function createBank() {
  databases += 1
  const name = `bank${databases}`
  await query(postgres, `create database ${name}`)
  const database = new pg.Pool({ connectionString: new URL(name, postgres.url).href })
  onTestFinished(() => database.end())
  await database.query('create table account (cents int check (cents >= 0)); insert into account values (10)')
  return { name, database, settings: { lockTimeoutMs: 20_000 } }
}

type Bank = Awaited<ReturnType<typeof createBank>>

const add = ({ database }: Bank, cents: number) => database.query('update account set cents = cents + $1', [cents])
const balances = (...banks: Bank[]) =>
  Promise.all(banks.map(async ({ database }) => (await database.query('select cents from account')).rows[0].cents))

test('a transaction commits in both databases of its process, or in neither', async () => {
  const [east, west] = [await createBank(), await createBank()]
  await using _west = await startService(west)
  await using verdict = await startService(east)
  const transfer = () => verdict.transaction(() => add(east, 7).then(() => add(west, -7)))
  await transfer()
  await expect(transfer()).rejects.toMatchObject({ reason: { code: 'resource-refused', participant: west.name } })
  expect(await balances(east, west)).toEqual([17, 3])
})

test('the victim of a deadlock between the two databases is retried', async () => {
  const [east, west] = [await createBank(), await createBank()]
  await using _west = await startService(west)
  await using verdict = await startService(east)
  const bothLocked = Promise.withResolvers<void>()
  let attempts = 0
  const transfer = (from: Bank, to: Bank, cents: number) => {
    const work = async () => {
      await add(from, -cents)
      attempts += 1
      if (attempts === 2) bothLocked.resolve()
      await bothLocked.promise
      await add(to, cents)
    }
    return verdict.transaction(work, { retry: 'contention', budgetMs: 30_000 })
  }
  await Promise.all([transfer(east, west, 1), transfer(west, east, 3)])
  expect(await balances(east, west)).toEqual([12, 8])
})

// Nest 10 always identifies modules by a hash.
test.for(['reference', 'deep-hash'] as const)(
  'app.close() keeps all databases until the transactions of all clients have ended, with modules identified by %s',
  async (moduleIdGeneratorAlgorithm) => {
    const banks = [await createBank(), await createBank()]
    class App {}
    const user = { provide: 'user', inject: [getVerdictToken()], useFactory: ({ name }: RunningService) => name }
    Module({ imports: banks.map((bank) => VerdictModule.forRoot(bank)), providers: [user] })(App)
    const options = { logger: false, abortOnError: false, moduleIdGeneratorAlgorithm } as const
    const app = await NestFactory.createApplicationContext(App, options)
    expect(app.get('user')).toBe(banks[0]?.name)
    const clients = app.get<RunningService>(getVerdictToken(), { each: true })
    expect(clients).toHaveLength(2)
    const closed = Promise.withResolvers<void>()
    const work = async () => {
      await closed.promise
      for (const bank of banks) await add(bank, 1)
    }
    const running = clients.map((client) => client.transaction(work, { budgetMs: 30_000 }))
    const closing = app.close()
    const refusalOf = (client: RunningService) => client.transaction(() => undefined).catch((error) => error.code)
    await expect.poll(() => Promise.all(clients.map(refusalOf))).toEqual(['closed', 'closed'])
    closed.resolve()
    await Promise.all([...running, closing])
    expect(await balances(...banks)).toEqual([12, 12])
  },
)

/** Starts a Nest application that runs the work in `onModuleInit`, with the client of the first import. */
async function initialize(imports: DynamicModule[], work: (verdict: RunningService) => Promise<void>): Promise<void> {
  class App {}
  const useFactory = (verdict: RunningService) => ({ onModuleInit: () => work(verdict) })
  Module({ imports, providers: [{ provide: 'seed', inject: [getVerdictToken()], useFactory }] })(App)
  const app = await NestFactory.createApplicationContext(App, { logger: false, abortOnError: false })
  await app.close()
}

test.for<{ name: string }[]>([[], [{ name: 'gateway' }]])(
  'a transaction in onModuleInit covers all databases (%#)',
  async (first) => {
    const [east, west] = [await createBank(), await createBank()]
    const imports = [...first, east, west].map((options) => VerdictModule.forRoot(options))
    await initialize(imports, async (verdict) => {
      const transfer = (cents: number) => verdict.transaction(() => add(west, cents).then(() => add(east, -cents)))
      await expect(transfer(11)).rejects.toThrow()
      await transfer(1)
    })
    expect(await balances(east, west)).toEqual([9, 11])
  },
)

test('a transaction in onModuleInit is refused if the factory of another import fails so early', async () => {
  const [east, west] = [await createBank(), await createBank()]
  let isReady = false
  const useFactory = () => {
    if (!isReady) throw new Error('The database is not ready.')
    return defineParticipant({ name: west.name, resource: postgresResource(west.database) })
  }
  const late = VerdictModule.forRootAsync({ useFactory: () => ({ name: west.name }), participant: { useFactory } })
  await initialize([VerdictModule.forRoot(east), late], async (verdict) => {
    const transfer = (cents: number) => verdict.transaction(() => add(west, cents).then(() => add(east, -cents)))
    await expect(transfer(11)).rejects.toThrow('The database is not ready.')
    isReady = true
    await transfer(1)
  })
  expect(await balances(east, west)).toEqual([9, 11])
})
