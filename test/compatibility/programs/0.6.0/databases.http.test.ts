// Release 0.6.0 exported no new names. It accepted a Prisma client as `database`, and ran the code above a pool.

import { promisify } from 'node:util'
import { PrismaPg } from '@prisma/adapter-pg'
import pg from 'pg'
import { outside, type RunningService, startService } from 'verdict'
import { startInProcess } from 'verdict/testing'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { type Database, type Server, startServer } from '../0.3.0/servers.ts'
import { loadPrisma } from '../surroundings.ts'

const table = 'create table account (id text primary key, cents int not null)'
const running = new AsyncDisposableStack()
let server: Server

beforeAll(async () => {
  server = running.use(await startServer('PostgreSQL'))
  running.use(await startInProcess())
})
afterAll(() => running.disposeAsync())

/** Opens an account with 7 cents in a transaction that aborts, and another in a transaction that commits. */
async function expectAtomic(
  service: RunningService,
  database: Database,
  open: (id: string) => Promise<unknown>,
): Promise<void> {
  const aborting = service.transaction(async () => {
    await open('ann')
    throw new Error('The customer has cancelled.')
  })
  await expect(aborting).rejects.toThrow('The customer has cancelled.')
  await service.transaction(async () => await open('bob'))
  expect(await database.query('select * from account')).toEqual([{ id: 'bob', cents: 7 }])
}

test('a Prisma client joins transactions, and its $transaction becomes a savepoint', async () => {
  await using end = new AsyncDisposableStack()
  const database = await server.create('prisma', table)
  const { PrismaClient } = await loadPrisma()
  const prisma = new PrismaClient({ adapter: new PrismaPg({ connectionString: database.url }) })
  end.defer(() => prisma.$disconnect())
  const service = end.use(await startService({ name: 'prisma', database: prisma, signals: [] }))
  await expectAtomic(service, database, async (id) => {
    const data = { id, cents: 7 }
    await prisma.account.create({ data })
    await expect(prisma.$transaction((tx) => tx.account.create({ data }))).rejects.toMatchObject({ code: 'P2002' })
    const find = async () => await prisma.account.findUnique({ where: { id } })
    expect(await Promise.all([find(), outside(find)])).toEqual([data, null])
  })
})

test('a wrapper that changes a setting in each checkout runs in a transaction', async () => {
  await using end = new AsyncDisposableStack()
  const database = await server.create('wrapped', table)
  const pool = end.adopt(new pg.Pool({ connectionString: database.url }), (each) => each.end())
  Object.assign(pool, {
    async query(text: string, values?: unknown[]) {
      const client = await pool.connect()
      try {
        await client.query("select set_config('app.bonus', '7', false)")
        return await client.query(text, values)
      } finally {
        client.release()
      }
    },
  })
  const service = end.use(await startService({ name: 'wrapped', database: pool, signals: [] }))
  await expectAtomic(service, database, (id) =>
    pool.query("insert into account values ($1, current_setting('app.bonus')::int)", [id]),
  )
})

test('a method that was bound and promisified before the start joins transactions', async () => {
  await using end = new AsyncDisposableStack()
  const database = await server.create('bound', table)
  const pool = end.adopt(new pg.Pool({ connectionString: database.url }), (each) => each.end())
  const bound: (text: string, values: string[], done: (error: Error) => void) => unknown = pool.query.bind(pool)
  const query = promisify(bound)
  const service = end.use(await startService({ name: 'bound', database: pool, signals: [] }))
  await expectAtomic(service, database, (id) => query('insert into account values ($1, 7)', [id]))
})
