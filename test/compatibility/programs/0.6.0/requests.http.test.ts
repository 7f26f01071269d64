import { once } from 'node:events'
import { createServer, type Server } from 'node:http'
import type { AddressInfo } from 'node:net'
import { inTransaction, type RunningService, startService } from 'verdict'
import { memoryResource, startInProcess } from 'verdict/testing'
import { afterAll, beforeAll, expect, test, vi } from 'vitest'

const running = new AsyncDisposableStack()
const urls = { stock: '', search: '', logs: '' }
const logged: unknown[] = []
let orders: RunningService

const post = async (url: string): Promise<string> => (await fetch(url, { method: 'POST' })).text()

async function listen(server: Server): Promise<string> {
  await once(server.listen(0, '127.0.0.1'), 'listening')
  running.defer(() => server.close().closeAllConnections())
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`
}

beforeAll(async () => {
  running.use(await startInProcess())
  const http = createServer((_, response) => response.end(inTransaction() ? 'joined' : 'alone'))
  running.use(
    await startService({
      name: 'stock',
      database: memoryResource(),
      http,
      routes: ['POST /braces/{id}', 'post /brackets/[id]', 'ALL /angles/<id>', 'ANY /colon/:id'],
      callers: ['orders'],
      settings: { callerGoneMs: 10_000 },
      signals: [],
    }),
  )
  urls.stock = await listen(http)
  urls.search = await listen(createServer((_, response) => response.end('found')))
  urls.logs = await listen(
    createServer((request, response) => {
      logged.push(request.url)
      response.end()
    }),
  )
  vi.stubEnv('VERDICT_ALLOW', urls.search)
  running.defer(() => void vi.unstubAllEnvs())
  orders = running.use(await startService({ name: 'orders', calls: { stock: urls.stock }, signals: [] }))
})
afterAll(() => running.disposeAsync())

test.each(['braces', 'brackets', 'angles', 'colon'])('a route that is listed with %s takes part', async (path) => {
  expect((await orders.transaction(() => post(`${urls.stock}/${path}/7`))).value).toBe('joined')
})

test('a transaction may post to an origin in VERDICT_ALLOW', async () => {
  expect((await orders.transaction(() => post(urls.search))).value).toBe('found')
})

test('a request to an undeclared origin is sent after the outcome if the code does not wait for it', async () => {
  await orders.transaction(async () => {
    void post(`${urls.logs}/placed`).catch(() => undefined)
    await post(`${urls.stock}/colon/7`)
    expect(logged).toEqual([])
  })
  await expect.poll(() => logged).toEqual(['/placed'])
})
