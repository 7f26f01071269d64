// Commits orders → stock → ledger over HTTP with OpenTelemetry's instrumentations, and prints what was recorded. Both
// change the process for good.
import { once } from 'node:events'
import type { IncomingMessage } from 'node:http'
import { createRequire } from 'node:module'
import type { AddressInfo } from 'node:net'
import { propagation } from '@opentelemetry/api'
import { W3CTraceContextPropagator } from '@opentelemetry/core'
import { HttpInstrumentation } from '@opentelemetry/instrumentation-http'
import { UndiciInstrumentation } from '@opentelemetry/instrumentation-undici'
import { joinHttp } from '@verdict/http'
import { currentSession, defineParticipant } from '@verdict/participant'
import { memoryResource, startInProcess } from '@verdict/testing'
import { until } from '../../../infra/servers/until.ts'
import { seenOf } from './picture.ts'
import { Recorded } from './recorded.ts'

const require = createRequire(import.meta.url)
propagation.setGlobalPropagator(new W3CTraceContextPropagator())
using recorded = new Recorded()
new HttpInstrumentation().enable()
new UndiciInstrumentation().enable()
const http: typeof import('node:http') = require('node:http') // the instrumentation patches it now

async function defineService(name: string, route: () => Promise<unknown>) {
  const resource = memoryResource()
  const server = http.createServer((_, response) => {
    void Promise.all([currentSession(resource).table.add('requests', 1), route()]).then(() => response.end())
  })
  await once(server.listen(0, '127.0.0.1').unref(), 'listening')
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`
  joinHttp({ [name]: url })
  return { url, participant: defineParticipant({ name, resource, http: server, callers: ['test', 'stock'] }) }
}

const headers = { authorization: 'secret' }
const ledger = await defineService('ledger', async () => undefined)
const stock = await defineService('stock', async () => {
  const request = http.request(`${ledger.url}/entries/4711?key=secret`, { method: 'PUT', headers }).end()
  const [response] = (await once(request, 'response')) as [IncomingMessage]
  await once(response.resume(), 'end')
})
await using verdict = await startInProcess({ participants: { stock: stock.participant, ledger: ledger.participant } })
recorded.forget()
await verdict.client.transaction(async () => {
  await (await fetch(`${stock.url}/items/4711?key=secret`, { method: 'POST', headers })).text()
})
await until(() => recorded.open === 0, 10_000)
const labelsOf = async (metric: string) => (await recorded.points(metric)).map(({ attributes }) => attributes)
const [client, server] = [await labelsOf('rpc.client.call.duration'), await labelsOf('rpc.server.call.duration')]
process.stdout.write(JSON.stringify({ spans: recorded.spans.map(seenOf), client, server }))
