import { AsyncResource } from 'node:async_hooks'
import { subscribe } from 'node:diagnostics_channel'
import { Agent, type ClientRequest, type RequestOptions } from 'node:http'
import type { Socket } from 'node:net'
import { kindOf } from '@verdict/protocol'
import {
  type Binding,
  checkBinding,
  inContextOf,
  isJoined,
  MemorySocket,
  markJoined,
  setContextOf,
  sharedValue,
} from '@verdict/protocol/internal'
import { checkNetworkRequest, mayBeInTransaction, socketFor, urlsOf } from './route-request.ts'
import { declarations } from './services.ts'

/** Node does not document this method, but proxy agents depend on it. If Node stops calling it, `guardNodeRequests` refuses the requests. */
interface AddsRequests {
  addRequest(request: ClientRequest, options: RequestOptions, ...others: unknown[]): void
}

const joinedAgents = sharedValue('joined agents', () => new WeakSet<object>())

/** Where the requests go that a joined agent has left to the network. */
const realOrigins = sharedValue('origins of requests', () => new WeakMap<object, string>())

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
      if (!mayBeInTransaction()) return addRequest.call(this, request, options, ...others)
      const origin = originOf(request, options.port)
      const found = socketFor(urlsOf(request.path, origin, originInHeader(request)))
      if (found === undefined) {
        realOrigins.set(request, origin)
        return addRequest.call(this, request, options, ...others)
      }
      giveSocket(request, options, found)
    },
  }
  return Object.assign(agent, joining)
}

/** Returns a view of an agent whose requests belong to the binding (rule H8). It shares the agent's connections. */
export function bindAgent<A extends Agent>(binding: Binding, agent: A): A {
  const joined = joinAgent(agent) as A & AddsRequests
  const addRequest: AddsRequests['addRequest'] = (request, options, ...others) => {
    setContextOf(request, binding.enter)
    const error = checkBinding(binding)
    binding.enter(() => (error ? giveSocket(request, options, error) : joined.addRequest(request, options, ...others)))
  }
  const view = new Proxy(agent, { get: (_, key) => (key === 'addRequest' ? addRequest : Reflect.get(agent, key)) })
  joinedAgents.add(view)
  return view
}

/** Gives a request the socket of its transaction, or fails it. */
function giveSocket(request: ClientRequest, options: RequestOptions, found: MemorySocket | Error): void {
  takeOver(request)
  const socket = found instanceof Error ? new MemorySocket({ write: (_, __, done) => done(found) }) : found
  // A new agent applies the request's timeout as usual, and shares its socket with no other request.
  const single = Object.assign(new Agent(), { createConnection: () => socket }) as unknown as AddsRequests
  single.addRequest(request, options)
  if (found instanceof Error) request.destroy(found)
}

function originOf({ protocol, host }: ClientRequest, port: RequestOptions['port']): string {
  return `${protocol}//${host.includes(':') ? `[${host}]` : host}:${port}`
}

function originInHeader(request: ClientRequest): string {
  return `${request.protocol}//${String(request.getHeader('host'))}`
}

/** Returns the declared origins on the host to which a request connects. A request does not show its port. */
function originsOnHost(request: ClientRequest): string[] {
  const real = URL.parse(originOf(request, 1))?.hostname
  return declarations.services.map(({ origin }) => origin).filter((origin) => new URL(origin).hostname === real)
}

/** Marks a request that does not use the network. The transaction reports its errors too, so they must not end the process if it has no listener. */
function takeOver(request: ClientRequest): void {
  markJoined(request)
  request.on('error', () => undefined)
}

/** Stops the requests of `node:http` that must not use the network. */
export function guardNodeRequests(): void {
  subscribe('http.client.request.created', (message) => {
    const { request } = message as { readonly request: ClientRequest }
    inContextOf(request, () => {
      if (!isJoined(request) && mayBeInTransaction()) guard(request)
    })
  })
}

function guard(request: ClientRequest): void {
  const named = originInHeader(request)
  const check = (...origins: readonly string[]): void => {
    const remedy = 'It has a custom agent. Wrap that agent in joinAgent(…) from verdict/http.'
    const error = checkNetworkRequest(request.method, urlsOf(request.path, named, ...origins), remedy)
    if (error === undefined) return
    takeOver(request)
    request.destroy(error)
  }
  const known = realOrigins.get(request)
  const possible = known === undefined ? originsOnHost(request) : [known]
  // If the `Host` header names another host or is missing, each declared port of the real host is possible.
  const isNamed = known === undefined && possible.some((one) => new URL(one).hostname === URL.parse(named)?.hostname)
  check(...(isNamed ? [] : possible))
  if (!isNamed) return
  // The header may also name a wrong port. The socket shows the real one before anything is written to it.
  const checkPort = AsyncResource.bind((socket: Socket) => check(originOf(request, socket.remotePort)))
  request.once('socket', (socket) => {
    if (socket.connecting) socket.prependOnceListener('connect', () => checkPort(socket))
    else checkPort(socket)
  })
}
