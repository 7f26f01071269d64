/** Rule C8 for routes. `packages/testing/test/chains/allow-refusal.test.ts` has what they share with operations. */
import { AsyncResource } from 'node:async_hooks'
import http, { type IncomingMessage, type ServerResponse } from 'node:http'
import { setImmediate } from 'node:timers/promises'
import { allowRefusal, connect } from '@verdict/client'
import { currentCallbacks, currentContext } from '@verdict/context'
import { currentSession, defineParticipant, ResourceRefusal } from '@verdict/participant'
import { memoryResource, rehearse, startInProcess } from '@verdict/testing'
import { afterAll, describe, expect, onTestFinished, test } from 'vitest'
import { collectWarnings } from '../../../infra/test-runner/warnings.ts'
import { joinHttp } from '../src/index.ts'
import { listen, reasonOf, send } from './network.ts'

const cleanup = new AsyncDisposableStack()
afterAll(() => cleanup.disposeAsync())
cleanup.use(collectWarnings())
const inProcess = cleanup.use(await startInProcess())
const verdict = cleanup.use(await connect({ owner: 'shop' }))
/** Nothing is served here. The server of the wallet does not listen. */
const url = await listen(
  cleanup,
  http.createServer(({ socket }) => socket.destroy()),
)

type Route = (request: IncomingMessage, response: ServerResponse) => unknown

let services = 0
let resource = memoryResource({})
const write = (): Promise<number> => currentSession(resource).table.add('row', 1)
const written = (): Promise<unknown> => inProcess.idle().then(() => resource.value('row') ?? 0)
const post = (path: string, init: RequestInit = {}): Promise<Response> => fetch(url + path, { method: 'POST', ...init })

/** `/402` writes, and responds with that status. `/303?/402` also names a location. */
const writing: Route = async (request, response) => {
  const [status, location = ''] = String(request.url).slice(1).split('?')
  await write()
  response.writeHead(Number(status), { location }).end('the body')
}

/** Serves a new wallet at `url` until the test ends. Its route `other` answers requests to `/other`. */
async function serve(other: Route = writing): Promise<void> {
  services += 1
  const name = `wallet-${services}`
  resource = memoryResource({})
  const server: http.RequestListener = (request, response) =>
    void (request.url === '/other' ? other : writing)(request, response)
  const definition = { name, resource, callers: ['shop'], operations: {}, http: { server, routes: ['* /*'] } }
  const serving = await defineParticipant(definition).serve({ onEvent: () => undefined })
  joinHttp({ [name]: url })
  onTestFinished(async () => {
    joinHttp({ [name]: [] })
    await serving.stop()
  })
}

/** Makes a request that may get 402 and then an accepted one, and returns why the transaction aborts. */
const abortOf = (request: () => Promise<unknown>) =>
  reasonOf(verdict.transaction(() => allowRefusal(402, request).then(() => post('/200'))))

describe('a transaction survives an allowed status (C8)', () => {
  test('and gets the whole response', async () => {
    await serve()
    const { value } = await verdict.transaction(async () => {
      await post('/200')
      const response = await allowRefusal(402, () => post('/402'))
      return [response.status, await response.text()]
    })
    expect([value, await written()]).toEqual([[402, 'the body'], 1])
  })

  test.each<[string, () => Promise<unknown>]>([
    ['of a GET, whose write is undone too', () => fetch(`${url}/402`)],
    ['with node:http', () => send(`${url}/402`)],
    ['in an inner allowRefusal that names another one', () => allowRefusal(401, () => post('/402'))],
  ])('%s', async (_, request) => {
    await serve()
    expect([await abortOf(request), await written()]).toEqual([undefined, 1])
  })

  test('with a bound fetch', async () => {
    await serve()
    const pay = ({ fetch }: { readonly fetch: typeof globalThis.fetch }) =>
      allowRefusal(402, () => fetch(`${url}/402`, { method: 'POST' }))
    await verdict.transaction(async (tx) => [await pay(tx), await verdict.join(pay), await post('/200')])
    expect(await written()).toBe(1)
  })

  test('of a route that responds while its verdict.join is still writing', async () => {
    let hasEnded = false
    await serve((_, response) =>
      verdict.join(async () => {
        const { table } = currentSession(resource)
        response.writeHead(402).end()
        for (let turn = 0; turn < 20; turn += 1) await setImmediate()
        await table.add('row', 100)
        hasEnded = true
      }),
    )
    expect([await abortOf(() => post('/other')), await written(), hasEnded]).toEqual([undefined, 1, true])
  })

  test('of a route whose verdict.join has thrown', async () => {
    await serve((_, response) =>
      verdict
        .join(() => write().then(() => Promise.reject(new Error('no'))))
        .catch(() => response.writeHead(402).end()),
    )
    expect([await abortOf(() => post('/other')), await written()]).toEqual([undefined, 1])
  })
})

