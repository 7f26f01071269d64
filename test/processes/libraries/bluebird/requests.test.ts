import { AsyncResource } from 'node:async_hooks'
import { mkdtempDisposableSync } from 'node:fs'
import { createServer } from 'node:http'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { memoryResource, startInProcess } from '@verdict/testing'
import axios from 'axios'
import Bluebird from 'bluebird'
import { request } from 'undici'
import { startService } from 'verdict'
import { bindHttp } from 'verdict/http'
import { afterAll, afterEach, describe, expect, test } from 'vitest'
import { isFromNetwork, listen, send } from '../../../../packages/http/test/network.ts'
import { bundledCopy } from './copies.ts'

const end = new AsyncDisposableStack()
afterAll(() => end.disposeAsync())
const bundled = await bundledCopy(end.use(mkdtempDisposableSync(join(tmpdir(), 'verdict-bluebird-'))).path)

/** How each request has reached the service. */
const arrivals: string[] = []
afterEach(() => void arrivals.splice(0))
const server = createServer((incoming, response) => {
  arrivals.push(`${incoming.url} ${isFromNetwork(incoming) ? 'by itself' : 'in a transaction'}`)
  response.end()
})
const [stock, undeclared] = [
  await listen(end, server),
  await listen(
    end,
    createServer((_, response) => response.end()),
  ),
]
end.use(await startInProcess())
const routes = ['POST /:item'] as const
end.use(await startService({ name: 'stock', database: memoryResource(), http: server, routes, callers: ['orders'] }))
const orders = end.use(await startService({ name: 'orders', calls: { stock } }))

const post = { method: 'POST', body: 'one' } as const
const clients: Readonly<Record<string, (url: string) => Promise<unknown>>> = {
  fetch: (url) => fetch(url, post),
  undici: (url) => request(url, post).then(({ body }) => body.text()),
  'node:http': (url) => send(url),
  axios: (url) => axios.post(url, 'one', { proxy: false }),
}

describe.each(Object.entries(clients))('%s', (_, client) => {
  const reserve = (): Promise<unknown> => client(`${stock}/mug`)

  test('a callback of Bluebird sends a request in its own transaction, although other code wakes the queue', async () => {
    const start = Promise.withResolvers<void>()
    const later = (item: string) => start.promise.then(() => Bluebird.resolve(`${stock}/${item}`).then(client))
    const plain = later('plate')
    await orders.transaction(() => {
      const joined = later('mug')
      start.resolve()
      return joined.then(() => undefined)
    })
    await plain
    expect(arrivals.toSorted()).toEqual(['/mug in a transaction', '/plate by itself'])
  })

  test('a request from a callback of a bundled copy aborts the transaction, even if the code catches the error', async () => {
    const caught = orders.transaction(async () => void (await bundled.resolve().then(reserve).reflect()))
    await expect(caught).rejects.toThrow('A request was sent from a callback of a copy of Bluebird')
    expect(arrivals).toEqual([])
  })

  test('a bundled copy can send a request from a bound callback, and without a transaction', async () => {
    await orders.transaction(async () => void (await bundled.resolve().then(AsyncResource.bind(reserve))))
    await bundled.resolve().then(reserve)
    expect(arrivals).toEqual(['/mug in a transaction', '/mug by itself'])
  })
})

test('a bundled copy can use the clients that are bound to a transaction', async () => {
  await orders.transaction(async (tx) => {
    const bound = bindHttp()
    await bundled.resolve().then(() => tx.fetch(`${stock}/mug`, post))
    await bundled.resolve().then(() => bound.fetch(`${stock}/cup`, post))
    await bundled.resolve().then(() => send(`${stock}/jug`, { agent: bound.httpAgent }))
  })
  expect(arrivals).toEqual(['/mug', '/cup', '/jug'].map((path) => `${path} in a transaction`))
})

test('a bundled copy can read from an origin that is not declared', async () => {
  const read = async (): Promise<number> => (await bundled.resolve().then(() => fetch(undeclared))).status
  expect(await orders.transaction(read)).toMatchObject({ value: 200 })
})
