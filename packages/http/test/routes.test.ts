/** The called service's side: what its server is given, and when its response lets the transaction commit. */
import { AsyncResource } from 'node:async_hooks'
import http, { type RequestListener } from 'node:http'
import http2 from 'node:http2'
import https from 'node:https'
import type { Socket } from 'node:net'
import { PassThrough, Readable, Transform } from 'node:stream'
import { pipeline } from 'node:stream/promises'
import { setImmediate } from 'node:timers/promises'
import zlib, { createGzip } from 'node:zlib'
import { connect } from '@verdict/client'
import { currentCalls } from '@verdict/context'
import {
  afterCommit,
  currentSession,
  defineParticipant,
  type HttpOptions,
  inTransaction,
  outside,
} from '@verdict/participant'
import { participantName } from '@verdict/protocol'
import { httpOperation } from '@verdict/protocol/internal'
import { memoryResource, startInProcess } from '@verdict/testing'
import express from 'express'
import Fastify from 'fastify'
import { afterAll, describe, expect, onTestFinished, test } from 'vitest'
import { joinHttp } from '../src/index.ts'
import { listen, reasonOf, send } from './network.ts'

const cleanup = new AsyncDisposableStack()
afterAll(() => cleanup.disposeAsync())
const inProcess = cleanup.use(await startInProcess())
const verdict = cleanup.use(await connect({ owner: 'shop' }))
/** Nothing is served here. The servers of the tests do not listen. */
const url = await listen(
  cleanup,
  http.createServer(({ socket }) => socket.destroy()),
)

let name = ''
let services = 0
let resource = memoryResource({})
const write = (): Promise<number> => currentSession(resource).table.add('row', 1)
const written = (): Promise<unknown> => inProcess.idle().then(() => resource.value('row') ?? 0)
const writing: RequestListener = (_, response) => void write().then(() => response.end('done'))

/** Serves a new participant at `url` until the test ends. */
async function serve(option: HttpOptions | HttpOptions['server'] | undefined, callers = ['shop']): Promise<void> {
  services += 1
  name = `stock-${services}`
  resource = memoryResource({})
  const served = option && { http: 'routes' in option ? option : { server: option, routes: ['* /*'] } }
  const participant = defineParticipant({ name, resource, callers, operations: {}, ...served })
  const serving = await participant.serve({ onEvent: () => undefined })
  joinHttp({ [name]: url })
  onTestFinished(async () => {
    joinHttp({ [name]: [] })
    await serving.stop()
  })
}

/** Sends a request in a transaction that ignores its result, and returns why the transaction aborts. */
function refusalOf(method: string, path: string, headers: http.OutgoingHttpHeaders = {}) {
  return reasonOf(verdict.transaction(() => send(url, { method, path, headers }).catch(() => undefined)))
}

// A client sends a reminder when a reply is late. After that, it reports a malformed request as `unknown-branch` (see
// `readDeliveryReply`). This client has slow timers, so that it sends no reminder on a busy machine.
const { world } = inProcess
const clock: typeof world.clock = { ...world.clock, after: (ms, callback) => world.clock.after(25 * ms, callback) }
const patientClient = cleanup.use(await connect({ owner: 'shop', world: { ...world, clock } }))

/** Sends bytes as the input of `(http)`, as no HTTP client would. */
function refusalOfBytes(bytes: string) {
  const operation = { name: httpOperation, args: Buffer.from(bytes) as never }
  return reasonOf(patientClient.transaction(() => currentCalls()?.begin(participantName(name), 'a request')(operation)))
}

