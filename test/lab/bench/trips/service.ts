/** One service of the README's order as a process, on any database and with the packages of any checkout. */
import { randomUUID } from 'node:crypto'
import { once } from 'node:events'
import { createRequire } from 'node:module'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import express from 'express'
import type { Pool as MysqlPool, ResultSetHeader } from 'mysql2/promise'
import type { Pool as PgPool } from 'pg'
import { orderSaga } from '../http/order-saga.ts'
import { take, takeOnce } from '../http/stock-statements.ts'

/**
 * `key` adds an idempotency key, `never` sets `waitForCommits`, and `lock` updates a row in place of the insert. With
 * `function` and `with`, stock updates its row inside a SELECT.
 */
export type OrderKind = 'default' | 'key' | 'lock' | 'never' | 'function' | 'with'

const takeInSelect: Partial<Record<OrderKind, string>> = {
  function: 'select from take_item($1)',
  with: `with taken as (${take} returning sku) select from taken`,
}

interface Database {
  readonly pool: PgPool | MysqlPool
  /** Returns the number of changed rows. */
  readonly change: (statement: string, values: string[]) => Promise<number | null>
}

const { ROLE, SYSTEM, CHECKOUT = '', DRIVER = '', DATABASE_URL = '', ORDERS_URL = '', STOCK_URL = '' } = process.env
const requireIn = (folder: string): NodeJS.Require => createRequire(join(CHECKOUT, folder, 'package.json'))
const { pool, change } = DRIVER === 'mysql2' ? openMysql() : openPostgres()
const app = express()

await (ROLE === 'orders' ? serveOrders() : serveStock())
await once(app.listen(Number(new URL(ROLE === 'orders' ? ORDERS_URL : STOCK_URL).port), '127.0.0.1'), 'listening')
console.log(JSON.stringify({ msg: 'serving' }))
process.once('SIGTERM', () => process.exit())

function openPostgres(): Database {
  const { Pool } = requireIn('packages/postgres')(DRIVER) as typeof import('pg')
  const opened = new Pool({ connectionString: DATABASE_URL, idleTimeoutMillis: 0 })
  return { pool: opened, change: async (statement, values) => (await opened.query(statement, values)).rowCount }
}

function openMysql(): Database {
  const { createPool } = requireIn('test')('mysql2/promise') as typeof import('mysql2/promise')
  const opened = createPool({ uri: DATABASE_URL })
  opened.pool.on('connection', (session) => session.query('set session transaction isolation level read committed'))
  return {
    pool: opened,
    change: async (statement, values) =>
      (await opened.query<ResultSetHeader>(statement.replace('$1', '?'), values))[0].affectedRows,
  }
}

function importVerdict(): Promise<typeof import('verdict')> {
  return import(pathToFileURL(requireIn('test').resolve('verdict')).href)
}

async function serveOrders(): Promise<void> {
  const order = await startOrders()
  app.post('/orders/:sku/:kind', async ({ params }, response) => {
    await order(params.sku, params.kind as OrderKind)
    response.sendStatus(201)
  })
}

async function startOrders(): Promise<(sku: string, kind: OrderKind) => Promise<unknown>> {
  if (SYSTEM === 'plain') return placeOrder
  if (SYSTEM === 'saga') {
    const { startDbosOrders } = await import('../http/dbos-orders.ts')
    const saga = await startDbosOrders(orderSaga(pool as PgPool, STOCK_URL), DATABASE_URL)
    return (sku) => saga(sku)
  }
  const { startService } = await importVerdict()
  const verdict = await startService({ name: 'orders', database: pool, calls: { stock: STOCK_URL } })
  return (sku, kind) => {
    const order = (): Promise<void> => placeOrder(sku, kind)
    if (kind === 'never') return verdict.transaction(order, { waitForCommits: kind })
    return kind === 'key' ? verdict.transaction(order, { idempotencyKey: randomUUID() }) : verdict.transaction(order)
  }
}

async function placeOrder(sku: string, kind: OrderKind): Promise<void> {
  const statement =
    kind === 'lock' ? 'update items set free = free + 1 where sku = $1' : 'insert into orders (sku) values ($1)'
  await change(statement, [sku])
  const { status } = await fetch(`${STOCK_URL}/items/${sku}/reservations?kind=${kind}`, { method: 'POST' })
  if (status !== 201) throw new Error(`stock responded with status ${status}.`)
}

async function serveStock(): Promise<void> {
  app.post('/items/:sku/reservations', async (request, response) => {
    const [{ sku }, key] = [request.params, request.get('idempotency-key')]
    const statement = takeInSelect[request.query['kind'] as OrderKind] ?? take
    const changed = await (key === undefined ? change(statement, [sku]) : change(takeOnce, [sku, key]))
    console.log(`updated ${sku}`) // the benchmark now queues for the row, to see when it is released
    response.sendStatus(changed === 1 ? 201 : 409)
  })
  if (SYSTEM !== 'verdict') return
  const { startService } = await importVerdict()
  const routes = ['POST /items/:sku/reservations']
  await startService({ name: 'stock', database: pool, http: app, routes, callers: ['orders'] })
}
