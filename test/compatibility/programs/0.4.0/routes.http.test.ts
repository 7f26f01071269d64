// `orders` sends requests to `stock` (Express) and `billing` (NestJS), and `stock` sends requests to `ledger` (node:http).
// Decorators are applied as functions, because Node runs this file without a compiler.

import 'reflect-metadata'
import { once } from 'node:events'
import { Agent, createServer, request, type Server } from 'node:http'
import type { AddressInfo } from 'node:net'
import { ConflictException, Controller, Module, Param, Post } from '@nestjs/common'
import { NestFactory } from '@nestjs/core'
import express from 'express'
import pg from 'pg'
import * as undici from 'undici'
import { connect, defineParticipant, outside, refuse, type Verdict } from 'verdict'
import { joinAgent, joinDispatcher, joinHttp } from 'verdict/http'
import { VerdictModule } from 'verdict/nestjs'
import { postgres } from 'verdict/postgres'
import { type InProcess, startInProcess } from 'verdict/testing'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { type Database, startServer } from '../0.3.0/servers.ts'

const names = ['orders', 'stock', 'ledger', 'billing'] as const
type Name = (typeof names)[number]

const running = new AsyncDisposableStack()
const databases = new Map<Name, Database>()
const pools = new Map<Name, pg.Pool>()
const urls = { stock: '', ledger: '', billing: '', search: '', mailer: '' }
const requestsToOthers: string[] = []
let inProcess: InProcess
let verdict: Verdict
let clientOfStock: Verdict

const poolOf = (name: Name): pg.Pool => pools.get(name) ?? expect.unreachable()
const insert = (name: Name, sku: string) => poolOf(name).query('insert into item values ($1)', [sku])

/** The services that have committed a row for this item. */
async function holdersOf(sku: string): Promise<Name[]> {
  await inProcess.idle()
  const holders: Name[] = []
  for (const [name, database] of databases)
    for (const _ of await database.query(`select from item where sku = '${sku}'`)) holders.push(name)
  return holders
}

