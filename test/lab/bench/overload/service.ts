/** One service of the shop as a process. `orders` calls `stock` for an order, and `points` for a review. */
import { randomUUID } from 'node:crypto'
import { once } from 'node:events'
import { setTimeout as sleep } from 'node:timers/promises'
import express, { type NextFunction, type Request, type Response } from 'express'
import { Pool } from 'pg'
import type { TransactionOptions } from 'verdict'
import type { Command, Job, JobResult, Settings } from './shop.ts'

const { ROLE: name = '', SYSTEM, PORT, DATABASE_URL = '', STOCK_URL = '', POINTS_URL = '' } = process.env
const database = DATABASE_URL.startsWith('mysql')
  ? (await import('mysql2/promise')).createPool(DATABASE_URL)
  : new Pool({ connectionString: DATABASE_URL }).on('error', () => undefined)
const calls = { stock: STOCK_URL, points: POINTS_URL }
const app = express()
let settings: Settings = {}
let running = 0

if (name === 'orders') {
  app.get('/page', async (_request, response) => {
    await query('select free from items where sku = ?', 1)
    response.end()
  })
  serve('/orders', order)
  serve('/gifts', order)
  serve('/keyed-orders', orderWithKey)
  serve('/reviews', (sku) => transaction(() => place(sku, 'points'), {}))
} else {
  app.post('/items/:sku/reservations', async (request, response) => {
    if (settings.sleepMs) await sleep(settings.sleepMs)
    await query('update items set free = free - 1 where sku = ?', Number(request.params.sku))
    response.status(201).end()
  })
}
app.use((error: unknown, _request: Request, response: Response, _next: NextFunction) => {
  response.status(500).set('x-code', codeOf(error)).end()
})
const verdict = SYSTEM === 'plain' ? undefined : await startVerdict()
const server = app.listen(Number(PORT), '127.0.0.1', 4_096)
// A load balancer keeps its connections.
Object.assign(server, { keepAliveTimeout: 0, headersTimeout: 0, requestTimeout: 0 })
await once(server, 'listening')
process.on('message', (command: Command) => void execute(command).then((reply) => process.send?.(reply)))
process.once('disconnect', () => process.exit())
process.send?.('listening')

async function startVerdict() {
  const { startService } = await import('verdict')
  if (name === 'orders') return startService({ name, database, calls })
  return startService({ name, database, http: app, routes: ['POST /items/:sku/reservations'], callers: ['orders'] })
}

async function execute(command: Command): Promise<JobResult | number> {
  if (command.kind === 'job') return runJob(command.job)
  if (command.kind === 'set') settings = command.settings
  return running
}

function query(text: string, sku: number): Promise<unknown> {
  return database instanceof Pool ? database.query(text.replace('?', '$$1'), [sku]) : database.query(text, [sku])
}

function serve(path: string, work: (sku: number) => Promise<unknown>): void {
  app.post(path, async (request, response) => {
    if (settings.variant === 'limit' && running >= 64) {
      response.status(503).set('x-code', 'limit').end()
      return
    }
    running += 1
    try {
      await work(Number(request.get('x-sku')))
      response.status(201).end()
    } finally {
      running -= 1
    }
  })
}

function transaction(work: () => Promise<void>, options: TransactionOptions): Promise<unknown> {
  return verdict ? verdict.transaction(work, options) : work()
}

function order(sku: number, options: TransactionOptions = {}): Promise<unknown> {
  const queue = settings.isSale ? { key: String(sku), limit: 4 } : { limit: 32 }
  return transaction(() => place(sku, 'stock'), { ...options, ...(settings.variant === 'option' && { queue }) })
}

async function orderWithKey(sku: number): Promise<void> {
  if (verdict === undefined) throw new Error('An order with a key needs Verdict.')
  const options = { idempotencyKey: randomUUID(), fingerprint: { sku } }
  await verdict.transaction(() => place(sku, 'stock').then(() => ({ sku })), options)
}

async function place(sku: number, service: keyof typeof calls): Promise<void> {
  const insert = `insert into orders (sku, service) values (?, '${service}')`
  if (!settings.callsFirst) await query(insert, sku)
  const { status } = await fetch(`${calls[service]}/items/${sku}/reservations`, { method: 'POST' })
  if (status !== 201) throw new Error(`${service} responded with status ${status}.`)
  if (settings.callsFirst) await query(insert, sku)
}

function codeOf(error: unknown): string {
  const { reason, code } = error as { readonly reason?: { readonly code?: string }; readonly code?: string }
  return reason?.code ?? code ?? 'error'
}

async function runJob({ count, tries = 1, options }: Job): Promise<JobResult> {
  let [tickedMs, blockedMs] = [performance.now(), 0]
  const tick = (): void => {
    blockedMs = Math.max(blockedMs, performance.now() - tickedMs)
    tickedMs = performance.now()
  }
  const timer = setInterval(tick, 10)
  const codes = await Promise.all(
    Array.from({ length: count }, async (_, index) => {
      let code = ''
      for (let tried = 0; tried < tries && code !== 'ok'; tried += 1)
        code = await order(1 + (index % 10_000), options).then(() => 'ok', codeOf)
      return code
    }),
  )
  clearInterval(timer)
  tick()
  return { codes, blockedMs }
}
