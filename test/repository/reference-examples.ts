// The examples of docs/reference. The type check compiles them, and `npm run reference` copies the body of each method
// into the page.
import type { EventEmitter } from 'node:events'
import http from 'node:http'
import type { Express } from 'express'
import type { Pool as MysqlPool } from 'mysql2/promise'
import type { Pool } from 'pg'
import { DataSource } from 'typeorm'
import * as undici from 'undici'
import {
  afterCommit,
  allowRefusal,
  type Contract,
  emitAfterCommit,
  type InDoubt,
  inTransaction,
  logEvents,
  outside,
  type RunningService,
  refuse,
  startService,
  type Transaction,
} from 'verdict'
import { bindHttp, joinAgent, joinDispatcher } from 'verdict/http'
import { lmdb } from 'verdict/lmdb'
import { mysql } from 'verdict/mysql'
import { VerdictModule } from 'verdict/nestjs'
import { postgres } from 'verdict/postgres'
import { startInProcess } from 'verdict/testing'
import { z } from 'zod'

interface Services {
  stock: Contract<{ reserve(input: { sku: string }): { left: number }; count(): number }>
  payments: Contract<{ charge(input: { cents: number }): void }>
  mailer: Contract<{ remind(input: { orderId: string }): void }>
}

declare const verdict: RunningService<Services>
declare const tx: Transaction<Services>
declare const app: Express
declare const pool: Pool
declare const mysqlPool: MysqlPool
declare const events: EventEmitter
declare const queue: { add<T>(work: () => Promise<T>): Promise<T> }
declare const cache: Map<string, number>
declare const inDoubt: InDoubt
declare const sku: string
declare const orderId: string
declare const left: number

export const examples = {
  async startService() {
    await startService({
      name: 'orders',
      database: pool,
      calls: { stock: 'http://stock:3000' },
      http: app,
      routes: ['POST /orders'],
      callers: ['checkout'],
    })
    app.listen(3000)
  },
  async 'Verdict.transaction'() {
    await verdict.transaction(
      async () => {
        await pool.query('insert into orders (sku) values ($1)', [sku])
        await fetch(`http://stock:3000/reservations/${sku}`, { method: 'POST' })
      },
      { retry: 'contention' },
    )
  },
  async 'Verdict.join'() {
    await verdict.join(() => pool.query('insert into orders (sku) values ($1)', [sku]))
  },
  async 'Verdict.newId'() {
    const id = verdict.newId()
    await verdict.transaction((tx) => tx.on('payments').charge({ cents: 300 }), { id })
  },
  async 'Verdict.outcome'() {
    const { outcome } = await verdict.outcome(inDoubt.doubt)
    if (outcome === 'committed') events.emit('placed')
  },
  async 'Verdict.submit'() {
    await verdict.submit([verdict.call('stock').reserve({ sku }), verdict.call('payments').charge({ cents: 300 })])
  },
  async 'Verdict.snapshot'() {
    const { value } = await verdict.snapshot(['stock', 'payments'], (snapshot) => snapshot.on('stock').count())
    console.log(value)
  },
  async 'Transaction.on'() {
    await tx.on('stock').reserve({ sku })
  },
  'Transaction.after'() {
    tx.after('mailer', { delayMs: 86_400_000 }).remind({ orderId })
  },
  async 'Transaction.local'() {
    await tx.local(verdict, () => pool.query('insert into orders (sku) values ($1)', [sku]))
  },
  refuse() {
    if (left < 0) throw refuse('out-of-stock', { sku })
  },
  async allowRefusal() {
    const response = await allowRefusal(402, () => fetch('http://payments:3000/charges', { method: 'POST' }))
    if (response.status === 402) await pool.query("update orders set state = 'unpaid' where id = $1", [orderId])
  },
  afterCommit() {
    afterCommit(() => events.emit('placed', orderId))
  },
  async outside() {
    await outside(() => pool.query('insert into attempts (sku) values ($1)', [sku]))
  },
  emitAfterCommit() {
    emitAfterCommit(events)
  },
  inTransaction() {
    const cached = inTransaction() ? undefined : cache.get(sku)
    return cached
  },
  async logEvents() {
    await startService({ name: 'orders', database: pool, onEvent: logEvents(console) })
  },
  joinAgent() {
    const agent = joinAgent(new http.Agent({ keepAlive: true }))
    return agent
  },
  joinDispatcher() {
    undici.setGlobalDispatcher(joinDispatcher(new undici.Agent({ connections: 50 })))
  },
  async bindHttp() {
    const { fetch } = bindHttp()
    await queue.add(() => fetch(`http://stock:3000/items/${sku}`))
  },
  async 'Verdict.lock'() {
    await using lease = await verdict.lock(`items/${sku}`)
    await lease.transaction((tx) => tx.on('stock').reserve({ sku }))
  },
  async 'Verdict.election'() {
    await verdict.election('billing').lead((lease) => lease.submit([verdict.call('payments').charge({ cents: 300 })]))
  },
  async 'Verdict.setting'() {
    await verdict.setting('orders/warehouse', z.string()).set('south')
  },
  async 'Verdict.service'() {
    await verdict.service('render', z.url()).register('http://10.0.0.7:8080')
  },
  async postgres() {
    await startService({ name: 'orders', database: postgres(pool, { capacity: 20 }) })
  },
  async mysql() {
    await startService({ name: 'orders', database: mysql(mysqlPool, { capacity: 20 }) })
  },
  async lmdb() {
    await startService({
      name: 'stock',
      database: lmdb({ path: './stock' }),
      callers: ['orders'],
      operations: { count: (sku: string, { store }) => store.get(sku) },
    })
  },
  'VerdictModule.forRootAsync'() {
    VerdictModule.forRootAsync({
      inject: [DataSource],
      useFactory: (source) => ({ name: 'orders', database: source }),
    })
  },
  async startInProcess() {
    await using verdict = await startInProcess({ participants: {} })
    await using orders = await startService({ name: 'orders', database: pool })
    await orders.transaction(() => pool.query('delete from orders'))
    await verdict.idle()
  },
}
