import { subscribe } from 'node:diagnostics_channel'
import type { ClientRequest } from 'node:http'
import type { Activity, OutgoingCalls } from '../chain/outgoing-calls.ts'
import { sharedValue } from '../context/copies.ts'
import { currentContext, currentUnit } from '../context/current.ts'
import { inContextOf, isJoined } from './joined-requests.ts'

/** The calls of the callback, operation or route that has started some code. The code of `tx.local` also has those of its callback, which come last. */
export type Code = readonly OutgoingCalls[]

/** For each callback, operation and route, its requests that are using the network. */
const underWay = sharedValue('network requests under way', () => new WeakMap<OutgoingCalls, Set<object>>())

/** Returns the callback, operation or route that has started the running code. */
export function currentCode(): Code {
  const { kind, operation, transaction } = currentContext()
  if (kind === 'none') return []
  const scopes = { operation: [operation], local: [operation, transaction], callback: [transaction] }[kind]
  return scopes.flatMap((scope) => scope?.calls ?? [])
}

/** Returns what the code is doing. The code of `tx.local` has not ended before its callback, which may still wait for a promise that it has returned. */
export function activityOf(code: Code): Activity {
  const running = code.find(({ activity }) => activity === 'busy' || activity === 'idle')
  if (running === undefined) return code.at(-1)?.activity ?? 'idle'
  return (underWay.get(running)?.size ?? 0) > 0 ? 'busy' : running.activity
}

/** From now on, counts the requests that use the network, such as a slow `GET`, as activity of the code that has made them. */
export function watchNetworkRequests(): void {
  const owners = new WeakMap<object, Set<object>>()
  const begin = (request: object): boolean => {
    const [calls] = currentUnit() === undefined || isJoined(request) ? [] : currentCode()
    if (calls === undefined) return false
    const requests = underWay.get(calls) ?? new Set()
    underWay.set(calls, requests.add(request))
    owners.set(request, requests)
    return true
  }
  const end = (request: object): void => void owners.get(request)?.delete(request)
  subscribe('http.client.request.created', (message) => {
    const { request } = message as { readonly request: ClientRequest }
    if (inContextOf(request, () => begin(request))) request.once('close', () => end(request))
  })
  subscribe('undici:request:create', (message) => void begin(Object(message).request))
  for (const channel of undiciEnds) subscribe(channel, (message) => end(Object(message).request))
}

/** The diagnostics channels on which undici announces the end of a request. */
export const undiciEnds: readonly string[] = ['undici:request:trailers', 'undici:request:error']
