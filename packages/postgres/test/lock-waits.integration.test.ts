import type { LockWait, LockWaitSource, OpenBranch, Resource } from '@verdict/participant'
import { participantName, type TransactionId } from '@verdict/protocol'
import pg from 'pg'
import { afterAll, afterEach, beforeAll, expect, test } from 'vitest'
import { until } from '../../../infra/servers/until.ts'
import type { PostgresSession } from '../src/resource.ts'
import { makeNote, TestDatabase } from './test-database.ts'

let testDb: TestDatabase
let resource: Resource<PostgresSession>
let source: LockWaitSource
const branches: OpenBranch<PostgresSession>[] = []

// The resource connects as an ordinary role, which sees nothing of other roles in pg_stat_activity.
beforeAll(async () => {
  testDb = await TestDatabase.make()
  await testDb.start()
  await testDb.sql(`create table note (id int primary key); create table other (id int); create role shop login;
    grant all on account, note, other to shop; grant usage on schema verdict to shop; grant all on all tables in schema verdict to shop`)
  const started = await testDb.startWithFacts({ connectionString: testDb.server.url.replace('postgres@', 'shop@') })
  if (started.facts.lockWaits === undefined) throw new Error('The resource does not show its lock waits.')
  resource = started.resource
  source = started.facts.lockWaits
})
afterEach(() => Promise.all(branches.splice(0).map((branch) => branch.rollback())))
afterAll(() => testDb[Symbol.asyncDispose]())

const update = (id: string): string => `update account set cents = cents + 1 where id = '${id}'`

async function open(): Promise<{ readonly id: TransactionId; readonly run: (text: string) => Promise<unknown> }> {
  const { id } = makeNote()
  const branch = await resource.open({ lockTimeoutMs: 60_000, id })
  branches.push(branch)
  return { id, run: (text) => branch.session.sql.query(text) }
}

/** Opens a branch that has run a statement. */
async function holding(text: string): Promise<{ readonly transaction: TransactionId }> {
  const { id, run } = await open()
  await run(text)
  return { transaction: id }
}

/** Opens a branch whose last statement waits, and returns its wait. */
async function waiting(...texts: readonly string[]): Promise<LockWait> {
  const { id, run } = await open()
  for (const text of texts.slice(0, -1)) await run(text)
  run(texts.at(-1) ?? '').catch(() => undefined)
  for (;;) {
    const wait = (await source.read(0))?.find(({ waiter }) => waiter === id)
    if (wait !== undefined) return wait
  }
}

test('a branch that runs no statement causes no query, and a slow statement is no wait', async () => {
  const { run } = await open()
  await run(update('a1'))
  expect(await source.read(0)).toBeUndefined()
  run('select pg_sleep(60)').catch(() => undefined)
  await until(async () => (await source.read(20)) !== undefined) // the statement has run for 20 ms
  expect(await source.read(0)).toEqual([])
})

test('every branch in the queue for a row waits for its holder, and not for the branches ahead of it', async () => {
  const holder = await holding(update('a1'))
  for (let place = 0; place < 3; place += 1)
    expect(await waiting(update('a1'))).toMatchObject({ what: 'account', blockers: [holder] })
})

test('a wait for a unique key names the tables that both branches have written', async () => {
  const holder = await holding('insert into note values (1)')
  const wait = await waiting('insert into other values (1)', 'insert into note values (1)')
  expect(wait).toMatchObject({ what: 'note', blockers: [holder] })
})

test('a prepared branch of any participant is named by its transaction, if its lock conflicts', async () => {
  const billing = await testDb.start({}, participantName('billing'))
  const writer = await testDb.prepared(billing, 'a2')
  const [reader, reading] = [makeNote(), await billing.open({ lockTimeoutMs: 60_000 })]
  await reading.session.sql.query('insert into other select count(*) from account')
  expect(await reading.prepare(reader)).toEqual({ kind: 'prepared' })
  for (const text of [update('a2'), 'lock table account in share mode']) {
    expect(await waiting(text)).toMatchObject({ what: 'account', blockers: [{ transaction: writer.id }] })
    await branches.pop()?.rollback()
  }
  for (const note of [writer, reader]) await billing.finish(note, 'aborted')
})

test('the queue for an advisory lock waits for its holder', async () => {
  const lock = 'select pg_advisory_xact_lock(7)'
  const holder = await holding(lock)
  for (let place = 0; place < 2; place += 1)
    expect(await waiting(lock)).toMatchObject({ what: 'an advisory lock', blockers: [holder] })
})

test('a branch that only a queued table lock blocks waits for the branch that requested it', async () => {
  const reader = await holding('select from note')
  const locker = await waiting('lock table note')
  expect(locker).toMatchObject({ what: 'note', blockers: [reader] })
  expect(await waiting('select from note')).toMatchObject({ what: 'note', blockers: [{ transaction: locker.waiter }] })
})

test('a holder of another process and role is named by its session', async () => {
  const client = new pg.Client(testDb.server.url)
  await client.connect()
  await client.query(`begin; ${update('a3')}`)
  const [{ pid }] = (await client.query('select pg_backend_pid() as pid')).rows
  expect((await waiting(update('a3'))).blockers).toEqual([{ session: expect.stringMatching(`/${pid}$`) }])
  await client.end()
})

async function pidOfNextBranch(): Promise<unknown> {
  const { run } = await open()
  const result = await run('select pg_backend_pid() as pid')
  await branches.pop()?.rollback()
  return (result as pg.QueryResult).rows[0].pid
}

test('the rollback of a waiting branch releases its locks and keeps its session', async () => {
  await holding(update('a4'))
  // On a stalled machine the cancellation can take so long that the session is terminated.
  // So this repeats until a session is kept.
  await until(async () => {
    const pid = await pidOfNextBranch()
    await waiting(update('a5'), update('a4'))
    await branches.pop()?.rollback()
    await testDb.sql("select from account where id = 'a5' for update nowait")
    return (await pidOfNextBranch()) === pid
  })
})

test('the rollback of a statement that catches its cancellation terminates the session', async () => {
  await holding(update('a6'))
  const pid = await pidOfNextBranch()
  await waiting(`do $$ begin loop begin ${update('a6')}; exception when query_canceled then end; end loop; end $$`)
  await branches.pop()?.rollback()
  expect(await testDb.sql(`select from pg_stat_activity where pid = ${Number(pid)}`)).toEqual([])
})
