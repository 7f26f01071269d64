import { ResourceUnfitError } from '@verdict/participant'
import { type Epoch, encodePayload, groupOf, participantName } from '@verdict/protocol'
import { callKey } from '@verdict/protocol/internal'
import pg from 'pg'
import { afterAll, beforeAll, expect, test, vi } from 'vitest'
import { until } from '../../../infra/servers/until.ts'
import { collectWarnings } from '../../../infra/test-runner/warnings.ts'
import { Pooler } from './pooler.ts'
import { makeNote, TestDatabase } from './test-database.ts'

let testDb: TestDatabase

beforeAll(async () => {
  testDb = await TestDatabase.make({ maxPreparedTransactions: 40 })
})
afterAll(() => testDb[Symbol.asyncDispose]())

/** An empty database on the same server. */
async function emptyDatabase(name: string): Promise<{ readonly connectionString: string }> {
  await testDb.sql(`create database ${name}`)
  return { connectionString: testDb.server.url.replace(/postgres$/, name) }
}

/** One with the table that branches change. */
async function shopDatabase(name: string): Promise<{ readonly connectionString: string }> {
  const shop = await emptyDatabase(name)
  await testDb.sql(
    "create table account (id text primary key, cents int); insert into account values ('a1', 100), ('a2', 100)",
    shop.connectionString,
  )
  return shop
}

test('a server without prepared transactions is refused, and the error names the setting', async () => {
  await using bare = await TestDatabase.make({ maxPreparedTransactions: 0 })
  const refusal = bare.start({ durability: 'weak' })
  await expect(refusal).rejects.toThrow(ResourceUnfitError)
  await expect(refusal).rejects.toThrow('max_prepared_transactions is 0')
  await expect(refusal).rejects.toThrow('ALTER SYSTEM SET max_prepared_transactions = 200')
  await expect(refusal).rejects.toThrow('preparedTransactions: false')
  expect(await bare.sql("select from pg_namespace where nspname = 'verdict'")).toEqual([])
})

test('a service that turns prepared transactions off ends the branches that it prepared before, and prepares no more', async () => {
  const shop = await shopDatabase('switched')
  const note = await testDb.prepared(await testDb.start(shop), 'a1')
  const resource = await testDb.start({ ...shop, preparedTransactions: false })
  expect(await resource.inDoubt(0, 10)).toMatchObject([{ id: note.id }])
  expect(await resource.finish(note, 'committed')).toBe('done')
  expect(await (await testDb.debited(resource, 'a1')).prepare(makeNote())).toMatchObject({ kind: 'refused' })
  const unlocked = "select cents from account where id = 'a1' for update nowait"
  expect(await testDb.sql(unlocked, shop.connectionString)).toEqual([{ cents: 99 }])
})

test('the option preparedTransactions takes only true or false', async () => {
  const preparedTransactions = 'false' as unknown as boolean
  await expect(testDb.start({ preparedTransactions })).rejects.toThrow('expected true or false')
})

test('a withdrawn call is refused, and a received call cannot be withdrawn', async () => {
  const shop = await shopDatabase('withdrawing')
  const { id } = makeNote()
  const group = groupOf(id)
  const call = (n: number) => ({ key: callKey(id, n), operation: 'send', input: encodePayload(n, 'an input') })
  const { calls } = (await testDb.startWithFacts({ ...shop, preparedTransactions: false })).facts
  const withdraw = (n: number) => calls?.withdraw?.(call(n).key, group)
  await calls?.receive?.([call(1)], group)
  expect([await withdraw(1), await withdraw(2), await withdraw(2)]).toEqual([false, true, true])
  await expect(calls?.receive?.([call(2), call(3)], group)).rejects.toThrow('an operator has begun to undo it')
  expect(await calls?.receive?.([call(1), call(3)], group)).toEqual([call(3).key])

  for (let n = 4; n < 24; n += 1) {
    const [received, isWithdrawn] = await Promise.all([calls?.receive?.([call(n)], group).catch(() => []), withdraw(n)])
    expect(received).toEqual(isWithdrawn ? [] : [call(n).key])
  }
})

