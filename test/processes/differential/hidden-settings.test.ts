// Generates programs in which code of the database makes a local setting that no statement names, and compares a branch
// with a plain pool.
import { startInProcess } from '@verdict/testing'
import * as fc from 'fast-check'
import pg from 'pg'
import { afterAll, expect, test } from 'vitest'
import { startPostgres } from '../../../infra/servers/postgres.ts'
import { startCalledRoute } from '../libraries/called-route.ts'

const running = new AsyncDisposableStack()
afterAll(() => running.disposeAsync())
const server = running.use(await startPostgres())
const pool = running.adopt(new pg.Pool({ connectionString: server.url, max: 1 }), (each) => each.end())
// Each place has a setting of its own, so that none is found by way of another.
const places = ['trigger', 'called', 'atomic', 'view', 'default', 'check', 'condition', 'policy']
const on = (place: string): string => `set_config('app.by_${place}', 'on', true)`
await pool.query(`
  create table event (n int); create table nested (n int); create table other (n int); create table watched (n int);
  create function flag() returns trigger language plpgsql as $$ begin perform ${on('trigger')}; return null; end $$;
  create trigger flag after insert on event execute function flag();
  create function lift() returns void language plpgsql as $$ begin set local app.by_called = 'on'; end $$;
  create function lift_too() returns text language sql return ${on('atomic')};
  create function call_lift() returns trigger language plpgsql as $$ begin perform lift(), lift_too(); return null; end $$;
  create trigger call_lift after insert on nested execute function call_lift();
  create view report as select ${on('view')} as mode;
  create table stamped (n int, mode text default ${on('default')}, check (${on('check')} = 'on'));
  create trigger watched after insert on watched when (${on('condition')} = 'off') execute function flag();
  create role clerk; create table secret as select 1 as n; alter table secret enable row level security;
  create policy own on secret using (${on('policy')} = 'on'); grant select on secret to clerk;
  create view of_clerk as table secret; alter view of_clerk owner to clerk;
  create function enter(text) returns text language sql as $$ select set_config('app.tenant', $1, true) $$;
  create function log_in(text) returns text language sql as $$ select set_config('app.tenant', $1, false) $$;
  create table total (n int); create table line (n int); create table part (n int);
  create function add_once() returns trigger language plpgsql as $$ begin
    if current_setting('app.summed', true) = 'on' then return null; end if;
    perform set_config('app.summed', 'on', true); update total set n = (select sum(n) from line); return null;
  end $$;
  create constraint trigger add_once after insert on line initially deferred for each row execute function add_once();
  create function add_parts() returns trigger language plpgsql as $$ begin
    if current_setting('app.summed_' || tg_table_name, true) = 'on' then return null; end if;
    perform set_config('app.summed_' || tg_table_name, 'on', true); update total set n = (select sum(n) from part); return null;
  end $$;
  create constraint trigger add_parts after insert on part initially deferred for each row execute function add_parts()`)
const inProcess = running.use(await startInProcess())
const route = await startCalledRoute(running, { database: pool })

const names = ['app.tenant', ...places.map((place) => `app.by_${place}`)]
const read = `select concat_ws('|', ${names.map((name) => `coalesce(current_setting('${name}', true), '')`).join()}) as seen`
const flagged = 'insert into event values (1)'
const hidden = [
  flagged,
  'insert into nested values (1)',
  'table report',
  'insert into stamped (n) values (1)',
  'insert into watched values (1)',
  'table of_clerk',
  'insert into other values (1)',
]
const local = ["set local app.tenant = 'ann'", "select enter('bob')", "set local app.by_trigger = 'off'"]
const lasting = ["set app.tenant = 'cy'", "select log_in('di')", 'reset app.tenant']

/** Returns the settings after each statement. */
async function send(statements: readonly string[]): Promise<unknown[]> {
  const client = await pool.connect()
  const seen: unknown[] = []
  try {
    for (const text of statements) seen.push(...(await client.query(text)).rows.flatMap((row) => row.seen ?? []))
    return seen
  } finally {
    client.release()
  }
}

async function observe(run: () => Promise<unknown>): Promise<unknown> {
  await pool.query('reset all; delete from line; delete from part; delete from total; insert into total values (0)')
  const seen = await run()
  await inProcess.idle()
  return [seen, (await pool.query('table total')).rows]
}

const inner = (...statements: string[]): string[] => ['begin', ...statements, 'commit']
const some = (...statements: string[]) => fc.array(fc.constantFrom(...statements), { minLength: 1, maxLength: 3 })
const work = fc.oneof(some(...hidden, ...local), some(...hidden, ...lasting)).map((steps) => [...steps, read])
const transaction = fc
  .tuple(work, fc.constantFrom('commit', 'commit', 'rollback'))
  .map(([steps, end]) => ['begin', ...steps, end])
const runs = { seed: Number(process.env['SEED'] ?? 1), numRuns: Number(process.env['RUNS'] ?? 100) }

