import { AsyncLocalStorage } from 'node:async_hooks'
import type { OpenBranch, Resource } from '@verdict/participant'
import * as fc from 'fast-check'
import pg from 'pg'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { until } from '../../../infra/servers/until.ts'
import { type PostgresSession, postgres } from '../src/resource.ts'
import { debit, makeNote, opened, payments, TestDatabase } from './test-database.ts'
import { Wire } from './wire.ts'

let testDb: TestDatabase
beforeAll(async () => {
  testDb = await TestDatabase.make()
  await testDb.start() // creates the journal
  await testDb.sql(
    'create schema acme; create role clerk login; grant postgres to clerk; grant all on schema verdict, public to clerk',
  )
  await testDb.sql('grant all on all tables in schema verdict, public to clerk')
  await testDb.sql(
    "create function remember(tenant text) returns void language plpgsql as $$ begin perform set_config('shop.tenant', tenant, false); end $$",
  )
  await testDb.sql(`create sequence ticket; create table visit (pid int); grant all on sequence ticket to clerk; grant all on visit to clerk;
    select setseed(0.5); create table draw as select random() as first; grant all on draw to clerk;
    create function tenant() returns text immutable language sql as $$ select coalesce(current_setting('app.tenant', true), '') $$;
    create function own_account() returns text language sql as $$ select 'a' || (pg_backend_pid() % 100 + 1)::text $$;
    create function last_drawn() returns bigint language plpgsql as $$ begin return lastval(); exception when others then return null; end $$`)
  await testDb.sql(
    'create function occupy(key int) returns void language plpgsql as $$ begin perform pg_advisory_lock(key); end $$',
  )
})
afterAll(() => testDb[Symbol.asyncDispose]())

const commitNote = () => ({ ...makeNote(), rowAlways: false })

/** Everything that a service can read about a session, except what Verdict sets during a branch. */
const look = `
  select 5::bigint as n, random() = draw.first as seeded, 'now'::timestamptz = now() as now, tenant(), last_drawn(),
    current_user, session_user, coalesce(current_setting('shop.tenant', true), '') as remembered,
    (select jsonb_object_agg(name, setting) from pg_settings
      where name not in ('lock_timeout', 'idle_in_transaction_session_timeout', 'default_transaction_read_only')) as settings,
    (select jsonb_agg(relname) from pg_class where relnamespace = pg_my_temp_schema()) as tables,
    (select jsonb_agg(name) from pg_prepared_statements where from_sql) as plans,
    (select jsonb_agg(name) from pg_cursors where name <> '') as cursors, (select jsonb_agg(channel) from pg_listening_channels() channel) as channels,
    (select count(*) from pg_locks where pid = pg_backend_pid() and locktype = 'advisory') as locks from draw`

/**
 * Statements that leave something in a session, or try to. Some of them fail, and some keep their branch from being
 * prepared.
 */
const statements: readonly string[] = [
  'set search_path to acme, public',
  "select set_config('search_path', 'acme', false)",
  "select remember('acme')",
  'set statement_timeout = 12345',
  "set application_name = 'night job'",
  "set app.service = 'night job'",
  'set session characteristics as transaction isolation level repeatable read',
  'select pg_advisory_lock(pg_backend_pid())',
  'select occupy(pg_backend_pid())',
  'update account set cents = cents where id = own_account() and pg_try_advisory_lock(pg_backend_pid())',
  'update account set cents = length(occupy(1)::text) - 1 where id = own_account()',
  'select 1 / 0 from pg_advisory_lock(pg_backend_pid())',
  'create temporary table basket (what text)',
  'create temp table basket as select 1 as what',
  'declare c cursor with hold for select 1',
  'listen orders',
  'set role clerk',
  'set session authorization clerk',
  'do $$ begin set session authorization clerk; set role postgres; end $$', // in whose role it began
  "select nextval('ticket')",
  'select setseed(0.5)',
  'prepare one as select 1',
]

type Branch = OpenBranch<PostgresSession & { readonly db: pg.Pool }>

