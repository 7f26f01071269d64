import { AsyncResource } from 'node:async_hooks'
import { EventEmitter, once } from 'node:events'
import { createServer } from 'node:http'
import { connect, createServer as createTcpServer } from 'node:net'
import { PassThrough, Writable } from 'node:stream'
import { pipeline } from 'node:stream/promises'
import { gzipSync } from 'node:zlib'
import { connect as connectNats } from '@nats-io/transport-node'
import { Mutex } from 'async-mutex'
import DataLoader from 'dataloader'
import express from 'express'
import { buildSchema, graphql } from 'graphql'
import pLimit from 'p-limit-3'
import pg from 'pg'
import { afterCommit, outside, startService } from 'verdict'
import 'verdict/http'
import 'verdict/postgres'
import { memoryResource, startInProcess } from 'verdict/testing'
import { afterAll, afterEach, describe, expect, test, vi } from 'vitest'
import { startNats } from '../../../infra/servers/nats.ts'
import { startPostgres } from '../../../infra/servers/postgres.ts'
import { collectWarnings } from '../../../infra/test-runner/warnings.ts'
import { connectNats as connectBus } from '../../../packages/runtime/src/nats/bus.ts'
import { escapesOf, listen, secret } from './reports.ts'

process.env['VERDICT_ESCAPES'] = 'warn'
const running = new AsyncDisposableStack()
afterAll(() => running.disposeAsync())
afterEach(() => void vi.unstubAllEnvs())
const warnings = running.use(collectWarnings('VERDICT_ESCAPE'))
const [database, broker] = [running.use(await startPostgres()), running.use(await startNats())]
const pool = running.adopt(new pg.Pool({ connectionString: database.url }), (each) => each.end())
await pool.query('create table orders (n int)')
const nats = running.adopt(await connectNats({ servers: broker.url }), (each) => each.close())

const schema = buildSchema('type Query { fail: Int } type Mutation { fail: Int, reserve: Int }')
const rootValue = { reserve: 1, fail: () => Promise.reject(new Error(secret)) }
const app = express().use(express.json())
app.post('/graphql', async ({ body }, reply) => reply.json(await graphql({ schema, rootValue, source: body.query })))
app.post('/:echo', ({ body }, reply) => {
  reply.type('json').set('content-encoding', 'gzip')
  reply.write(gzipSync(JSON.stringify(body)))
  reply.end()
})
const stock = `http://127.0.0.1:${await listen(createServer(app))}`
running.use(await startInProcess({ participants: {} }))
running.use(
  await startService({ name: 'stock', database: memoryResource(), http: app, routes: ['* /*'], callers: ['orders'] }),
)
const verdict = running.use(await startService({ name: 'orders', database: pool, calls: { stock } }))

const insert = (): Promise<unknown> => pool.query('insert into orders values (1)')
const transact = (work: () => unknown): Promise<unknown> => verdict.transaction(() => insert().then(work))
const escapesIn = (work: () => unknown): Promise<string[]> => escapesOf(() => transact(work))
const here = String.raw`test/processes/escapes/checks\.test\.ts:\d+:\d+`
const report = (pattern: string): unknown[] => [expect.stringMatching(pattern)]

describe('writes to sockets', async () => {
  const port = await listen(createTcpServer((socket) => socket.resume()))
  const send = (text: string): Promise<unknown> => once(connect(port, '127.0.0.1').end(text), 'close')
  async function publish(): Promise<void> {
    nats.publish('placed', secret)
    await nats.flush()
  }

  test('a message that is sent before the commit is reported with its line', async () => {
    const found = await escapesIn(publish)
    expect(found).toEqual(report(`sent a message through @nats-io/nats-core at ${here}`))
    expect(warnings.messages).toEqual([expect.stringContaining(String(found))])
  })

  test.for([afterCommit, outside])('a message in $name is not reported', async (wrap) => {
    expect(await escapesIn(() => wrap(publish))).toEqual([])
  })

  test('VERDICT_ESCAPES_IGNORE exempts a package or a port', async () => {
    for (const name of ['@nats-io/nats-core', new URL(broker.url).port, new URL(broker.url).host]) {
      vi.stubEnv('VERDICT_ESCAPES_IGNORE', `other, ${name}`)
      expect(await escapesIn(publish)).toEqual([])
    }
  })

  test.for(['"other,PORT"', "'PORT'", 'other;PORT', 'nats://user:1@127.0.0.1:PORT/0'])(
    'VERDICT_ESCAPES_IGNORE=%s exempts the port',
    async (value) => {
      vi.stubEnv('VERDICT_ESCAPES_IGNORE', value.replace('PORT', new URL(broker.url).port))
      expect(await escapesIn(publish)).toEqual([])
    },
  )

  test("Verdict's own messages are not reported", async () => {
    const bus = running.adopt(await connectBus({ servers: broker.url, name: 'orders' }), (each) => each.close())
    const found = await escapesIn(() => {
      bus.publish('placed', Buffer.from(secret))
      return bus.flush()
    })
    expect(found).toEqual([])
  })

  test.for([
    [`print ${secret}`, 1],
    ['{"method":"chargeCard"}', 1],
    ['{"method":"findOrCreate"}', 1],
    ['{"method":"getPrice"}', 0],
    ['get price\r\n', 0],
    ['orders.placed:1|c', 0],
    ['{"level":30}', 0],
  ] as const)('%j in an unknown protocol causes %i reports', async ([text, count]) => {
    expect(await escapesIn(() => send(text))).toHaveLength(count)
  })

  test('a server-sent event is reported', async () => {
    const server = createServer()
    const fetching = fetch(`http://127.0.0.1:${await listen(server)}`)
    const [, response] = await once(server, 'request')
    response.writeHead(200, { 'content-type': 'text/event-stream' }).flushHeaders()
    expect(await escapesIn(() => response.write(`data: ${secret}\n\n`))).toEqual(report(`an event .* at ${here}`))
    response.end()
    await (await fetching).text()
  })

  test('a check that fails does not affect the transaction', async () => {
    const socket = connect(port, '127.0.0.1')
    const get = vi.fn(() => expect.unreachable())
    await transact(() => Object.defineProperty(socket, 'remotePort', { get }).end('print'))
    expect(get).toHaveBeenCalled()
  })

  test('a refused HTTP request names its line', async () => {
    const sending = transact(() => fetch(`http://127.0.0.1:${port}`, { method: 'POST' }))
    await expect(sending).rejects.toThrow(new RegExp(`The call is at ${here}`))
  })
})

