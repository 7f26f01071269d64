import pg from 'pg'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import {
  noPgBouncer,
  type PgBouncer,
  type PgBouncerOptions,
  pgBouncerProgram,
  startPgBouncer,
} from '../../../infra/servers/pgbouncer.ts'
import { until } from '../../../infra/servers/until.ts'
import { ClientFactory } from '../src/connection/client-factory.ts'
import { Connection, connectorOf } from '../src/connection/connection.ts'
import { isTransient, reasonOf } from '../src/connection/error-reason.ts'
import { terminable, terminate } from '../src/connection/terminate.ts'
import type { PostgresOptions } from '../src/options.ts'
import { postgres } from '../src/resource.ts'
import { debit, makeNote, opened, TestDatabase } from './test-database.ts'
import { Wire } from './wire.ts'

const program = pgBouncerProgram()
let testDb: TestDatabase

beforeAll(async () => {
  testDb = await TestDatabase.make()
})
afterAll(() => testDb[Symbol.asyncDispose]())

const through = (connectionString: string): PostgresOptions => ({ connectionString, proxy: 'session', capacity: 4 })
const sharesSessions = 'does not keep one server session for each connection'

/** The settings of a connection that is opened without a resource. */
function proxiedTo(connectionString: string) {
  return { clients: new ClientFactory({ options: { connectionString } }), sessionSettings: {}, isProxied: true }
}

test('the option proxy requires capacity, and accepts only session mode', () => {
  expect(() => postgres({ proxy: 'session' })).toThrow('needs the option capacity')
  expect(() => postgres({ proxy: 'transaction' as 'session', capacity: 4 })).toThrow("expected 'session'")
})

test('an unknown durability is refused with the list of values', () => {
  expect(() => postgres({ durability: 'storage' as 'full' })).toThrow("expected 'full', 'trust-storage' or 'weak'")
})

test('a branch fails without writing if it begins in another server process', async () => {
  await using wire = await Wire.to(testDb.server.port)
  const resource = await testDb.start(through(wire.url))
  wire.spoil('(pg_backend_pid() = ', '(0 = ') // the same result as in another process
  const branch = await opened(resource)
  await expect(debit(branch, 'a9')).rejects.toThrow(sharesSessions)
  expect(await branch.commit({ ...makeNote(), rowAlways: true })).toMatchObject({
    kind: 'refused',
    reason: { message: expect.stringContaining(sharesSessions) },
  })
  expect(await testDb.cents('a9')).toBe(100)
  await resource.stop()
})

test('a reply from another server process does not prove that the session survived', async () => {
  await using wire = await Wire.to(testDb.server.port)
  const connection = await Connection.open(proxiedTo(wire.url))
  expect(await connection.waitUntilIdle()).toBe(true)
  wire.spoil('(pg_backend_pid() = ', '(0 = ')
  expect(await connection.waitUntilIdle()).toBe(false)
  await connection.end()
})

test('the check of the server process takes no additional round trip', async () => {
  await using wire = await Wire.to(testDb.server.port)
  const sessionSettings = { default_transaction_read_only: 'on' } // as for a branch
  const connection = await Connection.open({ ...proxiedTo(wire.url), sessionSettings })
  const before = wire.turns
  connection.begin(['begin'])
  await connection.command('select')
  expect(wire.turns - before).toBe(2) // BEGIN and the statement, which are not pipelined behind a proxy
  await connection.end()
})

test("a branch that was prepared on another of Neon's timelines has a changed history (R13)", async () => {
  const startOn = (timeline: string) =>
    testDb.start({ connectionString: `${testDb.server.url}?options=-c%20neon.timeline_id%3D${timeline}` })
  const [original, copy] = [await startOn('a1'), await startOn('b2')]
  const note = await testDb.prepared(original, 'a8')
  expect(await original.look(note.id)).not.toMatchObject({ history: 'changed' })
  expect(await copy.look(note.id)).toMatchObject({ state: 'prepared', history: 'changed' })
  expect(await original.finish(note, 'aborted')).toBe('done')
})

