import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { connect, outside, type Verdict } from '@verdict/client'
import { currentSession, defineParticipant } from '@verdict/participant'
import { follow, type PostgresSession, postgres, postgresJs } from '@verdict/postgres'
import { type InProcess, startInProcess } from '@verdict/testing'
import pg from 'pg'
import createSql, { type Sql } from 'postgres'
import { afterAll, beforeAll, beforeEach, describe, expect, test } from 'vitest'
import { z } from 'zod'
import { TestDatabase } from '../../../packages/postgres/test/test-database.ts'
import { collectEscapes } from './rehearsal-checks.ts'
import { oldShop, type Shop, shops, tables } from './shops.ts'

let testDb: TestDatabase
let verdict: InProcess
let client: Verdict
beforeAll(async () => {
  testDb = await TestDatabase.make()
  await testDb.sql(tables)
  verdict = await startInProcess()
  client = await connect({ world: verdict.world, owner: 'test' })
  process.env['DATABASE_URL'] = testDb.server.url
})
afterAll(async () => {
  delete process.env['DATABASE_URL']
  await client.close()
  await verdict.stop()
  await testDb[Symbol.asyncDispose]()
})
beforeEach(() => testDb.sql('update account set cents = 100'))

/** Runs one operation in a separate one-shot transaction. */
async function once<Db>(name: string, db: (pool: pg.Pool) => Db, run: (db: Db) => unknown): Promise<unknown> {
  const resource = postgres({ connectionString: testDb.server.url, db })
  const operations = { work: { input: z.unknown(), run: async (_: unknown, session: { db: Db }) => run(session.db) } }
  const till = defineParticipant({ name, resource, operations })
  await using _serving = await till.serve({ world: verdict.world })
  return (await client.submit([client.call<typeof till>(name).work(null)])).values
}

test('branches go where the pool of the service goes, with its password and its settings', async () => {
  const { hostname: host, port } = new URL(testDb.server.url)
  await testDb.sql("create role clerk login password 'p@ss/word'")
  await testDb.sql('create database pooled owner clerk')
  const account = { host, port: Number(port), user: 'clerk', password: 'p@ss/word', database: 'pooled' }
  const pool = new pg.Pool({ ...account, options: '-c search_path=shop' })
  const where = async (_: unknown, { sql }: PostgresSession) =>
    (await sql.query("select current_user as who, current_setting('search_path') as path")).rows
  const till = defineParticipant({ name: 'pooled', resource: postgres({ pool }), operations: { where } })
  await using _serving = await till.serve({ world: verdict.world })
  const { values } = await client.submit([client.call<typeof till>('pooled').where(null)])
  expect(values).toEqual([[{ who: 'clerk', path: 'shop' }]])
  expect(pool.totalCount).toBe(0)
})

const guide = (name: string): string =>
  readFileSync(join(import.meta.dirname, `../../../docs/guides/${name}.md`), 'utf8')
const sectionOf = (library: string): string | undefined =>
  guide('libraries')
    .split('\n## ')
    .find((section) => section.toLowerCase().startsWith(`${library}\n`))
const programOf = (name: string): string => readFileSync(join(import.meta.dirname, `programs/${name}.ts`), 'utf8')

test.each(Object.keys(shops).filter((name) => !name.includes(' on ')))(
  'the program with the resource that the page shows for %s charges an account',
  async (name) => {
    const [, joined, followed] =
      /resource: postgres\((\w+)\),$|^(const database = [\s\S]*?)\n\n/m.exec(programOf(name)) ?? []
    const page = name === 'prisma' ? 'parts' : name // its program uses follow
    if (joined === undefined) expect(guide(page)).toContain(followed?.replaceAll(/^const/gm, 'export const'))
    else expect(sectionOf(name)).toContain(`database: ${joined} }`)
    const { payments } = (await import(`./programs/${name}.ts`)) as typeof import('./programs/drizzle.ts')
    await using _serving = await payments.serve({ world: verdict.world })
    const charge = (cents: number) =>
      client.transaction((tx) => tx.on<typeof payments>('payments').charge({ id: 'a1', cents }))
    expect((await charge(60)).value).toEqual({ id: 'a1', cents: 40 })
    await expect(charge(60)).rejects.toMatchObject({ reason: { code: 'insufficient-funds' } })
    expect(await testDb.cents('a1')).toBe(40)
  },
)

describe.each(Object.entries(shops))('%s', (name, db) => {
  test.each<[string, (shop: Shop) => unknown]>([
    ['its only one', (shop) => void shop.take('a1')],
    ['one after another', async (shop) => void ((await shop.take('a2')) && shop.take('a1'))],
    ['one beside another', (shop) => void [shop.entries(), shop.take('a1')]],
  ])('commits a statement that its operation did not await: %s', async (_, run) => {
    await once(name.replaceAll(' ', '-'), db, run)
    expect(await testDb.cents('a1')).toBe(99)
  })

  test('aborts if a statement that its operation did not await fails', async () => {
    const careless = async (shop: Shop): Promise<void> => {
      await shop.take('a1')
      shop.add('a2').catch(() => undefined)
    }
    await expect(once(name.replaceAll(' ', '-'), db, careless)).rejects.toThrow('A constraint was violated')
    expect(await testDb.cents('a1')).toBe(100)
  })

  test('is refused if it writes through the old pool inside an operation', async () => {
    const { shop: old, end } = oldShop(name, testDb.server.url)
    await old.take('a2') // outside of any
    const participant = name.replaceAll(' ', '-')
    const error = await once(participant, db, async (shop) => {
      await shop.take('a1')
      await old.inside((inner) => inner.add(`${name} ${Math.random()}`, 4321)).catch(() => undefined)
    }).catch(String)
    await end()
    expect(error).toMatch(new RegExp(`${participant}.work sent «insert into .*"account" \\(`, 'i'))
    expect(error).not.toContain('4321')
    expect(await testDb.cents('a1')).toBe(100)
  })
})

