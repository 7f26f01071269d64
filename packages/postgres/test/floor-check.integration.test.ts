import { type Epoch, groupOf } from '@verdict/protocol'
import pg from 'pg'
import { expect, test } from 'vitest'
import { until } from '../../../infra/servers/until.ts'
import { schemaSql } from '../src/index.ts'
import { makeNote, TestDatabase } from './test-database.ts'

const checkOfBefore = `create or replace function verdict.check_floor() returns trigger language plpgsql volatile as $body$
  begin
    if verdict.is_expired(new.participant, new.id) then raise exception 'below' using errcode = 'VF001'; end if;
    return null;
  end $body$`

test('a row that waits sees a floor that rises meanwhile, with the plan of a first and of a late call', async () => {
  await using testDb = await TestDatabase.make()
  await testDb.start()
  const [one, other] = [0, 1].map(() => new pg.Client({ connectionString: testDb.server.url })) as [
    pg.Client,
    pg.Client,
  ]
  await Promise.all([one.connect(), other.connect()])
  const insert = `insert into verdict.branch (participant, id, digest, state, xid) values ('payments', $1, 'd', 'aborted', pg_current_xact_id())`
  const pid = (await one.query('select pg_backend_pid() as pid')).rows[0].pid
  for (let round = 0; round < 12; round++) {
    const { id } = makeNote()
    await other.query('begin')
    await other.query(insert, [id])
    const waiting = one.query(insert, [id]).then(
      () => 'written',
      (error) => error.code,
    )
    await until(async () => (await testDb.sql(`select from pg_locks where pid = ${pid} and not granted`)).length > 0)
    // Raises the floor past the row directly, for one round.
    const group = String(id).split('_').slice(0, 2).join('_')
    await testDb.sql(`insert into verdict.floor values ('payments', '${group}', 'vvvvvvv')`)
    await other.query('rollback')
    expect(await waiting).toBe('VF001')
    await testDb.sql('delete from verdict.floor')
    expect(
      await one.query(insert, [makeNote().id]).then(
        () => 'written',
        (error) => error.code,
      ),
    ).toBe('written')
  }
  await Promise.all([one.end(), other.end()])
})

test.each([
  ['default_transaction_read_only', 'on'],
  ['default_transaction_isolation', 'serializable'],
])('a service starts with the earlier check if %s is %s', async (name, value) => {
  await using testDb = await TestDatabase.make()
  await testDb.start()
  await testDb.sql(`alter role postgres set ${name} = '${value}'`)
  const control = await testDb.start().then(() => 'started', String) // nothing to replace
  await testDb.sql(`begin read write; ${checkOfBefore}; commit`)
  const found = await Promise.all([testDb.start(), testDb.start(), testDb.start()]).then(() => 'started', String)
  expect({ control, found }).toEqual({ control: 'started', found: 'started' })
})

const bodyOfCheck = `select prosrc from pg_proc where proname = 'check_floor'`

test('the present check replaces that of an earlier version, and keeps to the floor', async () => {
  await using testDb = await TestDatabase.make()
  await testDb.start()
  const today = await testDb.sql(bodyOfCheck)
  await testDb.sql(checkOfBefore)
  const [one, other] = await Promise.all([testDb.start(), testDb.start()])
  expect(await testDb.sql(bodyOfCheck)).toEqual(today)
  const late = makeNote()
  await one.raiseFloor(groupOf(late.id), 7 as Epoch)
  expect(await (await testDb.debited(other, 'a1')).prepare(late)).toEqual({ kind: 'expired' })
})

test('a role that does not own the check starts with the earlier one', async () => {
  await using testDb = await TestDatabase.make()
  await testDb.start()
  await testDb.sql(checkOfBefore)
  await testDb.sql(
    `create role clerk login; grant select, update on account to clerk; ${schemaSql({ from: 3, role: 'clerk' })}`,
  )
  await testDb.sql(checkOfBefore)
  const resource = await testDb.start({ connectionString: testDb.server.url.replace('postgres@', 'clerk@') })
  expect((await testDb.prepared(resource, 'a1')).id).toBeDefined()
  expect(await testDb.sql(bodyOfCheck)).toEqual([{ prosrc: expect.stringContaining('is_expired') }])
})