describe('the status of a response (H2)', () => {
  test('forbids the commit from 400 on, and from 500 on for GET and HEAD', async () => {
    await serve((request, response) => void write().then(() => response.writeHead(Number(request.url?.slice(1))).end()))
    for (const method of ['GET', 'HEAD']) expect(await refusalOf(method, '/499')).toBeUndefined()
    expect(await refusalOf('POST', '/399')).toBeUndefined()
    expect(await refusalOf('POST', '/400')).toMatchObject({ code: 'http-400', status: 400, retryable: false })
    expect(await refusalOf('GET', '/500')).toMatchObject({ code: 'operation-failed', retryable: false })
    expect(await refusalOf('PUT', '/503')).toMatchObject({ code: 'operation-failed', retryable: true })
    expect(await written()).toBe(3)
  })

  test('is the one that was sent, even if the route sets another afterwards', async () => {
    const app = express().set('env', 'test')
    app.post('/', async (_, response) => {
      await write()
      response.writeEarlyHints({ link: '</a.css>; rel=preload' })
      response.status(409).json('sold out') // the `return` is missing
      response.status(201).end()
    })
    await serve(app)
    expect(await refusalOf('POST', '/')).toMatchObject({ code: 'http-409' })
    expect(await written()).toBe(0)
  })

  test('reaches the caller if the call is refused for another reason', async () => {
    await serve((request, response) => {
      const failing = verdict.join(() => write().then(() => Promise.reject(new Error('not found'))))
      void failing.catch(() => response.writeHead(Number(request.url?.slice(1))).end('the body'))
    })
    for (const status of [404, 200]) {
      let seen: unknown
      const transaction = verdict.transaction(async () => {
        const response = await fetch(`${url}/${status}`)
        seen = [response.status, await response.text()]
      })
      expect((await reasonOf(transaction))?.message).toMatch('The callback of verdict.join threw')
      expect(seen).toEqual([status, 'the body'])
    }
    expect(await written()).toBe(0)
  })

  test('is 417 for an unknown expectation, as on the network', async () => {
    await serve(writing)
    expect(await refusalOf('POST', '/', { expect: 'something' })).toMatchObject({ code: 'http-417' })
  })
})

describe('the first failure (R5)', () => {
  /**
   * Serves a participant whose operation `lock` holds a row. `waitForRow` resolves once no other transaction has that
   * row.
   */
  async function serveLedger() {
    const store = memoryResource({})
    const ledger = defineParticipant({
      name: 'ledger',
      resource: store,
      operations: { lock: (_: undefined, { table }) => table.add('row', 1) },
    })
    const serving = await ledger.serve({ onEvent: () => undefined })
    onTestFinished(() => serving.stop())
    await serve((_, response) => void response.writeHead(503).end())
    const waitForRow = () => outside(() => verdict.transaction((tx) => tx.on<typeof ledger>('ledger').lock()))
    return { ledger, store, waitForRow }
  }

  test('releases the other branches while the callback keeps running', async () => {
    const { ledger, store, waitForRow } = await serveLedger()
    const transaction = verdict.transaction(async (tx) => {
      await tx.on<typeof ledger>('ledger').lock()
      await send(url)
      await waitForRow()
    })
    expect(await reasonOf(transaction)).toMatchObject({ participant: name })
    expect(store.value('row')).toBe(1)
  })

  test('releases the branch of a route in the middle that keeps running, and its caller gets the first reason', async () => {
    const store = memoryResource({})
    const add = (): Promise<number> => currentSession(store).table.add('row', 1)
    const server: RequestListener = (request, response) => {
      if (request.url === '/retrying')
        void add().then(() => send(url)) // and never responds
      else void add().then(() => response.end())
    }
    const middle = defineParticipant({
      name: 'middle',
      resource: store,
      http: { server, routes: ['* /*'] },
      callers: ['shop'],
    })
    const serving = await middle.serve({ onEvent: () => undefined })
    onTestFinished(() => serving.stop())
    await serve((_, response) => void response.writeHead(503).end(), ['shop', 'middle'])
    const middleUrl = await listen(cleanup, http.createServer())
    joinHttp({ middle: middleUrl })
    const transaction = verdict.join(async () => {
      const error = await send(`${middleUrl}/retrying`).catch((thrown: unknown) => thrown)
      await outside(() => verdict.join(() => send(middleUrl)))
      throw error
    })
    await expect(transaction).rejects.toThrow(new RegExp(`^${name} responded to \\w+ \\S+ with the server error 503`))
    await inProcess.idle()
    expect(store.value('row')).toBe(1)
  })

  test('releases the branch of tx.local a moment later, and its code still ends with its own error', async () => {
    const { ledger, store, waitForRow } = await serveLedger()
    const own = new Error('The retries have failed.')
    const transaction = verdict.transaction((tx) =>
      tx.local(ledger, async ({ table }) => {
        await table.add('row', 10)
        await send(url)
        await setImmediate()
        await table.add('failures', 1)
        await waitForRow()
        await expect(table.add('failures', 1)).rejects.toThrow()
        throw own
      }),
    )
    await expect(transaction).rejects.toMatchObject({ cause: own, reason: { participant: name } })
    expect([store.value('row'), store.value('failures')]).toEqual([1, undefined])
  })
})

