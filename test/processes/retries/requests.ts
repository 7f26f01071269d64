// Each function sends one request with the lines 1, 2 and 3 to a new server, and settles as its handler does.
import { once } from 'node:events'
import type { Server } from 'node:http'
import type { AddressInfo } from 'node:net'
import { serve } from '@hono/node-server'
import express, { type Request, type Response } from 'express'
import Fastify, { type FastifyReply } from 'fastify'
import { Hono, type HonoRequest } from 'hono'

const host = '127.0.0.1'

/** Passes the handler's promise to the test, and resolves when it has settled. */
type Report = (handling: Promise<unknown>) => Promise<unknown>

async function post(listen: (report: Report) => Server | Promise<Server>, type = 'text/plain'): Promise<unknown> {
  const handled = Promise.withResolvers<unknown>()
  const server = await listen((handling) => handling.then(handled.resolve, handled.reject))
  try {
    if (!server.listening) await once(server, 'listening')
    const url = `http://${host}:${(server.address() as AddressInfo).port}`
    const response = fetch(url, { method: 'POST', body: '1\n2\n3\n', headers: { 'content-type': type } })
    await Promise.allSettled([handled.promise, response])
    await (await response).text()
    return await handled.promise
  } finally {
    server.close().closeAllConnections()
  }
}

export function postToExpress(
  handle: (request: Request, response: Response) => Promise<unknown>,
  contentType?: string,
): Promise<unknown> {
  const listen = (report: Report): Server =>
    express()
      .post('/', async (request, response) => {
        await report(handle(request, response))
        response.end()
      })
      .listen(0, host)
  return post(listen, contentType)
}

export function postToHono(handle: (request: HonoRequest) => Promise<unknown>): Promise<unknown> {
  return post((report) => {
    const app = new Hono().post('/', async (context) => {
      await report(handle(context.req))
      return context.text('done')
    })
    return serve({ fetch: app.fetch, port: 0, hostname: host, overrideGlobalObjects: false }) as Server
  })
}

export function postToFastify(handle: (reply: FastifyReply) => Promise<unknown>): Promise<unknown> {
  return post(async (report) => {
    const app = Fastify().post('/', async (_request, reply) => {
      await report(handle(reply))
      return reply.sent ? reply : 'done'
    })
    await app.listen({ port: 0, host })
    return app.server
  })
}
