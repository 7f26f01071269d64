// Measures the pages that each statement of Verdict reads, in a database with a schema for each tenant.
import type { OpenBranch } from '@verdict/participant'
import pg from 'pg'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { postgres } from '../src/resource.ts'
import { makeNote, payments, TestDatabase } from './test-database.ts'

/** Each tenant has the same tables, triggers and functions. */
const schemaOf = (tenant: number): string => `create schema t${tenant}; set search_path = t${tenant};
  create table entry (id int, cents int default 0); create table audit (id int); create view report as table entry;
  create foreign table archive (id int) server elsewhere;
  create function tax(int) returns int language plpgsql as 'begin return $1 / 5; end';
  create function log_entry(int) returns void language plpgsql as 'begin insert into audit values ($1); end';
  create function book(int) returns void language plpgsql as 'begin insert into entry values ($1, tax($1)); perform log_entry($1); end';
  create function audit() returns trigger language plpgsql as $$ begin perform set_config('app.audited', 'on', true); return null; end $$;
  create constraint trigger audit after insert on entry initially deferred for each row execute function audit();`

const inner = (...statements: string[]): string[] => ['begin', 'set local search_path = t1', ...statements, 'commit']
const insert = 'insert into entry values (1)'
const workloads = [
  inner(insert),
  inner('select book(1)'),
  inner('select tax(1)'),
  inner('select from entry for update'),
  inner('select from report'),
  inner('set constraints all deferred', insert),
  inner('set constraints all immediate', insert),
]

/** These look up every function of a name, and each tenant has one. */
const byName = /\bproname = any\b/
/** These undo SET CONSTRAINTS ALL IMMEDIATE, which has changed the mode of a trigger of each tenant. */
const restoresModes = /^set constraints|from pg_constraint\s+where oid = any/
/** The search that each resource repeats when its result is old. */
const search = /as "isOpen"/

let testDb: TestDatabase
let admin: pg.Client

beforeAll(async () => {
  const settings = {
    shared_preload_libraries: 'pg_stat_statements',
    autovacuum: 'off',
    max_locks_per_transaction: '256',
  }
  testDb = await TestDatabase.make({ settings })
  admin = new pg.Client(testDb.server.url)
  await admin.connect()
  await admin.query(`create extension pg_stat_statements; create publication everything for all tables;
    create foreign data wrapper nothing; create server elsewhere foreign data wrapper nothing`)
})
afterAll(async () => {
  await admin.end()
  await testDb[Symbol.asyncDispose]()
})

async function addTenants(from: number, to: number): Promise<void> {
  const step = 50
  for (let first = from; first <= to; first += step)
    await testDb.sql(Array.from({ length: step }, (_, at) => schemaOf(first + at)).join(''))
  await testDb.sql(
    'vacuum analyze pg_proc, pg_trigger, pg_class, pg_constraint, pg_namespace, pg_foreign_table, pg_rewrite, pg_attrdef',
  )
}

/** The pages that each statement has read in one call, on average. */
async function pagesOf(work: () => Promise<unknown>): Promise<Map<string, number>> {
  await admin.query('select pg_stat_statements_reset()')
  await work()
  const { rows } =
    await admin.query(`select trim(query) as query, (shared_blks_hit + shared_blks_read)::float8 / calls as pages
    from pg_stat_statements where query !~ 'pg_stat_statements|^select (book|tax)'`)
  return new Map(rows.map(({ query, pages }) => [query.replace(/(?<=^set constraints).*/s, ''), pages]))
}

async function measure() {
  await admin.query('drop schema if exists verdict cascade')
  const resource = postgres({ connectionString: testDb.server.url, db: (pool) => pool })
  const end = async (branch: OpenBranch<object>): Promise<void> => {
    if ((await branch.endReadOnly?.())?.kind === 'read-only') return
    const note = makeNote()
    expect(await branch.prepare(note)).toMatchObject({ kind: 'prepared' })
    expect(await resource.finish(note, 'committed')).toBe('done')
  }
  const transactions = async (): Promise<void> => {
    for (const statements of workloads) {
      const branch = await resource.open({ lockTimeoutMs: 30_000 })
      const client = await branch.session.db.connect()
      for (const text of statements) await client.query(text)
      client.release()
      await branch.hasChangedData?.()
      await end(branch)
    }
    const branch = await resource.open({ lockTimeoutMs: 30_000, budgetMs: 60_000, id: makeNote().id })
    const snapshot = branch.snapshot?.()
    await snapshot?.join()
    await snapshot?.close(30_000)
    await snapshot?.pin()
    await snapshot?.reopen()
    await branch.session.sql.query('table t1.report')
    await branch.rollback()
  }
  try {
    const atStart = await pagesOf(async () => {
      await resource.start({ participant: payments })
      await resource.examine?.()
      await transactions() // the first ones search the catalogue, and fill the caches of their sessions
    })
    return { atStart, each: await pagesOf(transactions) }
  } finally {
    await resource.stop()
  }
}

test('no statement grows faster than the catalogue, or scans it in each transaction', {
  timeout: 600_000,
}, async () => {
  await addTenants(1, 100)
  const few = await measure()
  await addTenants(101, 1_000)
  const many = await measure()

  const slackPages = 30 // indexes get deeper
  const tenantPages = 12 * 1_000 // for statements whose averages depend on the plan, or on when the cache expires
  const exceeding = (phase: keyof typeof few, factorOf: (query: string) => number): string[] =>
    [...many[phase]].flatMap(([query, pages]) => {
      const before = few[phase].get(query) ?? few.atStart.get(query) ?? 0
      const isPerTenant = restoresModes.test(query) || search.test(query)
      const limit = isPerTenant ? tenantPages : factorOf(query) * before + slackPages
      return pages > limit ? `${before} and then ${pages} pages: ${query}` : []
    })
  const linear = 12
  expect([...many.atStart.keys()].filter((query) => search.test(query))).toHaveLength(1)
  expect(exceeding('atStart', () => linear)).toEqual([])
  expect(exceeding('each', (query) => (byName.test(query) ? linear : 1.5))).toEqual([])
})
