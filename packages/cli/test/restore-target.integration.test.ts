import { execFile } from 'node:child_process'
import { existsSync, mkdtempDisposableSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, test, vi } from 'vitest'
import { type PostgresServer, postgresPrograms, startPostgres } from '../../../infra/servers/postgres.ts'
import { query } from '../../../infra/servers/query.ts'
import { type Dump, readDump } from '../src/restore/dump-file.ts'
import { RestoreTarget } from '../src/restore/restore-target.ts'

const programs = postgresPrograms()
const stack = new AsyncDisposableStack()
const { path: folder } = stack.use(mkdtempDisposableSync(join(tmpdir(), 'verdict-restore-target-')))
const path = `${programs}:${process.env['PATH']}`
let server: PostgresServer

const at = (database: string, user = 'postgres') => ({ url: `postgres://${user}@127.0.0.1:${server.port}/${database}` })

async function dumpOf(database: string, ...scripts: readonly string[]): Promise<Dump> {
  await query(server, `create database ${database}`)
  for (const script of scripts) await query(at(database), script)
  const file = join(folder, `${database}.dump`)
  await promisify(execFile)('pg_dump', ['--format=custom', `--file=${file}`, at(database).url])
  return await readDump(file)
}

function targetOf(dump: Dump, database: string, user?: string): Promise<RestoreTarget> {
  vi.stubEnv(database.toUpperCase(), at(database, user).url)
  return RestoreTarget.at(database.toUpperCase(), dump, '0123456789abcdef')
}

const fill = async (target: RestoreTarget): Promise<string | undefined> => target.fill(await target.examine(), () => {})

/** Passes the output of a client program through `sed`. */
function editOutput(program: string, script: string): void {
  writeFileSync(join(folder, program), `#!/bin/bash\nset -o pipefail\n'${programs}/${program}' "$@" ${script}\n`, {
    mode: 0o755,
  })
  vi.stubEnv('PATH', `${folder}:${path}`)
}

