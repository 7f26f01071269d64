import { once } from 'node:events'
import type { AddressInfo } from 'node:net'
import { SpanKind, SpanStatusCode } from '@opentelemetry/api'
import { startNodeSdk } from '@opentelemetry/sdk-node'
import { InMemorySpanExporter, SimpleSpanProcessor } from '@opentelemetry/sdk-trace'
import express from 'express'
import { ClientError, currentSession, startService } from 'verdict'
import { createLog } from 'verdict/telemetry'
import { memoryResource, type SimulatedSession, startInProcess } from 'verdict/testing'
import { describe, expect, test, vi } from 'vitest'
import { type Order, placeOrder, placeOrderWithId } from '../src/checkout.ts'
import { serveHttp } from '../src/http.ts'

const exporter = new InMemorySpanExporter()
startNodeSdk({
  spanProcessors: [new SimpleSpanProcessor({ exporter })],
  metricReaders: [],
  logRecordProcessors: [],
  resourceDetectors: [],
})

/** Spans of HTTP requests that have ended since the last call. */
function spans() {
  const found = exporter.getFinishedSpans().filter(({ attributes }) => 'http.request.method' in attributes)
  exporter.reset()
  return found
}

const order = { orderId: 'o1', customer: 'anna', sku: 'tea', quantity: 2, cents: 900 }

/** Requests in a transaction do not use the network, so these hosts need not exist. */
const urls = {
  inventory: 'http://inventory.invalid',
  payments: 'http://payments.invalid',
  orders: 'http://orders.invalid',
  loyalty: 'http://loyalty.invalid',
}

/** The work of a route. If it returns a value, the route responds with 409 and that value. */
type Route = (body: Record<string, unknown>, session: SimulatedSession) => Promise<unknown>

function take(key: string, amount: string, code: string): Route {
  return async (body, { table }) => {
    const name = String(body[key])
    const left = Number(await table.get(name))
    if (left < Number(body[amount])) return { code, message: `${left} are left of ${name}.` }
    return await table.put(name, left - Number(body[amount]))
  }
}

