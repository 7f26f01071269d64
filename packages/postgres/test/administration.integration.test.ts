// Verdict beside the tools of a database's administrator: statistics, migrations and logical replication.
import { createHash } from 'node:crypto'
import type { DeferredCallStore, NewCall, OpenCall, Resource } from '@verdict/participant'
import { encodePayload } from '@verdict/protocol'
import { callKey } from '@verdict/protocol/internal'
import pg from 'pg'
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest'
import { until } from '../../../infra/servers/until.ts'
import { collectWarnings } from '../../../infra/test-runner/warnings.ts'
import { schemaSql } from '../src/journal/schema.ts'
import type { PostgresSession } from '../src/resource.ts'
import { examineServer } from '../src/server/server-condition.ts'
import type { Query } from '../src/server/server-settings.ts'
import { debit, makeNote, opened, TestDatabase } from './test-database.ts'

let testDb: TestDatabase
let resource: Resource<PostgresSession>
let calls: DeferredCallStore

beforeAll(async () => {
  const settings = {
    shared_preload_libraries: 'pg_stat_statements',
    wal_level: 'logical',
    wal_retrieve_retry_interval: '100ms',
  }
  testDb = await TestDatabase.make({ settings })
  await testDb.sql('create extension pg_stat_statements')
  const started = await testDb.startWithFacts()
  resource = started.resource
  calls = started.facts.calls ?? expect.unreachable()
})
afterAll(() => testDb[Symbol.asyncDispose]())

function newCall(): NewCall {
  return { key: callKey(makeNote().id, 1), operation: 'confirm', input: encodePayload(7, 'an input') }
}

async function openJob({ key }: NewCall, limits = { lockTimeoutMs: 60_000, budgetMs: 120_000 }): Promise<OpenCall> {
  const first = { key, tries: 1, forgiven: 0, isCounted: false }
  return (await calls.open(first, { ...limits, id: makeNote().id })) ?? expect.unreachable()
}

async function runningJob(call: NewCall = newCall()): Promise<OpenCall> {
  await (await opened(resource)).commit({ ...makeNote(), calls: [call], rowAlways: false })
  const job = await openJob(call)
  onTestFinished(() => job.rollback())
  return job
}

function readAccount({ session }: OpenCall): Promise<unknown> {
  return (session as PostgresSession).sql.query('select * from account where id = $1', ['a1'])
}

test('branches with idempotency keys and deferred calls share their entries in pg_stat_statements', async () => {
  async function order(n: number): Promise<void> {
    const [note, call, hash] = [makeNote(), newCall(), createHash('sha256').update(String(n)).digest('hex')]
    const limits = { lockTimeoutMs: 1_200 + n, budgetMs: 9_999 - 7 * n }
    const branch = await resource.open({ ...limits, id: note.id })
    await branch.claimKey?.(hash)
    await debit(branch, 'a2')
    const idempotencyKey = { hash, fingerprint: hash, value: call.input, keepMs: 60_000 + n }
    expect(await branch.prepare({ ...note, calls: [call], idempotencyKey })).toEqual({ kind: 'prepared' })
    await resource.finish(note, 'committed')
    expect(await (await openJob(call, limits)).commit([newCall()])).toEqual({ kind: 'committed' })
  }
  // Before PostgreSQL 17, each name of a prepared transaction has its own entries.
  const entries = async (): Promise<number> =>
    (await testDb.sql("select from pg_stat_statements where query !~ '^(prepare transaction|commit prepared)'")).length
  await order(0)
  const before = await entries()
  for (let n = 1; n <= 30; n += 1) await order(n)
  expect((await entries()) - before).toBeLessThan(15)
})

test('an index is built concurrently beside a deferred call, before and after its first query', async () => {
  const impatient = `${testDb.server.url}?lock_timeout=10000`
  const job = await runningJob()
  await testDb.sql('reindex table concurrently account', impatient)
  await readAccount(job)
  await testDb.sql('create index concurrently on account (cents)', impatient)
  expect(await job.commit([])).toEqual({ kind: 'committed' })
})

