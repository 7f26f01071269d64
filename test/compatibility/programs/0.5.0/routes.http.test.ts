// `orders` sends requests to `stock` (Express) and `billing` (NestJS), and calls an operation of `billing`. Each has a pool of PostgreSQL.
// Decorators are applied as functions, because Node runs this file without a compiler.

import 'reflect-metadata'
import { once } from 'node:events'
import { createServer, type Server } from 'node:http'
import type { AddressInfo } from 'node:net'
import { ConflictException, Controller, HttpException, Module, Param, Post } from '@nestjs/common'
import { NestFactory } from '@nestjs/core'
import express from 'express'
import pg from 'pg'
import { type Contract, type RunningService, startService } from 'verdict'
import { bindHttp } from 'verdict/http'
import { VerdictModule } from 'verdict/nestjs'
import { postgres } from 'verdict/postgres'
import { type InProcess, startInProcess } from 'verdict/testing'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { type Database, startServer } from '../0.3.0/servers.ts'

const names = ['orders', 'stock', 'billing'] as const
type Name = (typeof names)[number]
type Services = { billing: Contract<{ charge(sku: string): Promise<void> }> }

const running = new AsyncDisposableStack()
const databases = new Map<Name, Database>()
const pools = new Map<Name, pg.Pool>()
const urls = { stock: '', billing: '', search: '', mailer: '' }
const requestsToOthers: string[] = []
let inProcess: InProcess
let orders: RunningService<Services>

const poolOf = (name: Name): pg.Pool => pools.get(name) ?? expect.unreachable()
const insert = (name: Name, sku: string) => poolOf(name).query('insert into item values ($1)', [sku])
const post = async (url: string): Promise<string> => (await fetch(url, { method: 'POST' })).text()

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

async function startStock(): Promise<string> {
  const app = express()
  app.post(['/items/:sku', '/unlisted/:sku'], async ({ params: { sku } }, response) => {
    await insert('stock', String(sku))
    response.sendStatus(sku === 'sold' ? 409 : 201)
  })
  const routes = ['POST /items/:sku']
  running.use(
    await startService({
      name: 'stock',
      database: poolOf('stock'),
      http: app,
      routes,
      callers: ['orders'],
      signals: [],
    }),
  )
  return await listen(createServer(app))
}

class Charges {
  async charge(sku: string): Promise<void> {
    await insert('billing', sku)
    if (sku === 'unpaid') throw new ConflictException('The card was declined.')
  }
}
Post(':sku')(Charges.prototype, 'charge', Object.getOwnPropertyDescriptor(Charges.prototype, 'charge') ?? {})
Param('sku')(Charges.prototype, 'charge', 0)
Controller('charges')(Charges)

async function startBilling(): Promise<string> {
  class Billing {}
  const verdict = VerdictModule.forRootAsync({
    useFactory: () => ({
      name: 'billing',
      database: poolOf('billing'),
      routes: ['POST /charges/:sku'],
      callers: ['orders'],
      operations: { charge: (sku: string) => new Charges().charge(sku) },
      refusals: HttpException,
    }),
  })
  Module({ imports: [verdict], controllers: [Charges] })(Billing)
  const app = await NestFactory.create(Billing, { logger: false, abortOnError: false })
  running.defer(() => app.close())
  await app.listen(0, '127.0.0.1')
  return await app.getUrl()
}

function startOther(name: string): Promise<string> {
  return listen(
    createServer((_, response) => {
      requestsToOthers.push(name)
      response.end(name)
    }),
  )
}

beforeAll(async () => {
  const server = running.use(await startServer('PostgreSQL'))
  for (const name of names) {
    const database = await server.create(name, 'create table item (sku text primary key)')
    databases.set(name, database)
    pools.set(
      name,
      running.adopt(new pg.Pool({ connectionString: database.url }), (pool) => pool.end()),
    )
  }
  inProcess = running.use(await startInProcess())
  urls.stock = await startStock()
  urls.billing = await startBilling()
  urls.search = await startOther('search')
  urls.mailer = await startOther('mailer')
  orders = running.use(
    await startService<Services>({
      name: 'orders',
      database: postgres(poolOf('orders'), { strict: true, statementSavepoints: true }),
      calls: { stock: urls.stock, billing: new URL(urls.billing) },
      allow: [urls.search],
      signals: [],
    }),
  )
})
afterAll(() => running.disposeAsync())

const order = (sku: string) =>
  orders.transaction(async () => {
    await insert('orders', sku)
    await post(`${urls.stock}/items/${sku}`)
    await post(`${urls.billing}/charges/${sku}`)
  })

test('the pool of the caller and the listed routes of Express and NestJS commit together', async () => {
  await order('mug')
  expect(await holdersOf('mug')).toEqual(names)
})

test.each(['sold', 'unpaid'])('an error status aborts the order of %s in every service', async (sku) => {
  await expect(order(sku)).rejects.toMatchObject({ status: 409 })
  expect(await holdersOf(sku)).toEqual([])
})

test('a route that is not listed is refused in a transaction, and works outside', async () => {
  const url = `${urls.stock}/unlisted/pen`
  await expect(orders.transaction(() => post(url))).rejects.toMatchObject({ reason: { code: 'call-not-allowed' } })
  expect(await holdersOf('pen')).toEqual([])
  await post(url)
  expect(await holdersOf('pen')).toEqual(['stock'])
})

test('a transaction may post to an origin in allow, and to no other undeclared origin', async () => {
  expect((await orders.transaction(() => post(urls.search))).value).toBe('search')
  await expect(orders.transaction(() => post(urls.mailer))).rejects.toThrow()
  expect(requestsToOthers).toEqual(['search'])
})

test('the fetch of bindHttp takes part in the transaction in which it was bound', async () => {
  const changeOfMind = new Error('The customer has cancelled.')
  const ordering = orders.transaction(async () => {
    const response = await bindHttp().fetch(`${urls.stock}/items/cap`, { method: 'POST' })
    expect(response.status).toBe(201)
    throw changeOfMind
  })
  await expect(ordering).rejects.toThrow(changeOfMind.message)
  expect(await holdersOf('cap')).toEqual([])
})

test('with statementSavepoints, a transaction continues after a unique violation', async () => {
  await orders.transaction(async () => {
    await insert('orders', 'hat')
    await expect(insert('orders', 'hat')).rejects.toMatchObject({ code: '23505' })
    await post(`${urls.stock}/items/hat`)
  })
  expect(await holdersOf('hat')).toEqual(['orders', 'stock'])
})

test('a NestJS module with name offers operations, and refuses with its exceptions', async () => {
  const charge = (sku: string) => orders.transaction((tx) => tx.on('billing').charge(sku))
  await expect(charge('unpaid')).rejects.toMatchObject({ status: 409 })
  await charge('bag')
  expect([await holdersOf('unpaid'), await holdersOf('bag')]).toEqual([[], ['billing']])
})
