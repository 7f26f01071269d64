// Generates programs whose commits have work to do on PostgreSQL, and compares a branch with a plain pool or with
// one transaction.
import { startInProcess } from '@verdict/testing'
import * as fc from 'fast-check'
import pg from 'pg'
import { afterAll, describe, expect, test } from 'vitest'
import { startPostgres } from '../../../infra/servers/postgres.ts'
import { startCalledRoute } from '../libraries/called-route.ts'

const running = new AsyncDisposableStack()
afterAll(() => running.disposeAsync())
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
  create table receipt (n int); create table late (n int); create table audited (n int);
  create function add_line() returns trigger language plpgsql as $$ begin insert into line values (1); return null; end $$;
  create constraint trigger chained after insert on receipt initially deferred for each row execute function add_line();
  create constraint trigger late after insert on late deferrable for each row execute function add_up();
  create function audit() returns trigger language plpgsql as $$ begin
    update total set n = n + current_setting('app.fee')::int; return null;
  end $$;
  create constraint trigger audit after insert on audited initially deferred for each row execute function audit();
  create table invoice (n int); create table item (n int);
  create function sum_items() returns trigger language plpgsql as $$ begin
    update invoice set n = (select coalesce(sum(n), 0) from item); return null;
  end $$;
  create constraint trigger sum_items after insert on invoice initially deferred for each row execute function sum_items();
  create function add_invoice() returns void language sql as $$ insert into invoice values (0) $$;
  create table sale (n int); create table hidden_sale (n int); create table bill (id serial); create table charge (bill int);
  create function sum_charges() returns trigger language plpgsql as $$ begin
    update total set n = 2 * n + (select count(*) from charge where bill = new.id); return null;
  end $$;
  create constraint trigger sum_charges after insert on bill initially deferred for each row execute function sum_charges();
  create function sell() returns trigger language plpgsql as $$ begin
    insert into bill default values; insert into charge values (currval('bill_id_seq')); return null;
  end $$;
  create constraint trigger sell after insert on sale initially deferred for each row execute function sell();
  create function add_bill() returns void language sql as $$ insert into bill default values; insert into charge values (currval('bill_id_seq')) $$;
  create function sell_hidden() returns trigger language plpgsql as $$ begin perform add_bill(); return null; end $$;
  create constraint trigger sell_hidden after insert on hidden_sale initially deferred for each row execute function sell_hidden();
  create table folder (id int primary key); create table page (folder int references folder on delete cascade);
  create constraint trigger page_deleted after delete on page initially deferred for each row execute function audit();
  create table signed (n int); create table signature (fee text);
  create function sign() returns trigger language plpgsql as $$ begin
    insert into signature values (coalesce(current_setting('app.fee', true), '')); return null;
  end $$;
  create constraint trigger sign after insert on signed initially deferred for each row execute function sign();
  create table coded (n int); create table asserted (n int);
  create function balance() returns trigger language plpgsql as $$ begin
    if (select sum(n) from coded) <> 0 then raise 'unbalanced' using errcode = 'LG001'; end if;
    assert (select coalesce(sum(n), 0) from asserted) = 0, 'unbalanced'; return null;
  end $$;
  create constraint trigger coded after insert on coded initially deferred for each row execute function balance();
  create constraint trigger asserted after insert on asserted initially deferred for each row execute function balance();
  create schema private; create table private.signed (n int); create role clerk; grant all on signature to clerk;
  create constraint trigger sign after insert on private.signed initially deferred for each row execute function sign();
  create function sign_privately() returns void language sql security definer as 'insert into private.signed values (1)';
  create function book() returns void language plpgsql as $$ begin
    create temp table if not exists of_function (n int) on commit drop;
    insert into of_function values (1);
    update total set n = n + (select count(*) from of_function);
  end $$`)
const inProcess = running.use(await startInProcess())
const route = await startCalledRoute(running, { database: pool })

const book = (table: string) => [
  `insert into ${table} values (1)`,
  `update total set n = n + (select count(*) from ${table})`,
]
const staged = (clause: string, table: string) => [
  `create temp table if not exists ${table} (n int) on commit ${clause}`,
  ...book(table),
]

/** The statements of one transaction. */
const constructs = {
  trigger: ['insert into line values (1)', 'select n from total'],
  singleWrite: ['insert into line values (1)'],
  triggerBelowFunction: ['select add_line(true)'],
  triggerBelowTrigger: ['insert into receipt values (1)'],
  triggerBeforeItsRows: ['insert into sale values (1)'],
  hiddenTriggerBeforeItsRows: ['insert into hidden_sale values (1)'],
  triggerAfterTheTableThatItWrites: [
    'insert into line values (1)',
    'insert into bill default values',
    'insert into receipt values (1)',
  ],
  triggersInOrder: ['insert into bill default values', 'insert into line values (1)'],
  triggersInOtherOrder: ['insert into line values (1)', 'insert into bill default values'],
  cascade: ['set local app.fee = 1000', 'delete from folder where id = 1'],
  cascadeWithoutRows: ['set local app.fee = 1000', 'delete from folder where id = 404'],
  immediateTrigger: ['insert into late values (1)', 'select n from total'],
  triggerWithSetting: ['set local app.fee = 10', 'insert into audited values (1)'],
  triggerWithOtherSetting: ['set local app.fee = 100', 'insert into audited values (1)'],
  emptied: staged('delete rows', 'kept'),
  dropped: staged('drop', 'staged'),
  tableOfFunction: ['select book()'],
  tableOfHook: book('of_hook'),
  foreignKey: ['insert into parent values (1) on conflict do nothing', 'insert into child values (1)'],
  unique: ['insert into seat select count(*) from seat'],
  check: ['insert into checked values (1)'],
  idleFunction: ['select add_line(false)'],
  checkThatWrites: ['insert into fee values (1)'],
  plain: ['insert into other values (1)'],
  read: ['select n from total'],
} satisfies Record<string, string[]>

interface Unit {
  readonly construct: keyof typeof constructs
  /** `alone` sends a single statement without a transaction, and `join` uses `verdict.join`. Only a route has these. */
  readonly end: 'commit' | 'rollback' | 'alone' | 'join'
  /** Begins an inner transaction. */
  readonly modes: readonly string[]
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

async function runUnits(units: readonly Unit[], isRoute: boolean): Promise<unknown[]> {
  const seen: unknown[] = []
  for (const { construct, end, modes } of units) {
    const work = constructs[construct]
    if (isRoute && end === 'join') seen.push(await route.service.join(() => interpret(work)))
    else if (isRoute && end === 'alone' && work.length === 1) seen.push(await interpret(work))
    else seen.push(await interpret(['begin', ...modes, ...work, end === 'rollback' ? end : 'commit']))
  }
  return seen
}

async function observe(run: () => Promise<unknown>): Promise<unknown> {
  await pool.query(`drop table if exists kept; delete from total; insert into total values (0);
    delete from line; delete from seat; delete from child; delete from invoice; delete from item; delete from signature;
    insert into folder values (1) on conflict do nothing; insert into page select 1 where not exists (table page)`)
  const seen = await run()
  await inProcess.idle()
  return [seen, (await pool.query('table total')).rows]
}

const inBranch = async (statements: readonly string[]): Promise<unknown> =>
  (await route.service.transaction(() => interpret(statements), { budgetMs: 30_000 })).value

const unit: fc.Arbitrary<Unit> = fc.record({
  construct: fc.constantFrom(...(Object.keys(constructs) as Unit['construct'][])),
  end: fc.constantFrom('commit', 'commit', 'rollback', 'alone', 'join'),
  modes: fc.subarray(['set constraints all immediate', 'set constraints add_up, late deferred']),
})

/** Whether a transaction has something that ends with it, so that its triggers cannot wait for the code around it. */
const endsByItself = ({ construct, modes }: Unit): boolean =>
  modes.length > 0 || /set local|temp table|book\(\)|of_hook/.test(constructs[construct].join())

const withSetting = (one: Unit): Unit => (endsByItself(one) ? one : { ...one, modes: ['set local app.step = 1'] })
const runs = (numRuns: number) => ({
  seed: Number(process.env['SEED'] ?? 1),
  numRuns: Number(process.env['RUNS'] ?? numRuns),
})

test.for([
  ['a route', unit],
  ['a callback that end settings, modes or temporary rows', unit.map(withSetting)],
] as const)('the commits in %s have the same results as on the pool', { timeout: 600_000 }, async ([place, one]) => {
  const isRoute = place === 'a route'
  const property = fc.property(fc.array(one, { minLength: 2, maxLength: 4 }), async (units) => {
    const run = () => runUnits(units, isRoute)
    const inTransaction = () => (isRoute ? route.inTransaction(run) : route.service.join(run, { budgetMs: 30_000 }))
    expect(await observe(inTransaction)).toEqual(await observe(run))
  })
  await fc.assert(property, runs(200))
})

test('the other commits in a callback have the same results as savepoints', { timeout: 600_000 }, async () => {
  const plain = unit.map((one) => ({ ...one, modes: [] })).filter((one) => !endsByItself(one))
  const property = fc.property(fc.array(plain, { minLength: 2, maxLength: 4 }), async (units) => {
    const nested = units.flatMap(({ construct, end }) => [
      'savepoint unit',
      ...constructs[construct],
      end === 'rollback' ? 'rollback to unit' : 'release unit',
    ])
    const run = async () => (await runUnits(units, false)).flat()
    const expected = await observe(() => interpret(['begin', ...nested, 'commit']))
    expect(await observe(() => route.service.join(run, { budgetMs: 30_000 }))).toEqual(expected)
  })
  await fc.assert(property, runs(100))
})

test.for(['callback', 'join'])(
  'inner transactions with settings have the results of the pool, and leave the triggers of the %s around them alone',
  { timeout: 600_000 },
  async (place) => {
    // The mode ALL IMMEDIATE applies to the surrounding code in one database too, so it comes only before the invoice.
    const later = unit.map((one) => ({ ...one, modes: one.modes.filter((mode) => !mode.includes('immediate')) }))
    const own = fc.constantFrom('insert into other values (1)', "select md5('a')")
    const steps = (inner: fc.Arbitrary<Unit>) =>
      fc.array(fc.oneof({ arbitrary: inner.map(withSetting), weight: 2 }, { arbitrary: own, weight: 1 }), {
        maxLength: 4,
      })
    const opening = fc.constantFrom('insert into invoice values (0)', 'select add_invoice()')
    const property = fc.property(steps(unit), opening, steps(later), async (before, open, after) => {
      const run = (first: readonly string[], last: readonly string[]) => async () => {
        const seen: unknown[] = []
        for (const step of [...before, ...first, ...after, ...last])
          seen.push(...(await (typeof step === 'string' ? interpret([step]) : runUnits([step], false))))
        return seen
      }
      const join = () => route.service.join(run([open], ['insert into item values (30)']), { budgetMs: 30_000 })
      const expected = await observe(run([], []))
      expect(await observe(place === 'join' ? () => route.inTransaction(join) : join)).toEqual(expected)
      expect((await pool.query('table invoice')).rows).toEqual([{ n: 30 }])
    })
    await fc.assert(property, runs(100))
  },
)

describe('a trigger whose table both a callback and its inner transaction write', () => {
  const both = (...settings: string[]) => [
    ...['insert into line values (1)', 'begin', ...settings],
    ...['insert into line values (2)', 'commit', 'table total'],
  ]

  test('waits for the end of the callback', async () => {
    expect(await observe(() => inBranch(both()))).toEqual([[0], [{ n: 2 }]])
  })

  test('aborts the transaction if it would miss local settings', async () => {
    await expect(observe(() => inBranch(both('set local app.fee = 1')))).rejects.toThrow('in only one of the two')
    expect((await pool.query('table line')).rows).toEqual([])
  })
})

const inner = (...statements: string[]): string[] => ['begin', ...statements, 'commit']
const fee = (amount: number): string => `set local app.fee = ${amount}`

describe('a trigger sees only the settings of the code that has fired it', () => {
  const sign = 'insert into signed values (1)'
  const unrelated = inner(fee(7), 'insert into other values (1)')

  test.for<[string, string[], string[]]>([
    ['the callback, before an inner transaction', [sign, ...unrelated], ['']],
    ['the callback, after an inner transaction', [...unrelated, sign], ['']],
    ['a callback with a setting', [fee(1), sign, ...unrelated], ['1']],
    [
      'a callback with a setting, and an inner transaction with a function',
      [fee(1), sign, ...inner('insert into signed values (abs(1))')],
      ['1', '1'],
    ],
    [
      'an inner transaction that changes only a timeout',
      [fee(1), sign, ...inner("set local lock_timeout = '1s'", sign)],
      ['1', '1'],
    ],
    [
      'an inner transaction whose trigger the callback has deferred',
      ['set constraints all deferred', 'insert into line values (1)', ...inner(fee(7), sign)],
      ['7'],
    ],
    [
      'an inner transaction whose role may not use the schema of the trigger',
      inner('set local role clerk', fee(7), 'select sign_privately()'),
      ['7'],
    ],
    [
      'an inner transaction, while the callback and another one share a trigger',
      ['insert into line values (1)', ...inner('insert into line values (2)'), ...inner(fee(7), sign)],
      ['7'],
    ],
  ])('%s', async ([, statements, fees]) => {
    await observe(() => inBranch(statements))
    expect((await pool.query('table signature')).rows.map((row) => row.fee)).toEqual(fees)
  })

  test('an inner transaction whose trigger a join has deferred', async () => {
    const code = () => interpret(['set constraints all deferred', ...inner(fee(7), sign)])
    await observe(() => route.inTransaction(() => route.service.join(code)))
    expect((await pool.query('table signature')).rows).toEqual([{ fee: '7' }])
  })
})

test('a trigger that a callback fires in one inner transaction sees the rows of the next', async () => {
  await observe(() => inBranch([...inner('insert into invoice values (0)'), ...inner('insert into item values (900)')]))
  expect((await pool.query('table invoice')).rows).toEqual([{ n: 900 }])
})

test('a trigger that a join fires in one inner transaction sees the rows of the next, and runs at its end', async () => {
  const statements = [...inner('insert into invoice values (0)'), ...inner('insert into item values (900)')]
  const code = () => route.service.join(() => interpret(statements)).then(() => interpret(['table invoice']))
  expect(await observe(() => route.inTransaction(code))).toEqual([[900], [{ n: 0 }]])
})

describe('in a route', () => {
  const line = 'insert into line values (1)'

  test.for<[string, () => Promise<unknown>]>([
    ['queries through the pool', () => Promise.all([pool.query(line), pool.query(line)])],
    [
      'statements of one client',
      async () => {
        const client = await pool.connect()
        await Promise.all([client.query(line), client.query(line)]).finally(() => client.release())
      },
    ],
    [
      'joins',
      async () => {
        const written = [Promise.withResolvers<void>(), Promise.withResolvers<void>()]
        const write = async (own: PromiseWithResolvers<void>) => {
          await pool.query(line).then(() => own.resolve())
          await Promise.all(written.map(({ promise }) => promise))
        }
        await Promise.all(written.map((own) => route.service.join(() => write(own))))
      },
    ],
    [
      'joins, of which one outlasts the other,',
      async () => {
        const written = Promise.withResolvers<unknown>()
        const first = route.service.join(() => pool.query(line).then(() => written.promise))
        await route.service.join(() =>
          pool
            .query(line)
            .then(written.resolve)
            .then(() => first),
        )
      },
    ],
  ])('the triggers of parallel %s have run when the last one returns', async ([, write]) => {
    const code = () => write().then(() => interpret(['table total']))
    expect(await observe(() => route.inTransaction(code))).toEqual([[2], [{ n: 2 }]])
  })

  test.for(['coded', 'asserted'])('a debit and a credit may be two statements, with the check %s', async (table) => {
    const statements = [`insert into ${table} values (5)`, `insert into ${table} values (-5)`]
    await route.inTransaction(() => interpret(statements))
    await expect(route.inTransaction(() => interpret(statements.slice(1)))).rejects.toThrow('unbalanced')
    expect((await pool.query(`table ${table}`)).rows).toEqual([{ n: 5 }, { n: -5 }])
  })

  test('a failed check fails an explicit COMMIT, and the code can go on', async () => {
    const code = () => interpret(inner('insert into checked values (-1)')).catch((error: Error) => error.message)
    expect(await route.inTransaction(code)).toBe('negative')
  })
})

describe('beside another client, a route', () => {
  const line = 'insert into line values (1)'
  const signedBy = (amount: number): string[] => inner(fee(amount), 'insert into signed values (1)')

  /** Runs the work between two statements of another client. */
  async function between(first: string, work: () => Promise<unknown>, last: string): Promise<void> {
    const client = await pool.connect()
    await client.query(first)
    await work()
    await client.query(last).finally(() => client.release())
  }

  test.for([
    ['a transaction', 'commit', inner(line)],
    ['a transaction', 'rollback', inner(line)],
    ['a statement', 'commit', [line]],
    ['a statement', 'rollback', [line]],
  ] as const)('runs the triggers of %s inside an empty transaction with %s', async ([, end, statements]) => {
    const code = () => between('begin', () => interpret(statements), end).then(() => interpret(['table total']))
    expect(await observe(() => route.inTransaction(code))).toEqual([[1], [{ n: 1 }]])
  })

  test('runs each trigger with its own settings if that client has called a function', async () => {
    const work = () => interpret([...signedBy(1), ...signedBy(2)])
    await observe(() => route.inTransaction(() => between("select md5('a')", work, 'select 1')))
    expect((await pool.query('table signature')).rows).toEqual([{ fee: '1' }, { fee: '2' }])
  })

  test('leaves the temporary rows of an open transaction alone', async () => {
    const code = async () => {
      const client = await pool.connect()
      for (const text of ['begin', 'insert into of_hook values (1)']) await client.query(text)
      await pool.query('select 1 where abs(1) in (1)')
      const { rows } = await client.query('table of_hook')
      await client.query('commit').finally(() => client.release())
      return rows
    }
    expect(await route.inTransaction(code)).toEqual([{ n: 1 }])
  })
})

test("the trigger of a route's statement does not get the setting of a parallel join", async () => {
  const join = () => route.service.join(() => pool.query(fee(7)).then(() => pool.query('insert into other values (1)')))
  await observe(() => route.inTransaction(() => Promise.all([pool.query('insert into signed values (1)'), join()])))
  expect((await pool.query('table signature')).rows).toEqual([{ fee: '' }])
})

test('a trigger runs at the commit although a mode was changed in a savepoint that was rolled back', async () => {
  const trial = ['savepoint trial', 'set constraints all immediate', 'rollback to trial']
  const statements = [1, 2].flatMap((amount) => inner(fee(amount), 'insert into signed values (1)', ...trial))
  await observe(() => inBranch(statements))
  expect((await pool.query('table signature')).rows).toEqual([{ fee: '1' }, { fee: '2' }])
})

test('the transactions that a route has left running run their own triggers', async () => {
  const sign = 'insert into signed values (1)'
  const code = async () => void interpret(['select 1', ...inner(sign), ...inner(fee(7), sign)])
  await observe(() => route.inTransaction(code))
  expect((await pool.query('table signature')).rows).toEqual([{ fee: '' }, { fee: '7' }])
})

test('rows that were rolled back do not make a trigger wait for the callback', async () => {
  const line = (end: string) => ['begin', fee(1), 'insert into line values (1)', end]
  const statements = [...line('rollback'), 'insert into other values (1)', ...line('commit'), 'table total']
  expect(await observe(() => inBranch([...line('commit'), ...statements]))).toEqual([[2], [{ n: 2 }]])
})

test('an inner commit runs its triggers although the callback has called a function meanwhile', async () => {
  const work = async () => {
    const client = await pool.connect()
    for (const text of ['begin', 'insert into of_hook values (1)', 'insert into line values (1)'])
      await client.query(text)
    await pool.query('select md5($1)', ['a'])
    await client.query('commit')
    client.release()
    return await interpret(['table total'])
  }
  expect(await observe(() => route.service.join(work))).toEqual([[1], [{ n: 1 }]])
})

test('a join in a route keeps the triggers that it has deferred until its end', async () => {
  const statements = ['set constraints all deferred', 'begin', 'insert into line values (1)', 'commit', 'table total']
  const code = async () => [await route.service.join(() => interpret(statements)), await interpret(['table total'])]
  expect(await observe(() => route.inTransaction(code))).toEqual([[[0], [1]], [{ n: 1 }]])
})

describe('a callback keeps until its end', () => {
  test('a trigger that it has deferred itself', async () => {
    const statements = ['set constraints all deferred', 'begin', 'insert into line values (1)', 'commit', 'table total']
    expect(await observe(() => inBranch(statements))).toEqual([[0], [{ n: 1 }]])
  })

  test('the triggers of its single statements', async () => {
    expect(await observe(() => inBranch(['insert into line values (1)', 'table total']))).toEqual([[0], [{ n: 1 }]])
  })

  test('its own temporary table', async () => {
    expect(
      await inBranch([
        'create temp table cart on commit drop as select 7 as n',
        ...inner('insert into other values (1)'),
        'table cart',
      ]),
    ).toEqual([7])
  })
})

test('the error of a trigger fails the inner COMMIT, and rolls back only that transaction', async () => {
  const work = async () => {
    await expect(
      interpret(['begin', 'set local app.fee = 1', 'insert into checked values (-1)', 'commit']),
    ).rejects.toThrow('negative')
    return await interpret(['select count(*)::int as n from checked where n < 0'])
  }
  expect(await route.service.join(work)).toEqual([0])
})

test.for([
  ['a foreign key', ['insert into child values (404)'], /SET CONSTRAINTS ALL IMMEDIATE/],
  ['a unique constraint', ['insert into seat values (7), (7)'], /only at the end of the Verdict transaction/],
  ['a trigger', ['insert into checked values (-1)'], /only at the end of the Verdict transaction/],
  ['a cursor', ['declare page cursor for select 1'], /does not close a cursor/],
] as const)('an error that comes late because of %s says so', async ([, work, message]) => {
  await expect(inBranch([1, 2].flatMap(() => ['begin', ...work, 'commit']))).rejects.toThrow(message)
})
