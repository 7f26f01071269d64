import { Agent, type ClientRequest, type RequestOptions } from 'node:http'
import type { Socket } from 'node:net'
import { sharedValue } from '@verdict/protocol/internal'

// An agent may override `addRequest` to add something to a request, such as cookies. A request that takes part passes
// those overrides, and is taken away before it reaches the base class, which would give it a connection (rule H1).

/**
 * Node does not document this method, but proxy agents depend on it. If Node stops calling it, the guard of `node:http`
 * refuses the requests.
 */
export interface AddsRequests {
  addRequest(request: ClientRequest, options: RequestOptions, ...others: unknown[]): void
}

/** For each request that is passing overrides, the function that gives it its socket. */
const passing = sharedValue('requests in agents', () => new WeakMap<object, () => void>())

const intercepted = sharedValue('intercepted agent classes', () => new WeakSet<object>())

/** Returns the object and its prototypes, as far as they define `addRequest`. The base class is the last one. */
function definitionsOf(object: object | null): AddsRequests[] {
  if (object === null) return []
  const inherited = definitionsOf(Object.getPrototypeOf(object))
  return Object.hasOwn(object, 'addRequest') ? [object as AddsRequests, ...inherited] : inherited
}

/**
 * Prepares the base class of an agent for `passOverrides`. Returns false, and changes nothing, if the agent has no
 * overrides.
 */
export function interceptBelowOverrides(agent: object): boolean {
  const base = definitionsOf(agent).slice(1).at(-1)
  if (base === undefined) return false
  if (intercepted.has(base)) return true
  intercepted.add(base)
  const addRequest = Reflect.get(base, 'addRequest')
  base.addRequest = function (request, ...others) {
    const give = passing.get(request)
    return give === undefined ? addRequest.call(this, request, ...others) : give()
  }
  return true
}

/**
 * Lets a request pass the overrides of its agent.
 * @param proceed calls the agent's `addRequest`
 * @param give gives the request its socket
 */
export function passOverrides(request: ClientRequest, proceed: () => void, give: () => void): void {
  const onSocket = request.onSocket.bind(request)
  const end = (): void => {
    passing.delete(request)
    request.onSocket = onSocket
    give()
  }
  passing.set(request, end)
  // An override may find a connection without its base class. Nothing has been written to it yet.
  request.onSocket = (socket: Socket | undefined) => {
    socket?.on('error', () => undefined).destroy()
    end()
  }
  proceed()
}

/** Whether a request already has its transaction, so that an inner agent which is joined too must let it pass. */
export function isPassingOverrides(request: ClientRequest): boolean {
  return passing.has(request)
}

/**
 * Whether an agent holds other agents that have overrides. It would choose among them only when it connects, which a
 * request that takes part never does.
 */
export function delegatesToOverrides(agent: object): boolean {
  const hasOverrides = (one: object): boolean => definitionsOf(Object.getPrototypeOf(one)).length > 1
  return !hasOverrides(agent) && Object.values(agent).some((inner) => inner instanceof Agent && hasOverrides(inner))
}
