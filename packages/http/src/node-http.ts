import { subscribe } from 'node:diagnostics_channel'
import { Agent, type ClientRequest, type RequestOptions } from 'node:http'
import type { ClientHttp2Stream } from 'node:http2'
import { kindOf } from '@verdict/protocol'
import { isJoined, MemorySocket, markJoined, sharedValue } from '@verdict/protocol/internal'
import { checkNetworkRequest, socketFor, urlsOf } from './route-request.ts'
import { declarations } from './services.ts'

/** Node does not document this method, but proxy agents depend on it. If Node stops calling it, `guardNodeRequests` refuses the requests. */
interface AddsRequests {
  addRequest(request: ClientRequest, options: RequestOptions, ...others: unknown[]): void
}

const joinedAgents = sharedValue('joined agents', () => new WeakSet<object>())

/**
 * Lets the requests of a custom agent take part in transactions: `axios.create({ httpAgent: joinAgent(new Agent({ keepAlive: true })) })`. It changes
 * the agent and returns it. Requests outside a transaction, and requests to origins that `joinHttp` has not declared, use the agent as before.
 * @throws TypeError if it is not an agent of `node:http` or `node:https`
 * @since 0.4
 */
export function joinAgent<A extends Agent>(agent: A): A {
  const { addRequest }: Partial<AddsRequests> = Object(agent)
  if (typeof addRequest !== 'function')
    throw new TypeError(`joinAgent was given ${kindOf(agent)}: expected an agent of node:http or node:https.`)
  if (joinedAgents.has(agent)) return agent
  joinedAgents.add(agent)
  const joining: AddsRequests = {
    addRequest(request, options, ...others) {
      const found = socketFor(() => urlsOf(request.path, originOf(request, options), originInHeader(request)))
      if (found === undefined) return addRequest.call(this, request, options, ...others)
      markJoined(request)
      const socket = found instanceof Error ? new MemorySocket({ write: (_, __, done) => done(found) }) : found
      // A new agent applies the request's timeout as usual, and shares its socket with no other request.
      const single = Object.assign(new Agent(), { createConnection: () => socket }) as unknown as AddsRequests
      single.addRequest(request, options)
      if (found instanceof Error) request.destroy(found)
    },
  }
  return Object.assign(agent, joining)
}

function originOf({ protocol, host }: ClientRequest, { port }: RequestOptions): string {
  return `${protocol}//${host.includes(':') ? `[${host}]` : host}:${port}`
}

function originInHeader(request: ClientRequest): string {
  return `${request.protocol}//${String(request.getHeader('host'))}`
}

/** A request shows its port only in the `Host` header. If that names another host or is missing, every declared port of the real host is possible. */
function possibleUrls(request: ClientRequest): URL[] {
  const named = originInHeader(request)
  const real = URL.parse(originOf(request, { port: 1 }))?.hostname
  const isNamed = URL.parse(named)?.hostname === real
  const declared = isNamed ? [] : declarations.services.map(({ origin }) => origin)
  return urlsOf(request.path, named, ...declared.filter((origin) => new URL(origin).hostname === real))
}

/** Stops the requests of `node:http` and `node:http2` that must not use the network. */
export function guardNodeRequests(): void {
  subscribe('http.client.request.created', (message) => {
    const { request } = message as { readonly request: ClientRequest }
    if (isJoined(request)) return
    const remedy = 'It has a custom agent. Wrap that agent in joinAgent(…) from verdict/http.'
    const error = checkNetworkRequest(request.method, () => possibleUrls(request), remedy)
    if (error !== undefined) request.destroy(error)
  })
  subscribe('http2.client.stream.created', (message) => {
    const { stream, headers } = message as { readonly stream: ClientHttp2Stream; readonly headers: NodeJS.Dict<string> }
    const origin = `${headers[':scheme']}://${headers[':authority'] ?? headers['host']}`
    const remedy = 'It uses HTTP/2, which cannot take part. Use HTTP/1.1 for this service.'
    const error = checkNetworkRequest(`${headers[':method']}`, () => urlsOf(`${headers[':path']}`, origin), remedy)
    if (error !== undefined) stream.destroy(error)
  })
}
