/**
 * The recipes and the checklist of docs/guides/http.md, with the real frameworks. Each called service is a separate
 * process.
 */
import { mkdtempDisposableSync, readFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { natsVariables } from '@verdict/runtime'
import { startService } from 'verdict'
import { afterAll, expect, test, vi } from 'vitest'
import { freePort } from '../../../infra/servers/port.ts'
import { startPostgres } from '../../../infra/servers/postgres.ts'
import { query } from '../../../infra/servers/query.ts'
import { root, startDev, startProgram } from './program.ts'

const cleanup = new AsyncDisposableStack()
afterAll(() => cleanup.disposeAsync())
const folder = cleanup.use(mkdtempDisposableSync(join(tmpdir(), 'verdict-frameworks-')))
const database = cleanup.use(await startPostgres())
const dev = cleanup.use(await startDev(folder.path))
await query(
  database,
  'create table reservations (sku text, amount int, started timestamptz default now(), written timestamptz default clock_timestamp())',
)

const options = { name: 'orders', servers: dev.setting[natsVariables.servers] ?? '', signals: [] }
const programOf = (name: string): string => join(import.meta.dirname, 'frameworks', `${name}.ts`)

/** Starts a program as the service `stock`, and its caller. Resolves once `stock` takes calls. */
async function startServices(name: string) {
  await query(database, 'truncate reservations')
  await using started = new AsyncDisposableStack()
  const port = await freePort()
  const url = `http://127.0.0.1:${port}`
  const env = { ...dev.setting, DATABASE_URL: database.url, PORT: String(port) }
  started.use(await startProgram([programOf(name)], /starting/, env))
  const orders = started.use(await startService({ ...options, calls: { stock: url } }))
  await vi.waitFor(() => orders.transaction(() => fetch(`${url}/health`)), { timeout: 60_000, interval: 100 })
  async function reserve(sku: string, amount: number): Promise<string> {
    const request = {
      method: 'POST',
      headers: { 'content-type': 'application/json' },
      body: JSON.stringify({ amount }),
    }
    return await (await fetch(`${url}/reservations/${sku}`, request)).text()
  }
  return Object.assign(started.move(), { orders, url, reserve })
}

const untilRows = (sql: string, rows: readonly object[]): Promise<void> =>
  expect.poll(() => query(database, sql)).toEqual(rows)

test('the guide shows the end of the program for Koa', () => {
  const recipe = readFileSync(programOf('koa'), 'utf8').split('\n\n').at(-1)
  expect(readFileSync(join(root, 'docs/guides/http.md'), 'utf8')).toContain(`\`\`\`ts\n${recipe}\`\`\``)
})

test.each(['koa', 'hono', 'hapi', 'socket-io'])('with %s, a route commits and aborts with its caller', async (name) => {
  await using services = await startServices(name)
  const { orders, reserve } = services
  const cancelled = orders.transaction(async () => {
    await reserve('cancelled', 1)
    throw new Error('The customer has cancelled.')
  })
  await expect(cancelled).rejects.toThrow('The customer has cancelled.')
  await expect(orders.transaction(() => reserve('failed', 0))).rejects.toThrow(
    'stock responded to POST /reservations/failed with the server error 500, so the transaction was rolled back. (See ',
  )
  const { value } = await orders.transaction(() => reserve('mug', 2))
  expect(JSON.parse(value)).toEqual({ sku: 'mug', amount: 2 })
  await reserve('without-transaction', 1)
  await untilRows('select sku from reservations order by sku', [{ sku: 'mug' }, { sku: 'without-transaction' }])
})

test('now() is the same in all requests of a transaction, and clock_timestamp() is not', async () => {
  await using services = await startServices('koa')
  await services.orders.transaction(async () => [await services.reserve('mug', 1), await services.reserve('pen', 1)])
  const sql = 'select count(distinct started)::int as now, count(distinct written)::int as clock from reservations'
  await untilRows(sql, [{ now: 1, clock: 2 }])
})

test('the abort for localhost in place of 127.0.0.1 names only that mistake', async () => {
  await using services = await startServices('koa')
  const used = services.url.replace('127.0.0.1', 'localhost')
  const message = `A POST request to ${used} was refused, because stock is declared as ${services.url}. Use the same host name in both places.`
  const aborted = services.orders.transaction(() => fetch(used, { method: 'POST' }))
  await expect(aborted).rejects.toMatchObject({ reason: { message } })
})

test('the abort for a route that is not listed shows the entries', async () => {
  await using services = await startServices('koa')
  const aborted = services.orders.transaction(() => fetch(`${services.url}/reservations`, { method: 'POST' }))
  await expect(aborted).rejects.toThrow('Its routes are: POST /reservations/{sku}, GET /health.')
})

test.each([
  [{ ledger: 'ledger:3000' }, /^The URL of ledger is not an http: or https: URL/],
  [{ ledger: 'http://127.0.0.1:1', bank: 'http://127.0.0.1:1' }, /^The same URL is declared for ledger and bank/],
])('the message for the calls %j names no function that the user has not called', async (calls, message) => {
  await expect(startService({ ...options, calls })).rejects.toThrow(message)
})