describe.skipIf(program === undefined)(program ? 'PgBouncer' : noPgBouncer, () => {
  function pgBouncer(
    mode: PgBouncerOptions['mode'],
    settings: PgBouncerOptions['settings'] = {},
    server = testDb.server.url,
  ): Promise<PgBouncer> {
    if (program === undefined) throw new Error(noPgBouncer)
    return startPgBouncer(program, { server, mode, settings })
  }

  /** The changed settings of three server sessions of the pool. */
  async function settingsInPool({ url }: PgBouncer): Promise<readonly unknown[]> {
    const clients = [1, 2, 3].map(() => new pg.Client({ connectionString: url }))
    const found: unknown[] = []
    for (const client of clients) {
      await client.connect()
      await client.query('begin')
      const text = `select name, setting from pg_settings where source = 'session' and name ~ 'read_only|timeout|commit'`
      found.push(...(await client.query(text)).rows)
    }
    for (const client of clients) {
      await client.query('commit')
      await client.end()
    }
    return found
  }

  test('session mode is refused without the option, and the error names the option', async () => {
    await using proxy = await pgBouncer('session')
    await expect(testDb.start({ connectionString: proxy.url })).rejects.toThrow("proxy: 'session' and capacity")
  })

  test('session mode prepares and commits with the option, and leaves no settings behind', async () => {
    await using proxy = await pgBouncer('session')
    const resource = await testDb.start(through(proxy.url))
    expect(await resource.finish(await testDb.prepared(resource, 'a1'), 'committed')).toBe('done')
    const branch = await opened(resource)
    // Fails if the check took a read view.
    await branch.session.sql.query('set transaction isolation level serializable')
    await debit(branch, 'a1')
    expect(await branch.commit({ ...makeNote(), rowAlways: false })).toEqual({ kind: 'committed' })
    expect(await testDb.cents('a1')).toBe(98)
    expect(await resource.examine?.()).toMatchObject({ findings: [] })
    await resource.stop()
    expect(await settingsInPool(proxy)).toEqual([])
  })

  test('the next client of the pool gets no replies of a connection that was lost between two statements', async () => {
    await using proxy = await pgBouncer('session', { default_pool_size: 1 })
    const connection = await Connection.open(proxiedTo(proxy.url))
    const next = new pg.Client({ connectionString: proxy.url })
    await next.connect()
    const answer = next.query(`select 'own' as reply`) // waits for the only session
    const slow = `select 'foreign' as reply from pg_sleep(0.3)`
    const statements = ['select', slow, slow].map((text) => connection.command(text).catch(() => undefined))
    await statements[0]
    connection.destroy()
    expect((await answer).rows).toEqual([{ reply: 'own' }])
    await next.end()
  })

  test('the options for a proxy, for storage and for a server without prepared transactions work together', async () => {
    await using bare = await TestDatabase.make({ maxPreparedTransactions: 0, settings: { fsync: 'off' } })
    await using proxy = await pgBouncer('session', {}, bare.server.url)
    const resource = await bare.start({
      ...through(proxy.url),
      durability: 'trust-storage',
      preparedTransactions: false,
    })
    const branch = await bare.debited(resource, 'a1')
    expect(await branch.commit({ ...makeNote(), rowAlways: false })).toEqual({ kind: 'committed' })
    expect(await bare.cents('a1')).toBe(99)
    await resource.stop()
  })

  test('the client encoding that PgBouncer has set survives the reset after a branch', async () => {
    await testDb.sql(`create database latin template template0 encoding 'LATIN1' locale 'C'`)
    await using proxy = await pgBouncer('session')
    const resource = await testDb.start({ ...through(proxy.url.replace(/postgres$/, 'latin')), capacity: 1 })
    for (const _ of ['new session', 'reset session']) {
      const branch = await opened(resource)
      expect((await branch.session.sql.query('select length($1) as n', ['é'])).rows).toEqual([{ n: 1 }])
      await branch.rollback()
    }
    await resource.stop()
  })

  test.each([
    ['transaction mode', 'transaction', {}],
    ['transaction mode with rotating sessions', 'transaction', { server_round_robin: 1 }],
    ['statement mode', 'statement', {}],
  ] as const)('%s is refused with the option too, and other clients can still write', async (_, mode, settings) => {
    await using proxy = await pgBouncer(mode, settings)
    if (mode === 'transaction') await settingsInPool(proxy) // fills the pool
    await expect(testDb.start(through(proxy.url))).rejects.toThrow(sharesSessions)
    await expect(testDb.start({ connectionString: proxy.url })).rejects.toThrow('A connection pooler')
    if (mode === 'transaction') expect(await settingsInPool(proxy)).toEqual([])
    expect(await testDb.sql("update account set cents = 7 where id = 'a2' returning cents", proxy.url)).toEqual([
      { cents: 7 },
    ])
  })

  test('a rollback terminates a running statement', async () => {
    await using proxy = await pgBouncer('session')
    const resource = await testDb.start(through(proxy.url))
    const branch = await testDb.debited(resource, 'a3')
    const sleeping = branch.session.sql.query('select pg_sleep(60)').catch(() => undefined)
    const sleepers = () => testDb.sql("select from pg_stat_activity where wait_event = 'PgSleep'")
    await until(async () => (await sleepers()).length === 1) // the statement runs
    await branch.rollback()
    expect(await sleepers()).toEqual([])
    await sleeping
    await resource.stop()
  })

  test('a server process that now serves another client is not terminated', async () => {
    await using proxy = await pgBouncer('session', { default_pool_size: 2 })
    const lookupSession = await Connection.open(proxiedTo(proxy.url))
    const victim = await terminable(connectorOf(proxiedTo(proxy.url))).open(false)
    victim.begin(['begin'])
    await victim.command('rollback')
    await victim.end()
    const successor = await Connection.open(proxiedTo(proxy.url))
    successor.begin(['begin'])
    await successor.command('select')
    expect(successor.pid).toBe(victim.pid)
    await terminate(lookupSession, victim)
    expect(await successor.command('commit')).toBe('COMMIT')
    await Promise.all([lookupSession.end(), successor.end()])
  })

  test("PgBouncer's own errors allow a retry, although their SQLSTATE is that of a protocol violation", async () => {
    await using proxy = await pgBouncer('session', { default_pool_size: 1, query_wait_timeout: 1 })
    const holder = await Connection.open(proxiedTo(proxy.url))
    const error = (await Connection.open(proxiedTo(proxy.url)).catch((failure: unknown) => failure)) as Error
    expect(error).toMatchObject({ code: '08P01' })
    expect([reasonOf(error).retryable, isTransient(error)]).toEqual([true, true])
    await holder.end()
  })

  test('a pool with one session is refused with advice about its size', async () => {
    await using proxy = await pgBouncer('session', { default_pool_size: 1, query_wait_timeout: 1 })
    await expect(testDb.start(through(proxy.url))).rejects.toThrow('capacity + 10 connections')
  })
})