// The PostgreSQL from npm has no client programs.
describe.skipIf(!existsSync(join(programs, 'pg_dump')))('the target of a restore', { timeout: 120_000 }, () => {
  beforeAll(async () => {
    server = stack.use(await startPostgres())
  }, 60_000)
  afterAll(() => stack.disposeAsync())
  beforeEach(() => void vi.stubEnv('PATH', path))
  afterEach(() => void vi.unstubAllEnvs())

  test('event triggers that cannot be muted are loaded in the last transaction', async () => {
    const trigger = (name: string): string =>
      `create event trigger ${name} on ddl_command_start when tag in ('ALTER SCHEMA') execute function forbid();
      alter event trigger ${name} enable always; comment on event trigger ${name} is 'A guard'`
    const dump = await dumpOf(
      'always',
      `create function forbid() returns event_trigger language plpgsql as $$ begin raise 'forbidden'; end $$;
      create materialized view late as select 1 as one`,
      trigger('first'),
      trigger('second'),
    )
    const target = await targetOf(dump, 'always2')
    const found = await target.examine()
    await target.fill({ ...found, facts: { ...found.facts, locks: 1 } }, () => {})
    const loaded = `select one, (select count(*)::int from pg_event_trigger where evtenabled = 'A') as triggers from late`
    expect(await query(at('always2'), loaded)).toEqual([{ one: 1, triggers: 2 }])
  })

  test('the marker fires no restored event trigger', async () => {
    const dump = await dumpOf(
      'guarded',
      `create function forbid() returns event_trigger language plpgsql as $$ begin raise 'forbidden'; end $$;
      create materialized view late as select 1;
      create event trigger no_drop on ddl_command_start when tag in ('DROP SCHEMA', 'ALTER SCHEMA') execute function forbid()`,
    )
    const target = await targetOf(dump, 'guarded2')
    const found = await target.examine()
    await target.fill({ ...found, facts: { ...found.facts, locks: 1 } }, () => {})
    await target.unmark()
    expect(await target.examine()).toMatchObject({ facts: { isFilled: false } })
  })

  test('a setting whose text cannot be kept is reported', async () => {
    await query(server, `create database latin encoding 'LATIN1' locale 'C' template template0`)
    await query(at('latin'), `alter database latin set app.city = U&'K\\00F6ln'`)
    const file = join(folder, 'latin.dump')
    await promisify(execFile)('pg_dump', ['--format=custom', `--file=${file}`, at('latin').url])
    expect(await fill(await targetOf(await readDump(file), 'latin2'))).toContain('not UTF-8')
  })

  test('a load that needs several transactions continues after a failure, and loads each row once', async () => {
    await query(server, 'create role tenant login createdb')
    const dump = await dumpOf(
      'many',
      `grant all on schema public to tenant; set role tenant;
      create table a as select 1 as id; revoke insert on a from tenant;
      create table b as select 2 as id;
      create table c (id int check (current_setting('test.fails', true) is distinct from 'yes')); insert into c values (3)`,
    )
    await query(server, 'create database many2 owner tenant')
    await query(server, `alter database many2 set test.fails = 'yes'`)
    const target = await targetOf(dump, 'many2', 'tenant')
    const fillSlowly = async (): Promise<unknown> => {
      const found = await target.examine()
      expect(target.faultIn(found)).toBeUndefined()
      return await target.fill({ ...found, facts: { ...found.facts, locks: 1 } }, () => {})
    }
    await expect(fillSlowly()).rejects.toThrow(/incomplete.*c_check/)
    expect(await target.examine()).toMatchObject({ content: 'partial' })
    await query(server, 'alter database many2 reset test.fails')
    await fillSlowly()
    expect(await target.examine()).toMatchObject({ content: 'filled' })
    const rows = await query(at('many2'), 'table a union all table b union all table c')
    expect(rows).toEqual([{ id: 1 }, { id: 2 }, { id: 3 }])
  })

  test('the settings of a database apply during the load, unless they would stop it', async () => {
    await query(server, 'create role visitor')
    const dump = await dumpOf(
      'tokyo',
      `create table sale as select timestamptz '2026-03-01 20:00+00' as at;
      create materialized view daily as select at::date::text as day from sale;
      grant select on daily to visitor;
      alter database tokyo set timezone = 'Asia/Tokyo';
      alter database tokyo set default_transaction_read_only = on`,
    )
    expect(await fill(await targetOf(dump, 'tokyo2'))).toBeUndefined()
    expect(
      await query(at('tokyo2'), `select day, current_setting('transaction_read_only') as "readOnly" from daily`),
    ).toEqual([{ day: '2026-03-02', readOnly: 'on' }])
  })

  test('a setting of newer client programs is left out, but a row with the same text is kept', async () => {
    const line = 'SET transaction_timeout = 0;'
    const dump = await dumpOf('newer', `create table note as select '${line}' as text`)
    editOutput('pg_restore', `| sed 's/^SET lock_timeout = 0;/&\\n${line}/'`)
    await fill(await targetOf(dump, 'newer2'))
    expect(await query(at('newer2'), 'table note')).toEqual([{ text: line }])
  })

  test('a refused property is reported in any language', async () => {
    await query(server, 'create role guest login createdb')
    const dump = await dumpOf('german', `alter database german set log_statement = 'all'`)
    editOutput('psql', `2> >(sed s/ERROR:/FEHLER:/ >&2)`)
    expect(await fill(await targetOf(dump, 'german2', 'guest'))).toMatch(/FEHLER:.*log_statement/)
  })

  test('another collation is named, and the same one is not', async () => {
    const dump = await dumpOf('sorted')
    const differenceOf = async (one: Dump, database: string): Promise<string | undefined> => {
      const target = await targetOf(one, database)
      return target.differenceIn(await target.examine())
    }
    expect([await differenceOf(dump, 'sorted'), await differenceOf(dump, 'absent')]).toEqual([undefined, undefined])
    const swedish = { ...dump, locale: { ...dump.locale, collate: 'sv_SE' } }
    expect(await differenceOf(swedish, 'sorted')).toContain('collation sv_SE')
  })

  test("a target with the name of another dump's database is a mix-up, unless that dump keeps its name", async () => {
    const [orders, payments] = [await dumpOf('orders'), await dumpOf('payments')]
    const mixUps = async (first: string, second: string): Promise<unknown> => {
      const targets = [await targetOf(orders, first), await targetOf(payments, second)]
      return targets.flatMap((one) => one.mixUpWith(targets) ?? [])
    }
    const swapped = expect.stringContaining('are swapped')
    expect(await mixUps('payments', 'orders')).toEqual([swapped, swapped])
    expect(await mixUps('payments', 'fresh')).toEqual([swapped])
    expect(await mixUps('orders', 'orders')).toEqual([])
    expect(await mixUps('orders2', 'payments2')).toEqual([])
  })
})
