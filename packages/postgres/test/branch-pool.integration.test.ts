import { afterCommit, CommitCallbacks, operationScope } from '@verdict/context'
import type { OpenBranch, Resource } from '@verdict/participant'
import pg from 'pg'
import { afterAll, beforeAll, beforeEach, describe, expect, test } from 'vitest'
import { type PostgresSession, postgres } from '../src/resource.ts'
import { makeNote, payments, TestDatabase } from './test-database.ts'

let testDb: TestDatabase
let resource: Resource<PostgresSession & { readonly db: pg.Pool }>
beforeAll(async () => {
  testDb = await TestDatabase.make()
  resource = postgres({ connectionString: testDb.server.url, db: (pool) => pool })
  await resource.start({ participant: payments })
})
afterAll(async () => {
  await resource.stop()
  await testDb[Symbol.asyncDispose]()
})

let branch: OpenBranch<PostgresSession & { readonly db: pg.Pool }>
let pool: pg.Pool
beforeEach(async () => {
  branch = await resource.open({ lockTimeoutMs: 200 })
  pool = branch.session.db
  return () => branch.rollback()
})

const debit = "update account set cents = cents - 1 where id = 'a1'"

test('statements come in each form that pg knows, and results are whole', async () => {
  const one = { command: 'SELECT', rowCount: 1, rows: [{ n: 1 }], fields: [{ name: 'n', dataTypeID: 23 }] }
  expect(await pool.query('select $1::int as n', [1])).toMatchObject(one)
  expect(await pool.query({ text: 'select $1::int as n', values: [1] })).toMatchObject(one)
  const client = await pool.connect()
  const called = new Promise((resolve) => client.query('select $1::int as n', [1], (_, result) => resolve(result)))
  expect(await called).toMatchObject(one)
  const failed = new Promise((resolve) => client.query('select 1/0', (error: Error) => resolve(error)))
  expect(await failed).toMatchObject({ code: '22012' })
  client.release()
})

test("a COMMIT after a failed statement fails with that statement's error, and the branch goes on", async () => {
  const client = await pool.connect()
  expect(await client.query('BEGIN')).toMatchObject({ command: 'BEGIN' })
  await client.query(debit)
  await expect(client.query('select 1/0')).rejects.toThrow('division by zero')
  await expect(client.query('COMMIT')).rejects.toMatchObject({ cause: { message: 'division by zero' } })
  expect(await client.query('ROLLBACK')).toMatchObject({ command: 'ROLLBACK' }) // which libraries send then
  expect((await pool.query("select cents from account where id = 'a1'")).rows).toEqual([{ cents: 100 }])
})

test('the branch is refused for its last error, not for one that was rolled back', async () => {
  const client = await pool.connect()
  await client.query('begin')
  await client.query("insert into account values ('a1', 1)").catch(() => undefined)
  await client.query('rollback')
  await pool.query('select 1/0').catch(() => undefined)
  expect(await branch.prepare(makeNote())).toMatchObject({
    kind: 'refused',
    reason: { message: expect.stringContaining('division by zero') },
  })
})

test('statements before a transaction has begun, or after its rollback, are not written outside of it', async () => {
  const client = await pool.connect()
  const begun = client.query('begin isolation level repeatable read') // the branch's isolation is read first
  await expect(client.query(debit)).rejects.toThrow(/has not begun, or was rolled back: update account/)
  await begun
  const ended = client.query('rollback')
  await expect(client.query(debit)).rejects.toThrow(/has not begun, or was rolled back: update account/)
  await ended
  await client.query('begin')
  await client.query(debit)
  await client.query('commit')
  await client.query('begin')
  await client.query('rollback')
  client.release()
  await expect(client.query(debit)).rejects.toMatchObject({ code: 'branch-misused' })
  expect((await pool.query("select cents from account where id = 'a1'")).rows).toEqual([{ cents: 99 }])
})

test('an afterCommit callback follows the transaction in which it was registered', async () => {
  const callbacks = new CommitCallbacks()
  const ran: string[] = []
  const keep = (name: string) => afterCommit(() => void ran.push(name))
  await operationScope.run({ participant: 'payments', operation: 'debit', callbacks }, async () => {
    const client = await pool.connect()
    keep('before')
    for (const end of ['rollback', 'commit']) {
      await client.query('begin')
      keep(end)
      await client.query(end)
    }
    await pool.query('savepoint part')
    keep('part')
    await pool.query('rollback to savepoint part')
  })
  await callbacks.run((error) => expect.fail(String(error)))
  expect(ran).toEqual(['before', 'commit'])
})

