import { once } from 'node:events'
import type { AddressInfo } from 'node:net'
import { connect, type Verdict } from '@verdict/client'
import { joinHttp } from '@verdict/http'
import { defineParticipant } from '@verdict/participant'
import { postgres } from '@verdict/postgres'
import { startInProcess } from '@verdict/testing'
import express, { type Express } from 'express'
import pg from 'pg'
import { startDatabases } from '../../../infra/servers/fixture.ts'

/** A service with its own database, and an application to which tests add routes. */
export interface Service {
  readonly pool: pg.Pool
  readonly app: Express
  readonly url: string
  /** Adds a row for this customer. */
  add(customer: number): Promise<void>
  /** Returns the customers of all rows, in ascending order. */
  customers(): Promise<number[]>
}

/** Three services in this process. `orders` begins the transactions. */
export interface Shop extends AsyncDisposable {
  readonly verdict: Verdict
  readonly orders: Service
  readonly stock: Service
  readonly ledger: Service
  reset(): Promise<void>
}

export async function startShop(): Promise<Shop> {
  await using running = new AsyncDisposableStack()
  const schema = 'create table entries (customer int); create table shelf as select 1 as id'
  const databases = await startDatabases(running, ['orders', 'stock', 'ledger'], { schema })
  running.use(await startInProcess({ participants: {} }))
  const start = async (name: keyof typeof databases): Promise<Service> => {
    const pool = running.adopt(new pg.Pool({ connectionString: databases[name].url }), (opened) => opened.end())
    const app = express().use(express.json({ strict: false }))
    const resource = postgres(pool)
    running.use(
      await defineParticipant({
        name,
        resource,
        http: { server: app, routes: ['POST /*'] },
        callers: ['orders', 'stock'],
      }).serve(),
    )
    return {
      pool,
      app,
      url: await listen(app, running),
      add: async (customer) => void (await pool.query('insert into entries values ($1)', [customer])),
      customers: async () =>
        (await pool.query<{ customer: number }>('select customer from entries order by 1')).rows.map(
          ({ customer }) => customer,
        ),
    }
  }
  const [orders, stock, ledger] = [await start('orders'), await start('stock'), await start('ledger')]
  joinHttp({ stock: stock.url, ledger: ledger.url })
  const verdict = running.use(await connect({ owner: 'orders' }))
  const started = running.move()
  return {
    verdict,
    orders,
    stock,
    ledger,
    async reset() {
      for (const { pool } of [orders, stock, ledger]) await pool.query('delete from entries')
    },
    [Symbol.asyncDispose]: () => started.disposeAsync(),
  }
}

/** Lets the application listen until `running` is disposed of, and returns its URL. */
export async function listen(app: Express, running: AsyncDisposableStack): Promise<string> {
  const server = running.use(app.listen(0, '127.0.0.1'))
  await once(server, 'listening')
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`
}

/** Sends a JSON body, and throws for an error status. */
export async function post(url: string, body: object, headers: object = {}, send = fetch): Promise<void> {
  const response = await send(url, {
    method: 'POST',
    headers: { 'content-type': 'application/json', ...headers },
    body: JSON.stringify(body),
  })
  await response.text()
  if (!response.ok) throw new Error(`The response has the status ${response.status}.`)
}
