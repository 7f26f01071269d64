/** The handlers of examples/error-handlers, with the real frameworks and a database that has gone down. */
import { once } from 'node:events'
import type { AddressInfo } from 'node:net'
import { inspect } from 'node:util'
import { startStandaloneServer } from '@apollo/server/standalone'
import { GraphQLError } from 'graphql'
import { Pool } from 'pg'
import { startService } from 'verdict'
import { startInProcess } from 'verdict/testing'
import { afterAll, expect, test, vi } from 'vitest'
import { startPostgres } from '../../../infra/servers/postgres.ts'
import { apollo, app, shop } from './frameworks/error-handlers.ts'

const cleanup = new AsyncDisposableStack()
afterAll(() => cleanup.disposeAsync())
const database = cleanup.use(await startPostgres())
const pool = cleanup.adopt(new Pool({ connectionString: database.url }), (one) => one.end())
pool.on('error', () => undefined)
cleanup.use(await startInProcess())
const orders = cleanup.use(await startService({ name: 'orders', database: pool }))
await database.kill()
cleanup.defer(() => database.restart())

const koa = cleanup.use(app.listen(0, '127.0.0.1'))
await once(koa, 'listening')
const koaUrl = `http://127.0.0.1:${(koa.address() as AddressInfo).port}`
const { url: apolloUrl } = await startStandaloneServer(apollo, { listen: { host: '127.0.0.1', port: 0 } })
cleanup.defer(() => apollo.stop())

const order = (url: string): Promise<Response> =>
  fetch(url, { method: 'POST', headers: { 'content-type': 'application/json' }, body: '{"query":"{ order }"}' })

const read = (): Promise<unknown> => pool.query('select 1')
const transact = (): Promise<unknown> => orders.transaction(read)

test.each([
  ['Koa', 'an abort', koaUrl, transact, 503, '{"code":"unavailable","message":"Please try again later."}'],
  ['Koa', 'an error of the driver', koaUrl, read, 500, 'Internal Server Error'],
  ['Apollo', 'an abort', apolloUrl, transact, 200, '"extensions":{"code":"unavailable"}'],
  ['Apollo', 'an error of the driver', apolloUrl, read, 200, '"extensions":{"code":"internal"}'],
])('%s logs the database address in %s, and does not send it', async (_name, _error, url, work, status, answer) => {
  using log = vi.spyOn(console, 'error').mockImplementation(() => undefined)
  const { host, hostname, port } = new URL(database.url)
  shop.order = work
  // The first attempts may find a broken connection, whose error names no address.
  await vi.waitFor(() => expect(work()).rejects.toThrow(host))
  const response = await order(url)
  const body = await response.text()
  expect([response.status, body]).toEqual([status, expect.stringContaining(answer)])
  expect(inspect(log.mock.calls)).toContain(host)
  for (const part of [hostname, port]) expect(body).not.toContain(part)
})

test('Apollo sends an error with a custom code unchanged', async () => {
  const error = { message: 'Log in first.', extensions: { code: 'UNAUTHENTICATED' } }
  shop.order = () => Promise.reject(new GraphQLError(error.message, error))
  expect(await (await order(apolloUrl)).json()).toMatchObject({ errors: [error] })
})
