// Runs a range of seeds on a plain pool and under `startService`, and prints a line of JSON for each seed. This file
// also runs on the last release.

import { follow, postgres, postgresJs } from '@verdict/postgres'
import { startInProcess } from '@verdict/testing'
import pg from 'pg'
import createSql from 'postgres'
import { startService, TransactionAborted } from 'verdict'
import { startPostgres } from '../../../../infra/servers/postgres.ts'
import { compare, type Failure, type Finding, format, type Observation, type TransactionRun } from './check.ts'
import { generate, type Program, tenants } from './generator.ts'

export interface Result {
  readonly seed: number
  readonly finding: Finding
  readonly expected: string
  readonly actual: string
  readonly failure: Failure | undefined
}

interface Client {
  query(text: string): Promise<readonly { readonly seen?: string }[]>
  release(): void
}

/** The budget is short, because a BEGIN that cannot get its turn waits for most of it. */
const shortBudgetMs = 1_000
/** A busy machine can spend the short budget, so a program hangs only if it also spends this one. */
const longBudgetMs = 10_000

const state = `concat(current_user, '/', current_setting('search_path'), '/', current_setting('app.tenant', true), '/',
  current_setting('app.actor', true))`
const reads: Readonly<Record<string, string>> = { read: `select ${state} as seen`, call: 'select state() as seen' }
const schema = `
  create table log (seen text default ${state}); create table deferring (); create table setting ();
  grant all on log, deferring, setting to public;
  create function state() returns text stable language sql as $$ select ${state} $$;
  create function set_local_tenant(id text) returns text language sql as $$ select set_config('app.tenant', id, true) $$;
  create function set_session_tenant(id text) returns text language sql as $$ select set_config('app.tenant', id, false) $$;
  create function audit() returns trigger language plpgsql as $$ begin insert into log default values; return null; end $$;
  create function mark() returns trigger language plpgsql as $$ begin set local app.actor = 'trigger'; return null; end $$;
  create constraint trigger audit after insert on deferring initially deferred for each row execute function audit();
  create trigger mark after insert on setting for each row execute function mark()`

const server = await startPostgres()
const root = createSql(server.url)
for (const tenant of tenants) await root.unsafe(`create role ${tenant}`)
await root.unsafe('create database other')
const otherUrl = new URL('/other', server.url).href
const admins = { pg: root, 'postgres.js': createSql(otherUrl) }
for (const admin of Object.values(admins)) await admin.unsafe(schema)

const pool = new pg.Pool({ connectionString: server.url })
const database = postgres({ connectionString: otherUrl, db: postgresJs(createSql) })
const sql = follow(database)
const verdict = await startInProcess()
const options = { world: verdict.world, settings: { lockTimeoutMs: 60 }, signals: [], onEvent() {} }
const ofPg = await startService({ ...options, name: 'one', database: pool })
const ofPostgresJs = await startService({ ...options, name: 'other', database })

async function checkOut(library: Program['library'], isPool: boolean): Promise<Client> {
  if (library === 'pg') {
    const client = isPool ? undefined : await pool.connect()
    return { query: async (text) => (await (client ?? pool).query(text)).rows ?? [], release: () => client?.release() }
  }
  const reserved = isPool ? undefined : await sql.reserve()
  return {
    query: async (text) => (reserved ?? sql).unsafe<{ seen?: string }[]>(text),
    release: () => reserved?.release(),
  }
}

/** Returns what the reads of the program have seen. */
async function interpret({ library, steps }: Program): Promise<string[]> {
  const clients = new Map<string, Client>()
  const seen: string[] = []
  try {
    for (const { client: name, text } of steps) {
      const client = clients.get(name) ?? (await checkOut(library, name === 'pool'))
      clients.set(name, client)
      if (text === 'release') {
        clients.delete(name)
        client.release()
      } else if (text === 'fail') await client.query('select 1 / 0').catch(() => undefined)
      else {
        const results = await Promise.all(text.split(' & ').map((one) => client.query(reads[one] ?? one)))
        seen.push(...results.flat().flatMap((row) => row.seen ?? []))
      }
    }
    return seen
  } finally {
    for (const client of clients.values()) client.release()
  }
}

/** Returns the committed rows, and deletes them. */
async function takeRows({ library }: Program): Promise<Observation['rows']> {
  return await admins[library]<Observation['rows'][number][]>`
    with log as (delete from log returning 'log' as table, seen),
      deferring as (delete from deferring returning 'deferring', ''),
      setting as (delete from setting returning 'setting', '')
    table log union all table deferring union all table setting`
}

async function runInTransaction(program: Program, budgetMs: number): Promise<TransactionRun> {
  const run = (): Promise<string[]> => interpret(program)
  const limits = { wait: 'applied', budgetMs } as const
  const ending = await (program.library === 'pg'
    ? ofPg.transaction(run, limits)
    : ofPostgresJs.transaction((tx) => tx.local(ofPostgresJs, run), limits)
  ).then(
    ({ value }) => ({ reads: value, failure: undefined }),
    (error: unknown) => ({ reads: [], failure: failureOf(error) }),
  )
  await verdict.idle()
  return { ...ending, rows: await takeRows(program) }
}

function failureOf(error: unknown): Failure {
  return { reasonCode: error instanceof TransactionAborted ? error.reason.code : undefined, message: String(error) }
}

async function check(seed: number): Promise<Result> {
  const program = generate(seed)
  const onPool = { reads: await interpret(program), rows: await takeRows(program) }
  for (const client of await Promise.all(Array.from({ length: pool.idleCount }, () => pool.connect())))
    await client.query('discard all').finally(() => client.release())
  let run = await runInTransaction(program, shortBudgetMs)
  if (compare(onPool, run) === 'hang') run = await runInTransaction(program, longBudgetMs)
  return {
    seed,
    finding: compare(onPool, run),
    expected: format(onPool),
    actual: format(run),
    failure: run.failure,
  }
}

const [from = 1, seeds = 1] = process.argv.slice(2).map(Number)
await check(from) // opens connections, which may take longer than the budget
for (let seed = from; seed < from + seeds; seed++) console.log(JSON.stringify(await check(seed)))
// The guard of the database server removes that server.
process.stdout.write('', () => process.exit())