describe('the routes option', () => {
  const routes = ['POST /items', 'PUT /items/:id/count', '* /public/*', 'GET /a.b']

  test('allows the routes that it lists', async () => {
    await serve({ server: writing, routes })
    const allowed = ['POST /items', 'POST /items/?a=/..', 'PUT /items/7/count', 'DELETE /public', 'GET /public/a/b']
    for (const route of allowed) expect(await refusalOf(...split(route)), route).toBeUndefined()
    expect(await written()).toBe(allowed.length)
  })

  test('refuses other routes, and paths that a router may read in another way', async () => {
    await serve({ server: writing, routes })
    const others = [
      'PUT /items',
      'POST /items/7',
      'POST /x/items',
      'PUT /items/7/8/count',
      'GET /publicity',
      'GET /a-b',
    ]
    const tricks = ['/public/../admin', '/public/%2E%2e/admin', '/public/..\\admin', '//public/a', '/admin#/public/a']
    const ambiguous = [...tricks.map((path) => `GET ${path}`), 'PUT /items/7;/count', 'PUT /items/./count']
    for (const route of [...others, ...ambiguous])
      expect(await refusalOf(...split(route)), route).toMatchObject({ code: 'call-not-allowed' })
    expect(await written()).toBe(0)
  })

  test('is not bypassed by a second request in the same input', async () => {
    await serve({ server: writing, routes })
    const [first, second] = ['POST /items HTTP/1.1\r\nHost: a\r\n', 'POST /admin HTTP/1.1\r\nHost: a\r\n\r\n']
    for (const end of ['\r\n', 'Content-Length: 1\r\n\r\nx', 'Transfer-Encoding: chunked\r\n\r\n1\r\nx\r\n0\r\n\r\n']) {
      expect(await refusalOfBytes(first + end)).toBeUndefined()
      expect(await refusalOfBytes(first + end + second)).toMatchObject({ code: 'invalid-input' })
    }
    expect(await refusalOfBytes(`${first}A: b\n\n${second}`)).toMatchObject({ code: 'invalid-input' })
    const twoLengths = `${first}Content-Length: ${second.length}\r\nContent-Length: 0\r\n\r\n${second}`
    expect(await refusalOfBytes(twoLengths)).toMatchObject({ code: 'operation-failed' })
    expect(await written()).toBe(3)
  })

  function split(route: string): [string, string] {
    return route.split(' ') as [string, string]
  }
})

describe('a redirect (H2)', () => {
  /** `/301?/done` redirects with that status to `/done`, which writes. */
  const redirecting: RequestListener = (request, response) => {
    const [status, location] = String(request.url).slice(1).split('?')
    if (location === undefined) writing(request, response)
    else response.writeHead(Number(status), { location }).end()
  }
  const follow = (method: string, path: string) => reasonOf(verdict.transaction(() => fetch(url + path, { method })))

  test.each([301, 302])('of a write with %i aborts, whether or not the client follows', async (status) => {
    await serve(redirecting)
    expect((await refusalOf('POST', `/${status}?/done`))?.message).toMatch('must redirect with 303')
    expect((await follow('POST', `/${status}?/done`))?.message).toMatch('must redirect with 303')
    expect(await written()).toBe(0)
  })

  test.each([307, 308])(
    'of a write with %i commits only if the client follows it to a declared URL',
    async (status) => {
      await serve(redirecting)
      const undeclared = url.replace('http:', 'https:')
      expect((await refusalOf('POST', `/${status}?${undeclared}/done`))?.message).toMatch('Add that URL to calls')
      expect((await refusalOf('POST', `/${status}?/done`))?.message).toMatch(`Send the request to ${url}/done`)
      expect([await follow('POST', `/${status}?/done`), await written()]).toEqual([undefined, 1])
    },
  )

  test('with 303, or of a read, commits', async () => {
    await serve(redirecting)
    expect([await follow('POST', '/303?/done'), await follow('GET', '/301?/done')]).toEqual([undefined, undefined])
    expect(await refusalOf('GET', '/307?/done')).toBeUndefined()
  })
})

