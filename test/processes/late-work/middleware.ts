// A middleware that calls next() in a transaction callback without waiting for the route, beside correct
// middleware that looks similar.
import { AsyncLocalStorage } from 'node:async_hooks'
import { once } from 'node:events'
import type { ServerResponse } from 'node:http'
import { createServer } from 'node:http'
import { createRequire } from 'node:module'
import { currentUnit } from '@verdict/context'
import express5 from 'express'
import Fastify from 'fastify'
import { afterCommit } from 'verdict'
import { beforeAll, describe, expect, test } from 'vitest'
import { listen } from '../../../packages/http/test/network.ts'
import { insert, type Pool } from './drivers.ts'
import { pause } from './kinds.ts'
import { budgetMs, post, type System } from './system.ts'

const express4: typeof express5 = createRequire(import.meta.url)('express-4')

/** One request, as its handlers see it in any framework. */
interface Exchange {
  readonly id: number
  readonly response: ServerResponse
  reply: (status: number) => void
}

type Middleware = (exchange: Exchange, next: (error?: Error) => void) => unknown
type Route = (exchange: Exchange) => unknown

interface Handlers {
  readonly middleware: Middleware
  readonly route?: Route
  readonly onError?: Route
}

/** What a framework calls for the one request that is in progress. */
interface Steps {
  begin(response: ServerResponse, send: (status: number) => void, next: (error?: Error) => void): void
  route(): void
  fail(): void
}

type Framework = (end: AsyncDisposableStack, steps: Steps) => Promise<string>

function withExpress(express: typeof express5, parsesBody = false): Framework {
  return (end, steps) => {
    const app = express()
    app.use((_, response, next) => steps.begin(response, (status) => void response.sendStatus(status), next))
    if (parsesBody) app.use(express.json())
    app.post('/', () => steps.route())
    app.use((_error: unknown, _request: unknown, _response: unknown, _next: unknown) => steps.fail())
    return listen(end, createServer(app))
  }
}

function withFastify(hook: 'onRequest' | 'preHandler'): Framework {
  return (end, steps) => {
    const app = end.adopt(Fastify({ forceCloseConnections: true }), (one) => one.close())
    app.addHook(hook as 'preHandler', (_, reply, done) =>
      steps.begin(reply.raw, (status) => void reply.code(status).send(), done),
    )
    app.post('/', () => steps.route())
    app.setErrorHandler(() => steps.fail())
    return app.listen({ port: 0, host: '127.0.0.1' })
  }
}

const frameworks: Readonly<Record<string, Framework>> = {
  'Express 4': withExpress(express4),
  'Express 5': withExpress(express5),
  'Express 5 and a body parser': withExpress(express5, true),
  'onRequest of Fastify': withFastify('onRequest'),
  'preHandler of Fastify': withFastify('preHandler'),
}