describe('shared queues', () => {
  /** Runs two transactions, which reach their work together and stay open until both have done it. */
  function overlap(work: (n: number) => Promise<unknown>): Promise<string[]> {
    const barrier = (): (() => Promise<void>) => {
      const { promise, resolve } = Promise.withResolvers<void>()
      let count = 0
      return () => {
        if (++count === 2) resolve()
        return promise
      }
    }
    const [begin, end] = [barrier(), barrier()]
    const run = async (n: number): Promise<void> => {
      await begin()
      await work(n)
      await end()
    }
    return escapesOf(() => Promise.all([0, 1].map((n) => transact(() => run(n)))))
  }
  const job = (n: number): Promise<unknown> => (n ? pool.query('select 1') : pool.query('select 0'))
  const limit = pLimit(1)

  test('a job that runs in another transaction is reported with both lines', async () => {
    expect(await overlap((n) => limit(() => job(n)))).toEqual(
      report(`waited for p-limit at ${here}.* request at ${here}.* ran in another transaction`),
    )
  })

  test('a shared DataLoader is reported, unless it loads in outside', async () => {
    const load = (keys: readonly number[]): Promise<readonly number[]> => job(0).then(() => keys)
    const shared = new DataLoader(load)
    expect(await overlap((n) => shared.load(n))).toEqual(report('waited for dataloader'))
    const deliberate = new DataLoader((keys: readonly number[]) => outside(() => load(keys)))
    expect(await overlap((n) => deliberate.load(n))).toEqual([])
  })

  test('bound jobs and a mutex are not reported, even if each transaction runs other code', async () => {
    expect(await overlap((n) => limit(AsyncResource.bind(() => job(n))))).toEqual([])
    const mutex = new Mutex()
    expect(await overlap((n) => mutex.runExclusive(() => job(n)))).toEqual([])
  })
})

describe('streams and emitters that are older than the transaction', () => {
  /** Returns a function that runs its argument outside of any transaction, in a later turn. */
  const later = (work: () => unknown): void => void outside(() => setImmediate(work))
  const importWith = (store: () => Promise<unknown>): Promise<string[]> => {
    const file = new PassThrough()
    const writer = new Writable({ write: (_row, _, done) => void store().then(() => done(), done) })
    return escapesIn(async () => {
      const importing = pipeline(file, writer)
      later(() => file.end(secret))
      await importing
    })
  }

  test('a query in a pipeline is reported with both lines', async () => {
    expect(await importWith(insert)).toEqual(report(`an emitter at ${here}.* at ${here}.* outside any transaction`))
  })

  test('a query in outside, or in a transaction of its own, is not reported', async () => {
    expect(await importWith(() => outside(insert))).toEqual([])
    expect(await importWith(() => verdict.transaction(insert))).toEqual([])
  })

  test.for([
    ['a plain listener', (listener: () => void) => listener, 1],
    ['a bound listener', (listener: () => void) => AsyncResource.bind(listener), 0],
  ] as const)('%s causes as many reports as it has escaped queries', async ([, wrap, count]) => {
    const events = new EventEmitter()
    const found = await escapesIn(async () => {
      later(() => events.emit('ready'))
      await new Promise((resolve) =>
        events.once(
          'ready',
          wrap(() => resolve(insert())),
        ),
      )
      later(() => events.emit('ready'))
      await once(events, 'ready').then(insert)
    })
    expect([found.length, events.listenerCount('ready')]).toEqual([count, 0])
  })
})

describe('errors with status 200', () => {
  async function post(path: string, body: unknown): Promise<unknown> {
    const headers = { 'content-type': 'application/json' }
    return (await fetch(`${stock}/${path}`, { method: 'POST', headers, body: JSON.stringify(body) })).json()
  }
  const fail = (): Promise<unknown> => post('reserve', { success: false })

  test('a failure is reported only if the transaction commits', async () => {
    expect(await escapesIn(fail)).toEqual(report(`although stock reported an error .* at ${here}`))
    const decline = (): Promise<never> => fail().then(() => Promise.reject(new Error('declined')))
    expect(await escapesOf(() => expect(transact(decline)).rejects.toThrow('declined'))).toEqual([])
  })

  test.for([
    ['graphql', { query: 'mutation { reserve }' }, 0],
    ['graphql', { query: '{ fail }' }, 0],
    ['reserve', { success: false }, 1],
    ['search', { success: false }, 0],
    ['reserve', [{ result: 1 }, { error: { code: 1 } }], 1],
    ['reserve', { data: { reserve: { userErrors: [secret] } } }, 1],
    ['reserve', { data: { reserve: { userErrors: [] } }, error: null }, 0],
  ] as const)('/%s with %j causes %i reports', async ([path, body, count]) => {
    expect(await escapesIn(() => post(path, body))).toHaveLength(count)
  })
})