test('a received call that was made is not stored again, even after preparedTransactions: false was removed', async () => {
  const shop = await shopDatabase('receiving')
  expect((await testDb.startWithFacts(shop)).facts.calls).not.toHaveProperty('receive')
  const { id } = makeNote()
  const call = (n: number) => ({ key: callKey(id, n), operation: 'send', input: encodePayload(n, 'an input') })
  const { facts } = await testDb.startWithFacts({ ...shop, preparedTransactions: false })
  expect(await facts.calls?.receive?.([call(1)], groupOf(id))).toEqual([call(1).key])
  const first = { key: call(1).key, tries: 1, forgiven: 0, isCounted: false }
  const open = await facts.calls?.open(first, { lockTimeoutMs: 300, budgetMs: 10_000 })
  expect(await open?.commit()).toEqual({ kind: 'committed' })
  const { calls } = (await testDb.startWithFacts(shop)).facts
  expect(await calls?.receive?.([call(1), call(2)], groupOf(id))).toEqual([call(2).key])
  expect(await calls?.list(groupOf(id))).toMatchObject({ waiting: 1, calls: [{ key: call(2).key }] })
})

test('a server that loses votes in a power cut is refused, unless that is allowed by name', async () => {
  await using careless = await TestDatabase.make({ settings: { fsync: 'off' } })
  await expect(careless.start()).rejects.toThrow('fsync is off, expected on')
  const { facts } = await careless.startWithFacts({ durability: 'weak' })
  expect(facts.durability).toBe('weak')
})

test('votes are full on a server that keeps them, even if weak ones are allowed', async () => {
  const { facts } = await testDb.startWithFacts({ durability: 'weak' })
  expect(facts).toMatchObject({ durability: 'full', capacity: 30 })
  expect((await testDb.startWithFacts({ capacity: 5 })).facts.capacity).toBe(5)
  await expect(testDb.start({ capacity: 60 })).rejects.toThrow('max_prepared_transactions = 80')
})

test('without a free slot PREPARE is refused as retryable', async () => {
  const resource = await testDb.start()
  for (let n = 1; n <= 40; n += 1)
    await testDb.sql(`begin; create table filler${n} (); prepare transaction 'filler${n}'`)
  const branch = await testDb.debited(resource, 'a1')
  expect(await branch.prepare(makeNote())).toMatchObject({
    kind: 'refused',
    reason: { code: 'overloaded', retryable: true, message: expect.stringContaining('prepared transactions') },
  })
  for (let n = 1; n <= 40; n += 1) await testDb.sql(`rollback prepared 'filler${n}'`)
})

test('the error for a role that may create nothing names the SQL for an administrator, and then it works', async () => {
  await testDb.sql('create role clerk login; create role auditor login; grant select, update on account to clerk')
  const asClerk = { connectionString: testDb.server.url.replace('postgres@', 'clerk@') }
  const asAuditor = { connectionString: testDb.server.url.replace('postgres@', 'auditor@') }
  await testDb.sql('drop schema if exists verdict cascade')
  await expect(testDb.start(asClerk)).rejects.toThrow('CREATE SCHEMA verdict AUTHORIZATION clerk')
  await testDb.sql('create schema verdict authorization clerk')
  const resource = await testDb.start(asClerk)
  const note = await testDb.prepared(resource, 'a1')
  await expect(testDb.start(asAuditor)).rejects.toThrow(ResourceUnfitError)
  await testDb.sql('grant usage on schema verdict to auditor; grant select on verdict.version to auditor')
  await expect(testDb.start(asAuditor)).rejects.toThrow('prepared by the role clerk')
  expect(await resource.finish(note, 'committed')).toBe('done')
  await expect(testDb.start(asAuditor)).rejects.toThrow('GRANT SELECT, INSERT, DELETE ON verdict.branch TO auditor')
  await testDb.sql('grant select, insert, delete on verdict.branch to auditor')
  await expect(testDb.start(asAuditor)).rejects.toThrow('GRANT SELECT, INSERT, UPDATE ON verdict.floor TO auditor')
  await testDb.sql('grant select, insert, update on verdict.floor to auditor')
  await testDb.start(asAuditor)
})

test('many instances may start at once on an empty database', async () => {
  const empty = await emptyDatabase('crowded')
  await Promise.all(Array.from({ length: 8 }, () => testDb.start(empty)))
  expect(await testDb.sql('select version from verdict.version', empty.connectionString)).toEqual([{ version: 3 }])
})

