// Generates the programs in which the one session of a branch has stored wrong rows on PostgreSQL, or would store them
// after a change that looks harmless. packages/postgres/DESIGN.md has those changes. The examples always run first.
import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { outside } from '@verdict/client'
import { startInProcess } from '@verdict/testing'
import * as fc from 'fast-check'
import pg from 'pg'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { startPostgres } from '../../../infra/servers/postgres.ts'
import { until } from '../../../infra/servers/until.ts'
import { type CalledRoute, startCalledRoute } from '../libraries/called-route.ts'

const running = new AsyncDisposableStack()
afterAll(() => running.disposeAsync())
const server = running.use(await startPostgres())
const admin = running.adopt(new pg.Pool({ connectionString: server.url }), (each) => each.end())
const inProcess = running.use(await startInProcess())

const audited = (name: string, table: string, mode = 'deferred'): string => `create table ${table} (n int);
  create constraint trigger ${name} after insert on ${table} deferrable initially ${mode} for each row execute function audit();`

await admin.query(`
  create table audit (n int, tenant text default coalesce(current_setting('app.tenant', true), ''));
  create function audit() returns trigger language plpgsql as $$ begin insert into audit values (new.n); return null; end $$;
  ${audited('posted', 'posting')} ${audited('billed', 'invoice')} ${audited('billed', 'refund', 'immediate')}
  ${audited('kept', 'voucher')} create table other (n int constraint kept check (true));
  create function choose(tenant text, is_local bool) returns void language plpgsql as $$ begin
    if is_local then perform set_config('app.tenant', tenant, true); else perform set_config('app.tenant', tenant, false); end if;
  end $$;
  create table account (id int primary key, cents int check (cents >= 0)); create table ledger (cents int);
  create function balance_after_lock() returns int language plpgsql as $$ begin
    perform from account where id = 1 for update; return (select sum(cents) from ledger);
  end $$;
  create table fee (cents int);
  create function debit() returns trigger language plpgsql as $$ begin
    update account set cents = cents - new.cents where id = 1; return null;
  end $$;
  create trigger debit after insert on fee for each row execute function debit();
  create function log_call() returns void language sql as 'insert into audit values (0)';
  create table sale (); create function once() returns trigger language plpgsql as $$ begin set local app.has_run = on; return null; end $$;
  create trigger once after insert on sale for each row execute function once()`)

let pool: pg.Pool
let route: CalledRoute

/** Runs the service during the tests of a suite. */
function useService(options?: string): void {
  beforeAll(async () => {
    const stack = new AsyncDisposableStack()
    pool = stack.adopt(new pg.Pool({ connectionString: server.url, ...(options && { options }) }), (each) => each.end())
    route = await startCalledRoute(stack, { database: pool })
    await route.inTransaction(() => pool.query('select from audit')) // the service searches the catalogue
    return () => stack.disposeAsync()
  })
}

type Code = () => Promise<unknown>

const places = {
  route: (code: Code) => route.inTransaction(code),
  join: (code: Code) => route.inTransaction(() => route.service.join(code)),
  callback: (code: Code) => route.service.join(code, { budgetMs: 30_000 }),
}
const place = fc.constantFrom(...(Object.keys(places) as (keyof typeof places)[]))

const untouched = ['account 1: 100', 'account 2: 0', 'ledger 100']

/** Runs code on fresh rows, and returns what is stored afterwards. An abort is its first line. */
async function observe(code: Code): Promise<string[]> {
  await admin.query(`delete from audit; delete from account; delete from ledger;
    insert into account values (1, 100), (2, 0); insert into ledger values (100)`)
  const failure = await code().then(
    () => [],
    (error) => [`aborted: ${error}`],
  )
  await inProcess.idle()
  const { rows } = await admin.query(`select concat('audit ', n, ': ', tenant) as line from audit
    union all select concat('account ', id, ': ', cents) from account union all select 'ledger ' || cents from ledger order by 1`)
  return [...failure, ...rows.map(({ line }) => line)]
}

async function expectSameOrAbort(code: Code, control: Code): Promise<void> {
  const found = await observe(code)
  if (found[0]?.startsWith('aborted')) expect(found.slice(1)).toEqual(untouched)
  else expect(found).toEqual(await observe(control))
}

async function withClient<T>(work: (client: pg.PoolClient) => Promise<T>): Promise<T> {
  const client = await pool.connect()
  return await work(client).finally(() => client.release())
}

