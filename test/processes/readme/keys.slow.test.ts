import { mkdtempDisposableSync, readFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { type Contract, connect } from 'verdict'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { freePort } from '../../../infra/servers/port.ts'
import { startPostgres } from '../../../infra/servers/postgres.ts'
import { query } from '../../../infra/servers/query.ts'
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

async function post(path: string, key: string, sku: string): Promise<readonly unknown[]> {
  const headers = { 'Content-Type': 'application/json', 'Idempotency-Key': key }
  const body = JSON.stringify({ sku })
  const response = await fetch(`http://localhost:${port}${path}`, { method: 'POST', headers, body })
  return [response.status, await response.json()]
}

const ordersOf = (sku: string): Promise<readonly unknown[]> =>
  query(orders, `select id from orders where sku = '${sku}'`)

test('the reference shows the tested code', () => {
  const blocks = readFileSync(join(root, 'docs/reference/idempotency-keys.md'), 'utf8').split(/```(?:ts\n)?/)
  const code = readFileSync(program, 'utf8')
  expect(blocks.filter((block) => block.startsWith('// create table requests') && code.includes(block))).toHaveLength(1)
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
