import { subscribe } from 'node:diagnostics_channel'
import type { ClientRequest } from 'node:http'
import { type Activity, type OutgoingCalls, sharedValue } from '@verdict/protocol/internal'
import { currentContext, currentUnit } from '../current.ts'
import { inContextOf, isJoined } from './joined-requests.ts'
import { mayWrite } from './network-requests.ts'

/**
 * The calls of the callback, operation or route that has started some code. The code of `tx.local` also has those of
 * its callback, which come last.
 */
export type Code = readonly OutgoingCalls[]

/** The requests that are using the network, and that the code of a transaction has made. */
const underWay = sharedValue('network requests under way', () => ({
  byCode: new WeakMap<OutgoingCalls, Set<object>>(),
  /** For each request, the entry of `byCode` that contains it. */
  owners: new WeakMap<object, Set<object>>(),
  /** Those that may write and have no response yet, also if their transaction has ended. */
  writing: new Set<object>(),
}))

/** Returns the callback, operation or route that has started the running code. */
export function currentCode(): Code {
  const { kind, operation, transaction } = currentContext()
  if (kind === 'none') return []
  const scopes = { operation: [operation], local: [operation, transaction], callback: [transaction] }[kind]
  return scopes.flatMap((scope) => scope?.calls ?? [])
}

/**
 * Returns what the code is doing. The code of `tx.local` has not ended before its callback, which may still wait for a
 * promise that it has returned.
 */
export function activityOf(code: Code): Activity {
  const running = code.find(({ activity }) => activity === 'busy' || activity === 'idle')
  if (running === undefined) return code.at(-1)?.activity ?? 'idle'
  return (underWay.byCode.get(running)?.size ?? 0) > 0 ? 'busy' : running.activity
}

/** Whether a writing request that the code of a transaction has made still waits for its response. */
export function isAnyWriting(): boolean {
  return underWay.writing.size > 0
}

/**
 * From now on, notes the requests that use the network. A slow `GET`, for example, counts as activity of the code that
 * has made it.
 */
export function watchNetworkRequests(): void {
  const isWatched = (request: object): boolean => currentUnit() !== undefined && !isJoined(request)
  subscribe('http.client.request.created', (message) => {
    const { request } = message as { readonly request: ClientRequest }
    inContextOf(request, () => isWatched(request) && watchNodeRequest(request))
  })
  subscribe('undici:request:create', (message) => {
    const { request } = Object(message)
    if (isWatched(request)) begin(request)
  })
  for (const event of ['trailers', 'error'])
    subscribe(`undici:request:${event}`, (message) => end(Object(message).request))
  // A response that is never read does not end, so a request counts as written once it has an answer.
  for (const channel of ['undici:request:headers', 'http.client.response.finish'])
    subscribe(channel, (message) => void underWay.writing.delete(Object(message).request))
}

/** Notes a request of `node:http` that the running code sends, until it has ended. */
export function watchNodeRequest(request: ClientRequest): void {
  begin(request)
  request.once('close', () => end(request))
}

function begin(request: { readonly method: string }): void {
  if (mayWrite(request.method)) underWay.writing.add(request)
  const [calls] = currentCode()
  if (calls === undefined) return
  const requests = underWay.byCode.get(calls) ?? new Set()
  underWay.byCode.set(calls, requests.add(request))
  underWay.owners.set(request, requests)
}

function end(request: object): void {
  underWay.writing.delete(request)
  underWay.owners.get(request)?.delete(request)
}