/** The ways in which a branch may end. */
const endings: readonly ((branch: Branch, resource: Resource<PostgresSession>) => Promise<unknown>)[] = [
  (branch) => branch.commit(commitNote()),
  async (branch, resource) => {
    const note = makeNote()
    if ((await branch.prepare(note)).kind === 'prepared') await resource.finish(note, 'committed')
  },
  (branch) => branch.rollback(),
  async (branch) => {
    const sleeping = expect(branch.session.sql.query('select pg_sleep(10)')).rejects.toThrow()
    await branch.rollback()
    await sleeping
  },
]

const tenants = new AsyncLocalStorage<string>()

/** The ways in which services set up the connections of their pools. */
const pools: readonly (readonly [what: string, user: string, hook: (pool: pg.Pool) => unknown])[] = [
  ['a superuser', 'postgres', () => undefined],
  ['a clerk', 'clerk', () => undefined],
  [
    'a hook for each connection',
    'postgres',
    (pool) => {
      const setUp = "set time zone 'Asia/Tokyo'; create temp table if not exists known (what text); listen news"
      pool.on('connect', (client) => void client.query(setUp))
    },
  ],
  [
    'a hook for each client',
    'clerk',
    (pool) => {
      const setTenant = "select set_config('app.tenant', $1, false)"
      pool.on('acquire', (client) => void client.query(setTenant, [tenants.getStore()]))
    },
  ],
]

describe('each branch finds the state of a new connection of its pool, whatever earlier branches did, and however they ended', () => {
  // Each pool combines the statements with other endings, so that together they cover all pairs.
  test.each(pools.map((pool, offset) => [...pool, offset] as const))('with %s', async (_, user, hook, offset) => {
    const connectionString = testDb.server.url.replace('postgres@', `${user}@`)
    const types: pg.CustomTypesConfig = {
      getTypeParser: (type, format) => (type === 20 ? Number : pg.types.getTypeParser(type, format)),
    }
    const pool = new pg.Pool({ connectionString, types, application_name: 'orders', maxUses: 1 })
    hook(pool)
    const resource = postgres({ pool, capacity: 2, db: (own) => own })
    await resource.start({ participant: payments })
    const orders = fc.shuffledSubarray([...statements.keys()], { minLength: statements.length })
    const [order = []] = await fc.sample(orders, { numRuns: 1 })
    const found = async (pool: pg.Pool): Promise<unknown[]> => (await pool.query(look)).rows
    const sessions = new Set<unknown>()
    const work = async (): Promise<void> => {
      const expected = await found(pool)
      for (let next = order.pop(); next !== undefined; next = order.pop()) {
        const branch = await resource.open({ lockTimeoutMs: 300 })
        expect(await found(branch.session.db)).toEqual(expected)
        const { rows } = await branch.session.sql.query('insert into visit values (pg_backend_pid()) returning pid')
        sessions.add(rows[0]?.['pid'])
        await branch.session.sql.query(statements[next] ?? '').catch(() => undefined)
        await endings[(next + offset) % endings.length]?.(branch, resource)
      }
      // The last statements need a following branch too.
      const last = await resource.open({ lockTimeoutMs: 300 })
      expect(await found(last.session.db)).toEqual(expected)
      await last.rollback()
    }
    try {
      await Promise.all(['anna', 'ben'].map((tenant) => tenants.run(tenant, work)))
      // A new session for each branch would pass the comparison without any reset.
      expect(sessions.size).toBeLessThan(0.75 * statements.length)
    } finally {
      await resource.stop()
      await pool.end()
    }
  })
})

test('a statement whose text is a getter is found by its name, as those of template libraries', async () => {
  class Template {
    readonly name = 'cents'
    readonly values = ['a5']
    get text(): string {
      return 'select cents from account where id = $1'
    }
  }
  const branch = await opened(await testDb.start())
  expect((await branch.session.sql.query(new Template())).rows).toEqual([{ cents: 100 }])
  await branch.rollback()
})

test('rows that the client would have to send are refused at once, and the branch goes on', async () => {
  const branch = await opened(await testDb.start())
  await expect(branch.session.sql.query('copy account from stdin')).rejects.toThrow(/unnest/)
  await debit(branch, 'a6')
  expect(await branch.commit(commitNote())).toEqual({ kind: 'committed' })
})

