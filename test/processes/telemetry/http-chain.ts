// Commits orders → stock → ledger over HTTP with OpenTelemetry's instrumentations, and prints what was recorded. Both
// change the process for good.
import { once } from 'node:events'
import type { IncomingHttpHeaders, IncomingMessage } from 'node:http'
import { createRequire } from 'node:module'
import type { AddressInfo } from 'node:net'
import { context, createTraceState, propagation, ROOT_CONTEXT, type TextMapPropagator, trace } from '@opentelemetry/api'
import { CompositePropagator, W3CBaggagePropagator, W3CTraceContextPropagator } from '@opentelemetry/core'
import { HttpInstrumentation } from '@opentelemetry/instrumentation-http'
import { UndiciInstrumentation } from '@opentelemetry/instrumentation-undici'
import { joinHttp } from '@verdict/http'
import { currentSession, defineParticipant } from '@verdict/participant'
import { memoryResource, startInProcess } from '@verdict/testing'
import { until } from '../../../infra/servers/until.ts'
import { type Seen, seenOf } from './picture.ts'
import { Recorded } from './recorded.ts'

/** How an order is placed. The program's argument has one for each name, as JSON. */
export interface Order {
  /** The sides that are instrumented. */
  readonly sides: readonly ('client' | 'server')[]
  readonly client: 'fetch' | 'node:http'
  /** Headers that the application sets. */
  readonly headers?: Readonly<Record<string, string>>
  readonly isUnsampled?: true
  readonly propagator?: keyof typeof propagators
}

/** What was recorded of an order. */
export interface Emitted {
  readonly spans: readonly Seen[]
  /** The headers that each route received. */
  readonly received: readonly IncomingHttpHeaders[]
  /** The labels of the metrics of calls. */
  readonly client: readonly object[]
  readonly server: readonly object[]
}

const require = createRequire(import.meta.url)
const { B3Propagator } = createRequire(require.resolve('@opentelemetry/sdk-node'))('@opentelemetry/propagator-b3')
const fail = (): never => {
  throw new Error('The propagator is broken.')
}
const propagators: Readonly<Record<'w3c' | 'b3' | 'broken', TextMapPropagator>> = {
  w3c: new CompositePropagator({ propagators: [new W3CTraceContextPropagator(), new W3CBaggagePropagator()] }),
  b3: new B3Propagator(),
  broken: { inject: fail, extract: fail, fields: () => [] },
}
using recorded = new Recorded()
const ofHttp = new HttpInstrumentation()
const ofUndici = new UndiciInstrumentation()
ofHttp.enable()
const http: typeof import('node:http') = require('node:http') // the instrumentation patches it now
let order: Order
const received: IncomingHttpHeaders[] = []

function instrument({ sides, propagator = 'w3c' }: Order): void {
  propagation.disable()
  propagation.setGlobalPropagator(propagators[propagator])
  ofHttp.disable()
  ofHttp.setConfig({
    disableIncomingRequestInstrumentation: !sides.includes('server'),
    disableOutgoingRequestInstrumentation: !sides.includes('client'),
  })
  ofHttp.enable()
  if (sides.includes('client')) ofUndici.enable()
  else ofUndici.disable()
}

async function defineService(name: string, route: () => Promise<unknown>) {
  const resource = memoryResource()
  const server = http.createServer((request, response) => {
    received.push(request.headers)
    void Promise.all([currentSession(resource).table.add('requests', 1), route()]).then(() => response.end())
  })
  await once(server.listen(0, '127.0.0.1').unref(), 'listening')
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`
  joinHttp({ [name]: url })
  return {
    url,
    participant: defineParticipant({ name, resource, http: { server, routes: ['* /*'] }, callers: ['test', 'stock'] }),
  }
}

async function send(method: string, origin: string): Promise<unknown> {
  const url = `${origin}/items/4711?key=secret`
  const options = { method, headers: { authorization: 'secret', ...order.headers } }
  if (order.client === 'fetch') return await (await fetch(url, options)).text()
  const [response] = (await once(http.request(url, options).end(), 'response')) as [IncomingMessage]
  return await once(response.resume(), 'end')
}

const ledger = await defineService('ledger', async () => undefined)
const stock = await defineService('stock', () => send('PUT', ledger.url))
await using verdict = await startInProcess({ participants: { stock: stock.participant, ledger: ledger.participant } })
const labelsOf = async (metric: string) => (await recorded.points(metric)).map(({ attributes }) => attributes)
const withBaggage = propagation.setBaggage(ROOT_CONTEXT, propagation.createBaggage({ shop: { value: 'tea' } }))
const emitted: Record<string, Emitted> = {}
for (const [name, next] of Object.entries<Order>(JSON.parse(process.argv[2] ?? '{}'))) {
  order = next
  instrument(order)
  recorded.forget()
  const incoming = trace.setSpanContext(withBaggage, {
    traceId: 'a'.repeat(32),
    spanId: 'b'.repeat(16),
    traceFlags: order.isUnsampled ? 0 : 1,
    traceState: createTraceState('vendor=1'),
  })
  await context.with(incoming, () => verdict.client.transaction(() => send('POST', stock.url)))
  await until(() => recorded.open === 0, 25_000) // an idle branch would end after 30 s
  emitted[name] = {
    spans: recorded.spans.map(seenOf).filter(({ scope }) => scope !== '@verdict/raft'), // the log has its own traces
    received: received.splice(0),
    client: await labelsOf('rpc.client.call.duration'),
    server: await labelsOf('rpc.server.call.duration'),
  }
}
process.stdout.write(JSON.stringify(emitted))
