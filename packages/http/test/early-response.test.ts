/** A callback that answers its own request before the commit. */
import { once } from 'node:events'
import fs from 'node:fs'
import { createServer, type ServerResponse } from 'node:http'
import { connect, createServer as createHttp2Server } from 'node:http2'
import type { AddressInfo } from 'node:net'
import { Readable } from 'node:stream'
import { text } from 'node:stream/consumers'
import { finished, pipeline } from 'node:stream/promises'
import { afterCommit, outside, type Transaction } from '@verdict/client'
import { memoryResource, type SimulatedSession, startInProcess } from '@verdict/testing'
import express, { type Response } from 'express'
import Fastify from 'fastify'
import { afterAll, describe, expect, test, vi } from 'vitest'
import { collectWarnings } from '../../../infra/test-runner/warnings.ts'
import { startService } from '../../service/src/index.ts'
import { AmbientStore } from '../../testing/test/ambient-store.ts'
import { listen } from './network.ts'

const cleanup = new AsyncDisposableStack()
afterAll(() => cleanup.disposeAsync())
const inProcess = cleanup.use(await startInProcess())

/** Each request writes to its own row. */
let row = 0
const store = new AmbientStore()
const stockData = memoryResource()
const operations = { take: (name: string, { table }: SimulatedSession) => table.add(name, 1) }
const stock = cleanup.use(await startService({ name: 'stock', database: stockData, callers: ['orders'], operations }))
const orders = cleanup.use(await startService<{ stock: typeof stock }>({ name: 'orders', database: store.resource }))
type Tx = Transaction<{ stock: typeof stock }>

let route: (response: Response) => void
const app = express().use((_, response) => route(response.set('x-request', 'kept')))
const url = await listen(cleanup, createServer(app))

const write = (): Promise<unknown> => store.add(`${row}`)

/** Runs the callback in a route, and returns the response, the error of the transaction and the number of writes. */
async function order(work: (response: Response, tx: Tx) => unknown, after?: (response: ServerResponse) => void) {
  row += 1
  const ended = Promise.withResolvers<unknown>()
  route = (response) =>
    void orders
      .transaction((tx) => work(response, tx))
      .then(() => after?.(response))
      .then(ended.resolve, ended.resolve)
  const response = await fetch(url, { method: 'POST', redirect: 'manual' })
  const [body, error] = [await response.text(), await ended.promise]
  await inProcess.idle()
  const writes = Number(store.value(`${row}`) ?? 0) + Number(stockData.value(`${row}`) ?? 0)
  return { status: response.status, headers: Object.fromEntries(response.headers), body, error, writes }
}

const refused = {
  status: 500,
  body: expect.stringContaining('Respond after'),
  error: { code: 'transaction-aborted', message: expect.stringContaining('Respond after') },
  writes: 0,
}

