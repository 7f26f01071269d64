import { createServer, type RequestListener, Server } from 'node:http'
import { Server as SecureServer } from 'node:https'
import { readRequestHead, requestLength, runRoute } from '@verdict/context'
import { kindOf, reasonCodes } from '@verdict/protocol'
import { emitWarning, warnOnce } from '@verdict/protocol/internal'
import { timers } from '@verdict/runtime'
import { Refusal } from '../contract/refusal.ts'
import type { Run } from '../contract/run.ts'
import { ParticipantError } from '../core/errors.ts'
import { isStarting } from './fastify.ts'
import { describeEntries, matches, type RouteEntry, readEntry } from './route-list.ts'
import { serveRequest } from './serve-request.ts'
import { phaseOf } from './server-phase.ts'

// The entry point of HTTP in a participant: the `http` option, and which requests it accepts. `serve-request.ts` gives
// a request to the server.

export { ErrorResponse } from './serve-request.ts'

/** After this time, a server that does not listen is more likely a mistake than a slow start. */
const listenWarningMs = 10_000

/** A server of `node:http` or `node:https`, or a request listener such as an Express application. */
type HttpServer = Server | SecureServer | RequestListener

/** The `http` option of `defineParticipant`. */
export interface HttpOptions {
  /**
   * The service's server: a server of `node:http` or `node:https`, an Express application, or `app.server` of Fastify.
   * The instance takes calls only while the server listens, except in tests.
   */
  readonly server: HttpServer
  /**
   * The routes that transactions may reach, such as `['POST /reservations', 'GET /items/:id', '* /orders/*']`. `:name`
   * matches one segment of the path, a final `*` matches the rest, and the method `*` matches every method.
   */
  readonly routes: readonly string[]
}

/** The server of a participant, and the patterns of `METHOD /path` that transactions may request from it. */
export interface Routes {
  readonly server: Server | SecureServer
  /** The server or request listener that the application has passed. */
  readonly given: object
  readonly allowed: readonly RouteEntry[]
}

/** A request that may be served. */
interface FoundRoute {
  readonly input: { readonly method: string; readonly path: string }
  /** @param hasConflict returns whether a statement of the route has met a lock conflict */
  readonly run: (hasConflict: () => boolean) => Promise<Uint8Array>
}

/** @throws ParticipantError `bad-definition` */
export function readRoutes(participant: string, option: unknown, hasCallers: boolean): Routes | undefined {
  if (option === undefined) return undefined
  const bad = (why: string): ParticipantError =>
    new ParticipantError('bad-definition', `${participant} cannot serve its routes in transactions: ${why}`)
  const { server, routes, ...others }: Record<string, unknown> = Object(option)
  // A transaction changes what a route can rely on, so the route's owner has to agree to it (rule H6).
  if (!Array.isArray(routes))
    throw bad(
      "it needs a list of routes, as in http: { server: app, routes: ['POST /reservations'] }. List those that transactions need, because their requests pass no gateway.",
    )
  const [unknown] = Object.keys(others)
  if (unknown !== undefined) throw bad(`http has the unknown field ${unknown}. Expected server and routes.`)
  if (!(server instanceof Server || server instanceof SecureServer || typeof server === 'function'))
    throw bad(
      `http is ${kindOf(server)}. Expected a server of node:http or node:https, an Express application, or app.server of Fastify. For Koa, Hono and Hapi, see docs/guides/http.md#koa-hono-and-hapi. HTTP/2 servers are not supported.`,
    )
  if (!hasCallers)
    throw bad(
      "it needs callers, such as callers: ['orders'], because requests in a transaction pass no gateway or network policy.",
    )
  const allowed = routes.map((route: unknown) => {
    const entry = readEntry(route)
    if (entry === undefined)
      throw bad(`${JSON.stringify(route)} is not a route. Expected a method and a path, such as 'POST /items/:id'.`)
    if (entry.fault !== undefined)
      warnOnce(`The entry '${entry.text}' in the routes of ${participant} can never match: ${entry.fault}.`, {
        code: 'VERDICT_ROUTE_NEVER_MATCHES',
      })
    return entry
  })
  const own = typeof server === 'function' ? createServer(server as RequestListener) : server
  return { server: own, given: server, allowed }
}

/** Warns if the server has not begun to listen in time, unless the returned function is called before. */
export function warnUnlessListening(participant: string, { given }: Routes): () => void {
  const check = (): void => {
    if (phaseOf(given) !== 'starting') return
    const remedy =
      typeof given === 'function'
        ? 'If it does listen, pass the server itself as the option http, instead of the application.'
        : 'Call listen on the server that you passed as the option http. A slow start needs no action.'
    emitWarning(
      `${participant} takes no calls, because its HTTP server has not begun to listen within ${listenWarningMs / 1_000} s. ${remedy}`,
      { code: 'VERDICT_NOT_LISTENING' },
    )
  }
  const timer = timers.setTimeout(check, listenWarningMs).unref()
  return () => timers.clearTimeout(timer)
}

/**
 * Checks the request of an `(http)` call.
 * @throws Refusal if the participant does not serve it
 */
export function findRoute(participant: string, routes: Routes | undefined, run: Run): FoundRoute {
  const { operation, origin, signal } = run
  const refuse = (message: string): Refusal => new Refusal(reasonCodes.callNotAllowed, message)
  if (routes === undefined)
    throw refuse(
      `${participant} received an HTTP request in a transaction, but does not serve its routes there. Pass its server as the http option, and list the routes in routes. With VerdictModule, only list the routes.`,
    )
  // Their senders expect an encoded value, and cannot make the requests that the route delegates (rule H7).
  if (origin?.delegate === undefined) throw refuse('HTTP requests cannot be made by submit or as deferred calls.')
  const bytes = Buffer.from(operation.args.buffer, operation.args.byteOffset, operation.args.length)
  const head = readRequestHead(bytes)
  // A second request in the same bytes would not be checked.
  if (head === undefined || requestLength(bytes, head) !== bytes.length)
    throw new Refusal(reasonCodes.invalidInput, `The input of ${participant}.(http) is not one HTTP/1.1 request.`)
  const { method } = head
  const [path = ''] = head.target.split(/[?#]/, 1)
  if (!routes.allowed.some(({ pattern }) => matches(pattern, method, path)))
    throw refuse(
      `${participant} does not allow ${method} ${path} in a transaction. Add the route to the option routes of ${participant}. Its routes are: ${describeEntries(routes.allowed, path)}.`,
    )
  const isUndoneAfter = (code: string): boolean => run.undoable?.allows(code) === true
  const request = { bytes, head, participant, route: `${method} ${path}`, isUndoneAfter }
  const serve = (hasConflict: () => boolean): Promise<Uint8Array> => {
    // The `around` hook has run by now, and may have waited for the application.
    if (!isStarting(routes.server))
      return runRoute(() => serveRequest(routes.server, { ...request, hasConflict }, signal))
    const message = `The Fastify application of ${participant} is not ready, so its hooks would not run. Await app.ready() or app.listen() before the first request.`
    throw new Refusal(reasonCodes.unreachable, message, true)
  }
  return { input: { method, path }, run: serve }
}
