/**
 * Sends each generated request once over the network and once in a transaction. To run more cases, or to repeat the
 * case with one seed:
 *
 *     HTTP_CASES=5000 SEED=1 npm test -- packages/http/test/differential
 *     HTTP_CASES=1 SEED=4711 npm test -- packages/http/test/differential
 */
import http, { type IncomingMessage, type OutgoingHttpHeaders, type ServerResponse } from 'node:http'
import https from 'node:https'
import { Readable } from 'node:stream'
import { buffer } from 'node:stream/consumers'
import { gzipSync } from 'node:zlib'
import { connect } from '@verdict/client'
import { currentSession, defineParticipant } from '@verdict/participant'
import { memoryResource, startInProcess } from '@verdict/testing'
import express from 'express'
import Fastify from 'fastify'
import { afterAll, expect, test } from 'vitest'
import { joinHttp } from '../src/index.ts'
import { digest, sendCase, slowly } from './clients.ts'
import { checkRun, type Exchange, type Visit } from './differential-check.ts'
import { bytesOf, type Case, frameworks, generateCase, generateDiscardingCase, piecesOf } from './generated-requests.ts'
import { isFromNetwork, listen, reasonOf, trustedCertificate } from './network.ts'

const count = Number(process.env['HTTP_CASES'] ?? 200)
const firstSeed = Number(process.env['SEED'] ?? 1)

/**
 * The only headers that may differ: those of the connection, and the time.
 */
const differingHeaders = ['connection', 'keep-alive', 'expect', 'date']

interface Reply {
  readonly status: number
  readonly headers: OutgoingHttpHeaders
  readonly body: Buffer | Readable | undefined
}

const cleanup = new AsyncDisposableStack()
afterAll(() => cleanup.disposeAsync())
const inProcess = cleanup.use(await startInProcess())
const certificate = trustedCertificate()
const names = frameworks.flatMap((framework) => [framework, `${framework}-tls`])
const resources = new Map(names.map((name) => [name, memoryResource({})]))
const origins = new Map<string, string>()
let current = generateCase(0)
let visits: Visit[] = []

const serviceOf = ({ framework, isSecure }: Case): string => (isSecure ? `${framework}-tls` : framework)
const rowOf = ({ seed, discard }: Case): string => `${seed}/${discard ?? 'read'}`
const comparable = (headers: object): object =>
  Object.entries(headers).filter(([name]) => !differingHeaders.includes(name.toLowerCase()))

/** The route of all services. It writes one row, and replies as the current case says. */
async function route(service: string, request: IncomingMessage, response: ServerResponse): Promise<Reply | undefined> {
  const { seed, redirect, status, reply, replyBytes } = current
  const visit: Visit = { service, isFromNetwork: isFromNetwork(request), saw: await read(request), status: 500 }
  visits.push(visit)
  const resource = resources.get(service)
  if (resource !== undefined && !visit.isFromNetwork) await currentSession(resource).table.add(rowOf(current), 1)
  if (redirect !== undefined && request.url?.startsWith('/first')) {
    const other = names[(names.indexOf(service) + 1 + (seed % 5)) % names.length] ?? ''
    const origin = { same: '', other: origins.get(other), undeclared: origins.get('undeclared') }[redirect.to]
    visit.status = redirect.status
    return { status: redirect.status, headers: { location: `${origin}/second` }, body: undefined }
  }
  if (reply === 'throw') throw new Error('The route has failed.')
  if (reply === 'destroy' || reply === 'destroy-later') {
    visit.status = 'destroyed'
    if (reply === 'destroy' || request.method === 'HEAD') response.destroy()
    else response.writeHead(200).write('a part', () => response.destroy())
    return undefined
  }
  visit.status = status
  const headers = { 'set-cookie': ['a=1', 'b=2'], 'x-latin': 'grüße', 'x-empty': '' }
  const bytes = bytesOf(replyBytes)
  if (reply === 'empty' || status === 204 || status === 304) return { status, headers, body: undefined }
  if (reply === 'hints' && current.client !== 'axios') response.writeEarlyHints({ link: '</a.css>; rel=preload' })
  if (reply === 'chunked') return { status, headers, body: Readable.from(slowly(piecesOf(bytes))) }
  if (reply === 'keep-alive') return { status, headers: { ...headers, connection: 'keep-alive' }, body: bytes }
  if (reply === 'gzip')
    return { status, headers: { ...headers, 'content-encoding': 'gzip' }, body: gzipSync(bytes, { level: 0 }) }
  if (reply !== 'json') return { status, headers, body: bytes }
  const json = Buffer.from(JSON.stringify('x'.repeat(replyBytes)))
  return { status, headers: { ...headers, 'content-type': 'application/json' }, body: json }
}