describe('a success after a write aborts the transaction, and the client gets 500', () => {
  test.each<[string, (response: Response) => unknown]>([
    ['json', (response) => void response.status(201).json('placed')],
    ['writeHead', (response) => void response.writeHead(201).end('placed')],
    ['a redirect', (response) => response.redirect(303, '/orders/1')],
    ['sendFile', (response) => response.sendFile(import.meta.filename, { dotfiles: 'allow' })],
    ['pipe', (response) => void Readable.from(['placed']).pipe(response)],
    ['pipeline', (response) => pipeline(Readable.from(['placed']), response)],
    ['code that waits for finish', (response) => finished(response.end('placed'))],
    ['code that waits for the callback of end', (response) => new Promise<void>((done) => response.end('ok', done))],
  ])('with %s', async (_, respond) => {
    expect(await order((response) => write().then(() => respond(response)))).toMatchObject(refused)
  })

  test.each<[string, (tx: Tx) => unknown]>([
    ['a write of another service', (tx) => tx.on('stock').take(`${row}`)],
    ['a deferred call', (tx) => tx.after('stock').take(`${row}`)],
    ['a setting', (tx) => tx.set(orders.setting('limit'), 5)],
  ])('after %s', async (_, change) => {
    const work = async (response: Response, tx: Tx): Promise<void> => {
      await change(tx)
      response.json('placed')
    }
    expect(await order(work)).toMatchObject(refused)
  })

  test('with sendFile on a disk that answers only during the commit', async () => {
    const committing = Promise.withResolvers<void>()
    const { stat } = fs
    using _ = vi.spyOn(fs, 'stat').mockImplementation((...args) => void committing.promise.then(() => stat(...args)))
    using hooks = new DisposableStack()
    hooks.defer(() => delete store.on.ending)
    const result = await order(async (response) => {
      await write()
      store.on.ending = () => {
        committing.resolve()
        return finished(response)
      }
      response.sendFile(import.meta.filename, { dotfiles: 'allow' })
    })
    expect(result).toMatchObject(refused)
  })

  test('with Fastify on HTTP/2', async () => {
    row += 1
    const server = Fastify({ http2: true, forceCloseConnections: true })
    server.post('/', (_, reply) => {
      orders.transaction(() => write().then(() => void reply.code(201).send('placed'))).catch(() => undefined)
    })
    cleanup.defer(() => server.close())
    const session = connect(await server.listen({ host: '127.0.0.1', port: 0 }))
    cleanup.defer(() => session.destroy())
    expect(await text(session.request({ ':method': 'POST' }).end())).toMatch('Respond after')
    await inProcess.idle()
    expect(store.value(`${row}`)).toBe(0)
  })

  test('with a server of node:http2, also in its first request', async () => {
    row += 1
    const server = createHttp2Server((_, response) => {
      orders.transaction(() => write().then(() => void response.writeHead(201).end('placed'))).catch(() => undefined)
    })
    await once(server.listen(0, '127.0.0.1'), 'listening')
    cleanup.use(server)
    const session = connect(`http://127.0.0.1:${(server.address() as AddressInfo).port}`)
    cleanup.defer(() => session.destroy())
    const answers = [1, 2].map(() => text(session.request({ ':method': 'POST' }).end()))
    expect(await Promise.all(answers)).toEqual([refused.body, refused.body])
    await inProcess.idle()
    expect(store.value(`${row}`)).toBe(0)
  })

  test('with the headers from before the transaction', async () => {
    const { headers } = await order((response) => write().then(() => void response.cookie('order', '1').json('placed')))
    expect([headers['x-request'], headers['set-cookie']]).toEqual(['kept', undefined])
  })
})

test('a success that code sends after the abort of its transaction becomes 500', async () => {
  const { status } = await order(async (response, tx) => {
    await tx.on('stock').take(`${row}`)
    setImmediate(() => setImmediate(() => response.json('placed')))
    tx.abort()
  })
  expect(status).toBe(500)
})

describe('a response is sent unchanged, without a warning', () => {
  const events = { 'content-type': 'text/event-stream' }

  test.each<[string, number, (response: Response) => unknown]>([
    ['with the status 202', 202, (response) => void response.sendStatus(202)],
    ['with an error status', 402, (response) => void response.sendStatus(402)],
    ['as an event stream', 200, (response) => void response.writeHead(200, events).end('data: placed')],
    [
      'as an event stream with a bigint in a header',
      200,
      (response) => void response.writeHead(200, { ...events, 'x-order': 7n as never }).end('data: placed'),
    ],
    ['in afterCommit', 201, (response) => afterCommit(() => response.sendStatus(201))],
    ['in outside', 200, (response) => void outside(() => response.json('received'))],
  ])('%s', async (_, status, respond) => {
    using warnings = collectWarnings()
    const result = await order((response) => write().then(() => respond(response)))
    expect([result, warnings.messages]).toMatchObject([{ status, error: undefined, writes: 1 }, []])
  })

  test('after the transaction', async () => {
    expect(await order(write, (response) => response.end('placed'))).toMatchObject({ body: 'placed', writes: 1 })
  })

  test('by a callback that has only read', async () => {
    const result = await order((response) => store.get('tea').then(() => pipeline(Readable.from(['rows']), response)))
    expect(result).toMatchObject({ status: 200, body: 'rows', error: undefined })
  })
})

test('a response that has left before the first write causes a warning', async () => {
  using warnings = collectWarnings('VERDICT_RESPONSE_DIFFERS')
  expect(await order((response) => finished(response.end()).then(write))).toMatchObject({ status: 200, writes: 1 })
  expect(warnings.messages).toEqual([expect.stringContaining('respond after the transaction')])
})
