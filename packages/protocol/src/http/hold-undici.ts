import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import { sharedValue } from '../context/copies.ts'
import { undiciEnds } from './code-activity.ts'
import { holdRequest } from './held-requests.ts'
import { isJoined } from './joined-requests.ts'
import { mayBeInTransaction, urlsOf } from './network-requests.ts'

/** Undici has two generations of handlers. */
interface Handler {
  onConnect?(abort: (reason: Error) => void): void
  onError?(error: Error): void
  onRequestStart?(controller: object, context: object): void
  onResponseError?(controller: object, error: Error): void
}

interface DispatchOptions {
  readonly origin?: string | URL
  readonly path: string
  readonly method: string
  readonly headers?: unknown
  readonly body?: unknown
  readonly upgrade?: unknown
}

/** The base class of `Agent`, `Pool` and `Client`. */
interface DispatcherBase {
  dispatch: (this: object, options: DispatchOptions, handler: Handler) => boolean
}

const globalDispatchers = [1, 2].map((version) => Symbol.for(`undici.globalDispatcher.${version}`))

const patched = sharedValue('holding dispatchers', () => new WeakSet<object>())

/**
 * Holds the requests of all dispatchers of the copies of undici that have made these dispatchers, or the global ones. The guard refuses those of other
 * copies at once.
 */
export function holdUndiciRequests(...dispatchers: readonly unknown[]): void {
  void globalThis.Response // Node loads its own copy at the first use
  for (const dispatcher of [...dispatchers, ...globalDispatchers.map((key) => Reflect.get(globalThis, key))]) {
    const base = baseOf(dispatcher)
    if (base === undefined || patched.has(base)) continue
    patched.add(base)
    for (const channel of undiciEnds) subscribe(channel, noteEnd)
    const { dispatch } = base
    base.dispatch = function (options, handler) {
      return dispatchOrHold(options, handler, () => dispatch.call(this, options, handler))
    }
  }
}

function baseOf(dispatcher: unknown): DispatcherBase | undefined {
  for (let at: object | null = Object(dispatcher); at !== null; at = Object.getPrototypeOf(at))
    if (Object.hasOwn(at, 'dispatch') && Object.hasOwn(at, 'destroyed')) return at as DispatcherBase
  return undefined
}

function dispatchOrHold(options: DispatchOptions, handler: Handler, dispatch: () => boolean): boolean {
  if (!mayBeInTransaction() || !options?.origin || options.upgrade || isJoined(options)) return dispatch()
  const controller = { aborted: false, abort: (reason: Error): void => void (cancel?.() && fail(reason)) }
  const fail = (error: Error): void =>
    handler.onResponseError ? handler.onResponseError(controller, error) : handler.onError?.(error)
  const cancel = holdRequest({
    method: String(options.method),
    urls: urlsOf(String(options.path), URL.parse(String(options.origin))?.origin ?? ''),
    bytes: () => sizeOf(options),
    send: () => untilEnd(dispatch),
    fail,
  })
  if (cancel === undefined) return dispatch()
  // A handler reports that its request is given up only after this call. Undici makes the call again when it sends the request, as it does in a redirect.
  if (handler.onRequestStart) handler.onRequestStart(controller, {})
  else handler.onConnect?.(controller.abort)
  return true
}

/** `fetch` passes its body as a stream, and states the length in a header. */
function sizeOf({ body, headers }: DispatchOptions): number {
  const { byteLength, length, size } = Object(body)
  return Number(byteLength ?? length ?? size ?? Object(headers)['content-length']) || 0
}

/** For each released request that undici has announced, the function to call at its end. */
const onEnd = sharedValue('released requests of undici', () => new WeakMap<object, () => void>())

function noteEnd(message: unknown): void {
  onEnd.get(Object(message).request)?.()
}

/** Dispatches a request, and resolves at its end. If its pool has no free connection, undici does not announce the request yet, and this resolves at once. */
function untilEnd(dispatch: () => boolean): Promise<void> {
  return new Promise((resolve) => {
    let isAnnounced = false
    const onCreate = (message: unknown): void => {
      isAnnounced = true
      onEnd.set(Object(message).request, resolve)
    }
    subscribe('undici:request:create', onCreate)
    try {
      dispatch() // it gives its errors to the handler
    } finally {
      unsubscribe('undici:request:create', onCreate)
    }
    if (!isAnnounced) resolve()
  })
}
