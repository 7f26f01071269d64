import { sql as text } from 'drizzle-orm'
import { drizzle } from 'drizzle-orm/node-postgres'
import { drizzle as drizzleOnPostgresJs } from 'drizzle-orm/postgres-js'
import createKnex from 'knex'
import { Kysely, PostgresDialect } from 'kysely'
import pg from 'pg'
import createSql from 'postgres'
import { connect, currentSession, defineParticipant, operation, refuse, type Verdict } from 'verdict'
import {
  type LmdbEntry,
  LmdbLimitError,
  type LmdbListOptions,
  LmdbReadOnlyError,
  type LmdbSession,
  LockDeadlockError,
  LockTimeoutError,
  lmdb,
} from 'verdict/lmdb'
import {
  BranchMisuseError,
  type PostgresLibrary,
  type PostgresOptions,
  type PostgresSession,
  postgres,
  postgresJs,
  type SchemaOptions,
  type SqlResult,
  type Statement,
  schemaSql,
} from 'verdict/postgres'
import { startInProcess } from 'verdict/testing'
import { afterAll, beforeAll, expect, test, vi } from 'vitest'
import { z } from 'zod'
import { startPostgres, temporaryFolder } from '../surroundings.ts'
import { rejection } from './shop.ts'

interface Tables {
  account: { id: string; cents: number }
}

let server: Awaited<ReturnType<typeof startPostgres>>
let verdict: Awaited<ReturnType<typeof startInProcess>>
let client: Verdict
const closing: AsyncDisposable[] = []

async function query(url: string, sql: string): Promise<readonly Record<string, unknown>[]> {
  const session = new pg.Client(url)
  await session.connect()
  try {
    return [await session.query<Record<string, unknown>>(sql)].flat().at(-1)?.rows ?? []
  } finally {
    await session.end()
  }
}

/** A database of a service's own, with one account. */
async function databaseOf(name: string): Promise<string> {
  await query(server.url, `create database ${name}`)
  const url = server.url.replace(/postgres$/, name)
  await query(
    url,
    "create table account (id text primary key, cents integer); insert into account values ('anna', 100)",
  )
  return url
}

beforeAll(async () => {
  server = await startPostgres()
  verdict = await startInProcess()
  client = await connect({ world: verdict.world, owner: 'checkout' })
})
afterAll(async () => {
  await client.close()
  for (const each of closing) await each[Symbol.asyncDispose]()
  await verdict.stop()
  await server.stop()
})

test('a service works with the library that it has, in one transaction with others', async () => {
  const base: PostgresOptions = { capacity: 4, idleSessionMs: 1_000, durability: 'weak' }
  const options = async (name: string) => ({ ...base, connectionString: await databaseOf(name) })
  const onDrizzle: PostgresLibrary<ReturnType<typeof drizzle>> = { db: (pool) => drizzle(pool) }
  const take = "update account set cents = cents - 10 where id = 'anna'"
  const services = [
    defineParticipant({
      name: 'drizzle',
      resource: postgres({ ...(await options('of_drizzle')), ...onDrizzle }),
      operations: { pay: async (_: null, { db }) => (await db.execute(text.raw(take))).rowCount },
    }),
    defineParticipant({
      name: 'kysely',
      resource: postgres({
        ...(await options('of_kysely')),
        db: (pool) => new Kysely<Tables>({ dialect: new PostgresDialect({ pool }) }),
      }),
      operations: {
        pay: async (_: null, { db }) => {
          const charged = db.updateTable('account').set((account) => ({ cents: account('cents', '-', 10) }))
          return Number((await charged.where('id', '=', 'anna').executeTakeFirst()).numUpdatedRows)
        },
      },
    }),
    defineParticipant({
      name: 'knex',
      resource: postgres({
        ...(await options('of_knex')),
        db: (pool) => createKnex({ client: 'pg', version: '18', connectionPool: pool }),
      }),
      operations: { pay: async (_: null, { db }) => await db('account').where({ id: 'anna' }).decrement('cents', 10) },
    }),
    defineParticipant({
      name: 'postgres-js',
      resource: postgres({ ...(await options('of_postgres_js')), db: postgresJs(createSql) }),
      operations: { pay: async (_: null, { db: sql }) => (await sql`${sql.unsafe(take)}`).count },
    }),
    defineParticipant({
      name: 'drizzle-on-js',
      resource: postgres({
        ...(await options('of_both')),
        db: postgresJs(createSql, (sql) => drizzleOnPostgresJs(sql)),
      }),
      operations: { pay: async (_: null, { db }) => (await db.execute(text.raw(take))).count },
    }),
  ] as const
  for (const service of services) closing.push(await service.serve({ world: verdict.world }))
  const { value } = await client.transaction((tx) =>
    Promise.all(services.map(({ name }) => tx.on<(typeof services)[0]>(name as 'drizzle').pay(null))),
  )
  expect(value).toEqual([1, 1, 1, 1, 1])
  for (const name of ['of_drizzle', 'of_kysely', 'of_knex', 'of_postgres_js', 'of_both'])
    expect(await query(server.url.replace(/postgres$/, name), 'select cents from account')).toEqual([{ cents: 90 }])
})