describe('an error in a response of GraphQL (H2)', () => {
  const thrown = { data: { pay: null }, errors: [{ message: 'Sold out.', path: ['pay'], locations: [] }] }
  const large = { ...thrown, data: { pay: null, statement: 'A line. '.repeat(600_000) } }
  const encoders = { gzip: 'gzipSync', br: 'brotliCompressSync', zstd: 'zstdCompressSync' } as const
  type Way = keyof typeof encoders | 'hints'

  /** Sends a request whose route writes and replies with this body, and returns why the transaction aborts. */
  async function exchange(body: unknown, reply: unknown, way?: Way) {
    const answer = (response: http.ServerResponse): void => {
      const text = JSON.stringify(reply)
      response.setHeader('content-type', 'application/json')
      if (way === 'hints') response.writeEarlyHints({ link: '</shop.css>; rel=preload' })
      if (way === undefined || way === 'hints') response.end(text)
      else response.setHeader('content-encoding', way).end(zlib[encoders[way]](text))
    }
    await serve((_, response) => void write().then(() => answer(response)))
    const headers = { 'content-type': 'application/json' }
    return await reasonOf(verdict.transaction(() => send(url, { headers }, JSON.stringify(body))))
  }

  test.each<[string, unknown, unknown, Way?]>([
    ['a mutation', { query: 'mutation { pay }' }, thrown],
    ['a named mutation with variables', { query: 'mutation Pay ($cents: Int) { pay(cents: $cents) }' }, thrown],
    ['a large compressed response', { query: 'mutation { pay statement }' }, large, 'gzip'],
    ['a response in Brotli', { query: 'mutation { pay }' }, thrown, 'br'],
    ['a response in zstd', { query: 'mutation { pay }' }, thrown, 'zstd'],
    ['a response after early hints', { query: 'mutation { pay }' }, thrown, 'hints'],
    ['an error without its path', { query: 'mutation { pay }' }, { ...thrown, errors: [{ message: 'Sold out.' }] }],
    ['an error without its path and results', { query: 'mutation { pay }' }, { data: null, errors: [{}] }],
    ['a mutation after a comment', { query: '# query\nmutation { pay }' }, thrown],
    ['a mutation after a fragment', { query: 'fragment F on Mutation { pay } mutation { ...F }' }, thrown],
    ['a stored query', { id: 'one' }, thrown],
    ['a batch', [{ query: '{ price }' }, { query: 'mutation { pay }' }], [{ data: {} }, thrown]],
  ])('aborts for %s', async (_, body, reply, way) => {
    expect((await exchange(body, reply, way))?.message).toMatch('return it as data')
    expect(await written()).toBe(0)
  })

  test.each<[string, unknown, unknown]>([
    ['a query', { query: '{ pay(note: "} mutation") }' }, thrown],
    ['a query beside a mutation', { query: 'mutation A { pay } query B { pay }', operationName: 'B' }, thrown],
    ['a mutation that has not run', { query: 'mutation { pya }' }, { errors: [{ message: 'No field.' }] }],
    ['a search', { query: 'mutation testing' }, { hits: [], errors: ['One shard is slow.'] }],
    ['a search with data', { query: 'mutation testing' }, { data: [], errors: ['One shard is slow.'] }],
    ['an empty list of errors', { query: 'mutation { pay }' }, { data: { pay: true }, errors: [] }],
    ['an import that lists invalid rows', { rows: [] }, { data: [], errors: [{ message: 'Required', path: [0] }] }],
  ])('does not abort for %s', async (_, body, reply) => {
    expect([await exchange(body, reply), await written()]).toEqual([undefined, 1])
  })
})