test('a lock timeout behind a migration names the deferred call for which the migration waits', async () => {
  const call = newCall()
  const job = await runningJob(call)
  await readAccount(job)
  const migrating = testDb.sql('alter table account add column note text')
  // Wait until the migration is blocked.
  await until(async () => (await testDb.sql('select from pg_locks where not granted')).length > 0)
  const branch = await resource.open({ lockTimeoutMs: 1_000 })
  const reason = resource.explain?.(await debit(branch, 'a3').catch((error: unknown) => error))
  await Promise.all([branch.rollback(), job.rollback(), migrating])
  expect(reason).toMatchObject({ code: 'lock-timeout', retryable: true })
  expect(reason?.message).toContain(`account is held by the deferred call payments.confirm (${call.key})`)
  expect(reason?.heldBy?.[0]).not.toHaveProperty('transaction')
})

test('a migration with lock_timeout lets branches pass a slow deferred call, and succeeds after it', async () => {
  const migration = "begin; set local lock_timeout = '500ms'; alter table account add column remark text; commit"
  const job = await runningJob()
  await readAccount(job)
  let failure: unknown
  void testDb.sql(migration).catch((error: unknown) => {
    failure = error
  })
  // Run branches until the migration gives up.
  await until(async () => {
    const branch = await resource.open({ lockTimeoutMs: 3_000 })
    await debit(branch, 'a4')
    await branch.rollback()
    return failure !== undefined
  })
  expect(failure).toMatchObject({ code: '55P03' })
  await job.commit([])
  await testDb.sql(migration)
})

test('the doctor and the first start report a publication of all tables, and their advice repairs the subscriber', async () => {
  async function createDatabase(name: string): Promise<string> {
    const url = new URL(`/${name}`, testDb.server.url).href
    await testDb.sql(`create database ${name}`)
    await testDb.sql('create table entry (id int primary key)', url)
    return url
  }
  const [shop, reports] = [await createDatabase('shop'), await createDatabase('reports')]
  const pool = new pg.Pool({ connectionString: shop })
  onTestFinished(() => pool.end())
  const query: Query = async (text, values = []) => (await pool.query(text, [...values])).rows
  const findings = async (): Promise<string> => JSON.stringify((await examineServer(query)).findings)
  expect(await findings()).not.toContain('publication')
  await query('create publication everything for all tables')
  await query("select pg_create_logical_replication_slot('reports', 'pgoutput')")
  await testDb.sql(
    `create subscription reports connection '${shop}' publication everything with (create_slot = false, copy_data = false)`,
    reports,
  )
  const advice = /everything.*subscriber that lacks the tables, run the SQL that `verdict postgres schema` prints/
  expect(await findings()).toMatch(advice)

  using warn = collectWarnings()
  const branch = await opened(await testDb.start({ connectionString: shop }))
  expect(warn).toHaveBeenCalledWith(expect.stringMatching(advice), { code: 'VERDICT_TABLE_PUBLISHED' })
  expect(await findings()).not.toContain('publication')
  await branch.session.sql.query('insert into entry values (1)')
  await branch.commit({ ...makeNote(), rowAlways: true })

  const hasRow = async (table: string): Promise<boolean> =>
    (await testDb.sql(`select from ${table}`, reports)).length > 0
  await testDb.sql(schemaSql(), reports)
  await until(() => hasRow('entry')) // the subscriber catches up
  await testDb.sql('alter subscription reports refresh publication', reports)
  // Wait until all tables are copied.
  await until(async () => !(await hasRow("pg_subscription_rel where srsubstate not in ('s', 'r')")))
  expect(await hasRow('verdict.branch')).toBe(true)
})

test('a role that may not read the publications starts for the first time', async () => {
  await testDb.sql('create role clerk login')
  await testDb.sql('create database hardened owner clerk')
  const url = new URL('/hardened', testDb.server.url)
  await testDb.sql('revoke select on pg_publication, pg_publication_tables from public', url.href)
  url.username = 'clerk'
  const branch = await opened(await testDb.start({ connectionString: url.href }))
  expect(await branch.commit({ ...makeNote(), rowAlways: true })).toMatchObject({ kind: 'committed' })
})
