// The workloads, on three services. TPC-C is split so that its consistency conditions 1 and 2 span two.
import { randomInt, randomUUID } from 'node:crypto'
import type { Row, Statement } from './service.ts'

export const serviceNames = ['warehouses', 'districts', 'orders'] as const
export type ServiceName = (typeof serviceNames)[number]
/** `own` is the database of the client. */
export type Run = (service: ServiceName | 'own', ...statements: Statement[]) => Promise<readonly Row[]>

/** @param lock what a read needs in order to be safe: `for update`, or nothing */
export type Work = (run: Run, lock: string) => Promise<unknown>

export const terminals = 8
const [districts, customers, items] = [10, 300, 10_000]
const each = (count: number, name: string): string => `generate_series(1, ${count}) ${name}`
export const plainItems: string = `create table plain (id int primary key, n int) with (fillfactor = 50);
  insert into plain select id, 0 from ${each(items, 'id')}`

export const schemas: Readonly<Record<ServiceName, string>> = {
  warehouses: `${plainItems};
    create table warehouse (w int primary key, tax int, ytd int8) with (fillfactor = 10);
    insert into warehouse select w, 10, 0 from ${each(terminals, 'w')};
    create table item (i int primary key, price int); insert into item select i, 1 + i % 100 from ${each(items, 'i')};
    create table stock (w int, i int, quantity int, ytd int, primary key (w, i)) with (fillfactor = 70);
    insert into stock select w, i, 50, 0 from ${each(terminals, 'w')}, ${each(items, 'i')}; analyze`,
  districts: `${plainItems};
    create table district (w int, d int, tax int, ytd int8, next_o int, primary key (w, d)) with (fillfactor = 10);
    insert into district select w, d, 10, 0, 1 from ${each(terminals, 'w')}, ${each(districts, 'd')};
    create table customer (w int, d int, c int, discount int, balance int8, primary key (w, d, c)) with (fillfactor = 70);
    insert into customer select w, d, c, 5, 0 from ${each(terminals, 'w')}, ${each(districts, 'd')}, ${each(customers, 'c')};
    create table history (w int, d int, c int, amount int); analyze`,
  orders: `
    create table orders (w int, d int, o int, c int, lines int, primary key (w, d, o));
    create table new_order (w int, d int, o int, primary key (w, d, o));
    create table order_line (w int, d int, o int, n int, i int, amount int, primary key (w, d, o, n));
    create table small (id int primary key, n int) with (fillfactor = 50); insert into small select id, 0 from ${each(50, 'id')};
    create table parent (id serial primary key); insert into parent select from ${each(100_000, 'n')};
    create table child (parent int references parent);
    create table uuid_parent (id uuid primary key); insert into uuid_parent select gen_random_uuid() from ${each(100_000, 'n')};
    create table uuid_child (parent uuid references uuid_parent); analyze`,
}

const upTo = (count: number): number => randomInt(1, count + 1)
const byIndex: Statement = ['set local enable_seqscan = off']

function newOrder(w: number): Work {
  const [d, c] = [upTo(districts), upTo(customers)]
  const ordered = [...new Set(Array.from({ length: randomInt(5, 16) }, () => upTo(items)))]
  const supplier = randomInt(10) === 0 ? upTo(terminals) : w
  return async (run, lock) => {
    const stock = `select i, price from stock join item using (i) where w = $1 and i = any($2) order by i ${lock && `${lock} of stock`}`
    const found = await run(
      'warehouses',
      byIndex,
      ['select tax from warehouse where w = $1', w],
      [stock, supplier, ordered],
    )
    const take =
      'update stock set quantity = case when quantity > 14 then quantity - 5 else quantity + 86 end, ytd = ytd + 5'
    await run('warehouses', [`${take} where w = $1 and i = any($2)`, supplier, ordered])
    const [{ next_o: o = 0 } = {}] = await run(
      'districts',
      byIndex,
      ['select discount from customer where w = $1 and d = $2 and c = $3', w, d, c],
      [`select tax, next_o from district where w = $1 and d = $2 ${lock}`, w, d],
    )
    await run('districts', ['update district set next_o = $3 where w = $1 and d = $2', w, d, o + 1])
    const lines =
      'insert into order_line select $1, $2, $3, n, i, 5 * price from unnest($4::int[], $5::int[]) with ordinality line(i, price, n)'
    await run(
      'orders',
      ['insert into orders values ($1, $2, $3, $4, $5)', w, d, o, c, found.length],
      ['insert into new_order values ($1, $2, $3)', w, d, o],
      [lines, w, d, o, found.map(({ i }) => i), found.map(({ price }) => price)],
    )
  }
}

