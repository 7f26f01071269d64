import { AsyncResource } from 'node:async_hooks'
import { afterCommit, connect, inTransaction } from '@verdict/client'
import { mysql } from '@verdict/mysql'
import { defineParticipant, type Resource } from '@verdict/participant'
import { postgres } from '@verdict/postgres'
import { type Rehearsal, type RehearsalReport, rehearse, startInProcess } from '@verdict/testing'
import { drizzle } from 'drizzle-orm/node-postgres'
import { createPool } from 'mysql2/promise'
import pLimit from 'p-limit-3'
import pg from 'pg'
import { afterAll, describe, expect, test } from 'vitest'
import { isInstalled, startDatabase } from '../../../infra/servers/fixture.ts'
import { collectWarnings } from '../../../infra/test-runner/warnings.ts'

type Query = (text: string) => Promise<unknown>
type Wrapper = (query: Query) => Query
type Open = () => readonly [pool: { query: Query; end(): Promise<void> }, join: () => Resource<object>]

const running = new AsyncDisposableStack()
afterAll(() => running.disposeAsync())
running.use(await startInProcess({ participants: {} }))

const { url } = await startDatabase(running)
const openPg: Open = () => {
  const pool = new pg.Pool({ connectionString: url })
  return [pool, () => postgres(pool)]
}
const drivers = new Map([['pg', openPg]])
if (isInstalled('MariaDB')) {
  const mariaDb = await startDatabase(running, { kind: 'MariaDB' })
  drivers.set('mysql2', () => {
    const pool = createPool(mariaDb.url)
    return [pool, () => mysql(pool, { allowRepeatableRead: true })]
  })
}

const read = 'select free from item'
const take = 'update item set free = free - 1'

function cached(query: Query, cache = new Map<string, unknown>()): Query {
  return async (text) => {
    if (!text.startsWith('select')) return await query(text).finally(() => cache.clear())
    if (!cache.has(text)) cache.set(text, await query(text))
    return cache.get(text)
  }
}

const cachedOutside: Wrapper = (query) => {
  const cache = new Map<string, unknown>()
  return (text) => {
    if (!inTransaction()) return cached(query, cache)(text)
    if (!text.startsWith('select')) afterCommit(() => cache.clear())
    return query(text)
  }
}

const limited: Wrapper = (query) => {
  const limit = pLimit(5)
  return (text) => limit(AsyncResource.bind(() => query(text)))
}

const limitedOutside: Wrapper = (query) => {
  const queued = limited(query)
  return (text) => (inTransaction() ? query(text) : queued(text))
}

interface Program extends Partial<Rehearsal> {
  readonly statements?: readonly string[]
  readonly wrapsAfterStart?: boolean
  readonly checksThroughPool?: boolean
  readonly warns?: boolean
}

async function rehearseOrders(open: Open, wrapper: Wrapper, program: Program = {}): Promise<RehearsalReport> {
  const { statements = [take, read], wrapsAfterStart, checksThroughPool, warns = false, ...options } = program
  using warn = collectWarnings()
  await using service = new AsyncDisposableStack()
  const [pool, join] = service.adopt(open(), ([opened]) => opened.end())
  await pool.query('create table if not exists item as select 100 as free')
  const wrap = (): unknown => Object.assign(pool, { query: wrapper(pool.query.bind(pool)) })
  if (!wrapsAfterStart) wrap()
  service.use(await defineParticipant({ name: 'shop', resource: join() }).serve())
  if (wrapsAfterStart) wrap()
  const verdict = service.use(await connect({ owner: 'shop' }))
  const { query } = pool
  const order = async (): Promise<void> => {
    for (const text of statements) await pool.query(text)
  }
  const report = await rehearse({
    reset: () => pool.query('update item set free = 100'),
    run: () => verdict.transaction(order, { budgetMs: 30_000 }),
    async check({ committed }) {
      if (!checksThroughPool) return
      expect(JSON.stringify(await pool.query(read))).toContain(`{"free":${100 - committed.length}}`)
    },
    settleMs: 0,
    ...options,
  })
  expect(pool.query).toBe(query)
  expect(JSON.stringify(warn.mock.calls).includes('VERDICT_POOL_LIMIT')).toBe(warns)
  return report
}

const cacheFault = { scene: 'abort', remedy: expect.stringContaining('Bypass the cache when inTransaction()') }
const limitFault = { scene: 'overlap', remedy: expect.stringContaining('Bypass the limit when inTransaction()') }

describe.each([...drivers])('above a pool of %s', (_, open) => {
  test.each([{}, { checksThroughPool: true }, { wrapsAfterStart: true }])(
    'a cache that serves an aborted value is found, with %o',
    async (program) => {
      expect((await rehearseOrders(open, cached, program)).faults).toMatchObject([cacheFault])
    },
  )

  test.each([{}, { wrapsAfterStart: true }])('a limit that causes lock timeouts is found, with %o', async (program) => {
    expect((await rehearseOrders(open, limited, { ...program, overlapping: 10 })).faults).toMatchObject([limitFault])
  })

  test('a limit that only the added runs reach causes a warning', async () => {
    expect((await rehearseOrders(open, limited, { warns: true })).faults).toEqual([])
  })

  test('a cache and a limit that transactions bypass pass', async () => {
    const both: Wrapper = (query) => cachedOutside(limitedOutside(query))
    expect((await rehearseOrders(open, both, { checksThroughPool: true })).faults).toEqual([])
  })
})

test('a cache above the pool of Drizzle is found', async () => {
  const open: Open = () => {
    const pool = new pg.Pool({ connectionString: url })
    return [pool, () => postgres(drizzle(pool))]
  }
  expect((await rehearseOrders(open, cached)).faults).toMatchObject([cacheFault])
})

const resetForFour: Rehearsal['reset'] = ({ runs }) => expect(runs.length).toBeLessThanOrEqual(4)

test.each<[string, Wrapper, Program]>([
  ['a cache of values that no transaction writes', cached, { statements: [take, 'select 7', 'select localtime'] }],
  ['a limit that no lock holder has to pass', limited, { statements: [take] }],
  ['a limit that `overlapping` does not reach', limited, { overlapping: 4 }],
  ['a limit with a `reset` that allows only four runs', limitedOutside, { reset: resetForFour }],
])('%s passes', async (_, wrapper, program) => {
  expect((await rehearseOrders(openPg, wrapper, program)).faults).toEqual([])
})

test('a lock timeout that the wrapper has not caused is no finding', async () => {
  const statements = ["set local lock_timeout = '200ms'", take, 'select pg_sleep(0.3)']
  expect((await rehearseOrders(openPg, limitedOutside, { statements })).faults).toEqual([])
})

test('a read that may have an effect is not repeated', async () => {
  const sent: string[] = []
  const recorded: Wrapper = (query) => (text) => {
    if (!inTransaction()) sent.push(text)
    return query(text)
  }
  const statements = [take, 'select txid_current()', `${read} for update`, 'select count(*) from item']
  await rehearseOrders(openPg, recorded, { statements })
  expect(sent.join()).toContain('count(*)')
  expect(sent.join()).not.toMatch(/txid_current|for update/)
})