test.for([
  ['route', fc.oneof(transaction, some(...hidden, ...lasting))],
  ['callback', transaction],
] as const)('in a %s, a local setting ends with its transaction', { timeout: 600_000 }, async ([place, unit]) => {
  const property = fc.property(fc.array(unit, { minLength: 1, maxLength: 3 }), async (units) => {
    const run = () => send(units.flatMap((statements) => [...statements, read]))
    const inTransaction = () => (place === 'route' ? route.inTransaction(run) : route.service.join(run))
    expect(await observe(inTransaction)).toEqual(await observe(run))
  })
  await fc.assert(property, runs)
})

const nothing = '|'.repeat(places.length)
const readAfter = (code: () => Promise<unknown>): Promise<unknown> =>
  route.inTransaction(() => code().then(() => send([read])))

test.for([
  ['a trigger', [flagged]],
  ['an inner transaction', inner("set local app.tenant = 'ann'", flagged)],
] as const)('the local setting of %s does not outlast a join', async ([, statements]) => {
  expect(await readAfter(() => route.service.join(() => send(statements)))).toEqual([nothing])
})

test('a join does not keep the setting of a transaction beside which it has read', async () => {
  const code = async (): Promise<void> => {
    const client = await pool.connect()
    for (const text of ['begin', flagged]) await client.query(text)
    await pool.query('select 1')
    await client.query('commit').finally(() => client.release())
  }
  expect(await readAfter(() => route.service.join(code))).toEqual([nothing])
})

test('a join does not bring back the setting of an earlier join that has ended beside it', async () => {
  const code = async (): Promise<void> => {
    const [isFlagged, hasRead] = [Promise.withResolvers<unknown>(), Promise.withResolvers<unknown>()]
    const first = route.service.join(() =>
      pool
        .query(flagged)
        .then(isFlagged.resolve)
        .then(() => hasRead.promise),
    )
    await isFlagged.promise
    await route.service.join(() =>
      pool
        .query('select 1')
        .then(hasRead.resolve)
        .then(() => first),
    )
  }
  expect(await readAfter(code)).toEqual([nothing])
})

const ofAnn = ["set local app.tenant = 'ann'", "select set_config('app.tenant', 'ann', true)", "select enter('ann')"]

test.for(ofAnn)('the end of a join keeps the tenant of a transaction beside it: %s', async (setting) => {
  const code = async () => {
    const [hasRead, isSet] = [Promise.withResolvers<unknown>(), Promise.withResolvers<void>()]
    const join = route.service.join(() =>
      pool
        .query(flagged)
        .then(hasRead.resolve)
        .then(() => isSet.promise),
    )
    await hasRead.promise
    const client = await pool.connect()
    for (const text of ['begin', setting]) await client.query(text)
    isSet.resolve()
    await join
    const { rows } = await client.query(read)
    await client.query('commit').finally(() => client.release())
    return [rows[0].seen, ...(await send([read]))]
  }
  expect(await route.inTransaction(code)).toEqual([`ann${nothing}`, nothing])
})

test.for(ofAnn)('the end of a statement keeps the tenant of a transaction sent behind it: %s', async (setting) => {
  const code = async () => {
    const client = await pool.connect()
    await Promise.all(['table other', 'begin', setting].map((text) => client.query(text)))
    const { rows } = await client.query(read)
    await client.query('commit').finally(() => client.release())
    return rows
  }
  expect(await route.inTransaction(code)).toEqual([{ seen: `ann${nothing}` }])
})

test('a join does not bring back a setting that a client has reset', async () => {
  const code = () => send(["set app.tenant = 'cy'"]).then(() => route.service.join(() => send([read, 'reset all'])))
  expect(await readAfter(code)).toEqual([nothing])
})

test("a route's query does not see the local setting of a parallel one", async () => {
  for (const first of [flagged, 'table report']) {
    const code = async () => (await Promise.all([pool.query(first), pool.query(read)]))[1].rows
    expect(await route.inTransaction(code), first).toEqual([{ seen: nothing }])
  }
})

test.for([
  ['an empty', ['begin']],
  ['a used', ['begin', 'insert into other values (1)']],
] as const)("the local setting of a route's query does not reach %s transaction around it", async ([, opening]) => {
  const code = async () => {
    const client = await pool.connect()
    for (const text of opening) await client.query(text)
    await pool.query('table report')
    const { rows } = await client.query(read)
    await client.query('commit').finally(() => client.release())
    return [...rows.map((row) => row.seen), ...(await send([read]))]
  }
  expect(await route.inTransaction(code)).toEqual([nothing, nothing])
})

test('the local setting of a query ends with it after the route has responded', async () => {
  let background: Promise<unknown> | undefined
  await route.inTransaction(async () => {
    background = send(['select 1', flagged, read])
  })
  expect(await background).toEqual([nothing])
})

test('a deferred trigger runs at the commit of a transaction in which another trigger has made a setting', async () => {
  const run = () => send([...inner(flagged, 'insert into line values (5)'), 'select n as seen from total'])
  expect(await observe(() => route.service.join(run))).toEqual([[5], [{ n: 5 }]])
})

test.for([
  ['a fixed', 'line'],
  ['a computed', 'part'],
])('a trigger that notes its run in a setting with %s name counts the rows of every commit', async ([, table]) => {
  const run = () => send([500, 400].flatMap((cents) => inner(`insert into ${table} values (${cents})`)))
  expect(await observe(() => route.inTransaction(run))).toEqual([[], [{ n: 900 }]])
})