export function testMiddleware(system: System): void {
  const { service } = system.places.callback
  const pool = system.places.callback.pool as Pool
  const join = <T>(work: () => T): Promise<T> => service.join(work, { budgetMs })
  const read = (): Promise<unknown> => pool.query('select 1')
  const write = ({ id }: Exchange): Promise<unknown> => insert(pool, id)
  const writeOwn = (): Promise<unknown> => insert(pool, 0)
  const outcome = (): Promise<void> => Promise.resolve(currentUnit()?.ended()).then(pause)

  const mistakes: Readonly<Record<string, Middleware>> = {
    '() => next()': (_, next) => join(() => next()),
    'await next()': (_, next) => join(async () => void (await Promise.resolve(next()))),
    'next() after a read': (_, next) => join(() => read().then(() => next())),
    'next() after a write': (_, next) => join(() => writeOwn().then(() => next())),
    'next() in a timer': (_, next) => join(() => void setTimeout(next, 1)),
    'next() after the commit': (_, next) => join(() => void outcome().then(() => next())),
  }

  const works: Readonly<Record<string, Route>> = {
    'writes at once': write,
    'writes after a pause': (exchange) => pause().then(() => write(exchange)),
    'writes after the outcome': (exchange) => outcome().then(() => write(exchange)),
    'reads and writes': (exchange) => read().then(() => write(exchange)),
    'calls a service at once': ({ id }) => post(`${system.origins.ledger}/${id}`),
    'calls a service after the outcome': ({ id }) => outcome().then(() => post(`${system.origins.ledger}/${id}`)),
    'calls join': (exchange) => pause().then(() => join(() => write(exchange))),
  }

  /** The transaction ends when the route replies, and the response follows the commit. */
  const holdsResponse: Middleware = async (exchange, next) => {
    const { reply } = exchange
    const { promise, resolve } = Promise.withResolvers<number>()
    exchange.reply = resolve
    reply(
      await join(() => {
        next()
        return promise
      }),
    )
  }

  const writeAndReply: Route = (exchange) => write(exchange).then(() => exchange.reply(201))

  const correct: Readonly<Record<string, Handlers>> = {
    'calls next() after the transaction': {
      middleware: (_, next) => join(writeOwn).then(() => next()),
      route: writeAndReply,
    },
    'calls next() in afterCommit': {
      middleware: (_, next) => join(() => afterCommit(() => next())),
      route: writeAndReply,
    },
    'holds the response': { middleware: holdsResponse, route: writeAndReply },
    'holds the response of a route that writes after its reply': {
      middleware: holdsResponse,
      async route(exchange) {
        await pause()
        exchange.reply(201)
        await write(exchange)
      },
    },
    'holds the response of a synchronous route that writes after the response': {
      middleware: holdsResponse,
      route(exchange) {
        exchange.reply(201)
        return once(exchange.response, 'finish').then(() => write(exchange))
      },
    },
    'waits for the end of a 202': {
      middleware: ({ response }, next) =>
        join(() => {
          next()
          return once(response, 'finish')
        }),
      route: (exchange) => write(exchange).then(() => exchange.reply(202)),
    },
    'responds after the late query of an empty transaction': {
      async middleware(exchange) {
        const { late } = await join(() => ({ late: outcome().then(() => write(exchange)) }))
        await late
        exchange.reply(201)
      },
    },
    'passes an error to a handler that writes': {
      middleware: (_, next) => join(() => read().then(() => next(new Error('The user is unknown.')))),
      onError: (exchange) => pause().then(() => writeAndReply(exchange)),
    },
  }

  describe.for(Object.entries(frameworks))('with %s', ([, start]) => {
    let handle: (handlers: Handlers) => Promise<{ status: number; errors: string; id: number }>

    beforeAll(async () => {
      const end = new AsyncDisposableStack()
      let steps: Steps
      const origin = await start(end, {
        begin: (...args) => steps.begin(...args),
        route: () => steps.route(),
        fail: () => steps.fail(),
      })
      handle = async ({ middleware, route, onError }) => {
        const id = system.nextId()
        const running: Promise<unknown>[] = []
        const errors: string[] = []
        let exchange: Exchange
        const watch = (result: unknown): void => {
          const failed = (error: Error): void => {
            errors.push(`${error} ${String(error.cause)}`)
            if (!exchange.response.headersSent) exchange.reply(503)
          }
          running.push(Promise.resolve(result).catch(failed))
        }
        steps = {
          begin(response, reply, next) {
            exchange = { id, response, reply: (status) => void (response.headersSent || reply(status)) }
            watch(middleware(exchange, next))
          },
          route: () => watch(route?.(exchange)),
          fail: () => watch(onError?.(exchange)),
        }
        const response = await fetch(origin, {
          method: 'POST',
          headers: { 'content-type': 'application/json' },
          body: '{}',
        })
        await response.text()
        for (const work of running) await work
        return { status: response.status, errors: errors.join('\n'), id }
      }
      return () => end.disposeAsync()
    })

    describe.for(Object.entries(mistakes))('behind a callback that calls %s', ([, middleware]) => {
      test.for(Object.entries(works))('a route that %s fails, and stores nothing', async ([, work]) => {
        const route: Route = (exchange) => Promise.resolve(work(exchange)).then(() => exchange.reply(201))
        const { status, errors, id } = await handle({ middleware, route })
        expect([status >= 500, errors, await countOf(id)]).toEqual([true, expect.stringContaining('called next()'), 0])
      })
    })

    test('a route that was left cannot hide its lost work behind a success', async () => {
      const hide = (exchange: Exchange): Promise<unknown> => write(exchange).catch(() => undefined)
      const { status, id } = await handle({
        middleware: (_, next) => join(() => next()),
        async route(exchange) {
          await outcome().then(() => hide(exchange))
          exchange.reply(201)
          await hide(exchange) // it stays refused after the response
        },
      })
      expect([status, await countOf(id)]).toEqual([500, 0])
    })

    test.for(Object.entries(correct))('a middleware works that %s', async ([, handlers]) => {
      const { status, errors, id } = await handle(handlers)
      expect([status < 300, errors, await countOf(id)]).toEqual([true, '', 1])
    })
  })

  test.for(Object.entries({ 4: express4, 5: express5 }))(
    'with Express %s, a later middleware can call next() from a connection that a transaction has opened',
    async ([, express]) => {
      await using end = new AsyncDisposableStack()
      const id = system.nextId()
      let inConnection: ReturnType<typeof AsyncLocalStorage.snapshot>
      const connect = (): void => {
        inConnection = AsyncLocalStorage.snapshot()
      }
      const app = express()
      app.use((_request, _response, next) => void join(() => read().then(connect)).then(() => next(), next))
      app.use((_request, _response, next) => inConnection(() => next()))
      app.post('/', (_, response, next) => void insert(pool, id).then(() => response.sendStatus(201), next))
      await post(await listen(end, createServer(app)))
      expect(await countOf(id)).toBe(1)
    },
  )

  async function countOf(id: number): Promise<number> {
    return (await system.countEffects())(id)
  }
}