describe('a transaction aborts in spite of allowRefusal (C8)', () => {
  test.each([
    ['401', 'http-401'],
    ['500', 'operation-failed'],
  ])('after the status %s, which it does not name', async (status, code) => {
    await serve()
    const request = () => allowRefusal('operation-failed', () => post(`/${status}`))
    expect([(await abortOf(request))?.code, await written()]).toEqual([code, 0])
  })

  test('if the route writes through its session after its 402, during the next request', async () => {
    let late = (): unknown => undefined
    await serve((request, response) => {
      const { table } = currentSession(resource)
      if (request.method === 'PUT') return Promise.resolve(late()).then(() => write().then(() => response.end()))
      late = AsyncResource.bind(() => table.add('row', 100).catch(() => undefined))
      return response.writeHead(402).end()
    })
    const reason = await abortOf(() => post('/other').then(() => post('/other', { method: 'PUT' })))
    expect([reason?.code, await written()]).toEqual(['operation-failed', 0])
  })

  test('if the service cannot undo a GET', async () => {
    await serve((_, response) => {
      currentCallbacks()?.openSavepoint(() => () => true)
      response.end()
    })
    const read = () => allowRefusal(402, () => fetch(`${url}/402`))
    const reason = await reasonOf(verdict.transaction(() => post('/other').then(read)))
    expect([reason?.message, await written()]).toEqual([expect.stringMatching('has not undone'), 0])
  })

  test('if the route has lost its context', async () => {
    const withoutContext = AsyncResource.bind((work: () => unknown) => work())
    await serve((_, response) => withoutContext(() => response.writeHead(402).end()))
    expect([(await abortOf(() => post('/other')))?.code, await written()]).toEqual(['http-402', 0])
  })

  test('if the refused route has got a response that hides a lock conflict', async () => {
    const bankUrl = await listen(cleanup, http.createServer())
    const bank = memoryResource({})
    const server: http.RequestListener = (_, response) => {
      const reason = { code: 'lock-timeout', message: 'Timed out.', retryable: true }
      currentContext().operation?.noteError?.(new ResourceRefusal(reason))
      response.end()
    }
    const definition = { name: 'bank', resource: bank, operations: {}, http: { server, routes: ['* /*'] } }
    await serve((_, response) => fetch(bankUrl).then(() => response.writeHead(402).end()))
    await using _ = await defineParticipant({ ...definition, callers: ['shop', `wallet-${services}`] }).serve()
    joinHttp({ bank: bankUrl })
    onTestFinished(() => joinHttp({ bank: [] }))
    expect((await abortOf(() => post('/other')))?.code).toBe('http-402')
  })

  test.each([303, 307])('if the refusal follows a redirect of a write with %i', async (status) => {
    await serve()
    expect((await abortOf(() => post(`/${status}?/402`)))?.message).toMatch('cannot undo the redirected request')
    expect([await abortOf(() => post(`/${status}?/200`)), await written()]).toEqual([undefined, 3])
  })

  test('after a failed GraphQL mutation, which has the status 200', async () => {
    const headers = { 'content-type': 'application/json' }
    const reply = JSON.stringify({ data: null, errors: [{ message: 'Declined.', path: ['pay'] }] })
    await serve((_, response) => write().then(() => response.writeHead(200, headers).end(reply)))
    const reason = await abortOf(() => post('/other', { headers, body: JSON.stringify({ query: 'mutation { pay }' }) }))
    expect([reason?.message, await written()]).toEqual([expect.stringMatching('return it as data'), 0])
  })

  test('if a refused request ends after the callback of allowRefusal', async () => {
    const [arrived, ended] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()]
    await serve((_, response) => {
      arrived.resolve()
      return ended.promise.then(() => response.writeHead(402).end())
    })
    const transaction = verdict.transaction(async () => {
      let response: Promise<Response> | undefined
      await allowRefusal(402, () => {
        response = post('/other')
        return arrived.promise
      })
      ended.resolve()
      await response
    })
    expect((await reasonOf(transaction))?.message).toMatch('did not await every call')
  })
})

test('rehearse gives a request in allowRefusal each status that it names', async () => {
  await serve()
  const statuses = new Set<number>()
  let before = 0
  const report = await rehearse({
    reset: async () => (before = Number(await written())),
    async run() {
      const { value } = await verdict.transaction(() => allowRefusal([401, 402, 'declined'], () => post('/200')))
      statuses.add(value.status)
      return value.ok
    },
    check: async ({ values }) => expect(await written()).toBe(before + values.filter(Boolean).length),
    overlapping: 2,
  })
  expect([report.faults, [...statuses]]).toEqual([[], [200, 401, 402]])
})