describe('no proxy is on the way (H6)', () => {
  test('a route sees no address that it could trust', async () => {
    const app = express().set('trust proxy', true)
    await serve(app.post('/', ({ ip, headers }, response) => void response.json({ ip, ...headers })))
    const ofClient = ['x-forwarded-for', 'x-real-ip', 'x-client-ip', 'true-client-ip', 'cf-connecting-ip']
    const names = [...ofClient, 'x-forwarded-client-cert', 'l5d-client-id', 'x-envoy-internal']
    const internal = ['127.0.0.1', '10.1.2.3:80', '172.31.0.1', '192.168.0.1', '169.254.0.1', '100.64.0.1', '0.0.0.0']
    const others = [
      '::1',
      '[::1]:80',
      'fd00::1',
      'fe80::1',
      '::ffff:10.0.0.1',
      '::ffff:7f00:1',
      '0x7f.1',
      'localhost',
      '',
    ]
    for (const address of [...internal, ...others]) {
      const headers = { ...Object.fromEntries(names.map((one) => [one, address])), forwarded: `for="${address}"` }
      const { value } = await verdict.transaction(() => send(url, { headers }))
      const { host: _, connection: __, 'content-length': ___, ...seen } = JSON.parse(value)
      expect(seen, address).toEqual({
        ...Object.fromEntries(['ip', ...ofClient].map((one) => [one, '192.0.2.1'])),
        'x-forwarded-for': '192.0.2.1, 192.0.2.1',
        forwarded: 'for=192.0.2.1',
      })
    }
  })

  test.each(['203.0.113.7', '::ffff:203.0.113.7', '2001:db8::7'])('a route sees the customer %s', async (customer) => {
    const app = express().set('trust proxy', true)
    await serve(app.post('/', ({ ips, headers }, response) => void response.json([ips, headers.forwarded])))
    const forwarded = `for="[${customer}]:4711";proto=https`
    const headers = { 'x-forwarded-for': `${customer}, 10.0.0.1`, forwarded }
    const { value } = await verdict.transaction(() => send(url, { headers }))
    expect(JSON.parse(value)).toEqual([[customer, '192.0.2.1', '192.0.2.1'], forwarded])
  })

  test('a request is secure for the route if its URL is', async () => {
    const app = express().post('/', ({ secure, headers, url: path }, response) => {
      response.json([secure, headers['x-forwarded-proto'], path])
    })
    await serve(app)
    const secureUrl = url.replace('http:', 'https:')
    joinHttp({ [name]: [url, secureUrl] })
    const { value } = await verdict.transaction(async () => [await send(url), await send(`${secureUrl}/?a`)])
    expect(value).toEqual(['[false,null,"/"]', '[true,"https","/?a"]'])
  })

  test('a service that is not among the callers is refused', async () => {
    await serve(writing, ['orders'])
    expect(await refusalOf('POST', '/')).toMatchObject({ code: 'call-not-allowed' })
  })

  test('a participant without the http option refuses requests', async () => {
    await serve(undefined)
    expect((await refusalOf('POST', '/'))?.message).toMatch('Pass its server as the http option')
  })

  test.each<[string, object]>([
    ['it needs callers', { http: { server: writing, routes: [] }, callers: undefined }],
    ['the unknown field route', { http: { server: writing, routes: [], route: ['GET /'] } }],
    ['it needs a list of routes', { http: writing }],
    ['it needs a list of routes', { http: { server: writing } }],
    ['it needs a list of routes', { http: { server: writing, routes: 'GET /' } }],
    ['"/items" is not a route', { http: { server: writing, routes: ['/items'] } }],
    ['"GET /*/a" is not a route', { http: { server: writing, routes: ['GET /*/a'] } }],
    ['"GET /:id.json" is not a route', { http: { server: writing, routes: ['GET /:id.json'] } }],
    ['app.server of Fastify', { http: { server: Fastify(), routes: [] } }],
    ['HTTP/2 servers are not supported', { http: { server: http2.createServer(), routes: [] } }],
  ])('defineParticipant rejects a bad http option: %s', (message, options) => {
    expect(() => defineParticipant({ name: 'bad', resource, callers: [], operations: {}, ...options })).toThrow(message)
  })
})

test('a one-shot cannot be a request (H7)', async () => {
  await serve(writing)
  const calls = verdict.call(name) as unknown as Record<string, () => never>
  const reason = await reasonOf(verdict.submit([calls[httpOperation]?.() as never]))
  expect(reason?.message).toMatch('HTTP requests cannot be made by submit')
})

