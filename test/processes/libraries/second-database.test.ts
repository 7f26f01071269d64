import { startInProcess } from '@verdict/testing'
import { createConnection, createPool } from 'mysql2/promise'
import pg from 'pg'
import createSql from 'postgres'
import { outside, startService } from 'verdict'
import { postgres } from 'verdict/postgres'
import { afterAll, afterEach, beforeEach, describe, expect, test, vi } from 'vitest'
import { mariaDbPrograms } from '../../../infra/servers/mysql.ts'
import { startMysqlDatabase } from '../../../infra/servers/mysql-database.ts'
import { TestDatabase } from '../../../packages/postgres/test/test-database.ts'

const running = new AsyncDisposableStack()
afterAll(() => running.disposeAsync())
const closed = <Pool extends { end(): Promise<void> }>(pool: Pool): Pool => running.adopt(pool, () => pool.end())
const testDb = running.use(await TestDatabase.make())
await testDb.sql('create database tools')
const [ownUrl, toolsUrl] = [testDb.server.url, new URL('tools', testDb.server.url).href]
const pool = closed(new pg.Pool({ connectionString: ownUrl }))
const tools = closed(new pg.Pool({ connectionString: toolsUrl }))
await tools.query(`create table log (line text); create schema graphile_worker;
  create function graphile_worker.add_job(name text) returns void language sql as $$ insert into log values (name) $$`)
const inProcess = running.use(await startInProcess())

beforeEach(async () => {
  vi.stubEnv('NODE_ENV', 'production')
  await Promise.all([pool.query('update account set cents = 100'), tools.query('truncate log')])
})
afterEach(() => void vi.unstubAllEnvs())

const debit = "update account set cents = cents - 1 where id = 'a1'"
const log = "insert into log values ('order')"

/** In production, only the stack has the details. */
const stackOf = ({ stack }: Error): unknown => stack

/** Runs a debit and `work`, whose error is ignored. Returns the outcome, the balance and the number of log lines. */
async function order(work: () => PromiseLike<unknown>, allow: readonly string[] = []): Promise<unknown[]> {
  await using service = await startService({ name: 'orders', database: pool, allow, signals: [] })
  const outcome = await service
    .transaction(() => pool.query(debit).then(() => work().then(undefined, () => undefined)))
    .then(() => 'committed', stackOf)
  await inProcess.idle()
  return [outcome, await testDb.cents('a1'), (await tools.query('table log')).rowCount]
}

test.each([
  log,
  `/* audit */ with added as (${log} returning 1) select from added`,
  `begin; ${log}; commit`,
  `select 1; ${log}`,
  `do $$ begin ${log}; end $$`,
  'select * from "graphile_worker".add_job(\'mail\')',
])('a write to a second database is refused, with nothing committed: %s', async (text) => {
  const refusal = expect.stringMatching(/to another database.* allow or VERDICT_ALLOW/s)
  expect(await order(() => tools.query(text))).toEqual([refusal, 100, 0])
})

test.each([
  'with recent as (select * from log where line = \'; update\' for update) select count(*) as "(update " from recent',
  '/* ; insert */ (table log) union (table log)',
  'show server_version',
  "set timezone = 'UTC'",
  'explain table log',
  'begin read only; savepoint one; declare page cursor for table log; fetch 10 from page; release one; commit',
])('a second database may be read: %s', async (text) => {
  expect(await order(() => tools.query(text))).toEqual(['committed', 99, 0])
})

describe('a write that need not be atomic commits', () => {
  test('in outside', async () => {
    expect(await order(() => outside(() => tools.query(log)))).toEqual(['committed', 99, 1])
  })

  test('if allow names its database, by any name of the host', async () => {
    const allow = ['https://logs.example', `postgresql://localhost:${new URL(toolsUrl).port}/tools`]
    expect(await order(() => tools.query(log), allow)).toEqual(['committed', 99, 1])
  })

  test('if VERDICT_ALLOW names its database', async () => {
    vi.stubEnv('VERDICT_ALLOW', `https://logs.example,${toolsUrl}`)
    expect(await order(() => tools.query(log))).toEqual(['committed', 99, 1])
  })
})

test('a deferred call may write to a second database, but not to its own through another connection', async () => {
  const [second, sql] = [closed(new pg.Pool({ connectionString: ownUrl })), closed(createSql(toolsUrl))]
  const refusal = Promise.withResolvers<unknown>()
  const operations = {
    report: async () => void (await Promise.all([tools.query(log), sql.unsafe(log), pool.query(debit)])),
    bypass: () => second.query(debit).then(refusal.resolve, refusal.resolve),
  }
  const outbox = { bypass: { attempts: 1 } }
  await using service = await startService({ name: 'reports', database: pool, callers: [], operations, outbox })
  await service.transaction((tx) => tx.after<typeof service>('reports').report())
  await inProcess.idle()
  expect([await testDb.cents('a1'), (await tools.query('table log')).rowCount]).toEqual([99, 2])
  await service.transaction((tx) => tx.after<typeof service>('reports').bypass())
  expect(String(await refusal.promise)).toContain('to its own database')
})

