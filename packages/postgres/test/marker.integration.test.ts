import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest'
import { schemaSql } from '../src/index.ts'
import { postgres } from '../src/resource.ts'
import { makeNote, payments, TestDatabase } from './test-database.ts'

let testDb: TestDatabase

beforeAll(async () => {
  testDb = await TestDatabase.make()
  await testDb.sql('create role shop login; create role clerk login; grant clerk to shop')
})
afterAll(() => testDb[Symbol.asyncDispose]())

const tables = `create table sale (id int); create table bill (id int, total int); create table charge (bill int, cents int);
  create function sell() returns trigger language plpgsql as $$ begin
    insert into bill values (new.id, 0); insert into charge values (new.id, 900); return null;
  end $$;
  create function sum_up() returns trigger language plpgsql as $$ begin
    update bill set total = (select coalesce(sum(cents), 0) from charge where bill = new.id) where id = new.id; return null;
  end $$;
  create function idle() returns void language sql as 'select';
  grant all on sale, bill, charge to public;`
const triggers = `create constraint trigger sell after insert on sale initially deferred for each row execute function sell();
  create constraint trigger sum_up after insert on bill initially deferred for each row execute function sum_up();`

const withTenant = (...statements: string[]) => ['begin', 'set local app.tenant = 1', ...statements, 'commit']
const bill = 'insert into bill values (2, 0)'
const chain = ['insert into sale values (1)', bill]
const total = 'select total from bill where id = 1'

let databases = 0

/** Creates a database that the role `shop` owns. */
async function createDatabase(schema: string) {
  const name = `shop${++databases}`
  await testDb.sql(`create database ${name} owner shop`)
  const urlOf = (role: string): string => testDb.server.url.replace('postgres@', `${role}@`).replace(/\w+$/, name)
  const sql = (text: string, role = 'shop') => testDb.sql(text, urlOf(role))
  await sql(schema)
  const start = async (role = 'shop') => {
    const resource = postgres({ connectionString: urlOf(role), db: (pool) => pool })
    onTestFinished(() => resource.stop())
    await resource.start({ participant: payments })
    return async (...statements: string[]) => {
      const branch = await resource.open({ lockTimeoutMs: 5_000 })
      const client = await branch.session.db.connect()
      let rows: unknown[] = []
      try {
        for (const text of statements) ({ rows } = await client.query(text))
      } catch (error) {
        await branch.rollback()
        throw error
      }
      onTestFinished(() => branch.rollback())
      return { branch, rows }
    }
  }
  const hasMarker = async () => (await sql("select from pg_class where relname = 'marker'")).length > 0
  return { sql, start, hasMarker }
}

describe('the table verdict.marker', () => {
  test('is created only in a database with a deferrable trigger, also by a later start', async () => {
    const { sql, start, hasMarker } = await createDatabase(`${tables} alter table sale add unique (id) deferrable`)
    await start()
    expect(await hasMarker()).toBe(false)
    await sql(triggers)
    await start()
    expect(await hasMarker()).toBe(true)
  })

  test('is created for a trigger that a migration adds after the start', async () => {
    const { sql, start, hasMarker } = await createDatabase(tables)
    const run = await start()
    await sql(triggers)
    await run('begin', 'select 1', 'commit')
    await expect.poll(hasMarker).toBe(true)
    expect((await run(...withTenant(...chain), total)).rows).toEqual([{ total: 900 }])
  })

  test('stays empty', async () => {
    const { sql, start } = await createDatabase(tables + triggers)
    const { branch } = await (await start())(...withTenant(...chain))
    expect(await branch.commit({ ...makeNote(), rowAlways: false })).toEqual({ kind: 'committed' })
    expect(await sql('select from verdict.marker')).toEqual([])
  })

  test("does not open Verdict's other tables to a role with default privileges", async () => {
    const schema = `${tables + triggers} alter default privileges grant select on tables to clerk`
    const { sql, start } = await createDatabase(schema)
    await start()
    await expect(sql('table verdict.branch', 'clerk')).rejects.toThrow('permission denied for schema verdict')
  })
})

describe('a marker in a publication', () => {
  const publish = 'alter table verdict.marker set logged; create publication switchover for table verdict.marker'
  const removeIdentity = 'alter table verdict.marker replica identity default'
  const selectIdentity = "select relreplident as kind from pg_class where relname = 'marker'"

  test('works if the SQL of the schema has created it', async () => {
    const { sql, start } = await createDatabase(tables + triggers + schemaSql({ role: 'clerk' }) + publish)
    expect((await (await start('clerk'))(...withTenant(...chain), total)).rows).toEqual([{ total: 900 }])
    expect(await sql(selectIdentity)).toEqual([{ kind: 'f' }])
  })

  test('works after a start if it had no replica identity', async () => {
    const { start } = await createDatabase(`${tables + triggers + schemaSql() + removeIdentity}; ${publish}`)
    expect((await (await start())(...withTenant(...chain), total)).rows).toEqual([{ total: 900 }])
  })

  test('gets its replica identity from the SQL of the schema, if the role may not alter it', async () => {
    const { sql, start } = await createDatabase(tables + triggers + schemaSql({ role: 'clerk' }) + removeIdentity)
    await start('clerk')
    expect(await sql(selectIdentity)).toEqual([{ kind: 'd' }])
    await sql(schemaSql({ from: 3, role: 'clerk' }))
    expect(await sql(selectIdentity)).toEqual([{ kind: 'f' }])
  })

  test('gets its replica identity later if a prepared transaction has locked it at the start', async () => {
    const { sql, start } = await createDatabase(tables + triggers + schemaSql() + removeIdentity)
    await sql("begin; insert into verdict.marker default values; prepare transaction 'holder'")
    const run = await start()
    await sql("rollback prepared 'holder'")
    await run('begin', 'select 1', 'commit')
    await expect.poll(() => sql(selectIdentity)).toEqual([{ kind: 'f' }])
  })
})