describe('the asynchronous context', () => {
  /** A queue that was started outside of any transaction, and runs its callbacks there. */
  const enqueue = AsyncResource.bind((callback: () => void) => void setImmediate().then(callback))

  test('a route that responds after a middleware has lost it aborts the transaction', async () => {
    const app = express()
    app.post('/lost', (_, __, next) => enqueue(next))
    app.post('/kept', (_, __, next) => enqueue(AsyncResource.bind(next)))
    await serve(app.use((_, response) => void response.sendStatus(204)))
    expect((await refusalOf('POST', '/lost'))?.message).toMatch('responded from outside its transaction')
    expect(await refusalOf('POST', '/kept')).toBeUndefined()
  })

  test('may be another one in a download that the route pipes, unless the route or a Transform runs there', async () => {
    const download = (): Readable => {
      const stream = new PassThrough()
      enqueue(() => stream.write('a', () => enqueue(() => stream.end('b'))))
      return stream
    }
    const finished: boolean[] = []
    const app = express().use((_, response, next) => {
      response.on('finish', () => finished.push(inTransaction()))
      void write().then(() => next())
    })
    app.post('/pipe', (_, response) => void download().pipe(response))
    app.post('/length', (_, response) => pipeline(download(), response.set('content-length', '2')))
    app.post('/zipped', (_, response) => pipeline(download(), createGzip(), response.set('content-encoding', 'gzip')))
    app.post('/lost', (_, response) => enqueue(() => download().pipe(response)))
    app.post('/transform', (_, response) => {
      download()
        .pipe(new Transform({ transform: (chunk, __, done) => done(null, chunk) }))
        .pipe(response)
    })
    await serve(app)
    for (const path of ['/pipe', '/length', '/zipped']) {
      const { value } = await verdict.transaction(async () => (await fetch(url + path, { method: 'POST' })).text())
      expect(value).toBe('ab')
    }
    expect(finished).toEqual([true, true, true])
    for (const path of ['/lost', '/transform'])
      expect((await refusalOf('POST', path))?.message).toMatch('responded from outside its transaction')
    expect(await written()).toBe(3)
  })

  test('is kept by body parsers, files, streams and compression in Express', async () => {
    const app = express().use(express.json({ limit: '1mb' }), express.urlencoded())
    app.use((_, __, next) => void write().then(() => next(), next))
    app.post('/body', (request, response) => void response.json(request.body))
    app.post('/file', (_, response) => response.sendFile(import.meta.filename, { dotfiles: 'allow' }))
    app.post('/stream', (_, response) => {
      Readable.from(['a', 'b']).pipe(createGzip()).pipe(response.set('content-encoding', 'gzip'))
    })
    await serve(app)
    const json = JSON.stringify(['x'.repeat(200_000)])
    const zipped = { 'content-type': 'application/json', 'content-encoding': 'gzip' }
    const post = async (path: string, init = {}) => (await fetch(url + path, { method: 'POST', ...init })).text()
    const { value } = await verdict.transaction(async () => [
      await post('/body', { body: zlib.gzipSync(json), headers: zipped }),
      await post('/body', { body: new URLSearchParams({ a: '1' }) }),
      await post('/file'),
      await post('/stream'),
    ])
    expect(value).toEqual([json, '{"a":"1"}', expect.stringContaining('sendFile'), 'ab'])
    expect(await written()).toBe(4)
  })

  test('is kept by the hooks of Fastify', async () => {
    const app = Fastify()
    const hooks = ['onRequest', 'preParsing', 'preValidation', 'preHandler', 'preSerialization', 'onSend'] as const
    for (const hook of hooks) app.addHook(hook as 'onRequest', async () => void (await write()))
    await app.post('/', async ({ body }) => ({ body })).ready()
    await serve(app.server)
    const { value } = await verdict.transaction(() => send(url, { headers: { 'content-type': 'text/plain' } }, 'a'))
    expect([value, await written()]).toEqual(['{"body":"a"}', hooks.length])
  })
})