test("allow covers neither another database of the server nor the service's own", async () => {
  const second = closed(new pg.Pool({ connectionString: ownUrl }))
  expect(await order(() => tools.query(log), [ownUrl])).toEqual([expect.stringContaining('another database'), 100, 0])
  const write = () => second.query("update account set cents = 0 where id = 'a2'")
  expect(await order(write, [ownUrl])).toEqual([expect.stringContaining('its own database'), 100, 0])
})

test('an address without a database is refused, and its password is not shown', async () => {
  const error = await order(() => tools.query(log), ['postgres://app:secret@logs.internal']).catch(String)
  expect(error).toContain('An element of allow is not the address of one database')
  expect(error).not.toContain('secret')
})

test('a write through a second postgres.js client aborts the transaction, unless its database is allowed', async () => {
  const sql = closed(createSql(toolsUrl))
  expect(await order(() => sql.unsafe(log))).toEqual([expect.stringContaining('could not stop'), 100, 1])
  expect(await order(() => sql.unsafe('table log'))).toEqual(['committed', 99, 1])
  expect(await order(() => sql.unsafe(log), [toolsUrl])).toEqual(['committed', 98, 2])
})

test('a service that was given an address refuses a write through a pool, and allows a read', async () => {
  const plain = closed(new pg.Pool({ connectionString: ownUrl }))
  const operations = { send: async (text: string) => void (await plain.query(text)) }
  await using service = await startService({
    name: 'stock',
    database: postgres({ connectionString: ownUrl }),
    callers: [],
    operations,
  })
  const send = (text: string) => service.transaction((tx) => tx.on<typeof service>('stock').send(text))
  await send('table account')
  expect(await send(debit).catch(stackOf)).toContain('to its own database through another connection')
  expect(await testDb.cents('a1')).toBe(100)
})

const programs = mariaDbPrograms()

test.runIf(programs)('on MariaDB, a write to a second database is refused unless it is allowed', async () => {
  if (programs === undefined) return
  const { url } = running.adopt(await startMysqlDatabase(programs, 'shop'), (database) => database.stop())
  const database = closed(createPool(url))
  database.on('connection', (one) => one.query('set session transaction isolation level read committed'))
  const otherUrl = new URL('/information_schema', url).href
  const other = closed(createPool(otherUrl))
  await database.query('create table log (line text)')
  const send = async (text: string, allow: readonly string[] = []) => {
    await using service = await startService({ name: 'shop', database, allow, signals: [] })
    return await service.transaction(() => other.query(text)).then(() => 'committed', stackOf)
  }
  const write = "# audit\ninsert into shop.log values ('order')"
  expect(await send(write)).toContain('to another database')
  for (const read of ['show tables', "select '; delete', `line` from shop.log"])
    expect(await send(read)).toBe('committed')
  expect(await send(write, [otherUrl])).toBe('committed')
  expect((await database.query('select line from log'))[0]).toHaveLength(1)
})

test.runIf(programs)('on MariaDB, a prepared statement at a second database is checked like execute', async () => {
  if (programs === undefined) return
  const { url } = running.adopt(await startMysqlDatabase(programs, 'shop'), (database) => database.stop())
  const database = closed(createPool(url))
  database.on('connection', (one) => one.query('set session transaction isolation level read committed'))
  await database.query('create table log (line text)')
  const other = closed(await createConnection(new URL('/information_schema', url).href))
  const [read, write] = [await other.prepare('select ?'), await other.prepare('insert into shop.log values (?)')]
  await using service = await startService({ name: 'shop', database, signals: [] })
  const run = (work: () => unknown) => service.transaction(work).then(() => 'committed', stackOf)
  const writeInCallback = () =>
    new Promise((resolve) => Object(read).statement.execute([1], () => resolve(write.execute(['callback']))))
  expect(await run(() => write.execute(['promise']))).toContain('to another database')
  expect(await run(writeInCallback)).toContain('to another database')
  expect(await run(() => read.execute([1]))).toBe('committed')
  expect(await run(() => outside(() => write.execute(['outside'])))).toBe('committed')
  expect((await database.query('select line from log'))[0]).toEqual([{ line: 'outside' }])
})
