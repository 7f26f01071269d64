import { subscribe } from 'node:diagnostics_channel'
import type { Socket } from 'node:net'
import { kindOf } from '@verdict/protocol'
import {
  type Binding,
  checkBinding,
  isJoined,
  type MemorySocket,
  markJoined,
  sharedValue,
  whileJoining,
} from '@verdict/protocol/internal'
import { Client, type Dispatcher, getGlobalDispatcher, setGlobalDispatcher } from 'undici'
import { checkNetworkRequest, mayBeInTransaction, socketFor, urlsOf } from './route-request.ts'

const joinedDispatchers = sharedValue('joined dispatchers', () => new WeakSet<object>())

/** Takes the requests that take part away from a dispatcher. */
const interceptor: Dispatcher.DispatcherComposeInterceptor = (dispatch) => (options, handler) => {
  if (!mayBeInTransaction()) return dispatch(options, handler)
  const found = socketFor(urlsOf(options.path, originOf(options) ?? ''))
  return found === undefined ? dispatch(options, handler) : dispatchTo(found, options, handler)
}

function originOf({ origin }: Dispatcher.DispatchOptions): string | undefined {
  return URL.parse(String(origin))?.origin
}

/** Gives a request to a client whose only socket is the transaction's, or fails it. */
function dispatchTo(found: MemorySocket | Error, ...[options, handler]: Parameters<Dispatcher['dispatch']>): boolean {
  const client = new Client(originOf(options) ?? 'http://localhost', {
    connect(_, done) {
      void Promise.resolve().then(() => {
        if (found instanceof Error) done(found, null)
        else if (found.destroyed) done(found.errored ?? new Error('The request was given up.'), null)
        else done(null, found as unknown as Socket)
      })
    },
  })
  try {
    whileJoining(() => client.dispatch(options, handler))
    return true // no other request waits for this client
  } finally {
    client.close(() => found instanceof Error || found.destroy())
  }
}

/**
 * Returns a dispatcher of undici whose requests take part in transactions: `fetch(url, { dispatcher: joinDispatcher(new Agent({ … })) })`. Requests
 * outside a transaction, and requests to origins that `joinHttp` has not declared, use the given dispatcher. Compose your own interceptors onto the result,
 * because a request that takes part skips those of the given dispatcher. The exception is the DNS interceptor, which hides the declared name.
 * With a `Pool` or `Client`, pass `origin` in each request.
 * @throws TypeError if it is not a dispatcher
 * @since 0.4
 */
export function joinDispatcher(dispatcher: Dispatcher): Dispatcher {
  if (typeof dispatcher?.compose !== 'function')
    throw new TypeError(
      `joinDispatcher was given ${kindOf(dispatcher)}: expected a dispatcher of undici, such as an Agent.`,
    )
  if (joinedDispatchers.has(dispatcher)) return dispatcher
  const joined = dispatcher.compose(interceptor)
  joinedDispatchers.add(joined)
  return joined
}

/** Returns a dispatcher whose requests belong to the binding (rule H8). It shares the connections of the given one. */
export function bindDispatcher(binding: Binding, dispatcher: Dispatcher): Dispatcher {
  const bound = joinDispatcher(dispatcher).compose((dispatch) => (options, handler) => {
    const error = checkBinding(binding)
    return binding.enter(() => (error ? dispatchTo(error, options, handler) : dispatch(options, handler)))
  })
  joinedDispatchers.add(bound)
  return bound
}

/** Lets the requests of `fetch` and of undici's own functions take part. */
export function joinGlobalDispatcher(): void {
  setGlobalDispatcher(joinDispatcher(getGlobalDispatcher()))
}

/** What undici's diagnostics channels show of a request. */
interface AnnouncedRequest {
  readonly origin: string | URL
  /** The `Host` header, if the caller has set it. */
  readonly host?: string | null
  readonly method: string
  readonly path: string
  /** Fails the request, so that it is never written. Before undici 8, `onError` does that. */
  readonly onResponseError?: (error: Error) => void
  readonly onError?: (error: Error) => void
}

/** The DNS interceptor replaces the name in the origin with an address, and keeps it in the `Host` header, in some versions without the port. */
function originsOf({ origin, host }: AnnouncedRequest): string[] {
  const url = URL.parse(String(origin))
  if (url === null) return []
  const real = url.origin
  if (host) url.host = host
  return [real, url.origin]
}

/**
 * Stops the requests of any copy of undici that must not use the network. The methods that fail a request are not documented. Without them, its socket is
 * destroyed before its headers are written. That alone would not be enough, because undici 6 does not announce the headers of HTTP/2.
 */
export function guardUndiciRequests(): void {
  const refused = new WeakMap<object, Error>()
  subscribe('undici:request:create', (message) => {
    const { request } = message as { readonly request: AnnouncedRequest }
    if (isJoined(request) || !mayBeInTransaction()) return
    const remedy =
      'It has a custom dispatcher, or the global one was replaced after joinHttp. Wrap that dispatcher in joinDispatcher(…) from verdict/http.'
    const error = checkNetworkRequest(request.method, urlsOf(request.path, ...originsOf(request)), remedy)
    if (error === undefined) return
    markJoined(request)
    refused.set(request, error)
    const fail = request.onResponseError ?? request.onError
    fail?.call(request, error)
  })
  subscribe('undici:client:sendHeaders', (message) => {
    const { request, socket } = message as { readonly request: object; readonly socket: Socket }
    const error = refused.get(request)
    if (error !== undefined) socket.destroy(error)
  })
}