test.each(['drizzle', 'prisma', 'postgres-js'] as const)(
  'a write on the old client of %s is refused in the transaction callback, too',
  async (name) => {
    const { shop: old, end } = oldShop(name, testDb.server.url)
    const resource = postgres({ connectionString: testDb.server.url, db: shops[name] })
    await using _serving = await defineParticipant({ name: 'caller', resource }).serve({ world: verdict.world })
    const failing = client.transaction(async () => {
      await old.entries()
      await outside(() => old.take('a1'))
      await old.add(`${name} function`).catch(() => undefined)
    })
    await expect(failing).rejects.toThrow(/The transaction callback sent «insert .*follow\(/is)
    await end()
    expect(await testDb.cents(`${name} function`)).toBe(name === 'postgres-js' ? 1 : undefined)
  },
)

test('postgres.js commits a statement that still waits for its client to resolve the user', async () => {
  const user = () => new Promise<string>((resolve) => setTimeout(() => resolve('shop'), 50))
  const db = postgresJs((branch) => createSql({ ...branch, user }))
  const run = (sql: Sql) => void sql`update account set cents = 7 where id = 'a1'`.execute()
  await once('till', db, run)
  expect(await testDb.cents('a1')).toBe(7)
})

test('rehearse reports an operation that takes db and sends nothing, because an await may be missing', async () => {
  const reports = await collectEscapes('sent no statement')
  await once('forgetful', shops.drizzle, () => undefined)
  for (const [name, db] of Object.entries(shops)) {
    await once(`busy-${name.replaceAll(' ', '-')}`, db, (shop) => shop.take('a1'))
  }
  expect(reports).toEqual([
    expect.stringMatching(/^forgetful\.work accessed db but sent no statement\. Check for a missing await/),
  ])
})

test("rehearse names each line that takes Prisma's client from follow and sends nothing", async () => {
  const reports = await collectEscapes('sent no statement')
  const database = postgres({ connectionString: testDb.server.url, db: shops.prisma })
  const { shop, end } = oldShop('prisma', testDb.server.url)
  const prisma = follow(database, shop)
  const caller = defineParticipant({ name: 'caller', resource: database })
  await using _serving = await caller.serve({ world: verdict.world })
  for (const _ of ['first', 'second']) {
    await client.transaction((tx) => tx.local(caller, () => void prisma.add))
    await client.transaction((tx) => tx.local(caller, () => void prisma.take))
  }
  await end()
  expect([...new Set(reports)]).toEqual([expect.stringMatching(line), expect.stringMatching(line)])
})

const line =
  /^caller\.\(local\) accessed db but sent no statement.* It was accessed at .*operations\.test\.ts\S*:\d+:\d+\)?\.$/

test('code that is deeply nested in an operation finds its session', async () => {
  const database = postgres({ connectionString: testDb.server.url, db: shops.drizzle })
  const other = postgres({ connectionString: testDb.server.url })
  const deep = async (id: string): Promise<unknown> => currentSession(database).db.take(id)
  let late: Promise<unknown> = Promise.resolve()
  const input = z.string()
  // Stands in front of its resource, as the crash kit does.
  const inFront = new Proxy(database, {
    get(_, name) {
      const own: unknown = Reflect.get(database, name, database)
      return typeof own === 'function' ? own.bind(database) : own
    },
  })
  const till = defineParticipant({
    name: 'till',
    resource: inFront,
    operations: {
      take: { input, run: (id) => new Promise((resolve) => setTimeout(() => resolve(deep(id)), 1)) },
      confuse: { input, run: async () => currentSession(other).sql.query('select 1') },
      leave: {
        input,
        run: () => {
          late = new Promise((resolve) => setTimeout(resolve, 20)).then(() => deep('a1'))
          late.catch(() => undefined)
        },
      },
    },
  })
  await using _serving = await till.serve({ world: verdict.world })
  const call = async (name: 'take' | 'confuse' | 'leave') =>
    (await client.transaction((tx) => tx.on<typeof till>('till')[name]('a1'))).value
  expect(await call('take')).toEqual([{ id: 'a1', cents: 99 }])
  await expect(call('confuse')).rejects.toThrow(/a resource that till\.confuse does not use/)
  await call('leave')
  await expect(late).rejects.toThrow(/after till\.leave had returned/)
  await expect(deep('a1')).rejects.toMatchObject({ code: 'no-session', message: /outside of any operation/ })
})
