// Generates programs whose commits have work to do on PostgreSQL, and compares a branch with a plain pool.
import { subscribe } from 'node:diagnostics_channel'
import { startInProcess } from '@verdict/testing'
import fc from 'fast-check'
import pg from 'pg'
import { startService } from 'verdict'
import { afterAll, expect, test } from 'vitest'
import { startPostgres } from '../../../infra/servers/postgres.ts'
import { collectWarnings } from '../../../infra/test-runner/warnings.ts'

const running = new AsyncDisposableStack()
afterAll(() => running.disposeAsync())
const logged = running.use(collectWarnings('VERDICT_DIFFERS_FROM_POOL'))
const server = running.use(await startPostgres())
const pool = running.adopt(new pg.Pool({ connectionString: server.url, max: 1 }), (each) => each.end())
pool.on('connect', (client) => void client.query('create temp table of_hook (n int) on commit delete rows'))
await pool.query(`
  create table total (n int); create table line (n int); create table other (n int);
  create table parent (id int primary key); create table child (id int references parent initially deferred);
  create table seat (n int unique initially deferred); create table checked (n int);
  create function add_up() returns trigger language plpgsql as $$ begin update total set n = n + 1; return null; end $$;
  create constraint trigger add_up after insert on line initially deferred for each row execute function add_up();
  create function check_it() returns trigger language plpgsql as $$ begin if new.n < 0 then raise 'negative'; end if; return null; end $$;
  create constraint trigger check_it after insert on checked initially deferred for each row execute function check_it();
  create function add_line(wanted bool) returns void language plpgsql as $$ begin if wanted then insert into line values (1); end if; end $$;
  create table fee (n int);
  create function raise_total() returns int language sql as $$ update total set n = n + 1 returning n $$;
  create function charge() returns trigger language plpgsql as $$ begin if raise_total() < 0 then raise 'negative'; end if; return null; end $$;
  create constraint trigger charge after insert on fee initially deferred for each row execute function charge();
  create function book() returns void language plpgsql as $$ begin
    create temp table if not exists of_function (n int) on commit drop;
    insert into of_function values (1);
    update total set n = n + (select count(*) from of_function);
  end $$`)
const inProcess = running.use(await startInProcess())
const verdict = running.use(await startService({ name: 'stock', database: pool, signals: [], onEvent() {} }))
let warnings = 0
subscribe('verdict:pool-difference', () => void warnings++)

const book = (table: string) => [
  `insert into ${table} values (1)`,
  `update total set n = n + (select count(*) from ${table})`,
]
const staged = (clause: string) => [
  `create temp table if not exists staged (n int) on commit ${clause}`,
  ...book('staged'),
]
const runTrigger = ['set constraints add_up immediate', 'set constraints add_up deferred']

/** The statements of one transaction, and what makes their commit complete in a branch too. */
const constructs = {
  trigger: [['insert into line values (1)'], runTrigger],
  triggerBelowFunction: [['select add_line(true)'], ['set constraints all immediate', 'set constraints all deferred']],
  emptied: [staged('delete rows'), ['truncate staged']],
  dropped: [staged('drop'), ['drop table staged']],
  tableOfFunction: [['select book()'], ['drop table of_function']],
  tableOfHook: [book('of_hook'), ['truncate of_hook']],
  foreignKey: [['insert into child values (1)', 'insert into parent values (1) on conflict do nothing'], []],
  unique: [['insert into seat select count(*) from seat'], []],
  check: [['insert into checked values (1)'], []],
  idleFunction: [['select add_line(false)'], []],
  checkThatWrites: [['insert into fee values (1)'], ['set constraints all immediate', 'set constraints all deferred']],
  plain: [['insert into other values (1)'], []],
  read: [['select n from total'], []],
} satisfies Record<string, [string[], string[]]>

interface Unit {
  readonly construct: keyof typeof constructs
  /** `alone` sends a single statement without a transaction. */
  readonly end: 'commit' | 'rollback' | 'alone'
  readonly hasRemedy: boolean
}

async function interpret(statements: readonly string[]): Promise<unknown[]> {
  const client = await pool.connect()
  const seen: unknown[] = []
  try {
    for (const text of statements) seen.push(...(await client.query(text)).rows.flatMap(({ n }) => n ?? []))
    return seen
  } finally {
    client.release()
  }
}

function statementsOf({ construct, end, hasRemedy }: Unit): readonly string[] {
  const [work, remedy] = constructs[construct]
  if (end === 'alone' && work.length === 1 && !hasRemedy) return work
  return ['begin', ...work, ...(hasRemedy ? remedy : []), end === 'rollback' ? end : 'commit']
}

async function observe(run: () => Promise<unknown>): Promise<unknown> {
  await pool.query(`drop table if exists staged; delete from total; insert into total values (0);
    delete from line; delete from seat; delete from child`)
  const seen = await run()
  await inProcess.idle()
  return [seen, (await pool.query('table total')).rows]
}

const inBranch = async (statements: readonly string[]): Promise<unknown> =>
  (await verdict.transaction(() => interpret(statements), { budgetMs: 30_000 })).value

const unit: fc.Arbitrary<Unit> = fc.record({
  construct: fc.constantFrom(...(Object.keys(constructs) as Unit['construct'][])),
  end: fc.constantFrom('commit', 'commit', 'rollback', 'alone'),
  hasRemedy: fc.boolean(),
})

test('a result that differs from the pool has one warning, and complete commits have none', async () => {
  const counts = { differs: 0, isComplete: 0 }
  const property = fc.asyncProperty(fc.array(unit, { minLength: 2, maxLength: 4 }), async (units) => {
    const statements = units.flatMap(statementsOf)
    const expected = await observe(() => interpret(statements))
    warnings = 0
    const actual = await observe(() => inBranch(statements))
    const isComplete = units
      .slice(0, -1)
      .every(
        ({ construct, end, hasRemedy }) => hasRemedy || end === 'rollback' || constructs[construct][1].length === 0,
      )
    const differs = JSON.stringify(actual) !== JSON.stringify(expected)
    counts.differs += Number(differs)
    counts.isComplete += Number(isComplete)
    expect(warnings).toBeLessThanOrEqual(isComplete ? 0 : 1)
    if (differs) expect(warnings).toBe(1)
  })
  await fc.assert(property, { seed: Number(process.env['SEED'] ?? 1), numRuns: Number(process.env['RUNS'] ?? 200) })
  expect(Math.min(counts.differs, counts.isComplete)).toBeGreaterThan(3)
  expect(String(logged.messages)).toMatch(/SET CONSTRAINTS add_up IMMEDIATE/)
  expect(String(logged.messages)).toMatch(/temporary table staged .* drop or truncate/)
}, 600_000)

test.for([
  ['a foreign key', ['insert into child values (404)'], /SET CONSTRAINTS ALL IMMEDIATE/],
  ['a unique constraint', ['insert into seat values (7), (7)'], /only at the end of the Verdict transaction/],
  ['a trigger', ['insert into checked values (-1)'], /only at the end of the Verdict transaction/],
  ['a temporary table', ['create temp table once () on commit drop'], /does not drop a temporary table/],
  ['a cursor', ['declare page cursor for select 1'], /does not close a cursor/],
] as const)('an error that comes late because of %s says so', async ([, work, message]) => {
  await expect(inBranch([1, 2].flatMap(() => ['begin', ...work, 'commit']))).rejects.toThrow(message)
})