async function listen(server: Server): Promise<string> {
  await once(server.listen(0, '127.0.0.1'), 'listening')
  running.defer(() => server.close().closeAllConnections())
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`
}

async function send(method: string, url: string, init: RequestInit = {}): Promise<{ status: number; body: string }> {
  const response = await fetch(url, { method, ...init })
  return { status: response.status, body: await response.text() }
}

const stock = express().use(express.json())
stock.post('/items/:sku', async ({ params: { sku }, body, headers }, response) => {
  await insert('stock', sku)
  if (sku.startsWith('sold')) response.status(409).json({ error: 'sold out' })
  else response.status(201).json({ body, user: headers['x-user'] })
})
stock.get('/items/:sku', async ({ params: { sku } }, response) => {
  const { rowCount } = await poolOf('stock').query('select from item where sku = $1', [sku])
  response.sendStatus(rowCount === 0 ? 404 : 200)
})
stock.post('/booked/:sku', async ({ params: { sku } }, response) => {
  await clientOfStock.join(async () => {
    await insert('stock', sku)
    await send('POST', `${urls.ledger}/${sku}`)
  })
  response.sendStatus(201)
})
stock.delete('/items', (_, response) => void response.sendStatus(204))

const ledger = createServer(({ url = '' }, response) => {
  insert('ledger', url.slice(1)).then(
    () => response.end(),
    () => response.writeHead(500).end(),
  )
})

class Invoices {
  async create(sku: string): Promise<{ readonly sku: string }> {
    await insert('billing', sku)
    if (sku.startsWith('unpaid')) throw new ConflictException('The last invoice is unpaid.')
    return { sku }
  }
}
Param('sku')(Invoices.prototype, 'create', 0)
Post(':sku')(Invoices.prototype, 'create', Object.getOwnPropertyDescriptor(Invoices.prototype, 'create') ?? {})
Controller('invoices')(Invoices)

class BillingApp {}
Module({
  imports: [
    VerdictModule.forRootAsync({
      owner: 'billing',
      useFactory: () => postgres(poolOf('billing'), { strict: true }),
      http: { routes: ['POST /invoices/:sku'] },
      callers: ['orders', 'intern'],
      around({ context }, run) {
        if (context.caller === 'intern') throw refuse('forbidden')
        return run()
      },
    }),
  ],
  controllers: [Invoices],
})(BillingApp)

beforeAll(async () => {
  const server = running.use(await startServer('PostgreSQL'))
  for (const name of names) {
    const database = await server.create(name, 'create table item (sku text)')
    databases.set(name, database)
    pools.set(
      name,
      running.adopt(new pg.Pool({ connectionString: database.url }), (pool) => pool.end()),
    )
  }
  urls.stock = await listen(createServer(stock))
  urls.ledger = await listen(ledger)
  for (const name of ['search', 'mailer'] as const)
    urls[name] = await listen(
      createServer(({ method }, response) => response.end(`${requestsToOthers.push(`${method} ${name}`)}`)),
    )

  const resource = (name: Name) => postgres(poolOf(name), { strict: true })
  const routes = ['POST /items/:sku', 'GET /items/*', '* /booked/:sku']
  const participants = {
    orders: defineParticipant({ name: 'orders', resource: resource('orders') }),
    stock: defineParticipant({
      name: 'stock',
      resource: resource('stock'),
      http: { server: stock, routes },
      callers: ['orders'],
    }),
    ledger: defineParticipant({
      name: 'ledger',
      resource: resource('ledger'),
      http: ledger,
      callers: ['stock', 'orders'],
    }),
  }
  inProcess = running.use(await startInProcess({ participants }))
  const billing = running.adopt(await NestFactory.create(BillingApp, { logger: false }), (app) => app.close())
  await billing.listen(0, '127.0.0.1')
  urls.billing = await billing.getUrl()
  verdict = running.use(await connect({ owner: 'orders' }))
  clientOfStock = running.use(await connect({ owner: 'stock' }))
  joinHttp(
    { stock: urls.stock, ledger: [urls.ledger], billing: new URL(urls.billing) },
    { strict: true, allow: [urls.search] },
  )
})
afterAll(() => running.disposeAsync())

/** Stores an order and sends requests in one transaction. */
function order<T>(sku: string, requests: () => Promise<T>): Promise<{ readonly value: T }> {
  return verdict.transaction(async () => {
    await insert('orders', sku)
    return await requests()
  })
}

function cancel(): never {
  throw new Error('The customer has cancelled.')
}

const aborted = { name: 'TransactionAborted' }

test('a route receives the body and the headers of a request, and commits with its caller', async () => {
  const init = { body: '{"count":2}', headers: { 'content-type': 'application/json', 'x-user': 'anna' } }
  const value = await verdict.join(async () => {
    await insert('orders', 'mug')
    return await send('POST', `${urls.stock}/items/mug`, init)
  })
  expect([value.status, JSON.parse(value.body)]).toEqual([201, { body: { count: 2 }, user: 'anna' }])
  expect(await holdersOf('mug')).toEqual(['orders', 'stock'])
})

test('a transaction continues after a 404 for GET, and its requests see each other', async () => {
  const { value } = await order('vase', async () => {
    const statuses: number[] = []
    for (const method of ['GET', 'POST', 'GET']) statuses.push((await send(method, `${urls.stock}/items/vase`)).status)
    return statuses
  })
  expect(value).toEqual([404, 201, 200])
})

test('the caller receives an error response, and its transaction aborts', async () => {
  let status = 0
  const ordering = order('sold mug', async () => {
    status = (await send('POST', `${urls.stock}/items/sold mug`)).status
  })
  await expect(ordering).rejects.toMatchObject({ status: 409, reason: { code: 'http-409', participant: 'stock' } })
  expect([status, await holdersOf('sold mug')]).toEqual([409, []])
})

test('a route with join is atomic alone, and part of the transaction in a chain', async () => {
  const book = (sku: string) => send('POST', `${urls.stock}/booked/${sku}`)
  expect(await book('alone')).toMatchObject({ status: 201 })
  await order('chained', () => book('chained'))
  await expect(order('cancelled', () => book('cancelled').then(cancel))).rejects.toMatchObject(aborted)
  expect(await holdersOf('alone')).toEqual(['stock', 'ledger'])
  expect(await holdersOf('chained')).toEqual(['orders', 'stock', 'ledger'])
  expect(await holdersOf('cancelled')).toEqual([])
})

test('a route that is not listed aborts the transaction', async () => {
  const clearing = order('plate', () => send('DELETE', `${urls.stock}/items`).catch(() => undefined))
  await expect(clearing).rejects.toMatchObject({ reason: { code: 'call-not-allowed' } })
  expect(await holdersOf('plate')).toEqual([])
})

test('a request in outside commits independently', async () => {
  const ordering = order('bowl', () => outside(() => send('POST', `${urls.stock}/items/bowl`)).then(cancel))
  await expect(ordering).rejects.toMatchObject(aborted)
  expect(await holdersOf('bowl')).toEqual(['stock'])
})

const clients: Readonly<Record<string, (url: string) => Promise<unknown>>> = {
  agent(url) {
    const agent = running.adopt(joinAgent(new Agent({ keepAlive: true })), (each) => each.destroy())
    return new Promise((resolve, reject) => {
      request(url, { method: 'POST', agent }, (response) => response.resume().on('end', resolve))
        .on('error', reject)
        .end()
    })
  },
  async dispatcher(url) {
    const dispatcher = joinDispatcher(running.adopt(new undici.Agent({ connections: 5 }), (each) => each.close()))
    await (await undici.request(url, { method: 'POST', dispatcher })).body.text()
  },
}

test.each(Object.entries(clients))('a request with a wrapped %s takes part', async (sku, post) => {
  const url = `${urls.stock}/items/${sku}`
  await expect(order(sku, () => post(url).then(cancel))).rejects.toMatchObject(aborted)
  await order(sku, () => post(url))
  expect(await holdersOf(sku)).toEqual(['orders', 'stock'])
})

test('strict sends a request to another origin only if it reads or the origin is allowed', async () => {
  await order('cup', async () => [await send('GET', urls.mailer), await send('POST', urls.search)])
  await expect(order('jug', () => send('POST', urls.mailer).catch(() => undefined))).rejects.toMatchObject(aborted)
  expect(requestsToOthers).toEqual(['GET mailer', 'POST search'])
  expect([await holdersOf('cup'), await holdersOf('jug')]).toEqual([['orders'], []])
})

test('a NestJS route commits with its caller, and its exception aborts the transaction', async () => {
  const invoice = (sku: string) => order(sku, () => send('POST', `${urls.billing}/invoices/${sku}`))
  expect((await invoice('pot')).value).toEqual({ status: 201, body: '{"sku":"pot"}' })
  await expect(invoice('unpaid')).rejects.toMatchObject({ reason: { code: 'http-409', participant: 'billing' } })
  expect([await holdersOf('pot'), await holdersOf('unpaid')]).toEqual([['orders', 'billing'], []])
})

test('around refuses a request before it reaches a NestJS route', async () => {
  await using intern = await connect({ owner: 'intern' })
  const invoicing = intern.transaction(() => send('POST', `${urls.billing}/invoices/pan`).catch(() => undefined))
  await expect(invoicing).rejects.toMatchObject({ reason: { code: 'forbidden' } })
  expect(await holdersOf('pan')).toEqual([])
})