function inner<T>(work: (client: pg.PoolClient) => Promise<T>, begin = 'begin'): Promise<T> {
  return withClient(async (client) => {
    await client.query(begin)
    try {
      const value = await work(client)
      await client.query('commit')
      return value
    } catch (error) {
      await client.query('rollback')
      throw error
    }
  })
}

const send = (texts: readonly string[]): Promise<void> =>
  withClient(async (client) => {
    for (const text of texts) await client.query(text)
  })

const ignore = (): void => undefined
const tenant = (name: string): string => `set local app.tenant = '${name}'`
const runs = (numRuns: number) => ({
  seed: Number(process.env['SEED'] ?? 1),
  numRuns: Number(process.env['RUNS'] ?? numRuns),
})
const long = { timeout: 600_000 }

describe('at READ COMMITTED', () => {
  useService()

  describe('a deferred trigger', () => {
    interface Posting {
      /** `voucher` is written without a tenant, and `nothing` is a statement of the code around that changes no row. */
      readonly table: 'posting' | 'invoice' | 'refund' | 'voucher' | 'nothing'
      readonly truncates?: boolean
      readonly isOneText?: boolean
      readonly rollsBack?: boolean
    }
    const rarely = fc.constantFrom(false, false, true)
    const posting: fc.Arbitrary<Posting> = fc.record({
      table: fc.constantFrom('posting', 'posting', 'posting', 'invoice', 'voucher', 'nothing'),
      truncates: rarely,
      isOneText: rarely,
      rollsBack: rarely,
    })

    function statementsOf({ table, truncates, isOneText, rollsBack }: Posting, at: number): string[] {
      if (table === 'nothing') return ['delete from posting where false']
      const first = table === 'voucher' ? [] : [tenant(`t${at}`), ...(truncates ? [`truncate ${table}`] : [])]
      const work = [...first, `insert into ${table} values (${at})`]
      return ['begin', ...(isOneText ? [work.join('; ')] : work), rollsBack ? 'rollback' : 'commit']
    }

    const [post, nothing] = [{ table: 'posting' }, { table: 'nothing' }] as const
    const reload = { ...post, truncates: true }

    test('audits each row for its own tenant, whatever the session has done before', long, async () => {
      const property = fc.property(place, fc.array(posting, { maxLength: 5, minLength: 2 }), async (where, units) => {
        const code = () => send(units.flatMap(statementsOf))
        expect(await observe(() => places[where](code))).toEqual(await observe(code))
      })
      const examples: [keyof typeof places, Posting[]][] = [
        ['callback', [{ ...post, rollsBack: true }, nothing, post]],
        ['callback', [nothing, post]],
        ['route', [post, reload, post, post]],
        ['callback', [reload, reload, reload]],
        ['route', [{ table: 'voucher' }, { table: 'invoice' }, { table: 'invoice' }]],
      ]
      await fc.assert(property, { ...runs(30), examples })
    })

    test('gets its tenant after a TRUNCATE in a join, which has no savepoint', async () => {
      const join = (at: number, ...first: string[]) =>
        route.service.join(() => send([tenant(`t${at}`), ...first, `insert into posting values (${at})`]))
      const code = async () => [await join(1), await join(2, 'truncate posting'), await join(3)]
      expect(await observe(() => places.route(code))).toEqual(await observe(code))
    })

    test('leaves the mode of another trigger with its name alone', async () => {
      const invoice = ['begin', 'insert into invoice values (1)', 'commit']
      const code = () =>
        send(invoice).then(() => inner((client) => client.query('insert into refund values (2); table audit')))
      const [, seen] = (await places.route(code)) as pg.QueryResult[]
      expect(seen?.rows).toContainEqual({ n: 2, tenant: '' })
    })

    test('that shares its name gets the tenant of the session', async () => {
      const as = (name: string, n: number) => [`set app.tenant = '${name}'`, `insert into invoice values (${n})`]
      const code = () => send([...as('a', 1), ...as('b', 2), 'reset app.tenant'])
      expect(await observe(() => places.route(code))).toEqual(await observe(code))
    })

    test('lets the isolation level be chosen after SET CONSTRAINTS', async () => {
      const modes = ['set constraints all deferred', 'set transaction isolation level repeatable read']
      const code = () => send(['begin', ...modes, 'insert into posting values (1)', 'commit'])
      expect(await observe(() => places.route(code))).toEqual(await observe(code))
    })
  })

  describe('a text of several statements', () => {
    test.for([
      "insert into other values (1) returning *;; select ';' as a where false; /* ; */ select $$;$$ as b; -- end",
      'create rule twice as on insert to other do also (select 1; select 2); drop rule twice on other',
      'select 1 as a; select 1 / 0; select 2 as b',
    ])('has the results of the pool in an inner transaction: %s', async (text) => {
      const code = () =>
        inner((client) => client.query(text)).then(
          (results) => [results].flat().map(({ command, rowCount, rows }) => ({ command, rowCount, rows })),
          (error) => error.code,
        )
      expect(await places.route(code)).toEqual(await code())
    })

    test('reports the lock timeout of its first statement, and not the failure of the next', async () => {
      const holder = await admin.connect()
      await holder.query('begin; lock other')
      const text = "set local lock_timeout = '300ms'; select from other; select 1"
      const code = () => inner((client) => client.query(text)).catch((error) => error.code)
      const found = await places.route(code).finally(() => holder.query('rollback').finally(() => holder.release()))
      expect(found).toBe('55P03')
    })

    test.for<[string, Code]>([
      ['outside an inner transaction', () => send([`${tenant('a')}; insert into audit values (1)`])],
      ['with a COMMIT', () => inner((client) => client.query('insert into audit values (1); commit; select 1'))],
      ['with values', () => inner((client) => client.query('insert into audit values ($1); select $1::int', [1]))],
    ])('is refused %s', async ([, code]) => {
      const refused = expect.stringContaining('multiple commands')
      expect(await observe(() => places.callback(code))).toEqual([refused, ...untouched])
    })
  })

  test.for([
    ['select log_call()', 500],
    ['select balance_after_lock()', 200],
  ] as const)('a handler that responds inside its transaction after %s gets %i', async ([text, status]) => {
    let running: Promise<unknown> | undefined
    await using http = createServer((_, response) => {
      running = places.callback(() => pool.query(text).then(() => void response.end())).catch(ignore)
    })
    await once(http.listen(0, '127.0.0.1'), 'listening')
    const response = await fetch(`http://127.0.0.1:${(http.address() as AddressInfo).port}`, { method: 'POST' })
    await Promise.all([response.text(), running])
    expect(response.status).toBe(status)
  })

  describe("a route's failure that it catches", () => {
    const credit = 'update account set cents = cents + 150 where id = 2'
    const debit = 'update account set cents = cents - 150 where id = 1'
    const step = fc.record({
      text: fc.constantFrom(credit, debit, 'insert into ledger values (1)', 'insert into account values (1, 1)'),
      isInner: fc.boolean(),
    })

    test('undoes as much as in one transaction', long, async () => {
      const property = fc.property(fc.array(step, { minLength: 2, maxLength: 4 }), async (steps) => {
        const code = async () => {
          for (const { text, isInner } of steps)
            await (isInner ? inner((client) => client.query(text)) : pool.query(text)).catch(ignore)
        }
        const inOneTransaction = () =>
          inner(async (client) => {
            for (const { text, isInner } of steps)
              await client.query(`savepoint step; ${text}`).catch((error) => {
                if (!isInner) throw error
                return client.query('rollback to step')
              })
          })
        const rowsOf = (lines: string[]) => lines.map((line) => line.replace(/^aborted.*/s, 'aborted'))
        expect(rowsOf(await observe(() => places.route(code)))).toEqual(rowsOf(await observe(inOneTransaction)))
      })
      const transfer = [credit, debit].map((text) => ({ text, isInner: false }))
      await fc.assert(property, { ...runs(15), examples: [[transfer]] })
    })

    test('aborts if it is a lock timeout, which a pool would not have had', async () => {
      const code = async () => {
        const holder = await outside(() => admin.connect())
        await outside(() => holder.query('begin; select from account for update'))
        await pool.query(credit).catch(ignore)
        await outside(() => holder.query('rollback').finally(() => holder.release()))
      }
      expect(await observe(() => places.route(code))).toEqual([expect.stringMatching(/^aborted/), ...untouched])
    })
  })

  describe('an INSERT through the pool beside an inner transaction', () => {
    const locked = 'select cents, (select sum(cents) from ledger) as balance from account where id = 1 for update'
    /** The BEGIN, the first statement, and the last one, which may use the row of the first. */
    const holders = {
      reprice: ['begin', 'update account set cents = 120 where id = 1', () => 'select'],
      report: ['begin read only', 'select from account', () => 'select'],
      withdraw: ['begin', locked, (row) => `insert into ledger select -80 where ${row?.['balance']} >= 80`],
      close: ['begin', locked, (row) => `update account set cents = ${row?.['balance']} + 1 where id = 1`],
      reassign: ['begin', 'insert into account values (3, 1)', () => 'delete from account where id = 3'],
      debit: ['begin', locked, (row) => `update account set cents = ${row?.['cents']} - 30 where id = 1`],
    } satisfies Record<string, [string, string, (row: Record<string, number> | undefined) => string]>
    const inserts = {
      reprice: 'insert into ledger select cents from account where id = 1',
      report: 'insert into ledger values (1)',
      withdraw: 'insert into ledger select -80 where balance_after_lock() >= 80',
      close: 'insert into ledger select 5 from account where id = 1 and cents = 100 for share',
      reassign: 'insert into account values (3, 2) on conflict do nothing',
      debit: 'insert into fee values (20)',
    }
    const names = Object.keys(holders) as (keyof typeof holders)[]
    const hasLockWait = async () => (await admin.query('select from pg_locks where not granted')).rows.length > 0

    test('stores what a pool stores, or aborts', long, async () => {
      const property = fc.property(fc.constantFrom(...names), fc.constantFrom(...names), async (holder, insert) => {
        const [begin, first, last] = holders[holder]
        const code = async () => {
          let beside: Promise<unknown> | undefined
          await inner(async (client) => {
            const [row] = (await client.query(first)).rows
            let isDone = false
            beside = pool.query(inserts[insert]).catch(ignore)
            void beside.then(() => (isDone = true))
            await until(async () => isDone || (await outside(hasLockWait)))
            await client.query(last(row))
          }, begin)
          await beside
        }
        await expectSameOrAbort(() => places.route(code), code)
      })
      await fc.assert(property, { ...runs(12), examples: names.map((name) => [name, name]) })
    })
  })

  describe('a local setting', () => {
    interface Batch {
      /** Each makes a setting in its way, and then inserts a row. */
      readonly ways: readonly ('statement' | 'function')[]
      readonly isPipelined: boolean
      readonly isPoolNext: boolean
    }
    const batch: fc.Arbitrary<Batch> = fc.record({
      ways: fc.array(fc.constantFrom('statement', 'function'), { minLength: 1, maxLength: 2 }),
      isPipelined: fc.boolean(),
      isPoolNext: fc.boolean(),
    })

    async function run({ ways, isPipelined, isPoolNext }: Batch, at: number): Promise<void> {
      const texts = ways.flatMap((way, step) => [
        way === 'statement' ? tenant(`t${at}${step}`) : `select choose('t${at}${step}', true)`,
        `insert into audit values (${10 * at + step})`,
      ])
      await inner(async (client) => {
        if (isPipelined) await Promise.all(texts.map((text) => client.query(text)))
        else for (const text of texts) await client.query(text)
      })
      if (isPoolNext) await pool.query(`insert into audit values (${10 * at + 9})`)
    }

    test('applies to the rows that it applies to on a pool, or the transaction aborts', long, async () => {
      const property = fc.property(place, fc.array(batch, { minLength: 1, maxLength: 3 }), async (where, batches) => {
        const code = async () => {
          for (const [at, one] of batches.entries()) await run(one, at)
        }
        await expectSameOrAbort(() => places[where](code), code)
      })
      const single: Batch = { ways: ['statement'], isPipelined: false, isPoolNext: false }
      const examples: [keyof typeof places, Batch[]][] = [
        ['callback', [single, { ...single, ways: ['statement', 'statement'], isPipelined: true }]],
        ['callback', [{ ...single, ways: ['function'], isPoolNext: true }]],
      ]
      await fc.assert(property, { ...runs(15), examples })
    })

    test('of a trigger does not keep a helper from reading through the pool', async () => {
      const lookUp = async () => (await pool.query('select 19 as percent from ledger limit 1')).rows
      const code = () => inner((client) => client.query('insert into sale default values').then(lookUp))
      expect(await places.route(code)).toEqual([{ percent: 19 }])
    })
  })
})

describe('at REPEATABLE READ', () => {
  useService(String.raw`-c default_transaction_isolation=repeatable\ read`)

  test('a route that inserts a row or else updates it aborts, because its read view lacks that row', async () => {
    const insert = 'insert into account values (3, 1)'
    const code = async () => {
      await pool.query('select from account')
      await outside(() => admin.query(insert))
      await pool
        .query(insert)
        .catch(() => pool.query('update account set cents = cents + 1 where id = 3').catch(ignore))
    }
    const found = await observe(() => places.route(code))
    expect(found).toEqual([expect.stringMatching(/^aborted/), ...untouched.toSpliced(2, 0, 'account 3: 1')])
  })
})