test('R9: a database is the same by every address, and another one on the same server is not', async () => {
  const { url } = testDb.server
  const { host, hostname, port } = new URL(url)
  const alias = url.replace(host, `${hostname === 'localhost' ? '127.0.0.1' : 'localhost'}:${port}`)
  const { connectionString } = await emptyDatabase('neighbour')
  const facts = [{}, { connectionString: alias }, { connectionString }].map((options) => testDb.startWithFacts(options))
  const [direct, aliased, other] = (await Promise.all(facts)).map(({ facts: { store } }) => store)
  expect(aliased?.place).toBe(direct?.place)
  expect(other?.place).not.toBe(direct?.place)
  expect(other?.text).toBe(`the PostgreSQL database neighbour at ${host}`)
})

test("a service that uses another one's database with its login gets a warning, and starts", async () => {
  const { connectionString } = await emptyDatabase('taken')
  vi.stubEnv('NODE_ENV', 'development')
  using warned = collectWarnings()
  const others = ['verdict orders', 'verdict payments', 'psql'].map(
    (name) => new pg.Client({ connectionString, application_name: name }),
  )
  try {
    await Promise.all(others.map((other) => other.connect()))
    for (const participant of ['payments', 'billing'])
      await testDb.start({ connectionString }, participantName(participant))
    expect(warned.mock.calls).toEqual([
      [
        expect.stringMatching(/^payments works in the database of orders, .* copied/),
        { code: 'VERDICT_SHARED_DATABASE' },
      ],
      [expect.stringMatching(/^billing works in the database of orders, /), { code: 'VERDICT_SHARED_DATABASE' }],
    ])
  } finally {
    vi.unstubAllEnvs()
    await Promise.all(others.map((other) => other.end()))
  }
})

test('tables of a later version are not touched', async () => {
  const empty = await emptyDatabase('later')
  await testDb.start(empty)
  await testDb.sql('update verdict.version set version = 4', empty.connectionString)
  await expect(testDb.start(empty)).rejects.toThrow('version 4, but this release supports versions up to 3')
  expect(await testDb.sql('select version from verdict.version', empty.connectionString)).toEqual([{ version: 4 }])
})

test('a refused login gets the cause and advice, without any password', async () => {
  const { port } = testDb.server
  await testDb.sql(`create role locked login password 'right'; create role shut nologin; create role encrypted login;
    create role many login connection limit 0`)
  const [hba] = await testDb.sql<{ hba_file: string }>('show hba_file')
  const lines = ['all locked all scram-sha-256', 'all postgres,clerk,auditor,many,shut,absent all trust']
  await testDb.sql(
    `copy (select unnest(array['${lines.map((line) => `host ${line}`).join("', '")}'])) to '${hba?.hba_file}'`,
  )
  await testDb.sql('select pg_reload_conf()')
  const errorFor = async (login: string, database = 'postgres'): Promise<string> => {
    const starting = testDb.start({ connectionString: `postgres://${login}@127.0.0.1:${port}/${database}` })
    return String(await starting.catch((error: unknown) => error))
  }
  await until(async () => (await errorFor('encrypted')).includes('pg_hba.conf')) // the server has reloaded pg_hba.conf
  const kinds = [
    [await errorFor('locked:hunter2'), 'Check the password'],
    [await errorFor('locked'), 'connectionString has none'],
    [await errorFor('postgres:hunter2', 'nowhere'), 'Create the database'],
    [await errorFor('absent:hunter2'), 'Create the role'],
    [await errorFor('shut:hunter2'), 'with LOGIN'],
    [await errorFor('encrypted:hunter2'), 'add ?sslmode=require'],
    [await errorFor('postgres:hunter2', 'postgres?sslmode=verify-full'), 'Leave sslmode out'],
    [await errorFor('many:hunter2'), 'the limit of the role'],
  ]
  for (const [message, remedy] of kinds) {
    expect(message).toContain(remedy)
    expect(message).not.toContain('hunter2')
  }
  const noUrl = testDb.start({ connectionString: `host=127.0.0.1 port=${port} password=hunter2` })
  await expect(noUrl).rejects.toThrow('is not a URL: expected postgres://user:password@host:port/database.')
})

