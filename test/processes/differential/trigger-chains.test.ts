// Generates deferred triggers that fire each other and themselves, and compares a branch with a plain pool. Each run of
// a trigger logs the rows that it sees, so that a wrong order shows.
import { startInProcess } from '@verdict/testing'
import * as fc from 'fast-check'
import pg from 'pg'
import { afterAll, expect, test } from 'vitest'
import { startPostgres } from '../../../infra/servers/postgres.ts'
import { startCalledRoute } from '../libraries/called-route.ts'

const tables = ['sale', 'bill', 'charge'] as const
type Table = (typeof tables)[number]

const running = new AsyncDisposableStack()
afterAll(() => running.disposeAsync())
const server = running.use(await startPostgres())
const pool = running.adopt(new pg.Pool({ connectionString: server.url, max: 1 }), (each) => each.end())
await pool.query('create table log (id serial, entry text)')
for (const table of tables) {
  await pool.query(`create table ${table} (depth int);
    create function add_${table}(int) returns void language sql as 'insert into ${table} values ($1)';
    create function after_${table}() returns trigger language plpgsql as 'begin return null; end';
    create constraint trigger after_${table} after insert on ${table} initially deferred
      for each row execute function after_${table}()`)
}
const inProcess = running.use(await startInProcess())
const route = await startCalledRoute(running, { database: pool })

/** The ways to add rows of a depth to a table. */
const writes = {
  row: (table: Table, depth: string) => `insert into ${table} values (${depth})`,
  rows: (table: Table, depth: string) => `insert into ${table} values (${depth}), (${depth})`,
  function: (table: Table, depth: string) => `insert into log (entry) select add_${table}(${depth})::text`,
  call: (table: Table, depth: string) => `select add_${table}(${depth})`,
  loop: (table: Table, depth: string) => `for n in 1..2 loop insert into ${table} values (${depth}); end loop`,
}

type Write = readonly [way: keyof typeof writes, table: Table]

const writeOf = (...ways: Write[0][]): fc.Arbitrary<Write> =>
  fc.tuple(fc.constantFrom(...ways), fc.constantFrom(...tables))

/** Rows of this depth fire triggers that only log, so that every chain ends. */
const maxDepth = 2

async function defineTriggers(bodies: readonly (readonly Write[])[]): Promise<void> {
  const counts = tables.map((table) => `(select count(*) from ${table})`).join()
  const log = `insert into log (entry) values (concat_ws(' ', tg_table_name, new.depth, ${counts}, nullif(current_setting('app.tenant', true), '')));`
  const definitions = tables.map((table, at) => {
    const steps = (bodies[at] ?? []).map(([way, target]) => `${writes[way](target, 'new.depth + 1')};`).join(' ')
    return `create or replace function after_${table}() returns trigger language plpgsql as $$
      begin ${log} if new.depth < ${maxDepth} then ${steps} ${log} end if; return null; end $$`
  })
  await pool.query(definitions.join(';'))
}

interface Unit {
  readonly writes: readonly Write[]
  readonly form: 'transaction' | 'rollback' | 'after a savepoint' | 'join' | 'statements'
}

const unitOf = (...forms: Unit['form'][]): fc.Arbitrary<Unit> =>
  fc.record({
    writes: fc.array(writeOf('row', 'rows', 'call'), { minLength: 1, maxLength: 3 }),
    form: fc.constantFrom(...forms),
  })

function statementsOf(unit: Unit, setting: readonly string[] = []): readonly string[] {
  const work = unit.writes.map(([way, table]) => writes[way](table, '0'))
  if (unit.form === 'join' || unit.form === 'statements') return work
  const undone = unit.form === 'after a savepoint' ? ['savepoint a', ...work, 'rollback to a'] : []
  return ['begin', ...setting, ...undone, ...work, unit.form === 'rollback' ? 'rollback' : 'commit']
}

async function send(statements: readonly string[]): Promise<void> {
  const client = await pool.connect()
  try {
    for (const text of statements) await client.query(text)
  } finally {
    client.release()
  }
}

async function logOf(run: () => Promise<unknown>): Promise<unknown> {
  await pool.query([...tables, 'log'].map((table) => `delete from ${table}`).join(';'))
  await run()
  await inProcess.idle()
  return (await pool.query('select entry from log order by id')).rows.map(({ entry }) => entry)
}

const inCallback = (run: () => Promise<unknown>) => () => route.service.join(run, { budgetMs: 30_000 })

async function check(unit: fc.Arbitrary<Unit>, compare: (units: readonly Unit[]) => Promise<void>): Promise<void> {
  const body = fc.array(writeOf('row', 'rows', 'function', 'loop'), { maxLength: 2 })
  const bodies = fc.array(body, { minLength: tables.length, maxLength: tables.length })
  const property = fc.property(bodies, fc.array(unit, { minLength: 1, maxLength: 3 }), async (triggers, units) => {
    await defineTriggers(triggers)
    await compare(units)
  })
  await fc.assert(property, { seed: Number(process.env['SEED'] ?? 1), numRuns: Number(process.env['RUNS'] ?? 40) })
}

test('in a route, any chain of triggers runs as on the pool', { timeout: 600_000 }, async () => {
  await check(unitOf('transaction', 'rollback', 'after a savepoint', 'join', 'statements'), async (units) => {
    const run = async (): Promise<void> => {
      for (const unit of units) {
        const work = () => send(statementsOf(unit))
        await (unit.form === 'join' ? route.service.join(work, { budgetMs: 30_000 }) : work())
      }
    }
    const onPool = units.flatMap((unit) => statementsOf(unit.form === 'join' ? { ...unit, form: 'transaction' } : unit))
    expect(await logOf(() => route.inTransaction(run))).toEqual(await logOf(() => send(onPool)))
  })
})

test('in transactions with settings, any chain of triggers runs as on the pool', { timeout: 600_000 }, async () => {
  await check(unitOf('transaction', 'rollback', 'after a savepoint'), async (units) => {
    const run = () => send(units.flatMap((unit, at) => statementsOf(unit, [`set local app.tenant = t${at}`])))
    expect(await logOf(inCallback(run))).toEqual(await logOf(run))
  })
})

test('in a callback, any chain of triggers runs as in one transaction', { timeout: 600_000 }, async () => {
  const nested: Record<string, string> = {
    begin: 'savepoint unit',
    commit: 'release unit',
    rollback: 'rollback to unit',
  }
  await check(unitOf('transaction', 'rollback', 'after a savepoint', 'statements'), async (units) => {
    const statements = units.flatMap((unit) => statementsOf(unit))
    const expected = await logOf(() => send(['begin', ...statements.map((text) => nested[text] ?? text), 'commit']))
    expect(await logOf(inCallback(() => send(statements)))).toEqual(expected)
  })
})