test('a statement sent right after BEGIN is a part of its transaction', async () => {
  const client = await pool.connect()
  await Promise.all(['begin', debit, 'rollback'].map((text) => client.query(text)))
  expect((await pool.query("select cents from account where id = 'a1'")).rows).toEqual([{ cents: 100 }])
})

test.each([
  ['begin', `begin; ${debit}`],
  ['begin isolation level', `start transaction isolation level read committed /* ; */ -- ;\n; ${debit}`],
  ['commit', `commit; ${debit}`],
  ['set transaction', `set transaction isolation level read committed; ${debit}`],
])('nothing after a command in the same text is lost: %s', async (_, text) => {
  const before = await testDb.cents('a1')
  const client = await pool.connect()
  if (!/^(begin|start)/.test(text)) await client.query('begin')
  await expect(client.query(text)).rejects.toThrow('several statements')
  await client.query(debit).catch(() => undefined)
  await client.query('commit').catch(() => undefined)
  expect(await branch.commit(commitNote())).toMatchObject({ kind: 'refused', reason: { code: 'operation-failed' } })
  expect(await testDb.cents('a1')).toBe(before)
})

test('a branch whose library was refused a statement is refused, even if the library hides that', async () => {
  const client = await pool.connect()
  await client.query('begin')
  await pool.query('copy account from stdin').catch(() => undefined)
  await client.query('commit')
  expect(await branch.commit({ ...makeNote(), rowAlways: false })).toMatchObject({
    kind: 'refused',
    reason: { code: 'operation-failed', message: expect.stringContaining('COPY FROM STDIN gets no rows here') },
  })
})

test('a transaction that is declared read-only writes nothing, and the branch may write after it', async () => {
  const client = await pool.connect()
  await client.query('begin read only')
  await expect(client.query(debit)).rejects.toMatchObject({ code: '25006' })
  await client.query('rollback')
  await client.query('start transaction read only')
  await client.query('commit')
  await pool.query(debit)
  expect(await branch.commit({ ...makeNote(), rowAlways: false })).toEqual({ kind: 'committed' })
})

const commitNote = () => ({ ...makeNote(), rowAlways: false })

test('savepoints of parallel clients keep their names, and are not confused', async () => {
  const [one, other] = [await pool.connect(), await pool.connect()]
  for (const client of [one, other]) await client.query('begin')
  await one.query('savepoint typeorm_1')
  await other.query('SAVEPOINT "typeorm_1"')
  await other.query('select from account')
  await other.query('rollback to savepoint typeorm_1')
  await other.query('release typeorm_1')
  await other.query('commit')
  await one.query(debit)
  await one.query('/* a part */ release savepoint "typeorm_1" -- of it')
  await one.query('commit')
  await expect(one.query('rollback to savepoint typeorm_1')).rejects.toThrow(/does not exist/)
})

describe('a COMMIT beside a statement that fails', () => {
  test('succeeds if it comes first, and its transaction had done its work before the other one began', async () => {
    const [one, other] = [await pool.connect(), await pool.connect()]
    for (const text of ['begin', debit]) await one.query(text)
    await other.query('begin')
    expect(await one.query('commit')).toMatchObject({ command: 'COMMIT' })
    await expect(other.query('select 1/0')).rejects.toThrow('division by zero')
    await other.query('rollback')
    const before = Number(await testDb.cents('a1'))
    expect(await branch.commit(commitNote())).toEqual({ kind: 'committed' })
    expect(await testDb.cents('a1')).toBe(before - 1)
  })

  test('fails if it comes afterwards, and the branch is refused', async () => {
    const [one, other] = [await pool.connect(), await pool.connect()]
    for (const client of [other, one]) await client.query('begin')
    await one.query(debit)
    await expect(other.query('select 1/0')).rejects.toThrow('division by zero')
    await expect(one.query('commit')).rejects.toMatchObject({ cause: { message: 'division by zero' } })
    for (const client of [other, one]) expect(await client.query('rollback')).toMatchObject({ command: 'ROLLBACK' })
    expect(await branch.commit(commitNote())).toMatchObject({
      kind: 'refused',
      reason: { message: expect.stringContaining('other code had worked in the same branch') },
    })
  })
})