async function read(request: IncomingMessage): Promise<Visit['saw']> {
  const { method, url, httpVersion, socket } = request
  // The boundary of a form is random. After a redirect, fetch uses one in the header and another in the body.
  const withoutBoundary = (text: string): string =>
    text.replaceAll(/(formdata-undici|axios-[\d.]+-boundary)-[\w-]+/g, '')
  const body = digest(Buffer.from(withoutBoundary((await buffer(request)).toString('latin1'))))
  // In a transaction, the peer is appended to X-Forwarded-For (rule H6).
  const headers = withoutBoundary(JSON.stringify(comparable(request.headersDistinct))).replace(', 192.0.2.1', '')
  return { method, url, httpVersion, headers, body, isEncrypted: 'encrypted' in socket }
}

function plainListener(service: string): http.RequestListener {
  const respond = (response: ServerResponse, { status, headers, body }: Reply): void => {
    response.writeHead(status, headers)
    if (body instanceof Readable) body.pipe(response)
    else response.end(body)
  }
  return (request, response) =>
    void route(service, request, response).then(
      (reply) => reply && respond(response, reply),
      () => response.writeHead(500).end(),
    )
}

function expressListener(service: string): http.RequestListener {
  return express()
    .set('env', 'test')
    .use(async (request, response) => {
      const reply = await route(service, request, response).catch((error: Error) => {
        throw Object.assign(error, { stack: error.message }) // the response shows it
      })
      if (reply === undefined) return
      response.status(reply.status).set(reply.headers)
      if (reply.body instanceof Readable) reply.body.pipe(response)
      else response.send(reply.body)
    })
}

async function fastifyServer(service: string, isSecure: boolean): Promise<http.Server> {
  const app = Fastify({ https: isSecure ? certificate : null })
  app.removeAllContentTypeParsers()
  app.addContentTypeParser('*', (_, __, done) => done(null))
  app.all('/*', async (request, response) => {
    const reply = await route(service, request.raw, response.raw)
    if (reply === undefined) return response.hijack()
    return response.code(reply.status).headers(reply.headers).send(reply.body)
  })
  await app.ready()
  return app.server
}

async function serverOf(name: string): Promise<http.Server> {
  const isSecure = name.endsWith('-tls')
  if (name.startsWith('fastify')) return fastifyServer(name, isSecure)
  const listener = name.startsWith('express') ? expressListener(name) : plainListener(name)
  return isSecure ? https.createServer(certificate, listener) : http.createServer(listener)
}

for (const [name, resource] of resources) {
  const server = await serverOf(name)
  origins.set(name, await listen(cleanup, server, name.endsWith('-tls') ? 'https:' : 'http:'))
  const participant = defineParticipant({ name, resource, http: { server, routes: ['* /*'] }, callers: ['shop'] })
  cleanup.use(await participant.serve({ onEvent: () => undefined }))
}
joinHttp(Object.fromEntries(origins))
origins.set('undeclared', await listen(cleanup, await serverOf('undeclared')))
const verdict = cleanup.use(await connect({ owner: 'shop' }))

async function observe(one: Case): Promise<Exchange> {
  current = one
  visits = []
  const response = await sendCase(`${origins.get(serviceOf(one))}/first${one.query}`, one).then(
    (received) => ({ ...received, headers: { list: comparable(received.headers) } }),
    () => 'failed' as const,
  )
  return { response, visits }
}

/** Checks a case, and returns its kind of outcome. */
async function check(one: Case): Promise<string> {
  const about = JSON.stringify({ ...one, headers: Object.keys(one.headers) })
  const expected = await observe(one)
  let observing: ReturnType<typeof observe> | undefined
  const reason = await reasonOf(verdict.transaction(() => (observing = observe(one))))
  const exchange = await observing
  await inProcess.idle()
  const writes = new Map([...resources].map(([name, resource]) => [name, Number(resource.value(rowOf(one)) ?? 0)]))
  return checkRun(one, expected, { exchange, reason, writes }, about)
}

test(
  'a generated request has the same result in a transaction as on the network, and commits unless its status is an error (H1, H2)',
  async () => {
    const outcomes: Record<string, number> = {}
    for (let seed = firstSeed; seed < firstSeed + count; seed++) {
      const outcome = await check(generateCase(seed))
      outcomes[outcome] = (outcomes[outcome] ?? 0) + 1
    }
    if ('HTTP_CASES' in process.env) console.log(outcomes)
    else expect(Object.keys(outcomes)).toHaveLength(8)
  },
  180_000 + 200 * count,
)

test(
  'a generated request has the same result in a transaction as on the network if its large response is discarded',
  async () => {
    const outcomes: string[] = []
    for (let seed = firstSeed; seed < firstSeed + count / 4; seed++)
      outcomes.push(await check(generateDiscardingCase(seed)))
    if (!('HTTP_CASES' in process.env)) expect(outcomes).toContain('committed')
  },
  180_000 + 200 * count,
)