function payment(w: number): Work {
  const [d, c, amount] = [upTo(districts), upTo(customers), upTo(5_000)]
  const home = randomInt(100) < 15 ? upTo(terminals) : w
  return async (run) => {
    await run('warehouses', byIndex, ['update warehouse set ytd = ytd + $2 where w = $1', w, amount])
    await run(
      'districts',
      byIndex,
      ['update district set ytd = ytd + $3 where w = $1 and d = $2', w, d, amount],
      ['update customer set balance = balance - $4 where w = $1 and d = $2 and c = $3', home, d, c, amount],
      ['insert into history values ($1, $2, $3, $4)', w, d, c, amount],
    )
  }
}

/** Changes one of many rows in one service, and then runs the statements in another. */
function order(service: ServiceName, ...statements: Statement[]): Work {
  const id = upTo(items)
  return async (run) => {
    await run('warehouses', ['update plain set n = n + 1 where id = $1', id])
    await run(service, ...statements)
  }
}

const inSmall = (terminal: number): Statement => ['update small set n = n + 1 where id = $1', terminal]

/** Each returns the next transaction of a terminal. */
export const workloads: Readonly<Record<string, (terminal: number) => Work>> = {
  'no-conflicts': () => order('districts', ['update plain set n = n + 1 where id = $1', upTo(items)]),
  'own-database':
    (_, id = upTo(items)) =>
    async (run, lock) => {
      const [{ n = 0 } = {}] = await run('own', [`select n from plain where id = $1 ${lock}`, id])
      await run('districts', ['update plain set n = n + 1 where id = $1', id])
      await run('own', ['update plain set n = $2 where id = $1', id, n + 1])
    },
  'tpc-c': (terminal) => (randomInt(2) === 0 ? newOrder(terminal) : payment(terminal)),
  'small-table': (terminal) => order('orders', inSmall(terminal)),
  'small-table-by-index': (terminal) => order('orders', byIndex, inSmall(terminal)),
  'serial-key': () =>
    order('orders', ['insert into parent default values'], [`insert into child values (currval('parent_id_seq'))`]),
  'random-key': (_, id = randomUUID()) =>
    order('orders', ['insert into uuid_parent values ($1)', id], ['insert into uuid_child values ($1)', id]),
}

/** Returns the numbers of TPC-C's consistency conditions 1 to 4 that do not hold. */
export async function findViolations(run: Run): Promise<number[]> {
  const text = async (service: ServiceName, sql: string): Promise<string> =>
    JSON.stringify((await run(service, [sql])).map(Object.values))
  const last = await text('districts', 'select w, d, next_o - 1 as o from district where next_o > 1 order by 1, 2')
  const by = 'group by 1, 2 order by 1, 2'
  const holds = [
    (await text('warehouses', 'select w, ytd from warehouse order by 1')) ===
      (await text('districts', 'select w, sum(ytd)::int8 from district group by 1 order by 1')),
    last === (await text('orders', `select w, d, max(o) from orders ${by}`)) &&
      last === (await text('orders', `select w, d, max(o) from new_order ${by}`)),
    (await text('orders', 'select w, d from new_order group by 1, 2 having max(o) - min(o) + 1 <> count(*)')) === '[]',
    (await text('orders', `select w, d, sum(lines) from orders ${by}`)) ===
      (await text('orders', `select w, d, count(*) from order_line ${by}`)),
  ]
  return holds.flatMap((isTrue, index) => (isTrue ? [] : [index + 1]))
}
