import { mkdtempDisposableSync, readFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { type Contract, connect } from 'verdict'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { freePort } from '../../../infra/servers/port.ts'
import { startPostgres } from '../../../infra/servers/postgres.ts'
import { query } from '../../../infra/servers/query.ts'
import { until } from '../../../infra/servers/until.ts'
import { root, startDev, startProgram } from './program.ts'

const program = join(import.meta.dirname, 'transactions/keys.ts')
const stack = new AsyncDisposableStack()
let orders: { readonly url: string }
let stock: { readonly url: string }
let port: number
let servers: string

beforeAll(async () => {
  const folder = stack.use(mkdtempDisposableSync(join(tmpdir(), 'verdict-keys-')))
  orders = stack.use(await startPostgres())
  stock = { url: orders.url.replace(/postgres$/, 'stock') }
  const { setting } = stack.use(await startDev(folder.path))
  servers = setting['VERDICT_NATS_URL'] ?? ''
  await query(orders, 'create database stock')
  await query(orders, 'create table orders (id serial, sku text)')
  await query(orders, 'create table requests (key text primary key, id text not null)')
  await query(stock, "create table items as select unnest(array['mug', 'cup', 'jug']) as sku, 9 as free")
  const stockPort = await freePort()
  port = await freePort()
  const ofStock = { ...setting, STOCK_DATABASE_URL: stock.url, PORT: `${stockPort}` }
  stack.use(await startProgram([join(import.meta.dirname, 'front-page/stock.ts')], /started|listens/, ofStock))
  const urls = { ORDERS_DATABASE_URL: orders.url, STOCK_URL: `http://localhost:${stockPort}` }
  stack.use(await startProgram([program], /orders listens/, { ...setting, ...urls, PORT: `${port}` }))
}, 120_000)
afterAll(() => stack.disposeAsync())

async function post(path: string, key: string, sku: string, user = 'anna'): Promise<readonly unknown[]> {
  const headers = { 'Content-Type': 'application/json', 'Idempotency-Key': key, User: user }
  const body = JSON.stringify({ sku })
  const response = await fetch(`http://localhost:${port}${path}`, { method: 'POST', headers, body })
  return [response.status, await response.json()]
}

const ordersOf = (sku: string): Promise<readonly unknown[]> =>
  query(orders, `select id from orders where sku = '${sku}'`)

test.each([
  ['guides/errors-and-retries', "app.post('/orders'"],
  ['guides/errors-and-retries', 'await boss.work'],
  ['reference/idempotency-keys', '// create table requests'],
])('%s shows the tested code of %s', (page, start) => {
  const blocks = readFileSync(join(root, `docs/${page}.md`), 'utf8').split(/```(?:ts\n)?/)
  const code = readFileSync(program, 'utf8')
  expect(blocks.filter((block) => block.startsWith(start) && code.includes(block))).toHaveLength(1)
})

test('the route places one order for each user and key, and refuses a reused or empty key', async () => {
  const clicks = await Promise.all([post('/orders', 'k', 'mug'), post('/orders', 'k', 'mug')])
  const placed = await ordersOf('mug')
  expect(clicks).toEqual([
    [201, ...placed],
    [201, ...placed],
  ])
  await post('/orders', 'k', 'mug', 'ben')
  expect(await ordersOf('mug')).toHaveLength(2)
  expect(await post('/orders', 'k', 'cup')).toMatchObject([422, { code: 'idempotency-key-reused' }])
  expect(await post('/orders', '', 'mug')).toMatchObject([400, { code: 'bad-idempotency-key' }])
})

test('a job that is delivered twice places one order', async () => {
  const isDone = async (): Promise<boolean> =>
    (await query(orders, "select 1 from pgboss.job where name = 'orders' and state = 'completed'")).length > 0
  await post('/jobs', '', 'cup')
  await until(isDone)
  await query(orders, "update pgboss.job set state = 'retry' where name = 'orders'")
  await until(isDone)
  expect(await ordersOf('cup')).toHaveLength(1)
})

test('the recipe for newId() replaces an id whose abort is final, and then orders once', async () => {
  await using verdict = await connect({ owner: 'orders', servers })
  const id = verdict.newId()
  const aborted = verdict.submit([verdict.call<Contract<{ missing(): void }>>('stock').missing()], { id })
  await expect(aborted).rejects.toMatchObject({ recorded: true })
  await query(orders, `insert into requests values ('k', '${id}')`)
  expect(await post('/orders-by-id', 'k', 'jug')).not.toEqual([201, {}])
  expect(await post('/orders-by-id', 'k', 'jug')).toEqual([201, {}])
  expect(await post('/orders-by-id', 'k', 'jug')).toEqual([201, {}])
  expect(await ordersOf('jug')).toHaveLength(1)
})
