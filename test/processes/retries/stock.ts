import { once } from 'node:events'
import type { AddressInfo } from 'node:net'
import express, { type ErrorRequestHandler } from 'express'
import { outside, startService } from 'verdict'
import { type Database, openDatabase } from '../races/database.ts'

/** A called service on PostgreSQL, whose reservations lose conflicts on demand. */
export class Stock {
  url = ''
  /** Runs in each reservation, between its read and its write. Returns whether the reservation must lose. */
  shouldLose: () => Promise<boolean> = () => Promise.resolve(false)
  /** Its sessions never take part in a transaction. */
  readonly admin: Database
  readonly #database: Database

  private constructor(admin: Database, database: Database) {
    this.admin = admin
    this.#database = database
  }

  static async start(end: AsyncDisposableStack, url: string, callers: readonly string[]): Promise<Stock> {
    const stock = new Stock(end.use(openDatabase(url)), end.use(openDatabase(url)))
    await stock.admin.query('create table item (free int); create table seat (id int primary key, is_sold boolean)')
    const http = end.use(stock.#createApp().listen(0, '127.0.0.1'))
    await once(http, 'listening')
    stock.url = `http://127.0.0.1:${(http.address() as AddressInfo).port}`
    const routes = ['GET /seats', 'POST /seats/:id', 'POST /reservations']
    end.use(await startService({ name: 'stock', database: stock.#database.pool, http, routes, callers }))
    return stock
  }

  async reset(): Promise<void> {
    await this.admin.query(`delete from item; insert into item values (100);
      delete from seat; insert into seat values (1, false), (2, false)`)
  }

  async countReservations(): Promise<number> {
    return 100 - Number((await this.admin.query('select free from item'))[0]?.['free'])
  }

  #createApp(): express.Express {
    const { query, change } = this.#database
    const sendError: ErrorRequestHandler = (error, _request, response, _next) => response.status(500).json(`${error}`)
    return express()
      .get('/seats', async (_request, response) => {
        response.json(await query('select id from seat where not is_sold order by id'))
      })
      .post('/seats/:id', async ({ params }, response) => {
        response.json(await change(`update seat set is_sold = true where id = ${Number(params.id)}`))
      })
      .post('/reservations', async (_request, response) => {
        await this.#reserve()
        response.json({})
      })
      .use(sendError)
  }

  async #reserve(): Promise<void> {
    const { query } = this.#database
    const [row] = await query("select current_setting('transaction_isolation') as level from item")
    if (await this.shouldLose()) {
      if (row?.['level'] === 'serializable') await outside(() => this.admin.query('update item set free = free'))
      // At a lower level, the update would succeed after that of another session.
      else await query("do $$ begin raise exception 'lost' using errcode = '40001'; end $$")
    }
    await query('update item set free = free - 1')
  }
}