test('separate options take any password unchanged, or a function that returns it', async () => {
  const password = 'p@ss/w#rd?%41:\'" {x}'
  const account = { connectionString: undefined, host: '127.0.0.1', port: testDb.server.port, user: 'locked' }
  await testDb.sql(`alter role locked password '${password.replace("'", "''")}'`)
  await testDb.sql('create database apart owner locked')
  const { facts } = await testDb.startWithFacts({ ...account, password, database: 'apart' })
  expect(facts.store?.text).toBe(`the PostgreSQL database apart at 127.0.0.1:${testDb.server.port}`)
  await testDb.start({ ...account, password: () => Promise.resolve(password), database: 'apart' })

  const errorFor = async (options: object): Promise<string> =>
    String(await testDb.start({ ...account, database: 'apart', ...options }).catch((error: unknown) => error))
  expect(await errorFor({ password: 'hunter2' })).toMatch(
    /password authentication failed(?!.*hunter2).*Check user and pass/,
  )
  expect(await errorFor({})).toContain('asks for a password, and password is not given')
  expect(await errorFor({ user: 'postgres', database: 'nowhere' })).toContain('set database to another one')
})

test('a server that is not there is refused', async () => {
  await expect(testDb.start({ connectionString: 'postgres://postgres@127.0.0.1:1/x' })).rejects.toThrow(
    'not be reached',
  )
})

test('a pooler is refused by name, and the session that it lends out next is unchanged', async () => {
  await using pooler = await Pooler.to(testDb.server.port)
  const settings = "select name, setting from pg_settings where source = 'session' order by name"
  const before = await testDb.sql(settings, pooler.url)
  await expect(testDb.start({ connectionString: pooler.url })).rejects.toThrow(
    `A connection pooler, such as PgBouncer, answers at ${new URL(pooler.url).host}`,
  )
  expect(await testDb.sql(settings, pooler.url)).toEqual(before)
})

test('a primary that does not report its log position starts, with its timeline', async () => {
  const { connectionString } = await shopDatabase('discreet')
  const note = await testDb.prepared(await testDb.start({ connectionString }), 'a1')
  await testDb.sql(
    `create function public.pg_current_wal_lsn() returns pg_lsn language plpgsql as
      $$ begin raise 'recovery is in progress' using errcode = '55000'; end $$;
    alter database discreet set search_path = public, pg_catalog`,
    connectionString,
  )
  const discreet = await testDb.start({ connectionString })
  expect(await discreet.look(note.id)).toMatchObject({ state: 'prepared', history: 'same' })
  expect(await discreet.finish(note, 'committed')).toBe('done')
})

test('a database that publishes all tables starts, and every statement of the journal works in it', async () => {
  const { connectionString } = await shopDatabase('published')
  await testDb.sql('create publication everything for all tables', connectionString)
  const resource = await testDb.start({ connectionString })
  const [committed, dropped] = [await testDb.prepared(resource, 'a1'), await testDb.prepared(resource, 'a2')]
  expect(await resource.finish(committed, 'committed')).toBe('done')
  expect(await resource.finish(dropped, 'aborted')).toBe('done')
  const group = groupOf(committed.id)
  for (const floor of [6, 7]) expect(await resource.raiseFloor(group, floor as Epoch)).toBe('raised')
  expect(await resource.collect(group, 10)).toMatchObject({ deleted: 1, logged: [{ id: committed.id }] })
  await resource.forget([committed.id])
  expect(await resource.look(committed.id)).toEqual({ state: 'nothing' })
  await testDb.sql('update verdict.version set version = 3', connectionString) // as the next release does
})

test('a standby is refused; after its promotion branches that were prepared before have a changed history', async () => {
  await using failing = await TestDatabase.make()
  const resource = await failing.start()
  const [first, second] = [await failing.prepared(resource, 'a1'), await failing.prepared(resource, 'a2')]
  const [folder] = await failing.sql<{ data: string }>("select current_setting('data_directory') as data")
  await failing.sql(`copy (select) to '${folder?.data}/standby.signal'`)
  const restarted = failing.server.restart() // resolves once it is no standby any more
  await expect.poll(() => failing.start().catch(String)).toContain('standby')
  await expect(resource.open({ lockTimeoutMs: 100 })).rejects.toMatchObject({ code: 'resource-refused' })
  await failing.sql('select pg_promote()')
  await restarted
  expect(await resource.look(first.id)).toMatchObject({ state: 'prepared', history: 'changed' })
  expect(await resource.finish(first, 'discarded')).toBe('busy')
  expect(await resource.finish(first, 'committed')).toBe('done')
  expect(await resource.finish(second, 'aborted')).toBe('done')
  const after = await failing.prepared(resource, 'a3')
  expect(await resource.look(after.id)).toMatchObject({ state: 'prepared', history: 'same' })
})