describe('a chain of deferred triggers', () => {
  test('is refused until the owner has created the marker for a role that may not, while other writes commit', async () => {
    const { sql, start } = await createDatabase(`${tables + schemaSql({ role: 'clerk' }) + triggers}`)
    const run = await start('clerk')
    await expect(run(...withTenant(...chain))).rejects.toThrow('verdict postgres schema --from 3')
    const { branch } = await run(...withTenant('insert into sale values (3)'), ...withTenant(bill))
    expect(await branch.commit({ ...makeNote(), rowAlways: false })).toEqual({ kind: 'committed' })
    await sql(schemaSql({ from: 3, role: 'clerk' }))
    expect((await run(...withTenant(...chain), total)).rows).toEqual([{ total: 900 }])
  })

  test('is refused after SET ROLE until that role may use the schema', async () => {
    const { sql, start } = await createDatabase(tables + triggers)
    const run = await start()
    const statements = [...withTenant('set local role clerk', ...chain), total]
    await expect(run(...statements)).rejects.toThrow('needs USAGE on the schema verdict')
    await sql('grant usage on schema verdict to clerk')
    expect((await run(...statements)).rows).toEqual([{ total: 900 }])
  })
})

test('a trigger stays deferred after it has run without the marker', async () => {
  const { start } = await createDatabase(tables + triggers)
  const later = ['insert into bill values (1, 0)', 'insert into charge values (1, 900)']
  const ran = await (await start())(...withTenant('set local role clerk', bill), ...withTenant(...later), total)
  expect(ran.rows).toEqual([{ total: 900 }])
})

test.for([
  ['may not use PL/pgSQL', 'revoke usage on language plpgsql from public', [{ total: 900 }]],
  ['may not read the catalogue', 'revoke select on pg_locks from public', []],
] as const)('a write that fires a deferred trigger commits if the role %s', async ([, revoke, rows]) => {
  const { sql, start } = await createDatabase(tables + triggers)
  const run = await start()
  await sql(revoke, 'postgres')
  const ran = await run('begin', 'select 1', 'commit', ...withTenant('insert into sale values (1)'), total)
  expect(ran.rows).toEqual(rows)
  expect(await ran.branch.commit({ ...makeNote(), rowAlways: false })).toEqual({ kind: 'committed' })
  expect(await sql(total)).toEqual([{ total: 900 }])
})

test.for(['pg_trigger', 'pg_constraint'])('a role that may not read %s starts, and commits', async (table) => {
  const { sql, start } = await createDatabase(tables + triggers)
  await sql(`revoke select on ${table} from public`, 'postgres')
  await start() // this one creates the tables
  const { branch } = await (await start())('select from sale')
  await branch.session.sql.query('insert into sale values (1)')
  expect(await branch.commit({ ...makeNote(), rowAlways: false })).toEqual({ kind: 'committed' })
  expect(await sql(total)).toEqual([{ total: 900 }])
})

test('a search of the catalogue may take longer than the statement timeout, which stays', async () => {
  const { sql, start, hasMarker } = await createDatabase(tables)
  const run = await start()
  await sql(triggers)
  const slow = `create function pg_catalog.strpos(text, text, slow bool default true) returns int
    language sql as 'select 0 from pg_sleep(0.4)'`
  await sql(`alter function strpos rename to fast_strpos; ${slow}; create table note (n int default 1)`, 'postgres')
  const { rows } = await run('set statement_timeout = 300', 'begin', 'select 1', 'commit', 'show statement_timeout')
  expect(rows).toEqual([{ statement_timeout: '300ms' }])
  await expect.poll(hasMarker).toBe(true)
})

describe('the marker does not make a writer of an inner transaction', () => {
  const open = async (text: string) => {
    const { start } = await createDatabase(`${tables + triggers} insert into charge values (1, 1)`)
    return (await (await start())('begin', text, 'commit')).branch
  }

  test.for(['select from charge for update', 'with locked as (select from charge for update) table locked'])(
    'that locks rows: %s',
    async (text) => {
      const branch = await open(text)
      const note = makeNote()
      expect(await branch.prepare(note)).toMatchObject({ kind: 'prepared', unchanged: true })
    },
  )

  test('that calls a built-in function', async () => {
    expect(await (await open("select md5('a')")).endReadOnly?.()).toEqual({ kind: 'read-only' })
  })

  test('whose function writes nothing', async () => {
    expect(await (await open('select idle()')).hasChangedData?.()).toBe(false)
  })
})