test('savepoints named by their depth may follow each other, also after a rollback', async () => {
  const before = Number(await testDb.cents('a1'))
  const client = await pool.connect()
  const back = ['savepoint sp1', debit, 'rollback to savepoint sp1']
  for (const text of ['begin', ...back, debit, ...back, 'savepoint sp1', debit, 'release savepoint sp1']) {
    await client.query(text)
  }
  await client.query('savepoint sp1')
  await expect(client.query('savepoint sp1')).rejects.toThrow(
    /parallel transactions were begun inside another transaction/,
  )
  await client.query('commit')
  expect((await pool.query("select cents from account where id = 'a1'")).rows).toEqual([{ cents: before - 2 }])
})

test('a savepoint of a client is not rolled back if others have worked since', async () => {
  const client = await pool.connect()
  await client.query('begin')
  await client.query('savepoint part')
  await pool.query(debit)
  await expect(client.query('rollback to savepoint part')).rejects.toThrow(/other code had worked in the same branch/)
  await client.query('commit')
  expect(await branch.commit(commitNote())).toMatchObject({ kind: 'refused', reason: { retryable: false } })
})

test('a transaction that the server has not begun is committed by no client, and others go on', async () => {
  await branch.session.sql.query('savepoint part')
  await pool.query('select 1/0').catch(() => undefined)
  const client = await pool.connect()
  await client.query('begin') // is answered before the server refuses it
  await expect(client.query('commit')).rejects.toMatchObject({ code: '25P02' })
  expect(await client.query('rollback')).toMatchObject({ command: 'ROLLBACK' })
  await branch.session.sql.query('rollback to savepoint part')
  await branch.session.sql.query('release savepoint part')
  for (const text of ['begin', debit, 'commit']) await client.query(text)
  expect(await branch.commit(commitNote())).toEqual({ kind: 'committed' })
})

test('a savepoint of the operation that cannot be rolled back refuses the branch, even if the error is ignored', async () => {
  const { sql } = branch.session
  const client = await pool.connect()
  await client.query('begin')
  await sql.query('savepoint part')
  await sql.query(debit)
  await client.query(debit)
  await sql.query('rollback to savepoint part').catch(() => undefined)
  await client.query('commit')
  expect(await branch.commit(commitNote())).toMatchObject({
    kind: 'refused',
    reason: { message: expect.stringContaining('other code had worked in the same branch') },
  })
})

test('a savepoint of the operation itself rolls back what its library has committed since', async () => {
  const { sql } = branch.session
  const before = await testDb.cents('a1')
  await sql.query('savepoint "A part"')
  const client = await pool.connect()
  for (const text of ['begin', debit, 'commit']) await client.query(text)
  await sql.query('rollback to savepoint "A part"')
  expect((await sql.query("select cents from account where id = 'a1'")).rows).toEqual([{ cents: before }])
  await sql.query(debit)
  expect(await branch.prepare(makeNote())).toEqual({ kind: 'prepared' })
})

