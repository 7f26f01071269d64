/** The option `mocked` of `startInProcess`. The real mock libraries are in test-runners.slow.test.ts. */
import http from 'node:http'
import { text } from 'node:stream/consumers'
import { gzipSync } from 'node:zlib'
import { defineParticipant } from '@verdict/participant'
import { memoryResource, startInProcess } from '@verdict/testing'
import { afterAll, expect, test } from 'vitest'
import { joinHttp } from '../src/index.ts'
import { listen, reasonOf, send } from './network.ts'

const cleanup = new AsyncDisposableStack()
afterAll(() => cleanup.disposeAsync())

const stub: http.RequestListener = (request, response) => {
  const { method, url = '', headers } = request
  if (url === '/silent') return void response.destroy()
  if (url === '/endless') return void response.write(Buffer.alloc(1024 * 1024))
  void text(request).then((body) =>
    response
      .writeHead(Number.parseInt(url.slice(1), 10), {
        'content-encoding': 'gzip',
        'set-cookie': ['a=1', 'b=2'],
        location: '/200',
      })
      .end(gzipSync(`${method} http://${headers.host}${url} ${headers.authorization} ${body}`)),
  )
}
const start = (): Promise<string> => listen(cleanup, http.createServer(stub))
const [stock, alias, absent] = [await start(), await start(), await start()]
const operations = { reserve: () => send(`${stock}/201`) }
const shop = defineParticipant({ name: 'shop', resource: memoryResource({}), operations })
const closed = defineParticipant({ name: 'closed', resource: memoryResource({}), operations, callers: [] })
const { client } = cleanup.use(await startInProcess({ participants: { shop, closed }, mocked: ['stock'] }))
joinHttp({ stock: [stock, alias], absent })

test('a mock receives the request at its origin, and the caller receives the response', async () => {
  const { value } = await client.transaction(async () => {
    const init = { method: 'PUT', headers: { authorization: 'token' }, body: 'mug' }
    const response = await fetch(`${alias}/303?a=1`, { ...init, redirect: 'manual' })
    return [response.status, response.headers.getSetCookie(), await response.text()]
  })
  expect(value).toEqual([303, ['a=1', 'b=2'], `PUT ${alias}/303?a=1 token mug`])
})

test('a mocked 409 aborts the transaction', async () => {
  expect(await reasonOf(client.transaction(() => send(`${stock}/409`)))).toMatchObject({ code: 'http-409' })
})

test('a mocked response is refused at the size limit, before it has ended', async () => {
  const reason = await reasonOf(client.transaction(() => send(`${stock}/endless`)))
  expect(reason?.message).toContain('has more than 524288 bytes')
})

test('a mocked service accepts every caller, and a service with an empty list accepts none', async () => {
  const { value } = await client.transaction((tx) => tx.on('shop').reserve())
  expect(value).toContain(`POST ${stock}/201`)
  const reason = await reasonOf(client.transaction((tx) => tx.on('closed').reserve()))
  expect(reason?.code).toBe('call-not-allowed')
})

test('the abort names a request that no mock has answered', async () => {
  const reason = await reasonOf(client.transaction(() => send(`${stock}/silent`)))
  expect(reason?.message).toContain('stock is mocked, but POST /silent got no response')
})

test('the abort names the option if a service is absent', async () => {
  const reason = await reasonOf(client.transaction(() => send(`${absent}/200`), { budgetMs: 60_000 }))
  expect(reason?.message).toContain("startInProcess({ mocked: ['absent'] })")
})

test('startInProcess rejects a name instead of a list, and a service that is both served and mocked', async () => {
  await expect(startInProcess({ mocked: 'stock' as never })).rejects.toThrow('expected a list of service names')
  await expect(startInProcess({ participants: { shop }, mocked: ['shop'] })).rejects.toThrow('shop is in both')
})
