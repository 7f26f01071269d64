/** The header of each framework compiles as an idempotency key, and two requests with it run the callback once. */
import { once } from 'node:events'
import { createServer, type RequestListener } from 'node:http'
import type { AddressInfo } from 'node:net'
import { server as hapi } from '@hapi/hapi'
import { getRequestListener } from '@hono/node-server'
import express from 'express'
import fastify from 'fastify'
import { Hono } from 'hono'
import Koa from 'koa'
import { startService, type Verdict } from 'verdict'
import { memoryResource, startInProcess } from 'verdict/testing'
import { expect, test } from 'vitest'

const name = 'idempotency-key'
const work = (): string => crypto.randomUUID()

const frameworks: Record<
  string,
  (verdict: Pick<Verdict, 'join' | 'transaction'>) => RequestListener | Promise<RequestListener>
> = {
  'node:http': (verdict) => (request, response) =>
    void verdict.join(work, { idempotencyKey: request.headersDistinct[name] }).then((id) => response.end(id)),
  Express: (verdict) =>
    express().use((request, response) =>
      verdict.join(work, { idempotencyKey: request.get(name) }).then((id) => response.end(id)),
    ),
  async Fastify(verdict) {
    const app = fastify().get(
      '/',
      async ({ headers }) => (await verdict.transaction(work, { idempotencyKey: headers[name] })).value,
    )
    await app.ready()
    return (request, response) => app.routing(request, response)
  },
  Koa: (verdict) =>
    new Koa()
      .use(async (context) => {
        context.body = await verdict.join(work, { idempotencyKey: context.headers[name] })
      })
      .callback(),
  Hono: (verdict) =>
    getRequestListener(
      new Hono().get('/', async (c) => c.text(await verdict.join(work, { idempotencyKey: c.req.header(name) }))).fetch,
      { overrideGlobalObjects: false },
    ),
  Hapi(verdict) {
    const app = hapi()
    app.route({
      method: 'GET',
      path: '/',
      handler: async ({ headers }) => (await verdict.transaction(work, { idempotencyKey: headers[name] })).value,
    })
    return (request, response) => app.listener.emit('request', request, response)
  },
}

test.each(Object.entries(frameworks))('a header of %s is a key, and a missing one is none', async (_, create) => {
  await using _inProcess = await startInProcess({ participants: {} })
  await using verdict = await startService({ name: 'orders', database: memoryResource() })
  await using server = createServer(await create(verdict)).listen(0, '127.0.0.1')
  await once(server, 'listening')
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`
  const ids: string[] = []
  for (const headers of [{ [name]: 'a' }, { [name]: 'a' }, { [name]: 'b' }, {}, {}])
    ids.push(await (await fetch(url, { headers })).text())
  expect(ids.map((id) => ids.indexOf(id))).toEqual([0, 0, 2, 3, 4])
})