test.each([
  undefined,
  'set default_transaction_read_only = off',
  'set session characteristics as transaction read write',
])('no statement commits by itself when its BEGIN fails, after %s', async (earlier) => {
  await using wire = await Wire.to(testDb.server.port)
  const resource = await testDb.start({ connectionString: wire.url, capacity: 1 })
  if (earlier !== undefined) {
    const branch = await opened(resource)
    await branch.session.sql.query(earlier)
    await debit(branch, 'a3')
    expect(await branch.commit(commitNote())).toEqual({ kind: 'committed' })
  }
  wire.spoil('begin isolation')
  const branch = await opened(resource)
  await expect(debit(branch, 'a4')).rejects.toThrow(/read-only/)
  await branch.rollback()
  expect(await testDb.cents('a4')).toBe(100)
})

test('no statement commits by itself when its BEGIN fails behind a reset that fails, too', async () => {
  await using wire = await Wire.to(testDb.server.port)
  const resource = await testDb.start({ connectionString: wire.url, capacity: 1 })
  const earlier = await opened(resource)
  const { rows } = await earlier.session.sql.query<{ pid: number }>('select pg_backend_pid() as pid')
  await earlier.session.sql.query('set default_transaction_read_only = off')
  await debit(earlier, 'a7')
  // The reset takes so long that the next branch sends its statements behind it.
  wire.spoil('close all; set session authorization default;', 'select pg_sleep(0.3); select 1 / 0;')
  expect(await earlier.commit(commitNote())).toEqual({ kind: 'committed' })
  wire.spoil('begin isolation')
  const branch = await opened(resource)
  await expect(debit(branch, 'a8')).rejects.toThrow()
  await branch.rollback()
  const session = `select from pg_stat_activity where pid = ${rows[0]?.pid}`
  await until(async () => (await testDb.sql(session)).length === 0, 25_000) // an idle session would end after 30 s
  expect(await testDb.cents('a8')).toBe(100)
})

test('a setting costs no round trip in its branch or the next one', async () => {
  await using wire = await Wire.to(testDb.server.port)
  const resource = await testDb.start({ connectionString: wire.url, capacity: 1 })
  const run = async (): Promise<void> => {
    const branch = await opened(resource)
    await branch.session.sql.query('set search_path to acme, public')
    await debit(branch, 'a2')
    expect(await branch.commit(commitNote())).toEqual({ kind: 'committed' })
  }
  await run()
  const before = wire.turns
  await run()
  expect(wire.turns - before).toBe(3)
})

test('a session that the server ends right after its start gets no branch', async () => {
  await using wire = await Wire.to(testDb.server.port)
  const resource = await testDb.start({ connectionString: wire.url })
  const first = await opened(resource) // only further sessions check the server's limits
  wire.endWithAnswerTo('max_connections')
  await expect(opened(resource)).rejects.toThrow('ended')
  await first.rollback()
  const branch = await opened(resource)
  expect(await debit(branch, 'a90')).toBe(1)
  await branch.rollback()
})

test('a named statement whose values could not be sent runs in the next branch', async () => {
  const resource = await testDb.start({ capacity: 1 })
  const statement = { name: 'find', text: 'select cents from account where id = $1' }
  const knot: { self?: object } = {}
  knot.self = knot
  const branch = await opened(resource)
  await expect(branch.session.sql.query(statement, [knot])).rejects.toThrow('circular')
  await branch.rollback()
  const next = await opened(resource)
  expect((await next.session.sql.query(statement, ['a91'])).rows).toEqual([{ cents: 100 }])
  await next.rollback()
})

test.each([
  ['was removed by a function', "do $$ begin execute 'deallocate all'; end $$"],
  ['has other columns since a migration', 'alter table account add column note text'],
])('a named statement that %s fails in one branch, and in no later one', async (_, change) => {
  const resource = await testDb.start({ capacity: 1 })
  const find = async (): Promise<number | null> => {
    const branch = await opened(resource)
    try {
      return (await branch.session.sql.query({ name: 'all', text: 'select * from account' })).rowCount
    } finally {
      await branch.rollback()
    }
  }
  expect(await find()).toBe(100)
  const branch = await opened(resource)
  await branch.session.sql.query(change)
  await branch.commit(commitNote())
  await find().catch(() => undefined)
  expect(await find()).toBe(100)
  await testDb.sql('alter table account drop column if exists note')
})
