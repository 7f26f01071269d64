// A called route must not see more rows than it sees in a request without a transaction.
import { startInProcess } from '@verdict/testing'
import pg from 'pg'
import { afterAll, beforeEach, describe, expect, test } from 'vitest'
import { TestDatabase } from '../../../packages/postgres/test/test-database.ts'
import { startCalledRoute } from './called-route.ts'

const running = new AsyncDisposableStack()
afterAll(() => running.disposeAsync())
const testDb = running.use(await TestDatabase.make())
await testDb.sql(`
  create function tenant() returns text stable language sql as $$ select coalesce(current_setting('app.tenant', true), '') $$;
  create function enter(name text) returns void language sql as $$ select set_config('app.tenant', name, true) $$;
  create function pass(name text) returns void language plpgsql as $$ begin perform enter(name); end $$;
  create function enter_any(name text) returns void language sql as $$ select set_config('app.' || name, 'ann', true) $$;
  create function commented() returns void language plpgsql as $$ begin /* for the policy */ set local app.tenant = 'ann'; end $$;
  create function with_clause() returns void language sql set app.tenant = '' as $$ select enter('ann') $$;
  create function tidy() returns void language sql as $$ select enter('ann'); select enter('') $$;
  create function tuned() returns void language plpgsql as $$ begin set local lock_timeout = '2s'; set local work_mem = '8MB'; set local join_collapse_limit = 1; end $$`)
const pool = running.adopt(new pg.Pool({ connectionString: testDb.server.url }), (each) => each.end())
running.use(await startInProcess())
let ofAround: string | undefined
const { service, plainly, inTransaction } = await startCalledRoute(running, {
  database: pool,
  async around(_: unknown, run: () => Promise<unknown>) {
    if (ofAround !== undefined) await pool.query('select enter($1)', [ofAround])
    return await run()
  },
})

beforeEach(async () => {
  ofAround = undefined
  await pool.query('update account set cents = 100')
})

const debit = () => pool.query("update account set cents = cents - 1 where id = 'a1'")
const tenant = async (): Promise<string> => (await pool.query('select tenant()')).rows[0].tenant

const settings = [
  "select enter('ann')",
  "select pass('ann')",
  'select commented()',
  "with flag as (select set_config('app.tenant', 'ann', true)) select from flag, account",
  "select set_config('app.tenant', 'ann', true)",
  "set local app.tenant = 'ann'",
]

test.each([...settings, "select enter_any('tenant')"])('a setting that would linger is refused: %s', async (text) => {
  const seen: string[] = []
  const route = async () => {
    await debit()
    await pool.query(text).catch(() => undefined)
    seen.push(await tenant())
  }
  await expect(inTransaction(route)).rejects.toThrow('in verdict.join or in an inner transaction')
  expect(await testDb.cents('a1')).toBe(100)
  expect(seen).not.toContain('ann')
})

test.each(['select with_clause()', 'select tidy()', 'select tuned()', 'set local statement_timeout = 9000'])(
  'a setting that has ended or changes no result commits: %s',
  async (text) => {
    expect(await inTransaction(() => pool.query(text).then(debit).then(tenant))).toBe('')
    expect(await testDb.cents('a1')).toBe(99)
  },
)

describe.each(settings)('%s', (text) => {
  test('ends with its verdict.join, as without a transaction', async () => {
    const nested = () => service.join(() => pool.query(text))
    const route = async () => [await service.join(() => nested().then(tenant)), await tenant()]
    for (const run of [plainly, inTransaction]) expect(await run(route)).toEqual(['ann', ''])
  })

  test('ends with its inner transaction', async () => {
    const route = async () => {
      const client = await pool.connect()
      for (const one of ['begin', text]) await client.query(one)
      const inside = (await client.query('select tenant()')).rows[0].tenant
      await client.query('commit').finally(() => client.release())
      return [inside, await tenant()]
    }
    expect(await inTransaction(route)).toEqual(['ann', ''])
  })
})

test('a statement beside a verdict.join with a setting is refused', async () => {
  const [isSet, hasRead] = [Promise.withResolvers<unknown>(), Promise.withResolvers<unknown>()]
  const joining = () =>
    service.join(() =>
      pool
        .query("select enter('ann')")
        .then(isSet.resolve)
        .then(() => hasRead.promise),
    )
  const route = () => Promise.all([joining(), isSet.promise.then(tenant).then(hasRead.resolve, hasRead.resolve)])
  await expect(inTransaction(route)).rejects.toThrow('Await that verdict.join')
})

test('a failed statement in a verdict.join with a setting is the reason of the abort', async () => {
  const route = () => service.join(() => pool.query("select enter('ann')").then(() => pool.query('select 1 / 0')))
  await expect(inTransaction(route)).rejects.toThrow('division by zero')
})

test('the hook around may choose the tenant of the whole route', async () => {
  ofAround = 'bob'
  const route = async () => [await service.join(() => pool.query("select enter('ann')").then(tenant)), await tenant()]
  expect(await inTransaction(route)).toEqual(['ann', 'bob'])
})