/** The HTTP server of checkout, with services in memory that have the names and routes of the real ones. */
async function openShop({ storesKeys = false } = {}) {
  const stack = new AsyncDisposableStack()
  const { world } = stack.use(await startInProcess())
  const start = async (name: string, path: string, values: Record<string, number>, route: Route) => {
    const database = memoryResource(values)
    const app = express().use(express.json())
    app.post(path, async (request, response) => {
      const refusal = await route(request.body, currentSession(database))
      response.status(refusal ? 409 : 201).json(refusal)
    })
    stack.use(await startService({ name, database, http: app, routes: [`POST ${path}`], callers: ['checkout'], world }))
    return database
  }
  const stock = await start('inventory', '/reservations', { tea: 5 }, take('sku', 'quantity', 'out-of-stock'))
  const money = await start('payments', '/charges', { anna: 1_000 }, take('account', 'cents', 'insufficient-funds'))
  const book = await start('orders', '/orders', {}, ({ orderId }, { table }) => table.put(String(orderId), 'placed'))
  const points = await start('loyalty', '/earnings', {}, ({ member, cents }, { table }) =>
    table.put(String(member), Number(cents) / 100),
  )
  const service = { name: 'checkout', calls: urls, world }
  const verdict = stack.use(
    storesKeys ? await startService({ ...service, database: memoryResource({}) }) : await startService(service),
  )
  const lines: Record<string, unknown>[] = []
  const destination = { write: (line: string) => void lines.push(JSON.parse(line) as Record<string, unknown>) }
  const log = createLog({ name: 'checkout', level: 'info', destination })
  const server = serveHttp(
    {
      newKey: () => verdict.newId(),
      placeOrder: (key, sent) => placeOrderWithId(verdict, urls, key, sent),
      ...(storesKeys && { placeWithOwnKey: (key: string, sent: Order) => placeOrder(verdict, urls, key, sent) }),
    },
    log,
  ).listen(0, '127.0.0.1')
  await once(server, 'listening')
  stack.defer(() => void server.close())
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`
  const post = async (path: string, headers: Record<string, string> = {}, body?: unknown) => {
    const init = { method: 'POST', headers, ...(body === undefined ? {} : { body: JSON.stringify(body) }) }
    const response = await fetch(url + path, init)
    const traceresponse = response.headers.get('traceresponse')
    return { status: response.status, body: (await response.json()) as Record<string, unknown>, traceresponse }
  }
  const freshKey = async (): Promise<string> => String((await post('/keys')).body['key'])
  return { stack, stock, money, book, points, post, freshKey, lines, verdict, close: () => verdict.close() }
}

describe('checkout over HTTP', () => {
  test('places an order in all services, once for each key', async () => {
    const { stack, stock, money, book, points, post, freshKey } = await openShop()
    await using _ = stack
    const key = await freshKey()
    const headers = { 'idempotency-key': key }
    expect(await post('/orders', headers, order)).toMatchObject({ status: 201, body: { replayed: false } })
    expect(await post('/orders', headers, order)).toMatchObject({ status: 201, body: { replayed: true } })
    expect([stock.value('tea'), money.value('anna'), book.value('o1')]).toEqual([3, 100, 'placed'])
    expect(points.value('anna')).toBe(9)
  })

  test('places an order once for a key that the customer chooses, and refuses the key for another order', async () => {
    const { stack, stock, post } = await openShop({ storesKeys: true })
    await using _ = stack
    const headers = { 'idempotency-key': 'mine' }
    expect(await post('/orders', headers, { ...order, quantity: 6 })).toMatchObject({ body: { code: 'out-of-stock' } })
    const { body } = await post('/orders', headers, order)
    expect(await post('/orders', headers, order)).toMatchObject({ status: 201, body: { ...body, replayed: true } })
    expect(await post('/orders', headers, { ...order, quantity: 1 })).toMatchObject({ status: 422 })
    expect(await post('/orders', { 'idempotency-key': '' }, order)).toMatchObject({ status: 400 })
    expect(stock.value('tea')).toBe(3)
  })

  test('reports which service refused and why, and changes nothing', async () => {
    const { stack, stock, money, post, freshKey } = await openShop()
    await using _ = stack
    const refused = await post('/orders', { 'idempotency-key': await freshKey() }, { ...order, cents: 2_000 })
    expect(refused).toMatchObject({
      status: 409,
      body: { outcome: 'refused', participant: 'payments', code: 'insufficient-funds', tryAgain: 'no' },
    })
    expect([stock.value('tea'), money.value('anna')]).toEqual([5, 1_000])
  })

  test('responds with 503 while Verdict is unavailable, so that the customer retries', async () => {
    const { stack, post, freshKey, verdict } = await openShop()
    await using _ = stack
    const headers = { 'idempotency-key': await freshKey() }
    vi.spyOn(verdict, 'transaction').mockRejectedValueOnce(new ClientError('unavailable', 'NATS is down.'))
    expect(await post('/orders', headers, order)).toMatchObject({ status: 503 })
    expect(await post('/orders', headers, order)).toMatchObject({ status: 201 })
  })

  test('rejects an invalid request with the reason before a transaction begins', async () => {
    const { stack, post, freshKey } = await openShop()
    await using _ = stack
    const key = await freshKey()
    expect((await post('/orders', {}, order)).body['error']).toContain('Idempotency-Key is missing')
    expect((await post('/orders', { 'idempotency-key': 'mine' }, order)).body['error']).toContain(
      'not a transaction id',
    )
    const bad = await post('/orders', { 'idempotency-key': key }, { ...order, quantity: 0 })
    expect(bad).toMatchObject({ status: 400 })
    expect(bad.body['error']).toContain('quantity')
    expect(await post('/orders', { 'idempotency-key': key }, { text: 'x'.repeat(20_000) })).toMatchObject({
      status: 413,
    })
    expect(await post('/elsewhere')).toMatchObject({ status: 404 })
  })
})

describe('an HTTP request', () => {
  test('has a SERVER span below the span of the caller, and returns its id in traceresponse', async () => {
    const { stack, post } = await openShop()
    await using _ = stack
    spans()
    const [traceId, parentId] = ['0af7651916cd43dd8448eb211c80319c', 'b7ad6b7169203331']
    const { traceresponse } = await post('/keys', { traceparent: `00-${traceId}-${parentId}-01` })
    const [span] = spans()
    expect(span).toMatchObject({
      name: 'POST /keys',
      kind: SpanKind.SERVER,
      parentSpanContext: { spanId: parentId },
      attributes: {
        'http.request.method': 'POST',
        'http.route': '/keys',
        'url.path': '/keys',
        'url.scheme': 'http',
        'http.response.status_code': 201,
      },
    })
    expect(traceresponse).toBe(`00-${traceId}-${span?.spanContext().spanId}-01`)
  })

  test('has a span name that the client cannot choose', async () => {
    const { stack, post } = await openShop()
    await using _ = stack
    spans()
    await post('/orders/17?card=4711')
    const [span] = spans()
    expect(span).toMatchObject({ name: 'POST', attributes: { 'url.path': '/orders/17' } })
    expect(span?.attributes).not.toHaveProperty('http.route')
  })

  test('that is refused logs one line with the trace, and has no failed span', async () => {
    const { stack, post, freshKey, lines } = await openShop()
    await using _ = stack
    const key = await freshKey()
    spans()
    await post('/orders', { 'idempotency-key': key }, { ...order, quantity: 6 })
    const [span] = spans()
    expect(span?.status.code).toBe(SpanStatusCode.UNSET)
    expect(lines).toMatchObject([
      {
        msg: 'refused an order',
        order: 'o1',
        transaction: key,
        participant: 'inventory',
        code: 'out-of-stock',
        trace_id: span?.spanContext().traceId,
        span_id: span?.spanContext().spanId,
      },
    ])
  })

  test('that fails in checkout has a span with an error and its cause', async () => {
    const { stack, post, freshKey, lines, close } = await openShop()
    await using _ = stack
    const key = await freshKey()
    await close()
    spans()
    expect(await post('/orders', { 'idempotency-key': key }, order)).toMatchObject({ status: 500 })
    const [span] = spans()
    expect(span).toMatchObject({
      status: { code: SpanStatusCode.ERROR },
      attributes: { 'error.type': 'ClientError', 'http.response.status_code': 500 },
    })
    expect(lines).toMatchObject([{ level: 50, msg: 'a request failed', err: { type: 'ClientError' } }])
  })
})
