import { type Epoch, encodePayload, groupOf } from '@verdict/protocol'
import { callKey } from '@verdict/protocol/internal'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { schemaSql } from '../src/index.ts'
import { makeNote, opened, TestDatabase } from './test-database.ts'

let testDb: TestDatabase

beforeAll(async () => {
  testDb = await TestDatabase.make()
})
afterAll(() => testDb[Symbol.asyncDispose]())

/** An empty database in which functions need a grant, and a service's role without the right to create anything. */
async function strictDatabase(name: string) {
  const role = `${name} clerk`
  await testDb.sql(`create database ${name}`)
  await testDb.sql(`create role "${role}" login`)
  const url = testDb.server.url.replace(/postgres$/, name)
  await testDb.sql(
    `revoke all on schema public from public; grant usage on schema public to "${role}";
    alter default privileges revoke execute on functions from public;
    create table account as select 'a' || n as id, 100 as cents from generate_series(1, 9) n;
    grant select, update on account to "${role}"`,
    url,
  )
  return { role, url, connectionString: url.replace('postgres@', `${encodeURIComponent(role)}@`) }
}

const columns = `select table_name, column_name, data_type, is_nullable, column_default from information_schema.columns
  where table_schema = 'verdict' order by table_name, column_name`

test('tables made by the team, and a role with the printed rights only, are enough for a service', async () => {
  const { role, url, connectionString } = await strictDatabase('printed')
  await expect(testDb.start({ connectionString })).rejects.toThrow(`verdict postgres schema --role '${role}'`)
  await testDb.sql(schemaSql({ role }), url)
  const resource = await testDb.start({ connectionString })
  const [committed, dropped] = [await testDb.prepared(resource, 'a1'), await testDb.prepared(resource, 'a2')]
  expect(await resource.finish(committed, 'committed')).toBe('done')
  expect(await resource.finish(dropped, 'aborted')).toBe('done')
  const alone = { ...makeNote(), rowAlways: true }
  expect((await (await testDb.debited(resource, 'a3')).commit(alone)).kind).toBe('committed')
  expect(await resource.tombstone(makeNote().id, alone.digest)).toBe('done')
  const group = groupOf(committed.id)
  expect(await resource.raiseFloor(group, 6 as Epoch)).toBe('raised')
  expect(await resource.raiseFloor(group, 7 as Epoch)).toBe('raised')
  expect(await resource.collect(group, 10)).toMatchObject({ logged: [{ id: committed.id }] })
  await resource.forget([committed.id])
  expect(await resource.look(committed.id)).toEqual({ state: 'nothing' })
})

test('the error for a role without rights on existing tables names the command that prints them', async () => {
  const { role, url, connectionString } = await strictDatabase('granted')
  await testDb.start({ connectionString: url })
  await expect(testDb.start({ connectionString })).rejects.toThrow(`verdict postgres schema --from 3 --role '${role}'`)
  await testDb.sql(schemaSql({ from: 3, role }), url)
  await testDb.start({ connectionString })
})

test.each([1, 2])('tables of version %i are migrated to those that a service creates', async (from) => {
  const { role, url, connectionString } = await strictDatabase(`older${from}`)
  const { url: own } = await strictDatabase(`own${from}`)
  const branch = await opened(await testDb.start({ connectionString: own }))
  await branch.claimKey?.('0'.repeat(64))
  await branch.rollback()
  const steps = schemaSql().split(/(?=alter table verdict\.branch add column mode|create table verdict\.floor)/)
  const older = steps.slice(0, from).join('').replace(/\s*$/, '')
  await testDb.sql(
    `${older} insert into verdict.version values (${from}); grant usage on schema verdict to "${role}";
    grant select on verdict.version to "${role}"`,
    url,
  )
  await expect(testDb.start({ connectionString })).rejects.toThrow(`verdict postgres schema --from ${from} --role`)
  await testDb.sql(schemaSql({ from }), url)
  expect(await testDb.sql(columns, url)).toEqual(await testDb.sql(columns, own))
  await testDb.start({ connectionString: url })
})

test('the printed SQL can be run again while a branch with deferred calls is in doubt', async () => {
  const resource = await testDb.start()
  const note = makeNote()
  const call = { key: callKey(note.id, 1), operation: 'publish', input: encodePayload(7, 'an input') }
  await testDb.prepared(resource, 'a9', { ...note, calls: [call] })
  await testDb.sql(`set lock_timeout = '1s'; ${schemaSql({ from: 3 })}`)
  expect(await resource.finish(note, 'committed')).toBe('done')
})

test('an unknown version has no SQL', () => {
  expect(() => schemaSql({ from: 4 })).toThrow('expected 0 to 3')
  expect(schemaSql({ from: 3 })).toContain('create table verdict.call ')
})

test('the owner of tables of the newest version replaces the check of the floor for a role that may not', () => {
  expect(schemaSql({ from: 3, role: 'clerk' })).toMatch(
    /end \$repair\$;\ncreate or replace function verdict\.check_floor\(\)[\s\S]*\$body\$;\ndo [\s\S]* create table verdict\.call [\s\S]*;\ngrant /,
  )
})