describe('a setting of a transaction', () => {
  const tenant = "select set_config('app.tenant', $1, true)"
  const add = "insert into payment values (current_setting('app.tenant'), $1)"
  beforeAll(async () => {
    await testDb.sql(`create table payment (tenant text, owner text); create role clerk; grant all on payment to clerk;
      create function enter(name text) returns void language plpgsql as $$ begin perform set_config('app.tenant', name, true); end $$;
      create function pass(name text) returns void language plpgsql as $$ begin perform enter(name); end $$;
      create function set_by_text(name text) returns void language plpgsql as $$ begin execute 'set local app.tenant = ' || name; end $$;
      create function greet(name text) returns text language plpgsql as $$ begin update payment set owner = name where false; return name; end $$`)
  })

  const pay = async (name: string, how = tenant, meanwhile?: () => Promise<unknown>): Promise<void> => {
    const client = await pool.connect()
    await client.query('begin')
    await client.query(how, [name])
    await meanwhile?.()
    await client.query(add, [name])
    await client.query('commit')
    client.release()
  }

  const ways = [tenant, ...['enter', 'pass', 'set_by_text'].map((name) => `select ${name}($1)`)]

  test.each(ways)('is not seen by a parallel transaction that makes its own: %s', async (how) => {
    await Promise.all(['anna', 'ben'].map((name) => pay(name, how)))
    expect(await branch.commit(commitNote())).toEqual({ kind: 'committed' })
    expect(await testDb.sql('delete from payment returning tenant, owner')).toEqual([
      { tenant: 'anna', owner: 'anna' },
      { tenant: 'ben', owner: 'ben' },
    ])
  })

  test.each(ways)('refuses the branch if another transaction runs inside it: %s', async (how) => {
    await pay('anna', how, async () => {
      const ben = await pool.connect()
      await ben.query('begin')
      await ben.query(how, ['ben'])
      for (const text of ['select from payment', 'commit']) await ben.query(text)
      ben.release()
    })
    expect(await branch.commit(commitNote())).toMatchObject({
      kind: 'refused',
      reason: { code: 'operation-failed', message: expect.stringContaining('row-level security') },
    })
    expect(await testDb.sql('select * from payment')).toEqual([])
  })

  test('is its own if transactions follow each other, and if it was set for all', async () => {
    for (const name of ['anna', 'ben']) await pay(name)
    await branch.session.sql.query(tenant, ['carl'])
    await Promise.all(['carl', 'carl'].map((name) => pay(name, 'select greet($1)')))
    expect(await branch.commit(commitNote())).toEqual({ kind: 'committed' })
    expect(await testDb.sql('select count(*)::int as n from payment where tenant = owner')).toEqual([{ n: 4 }])
    await testDb.sql('truncate payment')
  })

  test.each(['set local role clerk', "select set_config('role', 'clerk', true)"])(
    'ends with it where it is a role, and the branch can be committed: %s',
    async (text) => {
      const client = await pool.connect()
      for (const statement of ['begin', text]) await client.query(statement)
      expect((await client.query('select current_user as name')).rows).toEqual([{ name: 'clerk' }])
      await client.query("insert into payment values ('clerk', 'clerk')")
      await client.query('commit')
      expect((await client.query('select current_user as name')).rows).toEqual([{ name: 'postgres' }])
      expect(await branch.commit(commitNote())).toEqual({ kind: 'committed' })
    },
  )
})

test('no use of its pool by a library ends the branch, and a client ends only its own transactions', async () => {
  const [client, other] = [await pool.connect(), await pool.connect()]
  await client.query('begin')
  await expect(other.query('commit')).rejects.toMatchObject({ code: 'branch-misused' })
  await expect(other.query('rollback')).rejects.toMatchObject({ code: 'branch-misused' })
  await expect(client.query('commit and chain')).rejects.toMatchObject({ code: 'branch-misused' })
  await client.query('commit')
  await expect(client.query('commit')).rejects.toMatchObject({ code: 'branch-misused' })
  client.release(true)
  await pool.end()
  expect((await branch.session.sql.query('select 1 as n')).rows).toEqual([{ n: 1 }])
})

test('a library that would connect by itself is refused: with another copy of pg it takes the pool for settings', async () => {
  await expect((async () => new pg.Pool(pool as unknown as pg.PoolConfig).query('select 1'))()).rejects.toThrow(
    /npm ls pg/,
  )
})

test('a cursor is refused, and so is what reads from it', async () => {
  const rows = Promise.withResolvers<void>()
  const cursor = { submit: () => undefined, handleError: rows.reject, text: 'select 1' } // as those of pg-cursor
  const misused = /Cursors and streams are not supported/
  await Promise.all([
    expect(pool.query(cursor as never)).rejects.toThrow(misused),
    expect(rows.promise).rejects.toThrow(misused),
  ])
})

test('a value that makes no db is refused before serving begins', () => {
  expect(() => postgres({ db: {} as never })).toThrow(/db is an object: expected a function/)
})

test('a branch gets a new db after a call was undone (C8)', async () => {
  const { db } = branch.session
  await branch.savepoint?.().release()
  expect(branch.session.db).toBe(db)
  await branch.savepoint?.().rollBack()
  expect(branch.session.db).not.toBe(db)
})

test('a branch is not unchanged after it has written through a function (C8)', async () => {
  await testDb.sql('create table booking (n int)')
  await testDb.sql(
    'create function book() returns int language sql as $$ insert into booking values (1) returning n $$',
  )
  await pool.query('select n from booking')
  expect(await branch.confirmUnchanged?.()).toBe(true)
  await pool.query('select book()')
  expect(await branch.confirmUnchanged?.()).toBe(false)
})