test('a database is named by an address, by its parts, by the pool of the service, or by the variables of libpq', async () => {
  const { hostname: host, port, username: user, password } = new URL(await databaseOf('of_parts'))
  const parts = { host, port: Number(port), user }
  await Promise.all(['of_pool', 'of_variables'].map(databaseOf))
  const pool = new pg.Pool({ ...parts, password, database: 'of_pool', options: '-c search_path=public' })
  vi.stubEnv('PGHOST', host)
  vi.stubEnv('PGPORT', port)
  vi.stubEnv('PGUSER', user)
  vi.stubEnv('PGPASSWORD', password)
  vi.stubEnv('PGDATABASE', 'of_variables')
  const resources = {
    parts: postgres({ ...parts, password: async () => password, database: 'of_parts', ssl: false }),
    pool: postgres({ pool }),
    variables: postgres(),
  }
  const where = operation({
    input: z.null(),
    run: async (_, { sql }: PostgresSession) => (await sql.query('select current_database() as name')).rows,
  })
  for (const [name, resource] of Object.entries(resources)) {
    const service = defineParticipant({ name, resource, operations: { where } })
    closing.push(await service.serve({ world: verdict.world }))
    const { value } = await client.transaction((tx) => tx.on<typeof service>(name).where(null))
    expect(value).toEqual([{ name: `of_${name}` }])
  }
  vi.unstubAllEnvs()
  await pool.end()
})

test('an operation has savepoints and statements with names, and cannot end the transaction', async () => {
  const resource = postgres({ connectionString: await databaseOf('of_sql') })
  const deep = async (): Promise<SqlResult<{ cents: number }>> =>
    await currentSession(resource).sql.query<{ cents: number }>('select cents from account where id = $1', ['anna'])
  const service = defineParticipant({
    name: 'sql',
    resource,
    operations: {
      async work(ending: string, { sql }) {
        const change: Statement = { name: 'change', text: 'update account set cents = $1', values: [7] }
        expect((await sql.query(change)).rowCount).toBe(1)
        await sql.query('savepoint before')
        await sql.query('update account set cents = 0')
        await sql.query('rollback to savepoint before')
        const found = (await deep()).rows
        if (ending === 'refuse') throw refuse('enough')
        const error = ending === '' ? undefined : await rejection(sql.query(ending))
        if (error !== undefined) expect(error).toBeInstanceOf(BranchMisuseError)
        return found
      },
    },
  })
  closing.push(await service.serve({ world: verdict.world }))
  const work = (ending: string) => client.transaction((tx) => tx.on<typeof service>('sql').work(ending))
  expect((await work('')).value).toEqual([{ cents: 7 }])
  expect(await rejection(work('refuse'))).toMatchObject({ reason: { code: 'enough' } })
  expect((await work('commit')).value).toEqual([{ cents: 7 }]) // the statement was refused, and nothing else
})

test('an administrator makes the tables, and the service needs few rights', async () => {
  const url = await databaseOf('of_schema')
  const options: SchemaOptions = { role: 'clerk' }
  await query(url, "create role clerk login password 'secret'; grant select on account to clerk")
  await query(url, schemaSql(options))
  const clerk = url.replace(/\/\/.*@/, '//clerk:secret@')
  const service = defineParticipant({
    name: 'clerk',
    resource: postgres({ connectionString: clerk }),
    operations: { count: async (_: null, { sql }) => (await sql.query('select 1 from account')).rowCount },
  })
  closing.push(await service.serve({ world: verdict.world }))
  expect(await client.transaction((tx) => tx.on<typeof service>('clerk').count(null))).toMatchObject({ value: 1 })
  expect([schemaSql(), schemaSql({ from: 1 }), schemaSql({ from: 2 })].every((sql) => sql.length > 0)).toBe(true)
  expect(() => schemaSql({ from: 99 })).toThrow(RangeError)
})

test('a store of LMDB keeps what it is given, lists it, and says what it does not take', async () => {
  using folder = temporaryFolder()
  const resource = lmdb({ path: `${folder.path}/stock`, durability: 'weak' })
  const value = {
    at: new Date(5),
    tags: new Set(['a']),
    by: new Map([['b', 2n]]),
    bytes: Uint8Array.of(1),
    file: Buffer.from('c'),
  }
  const service = defineParticipant({
    name: 'stock',
    resource,
    operations: {
      keep: (key: string, { store }) => store.put(key, value),
      read: (key: string, { store }) => store.get(key),
      all: (options: LmdbListOptions, { store }) => store.list(options),
      look: {
        input: z.string(),
        readOnly: true,
        run: (key, { store }: LmdbSession) => store.put(key, 1),
      },
    },
  })
  await using _serving = await service.serve({ world: verdict.world })
  const stock = client.call<typeof service>('stock')
  await client.submit([stock.keep('b'), stock.keep('a/2'), stock.keep('a/1')], { wait: 'applied' })
  expect(resource.read('b')).toEqual(value)
  expect(await client.submit([stock.read('b')])).toMatchObject({ values: [value] })
  const { values } = await client.submit([stock.all({ prefix: 'a/', limit: 1 }), stock.all({ after: 'a/1' })])
  const keys = (entries: readonly LmdbEntry[]) => entries.map(({ key }) => key)
  expect(values?.map(keys)).toEqual([['a/1'], ['a/2', 'b']])
  expect(keys(resource.list({ prefix: 'a' }))).toEqual(['a/1', 'a/2'])
  expect(await rejection(client.submit([stock.keep('k'.repeat(2_000))]))).toMatchObject({
    reason: { participant: 'stock' },
  })
  expect(await rejection(client.submit([stock.look('b')]))).toMatchObject({ code: 'transaction-aborted' })
  const codes = [LmdbLimitError, LmdbReadOnlyError, LockTimeoutError, LockDeadlockError].map(({ name }) => name)
  expect(codes).toEqual(['LmdbLimitError', 'LmdbReadOnlyError', 'LockTimeoutError', 'LockDeadlockError'])
})