describe('a middleware that waits for the commit', () => {
  test('inTransaction is true only while the work of the route can be rolled back', async () => {
    const seen: Record<string, boolean> = {}
    const route: RequestListener = (request, response) => {
      seen[`${request.url}`] = inTransaction()
      if (request.url === '/joined') {
        seen.outside = outside(inTransaction)
        afterCommit(() => Object.assign(seen, { afterCommit: inTransaction() }))
      }
      response.end()
    }
    await serve(route)
    await send(await listen(cleanup, http.createServer(route)), { path: '/plain' })
    await verdict.transaction(async () => {
      await send(url, { path: '/joined' })
      seen.callback = inTransaction()
    })
    await inProcess.idle()
    expect(seen).toEqual({ '/plain': false, '/joined': true, callback: true, outside: false, afterCommit: false })
  })

  test('afterCommit works in a wrapper of response.json, and in listeners for finish and close', async () => {
    const remembered: string[] = []
    const app = express().use(({ url: path }, response, next) => {
      const remember = (where: string): void => afterCommit(() => remembered.push(`${where} ${path}`))
      const json = response.json.bind(response)
      response.json = (body) => {
        remember('json')
        return json(body)
      }
      for (const event of ['finish', 'close']) response.on(event, () => remember(event))
      next()
    })
    app.post('/refused', (_, response) => void response.status(409).json('sold out'))
    app.post('/read', (_, response) => void response.json('nothing to do'))
    await serve(app.use((_, response) => void write().then(() => response.json('done'))))
    await refusalOf('POST', '/refused')
    await reasonOf(verdict.transaction(() => send(url, { path: '/aborted' }).then(() => Promise.reject(new Error()))))
    await verdict.transaction(async () => {
      await send(url, { path: '/written' })
      expect(remembered).toEqual([])
    })
    await inProcess.idle()
    await verdict.transaction(() => send(url, { path: '/read' }))
    await inProcess.idle()
    expect(remembered).toEqual(
      ['/written', '/read'].flatMap((path) => ['json', 'finish', 'close'].map((where) => `${where} ${path}`)),
    )
  })
})

test('a statement after the response is refused, and aborts the transaction (H5)', async () => {
  const received = Promise.withResolvers<void>()
  let late: Promise<unknown> | undefined
  await serve((_, response) => {
    const { table } = currentSession(resource)
    void write().then(() => response.end())
    late = received.promise.then(() => table.add('row', 1)).catch((error: unknown) => error)
  })
  const transaction = verdict.transaction(async () => {
    await send(url)
    received.resolve()
    await late
  })
  expect(await reasonOf(transaction)).toBeDefined()
  expect(await late).toMatchObject({ code: 'unawaited-work', message: expect.stringContaining('was not run') })
  expect(await written()).toBe(0)
})

test('a Fastify application is refused until it is ready, because it would skip its hooks', async () => {
  const app = Fastify()
  app.addHook('onRequest', async (_, reply) => reply.code(401).send())
  await serve(app.post('/', write).server)
  expect(await refusalOf('POST', '/')).toMatchObject({ message: expect.stringContaining('not ready'), retryable: true })
  await app.ready()
  expect(await refusalOf('POST', '/')).toMatchObject({ code: 'http-401' })
  expect(await written()).toBe(0)
})

test('a server of node:https sees an encrypted connection', async () => {
  await serve(https.createServer(express().use((request, response) => void response.send(request.protocol))))
  expect((await verdict.transaction(() => send(url))).value).toBe('https')
})

test('a route can use its buffer again once it is written', async () => {
  const bytes = Buffer.from('a')
  await serve((_, response) => void response.write(bytes, () => response.end(bytes.fill('b'))))
  expect((await verdict.transaction(() => send(url))).value).toBe('ab')
})

test('every socket is closed, whatever becomes of its request', async () => {
  const sockets: Socket[] = []
  const server = http.createServer((request, response) => {
    if (request.url === '/keep-alive') response.setHeader('connection', 'keep-alive').end()
    else if (request.url === '/destroyed') response.destroy()
    else if (request.url !== '/silent') response.writeHead(request.url === '/error' ? 500 : 200).end()
  })
  await serve(server.setTimeout(60_000).on('connection', (socket) => sockets.push(socket)))
  const paths = ['/', '/keep-alive', '/destroyed', '/error', '/silent']
  for (const path of paths) {
    const request = () =>
      new Promise((resolve) => {
        const sent = http.get(url + path, { timeout: 60_000 }, (response) => response.resume())
        sent.on('socket', (socket) => sockets.push(socket)).on('close', resolve)
      })
    await reasonOf(verdict.transaction(request, path === '/silent' ? { budgetMs: 2_000 } : {}))
  }
  await expect.poll(() => sockets.map(({ closed }) => closed)).toEqual(Array(2 * paths.length).fill(true))
})
