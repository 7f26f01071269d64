import { EntitySchema, MikroORM } from '@mikro-orm/postgresql'
import { PrismaPg } from '@prisma/adapter-pg'
import pg from 'pg'
import createSql from 'postgres'
import { afterCommit, connect, defineParticipant, outside, type Resource, refuse } from 'verdict'
import { mysql, schemaSql } from 'verdict/mysql'
import { follow, postgres, postgresJs } from 'verdict/postgres'
import { memoryResource, startInProcess } from 'verdict/testing'
import { beforeAll, describe, expect, test } from 'vitest'
import { loadPrisma } from '../surroundings.ts'
import { libraries } from './libraries.ts'
import { type Database, dialects, type Server, startServer } from './servers.ts'

const table = 'create table account (id varchar(40) primary key, cents integer)'
const insert = (id: string): string => `insert into account values ('${id}', 1)`
const soldOut = { reason: { code: 'sold-out' } }

/** Serves `bank`, which opens accounts in the given database, and `stock`, which has two mugs. */
async function startShop(resource: Resource<object>, open: (id: string) => Promise<unknown>) {
  const bank = defineParticipant({
    name: 'bank',
    resource,
    operations: { open: async (id: string) => void (await open(id)) },
  })
  const stock = defineParticipant({
    name: 'stock',
    resource: memoryResource({ mug: 2 }),
    operations: {
      take: (count: number, { table: stocked }) => stocked.add('mug', -count, { min: 0 }),
      refuse: () => {
        throw refuse('sold-out')
      },
    },
  })
  const running = new AsyncDisposableStack()
  const { world } = running.use(await startInProcess())
  running.use(await bank.serve({ world }))
  running.use(await stock.serve({ world }))
  const verdict = running.use(await connect<{ bank: typeof bank; stock: typeof stock }>({ world, owner: 'shop' }))
  return { bank, verdict, [Symbol.asyncDispose]: () => running.disposeAsync() }
}

async function expectAccounts(database: Database, ...ids: string[]): Promise<void> {
  const stored = async () => (await database.query('select id from account order by id')).map(({ id }) => id)
  await expect.poll(stored, { timeout: 30_000 }).toEqual(ids)
}

/** Opens accounts in an operation and in `tx.local`, in one transaction that commits and in one that aborts. */
async function expectAtomic(database: Database, resource: Resource<object>, open: (id: string) => Promise<unknown>) {
  await using shop = await startShop(resource, open)
  const sell = (id: string, isRefused: boolean) => async (isLocal: boolean) =>
    await shop.verdict.transaction(async (tx) => {
      await (isLocal ? tx.local(shop.bank, async () => void (await open(`${id} local`))) : tx.on('bank').open(id))
      await (isRefused ? tx.on('stock').refuse() : tx.on('stock').take(1))
    })
  for (const isLocal of [false, true]) {
    await sell('anna', false)(isLocal)
    await expect(sell('ben', true)(isLocal)).rejects.toMatchObject(soldOut)
  }
  await open('carl')
  await expectAccounts(database, 'anna', 'anna local', 'carl')
}

describe.each(dialects)('on %s', (dialect) => {
  let server: Server
  beforeAll(async () => {
    server = await startServer(dialect)
    return () => server[Symbol.asyncDispose]()
  })

  async function openLibrary(name: string, library: string) {
    const database = await server.create(name, table)
    const db = await libraries[library]?.(dialect, database.url)
    if (db === undefined) throw new Error(`There is no library ${library}.`)
    return { database, db, [Symbol.asyncDispose]: async () => void (await db.close()) }
  }

  test.each(Object.keys(libraries))('a transaction of %s commits or aborts with the others', async (library) => {
    await using opened = await openLibrary(library, library)
    const { database, db } = opened
    await expectAtomic(database, db.resource, (id) => db.transaction((own) => own(insert(id))))
  })

  test('the callback writes through the pool, outside survives an abort, and afterCommit needs a commit', async () => {
    await using opened = await openLibrary('callback', 'driver')
    const { database, db } = opened
    await using shop = await startShop(db.resource, (id) => db.pool(insert(id)))
    const announced: string[] = []
    const sell = (id: string, isRefused: boolean) =>
      shop.verdict.transaction(async (tx) => {
        await db.pool(insert(id))
        await outside(() => db.pool(insert(`tried ${id}`)))
        afterCommit(() => void announced.push(id))
        await (isRefused ? tx.on('stock').refuse() : tx.on('stock').take(1))
      })
    await sell('anna', false)
    await expect(sell('ben', true)).rejects.toMatchObject(soldOut)
    expect(announced).toEqual(['anna'])
    await expectAccounts(database, 'anna', 'tried anna', 'tried ben')
  })

  test('a single writer commits in one phase, unless the transaction has an idempotency key', async () => {
    await using opened = await openLibrary('one_phase', 'driver')
    const { database, db } = opened
    await using shop = await startShop(db.resource, (id) => db.pool(insert(id)))
    const { verdict } = shop
    expect((await verdict.transaction((tx) => tx.on('bank').open('anna'))).receipt.path).toBe('lone')
    const keyed = await verdict.transaction((tx) => tx.on('bank').open('ben'), { id: verdict.newId() })
    expect(keyed.receipt.path).not.toBe('lone')
    await expectAccounts(database, 'anna', 'ben')
  })

  if (dialect === 'MariaDB') {
    test('a service with a URI uses sql, in tables that a migration has created', async () => {
      const migration = schemaSql()
        .split(/;\n/)
        .filter((text) => text.trim() !== '')
      const database = await server.create('migrated', table, ...migration)
      const bank = defineParticipant({
        name: 'bank',
        resource: mysql({ uri: database.url }),
        operations: {
          open: async (id: string, { sql }) => void (await sql.query('insert into account values (?, 1)', [id])),
        },
      })
      await using verdict = await startInProcess({ participants: { bank } })
      await verdict.client.submit([verdict.client.call('bank').open('anna')])
      await expectAccounts(database, 'anna')
    })
    return
  }

  test('MikroORM commits or aborts with the others', async () => {
    const database = await server.create('mikro', table)
    const Account = new EntitySchema<{ id: string; cents: number }>({
      name: 'Account',
      tableName: 'account',
      properties: { id: { type: 'string', primary: true }, cents: { type: 'number' } },
    })
    const orm = await MikroORM.init({ clientUrl: database.url, entities: [Account] })
    await expectAtomic(database, postgres(orm), async (id) => {
      const em = orm.em.fork()
      await em.persist(em.create(Account, { id, cents: 1 })).flush()
    })
    await orm.close()
  })

  test('Prisma follows the transaction', async () => {
    const database = await server.create('prisma', table)
    const pool = new pg.Pool({ connectionString: database.url })
    const { PrismaClient } = await loadPrisma()
    const make = (each: pg.Pool) => new PrismaClient({ adapter: new PrismaPg(each) })
    const resource = postgres({ connectionString: database.url, db: make })
    const prisma = follow(resource, make(pool))
    await expectAtomic(database, resource, async (id) => await prisma.account.create({ data: { id, cents: 1 } }))
    await pool.end()
  })

  test('postgres.js follows the transaction', async () => {
    const database = await server.create('postgres_js', table)
    const resource = postgres({ connectionString: database.url, db: postgresJs(createSql) })
    const sql = follow(resource, createSql(database.url))
    await expectAtomic(database, resource, async (id) => await sql`insert into account values (${id}, 1)`)
    await sql.end()
  })
})
