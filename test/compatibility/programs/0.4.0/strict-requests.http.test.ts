// Correct programs whose process has called `joinHttp` with `strict`. `orders` sends requests to `stock`, and to a search engine that is not declared.

import { AsyncLocalStorage } from 'node:async_hooks'
import { once } from 'node:events'
import { Agent, createServer, type RequestListener, type RequestOptions, request } from 'node:http'
import type { AddressInfo } from 'node:net'
import { text } from 'node:stream/consumers'
import * as undici from 'undici'
import { connect, currentSession, defineParticipant, type Verdict } from 'verdict'
import { joinAgent, joinDispatcher, joinHttp } from 'verdict/http'
import { memoryResource, startInProcess } from 'verdict/testing'
import { afterAll, beforeAll, beforeEach, expect, test, vi } from 'vitest'

const running = new AsyncDisposableStack()
const resource = memoryResource({})
const urls = { stock: '', search: '' }
const warnings = vi.spyOn(process, 'emitWarning').mockImplementation(() => undefined)
let verdict: Verdict

async function listen(listener: RequestListener): Promise<string> {
  const server = createServer(listener)
  await once(server.listen(0, '127.0.0.1'), 'listening')
  running.defer(() => server.close().closeAllConnections())
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`
}

const post = async (url: string): Promise<string> => await (await fetch(url, { method: 'POST' })).text()

async function postWith(url: string, options: RequestOptions): Promise<string> {
  const [response] = await once(request(url, { method: 'POST', ...options }).end(), 'response')
  return await text(response)
}

async function postBy(dispatcher: undici.Dispatcher): Promise<string> {
  running.defer(() => dispatcher.close())
  const response = await undici.request(`${urls.stock}/reserve`, {
    method: 'POST',
    dispatcher: joinDispatcher(dispatcher),
  })
  return await response.body.text()
}

async function answerOfStock(path: string | undefined): Promise<string> {
  if (path === '/viewed') return 'viewed'
  await currentSession(resource).table.add('reserved', 1) // throws outside of a transaction
  if (path !== '/search') return 'reserved'
  joinHttp({}, { strict: false }) // the services share this process, and only `orders` is strict
  return await post(urls.search)
}

const stock: RequestListener = ({ url }, response) => {
  answerOfStock(url).then(
    (answer) => response.end(answer),
    (error: unknown) => response.writeHead(500).end(String(error)),
  )
}

beforeAll(async () => {
  urls.stock = await listen(stock)
  urls.search = await listen((_, response) => response.end('found'))
  const participants = { stock: defineParticipant({ name: 'stock', resource, http: stock, callers: ['orders'] }) }
  running.use(await startInProcess({ participants }))
  verdict = running.use(await connect({ owner: 'orders' }))
})
beforeEach(() => {
  joinHttp({ stock: [urls.stock, 'http://stock.internal'] }, { strict: true })
  warnings.mockClear()
})
afterAll(() => running.disposeAsync())

const warningCodes = (): unknown[] => warnings.mock.calls.map(([, options]) => Object(options).code)

test('a called service that is not strict reads from a search engine by POST', async () => {
  expect(await verdict.join(() => post(`${urls.stock}/search`))).toBe('found')
  expect(warningCodes()).toContain('VERDICT_REQUEST')
})

test('a timer of a committed transaction sends a request to a declared service', async () => {
  const inTimer = await verdict.join(async () => {
    await post(`${urls.stock}/reserve`)
    return AsyncLocalStorage.snapshot()
  })
  expect(await inTimer(() => post(`${urls.stock}/viewed`))).toBe('viewed')
  expect(warningCodes()).toContain('VERDICT_REQUEST')
})

test('a snapshot reads from an origin that is not declared', async () => {
  const { value } = await verdict.snapshot(['stock'], async () => await (await fetch(urls.search)).text())
  expect(value).toBe('found')
})

class MeasuredAgent extends undici.Agent {
  sent = 0

  override dispatch(...call: Parameters<undici.Agent['dispatch']>): boolean {
    this.sent += 1
    return super.dispatch(...call)
  }
}

class MeasuredNodeAgent extends Agent {
  sent = 0

  addRequest(...call: unknown[]): void {
    this.sent += 1
    Reflect.apply(Reflect.get(Agent.prototype, 'addRequest'), this, call)
  }
}

const throughGateway: undici.Dispatcher.DispatcherComposeInterceptor = (dispatch) => (options, handler) =>
  dispatch({ ...options, origin: urls.search, path: `/stock${options.path}` }, handler)

const headers = { host: 'stock.internal' }

test.each<[string, () => Promise<string>]>([
  ['a dispatcher that counts its requests', () => postBy(new MeasuredAgent())],
  ['an interceptor that sends it through a gateway', () => postBy(new undici.Agent().compose(throughGateway))],
  [
    'an agent that holds other agents',
    () =>
      postWith(`${urls.stock}/reserve`, {
        agent: joinAgent(Object.assign(new Agent(), { inner: new MeasuredNodeAgent() })),
      }),
  ],
  ['an address that the code has looked up', () => postWith(`${urls.search}/reserve`, { headers })],
  ['the name of a sidecar', () => postWith(`${urls.search.replace('127.0.0.1', 'localhost')}/reserve`, { headers })],
])('a request takes part with %s', async (_, send) => {
  expect(await verdict.join(send)).toBe('reserved')
  expect(warningCodes()).toContain('VERDICT_REQUEST_DIFFERS')
})
