// Generates two deferred triggers that one inner commit runs, and compares a branch with a plain pool. Each trigger
// fires for one row and calls no function, because Verdict finds only those chains (docs/reference/queries.md).
import { startInProcess } from '@verdict/testing'
import * as fc from 'fast-check'
import pg from 'pg'
import { afterAll, expect, test } from 'vitest'
import { startPostgres } from '../../../infra/servers/postgres.ts'
import { startService } from '../../../packages/service/src/index.ts'

const running = new AsyncDisposableStack()
afterAll(() => running.disposeAsync())
const server = running.use(await startPostgres())
const pool = running.adopt(new pg.Pool({ connectionString: server.url, max: 1 }), (each) => each.end())
await pool.query(`
  create table sale (); create table bill (); create table charge (); create table total (n int); create table log (n int);
  create function sell() returns trigger language plpgsql as $$ begin return null; end $$;
  create function sum_up() returns trigger language plpgsql as $$ begin return null; end $$;
  create constraint trigger sell after insert on sale initially deferred for each row execute function sell();
  create constraint trigger sum_up after insert on bill initially deferred for each row execute function sum_up()`)
const inProcess = running.use(await startInProcess())
const service = running.use(await startService({ name: 'orders', database: pool }))

const statements = {
  bill: 'insert into bill default values',
  charge: 'insert into charge default values',
  log: 'insert into log values (1)',
  clearLog: 'delete from log',
  sum: 'insert into total select count(*) from charge',
  countLog: 'insert into total select count(*) from log',
}

type Step = keyof typeof statements

async function sell(tables: readonly string[]): Promise<void> {
  const client = await pool.connect()
  try {
    for (const text of ['begin', ...tables.map((table) => `insert into ${table} default values`), 'commit'])
      await client.query(text)
  } finally {
    client.release()
  }
}

async function takeRows(): Promise<unknown> {
  await inProcess.idle()
  const { rows } = await pool.query(`
    select array(table total order by n) as totals, (select count(*)::int from log) as logged,
      (select count(*)::int from bill) as bills, (select count(*)::int from charge) as charges`)
  await pool.query('delete from bill; delete from charge; delete from total; delete from log')
  return rows[0]
}

/** Checks that the branch has the result of the pool, or commits nothing. */
async function compare(first: readonly Step[], second: readonly Step[], tables = ['sale', 'bill']): Promise<string> {
  for (const [name, steps] of Object.entries({ sell: first, sum_up: second })) {
    const body = steps.map((step) => `${statements[step]};`).join(' ')
    await pool.query(
      `create or replace function ${name}() returns trigger language plpgsql as $$ begin ${body} return null; end $$`,
    )
  }
  await sell(tables)
  const expected = await takeRows()
  const error = await service.join(() => sell(tables), { budgetMs: 30_000 }).catch(String)
  if (error === undefined) {
    expect(await takeRows()).toEqual(expected)
    return 'committed'
  }
  expect(error).toContain('Send SET CONSTRAINTS public.sell IMMEDIATE')
  expect(await takeRows()).toEqual({ totals: [], logged: 0, bills: 0, charges: 0 })
  return 'refused'
}

test.for<[string, Step[]]>([
  ['writes the table of the second last', ['charge', 'bill']],
  ['does not write the table of the second', ['log', 'charge']],
  ['later writes only a table that the second does not use', ['bill', 'log']],
])('two triggers commit if the first %s', async ([, first]) => {
  expect(await compare(first, ['sum'])).toBe('committed')
})

const stepsOf = (...steps: Step[]): fc.Arbitrary<Step[]> =>
  fc.array(fc.constantFrom(...steps), { minLength: 1, maxLength: 4 })

test('generated triggers have the result of the pool, or commit nothing', { timeout: 600_000 }, async () => {
  const first = stepsOf('bill', 'bill', 'charge', 'log', 'clearLog')
  const second = stepsOf('sum', 'log', 'countLog')
  const tables = fc.shuffledSubarray(['sale', 'bill'], { minLength: 1 })
  const outcomes = new Set<string>()
  const property = fc.property(first, second, tables, async (ofFirst, ofSecond, written) => {
    outcomes.add(await compare(ofFirst, ofSecond, written))
  })
  await fc.assert(property, { seed: Number(process.env['SEED'] ?? 1), numRuns: Number(process.env['RUNS'] ?? 100) })
  expect(outcomes).toEqual(new Set(['committed', 'refused']))
})
