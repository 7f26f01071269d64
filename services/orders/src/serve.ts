import { once } from 'node:events'
import express from 'express'
import pg from 'pg'
import { logEvents, startService } from 'verdict'
import type { Log } from 'verdict/telemetry'
import { z } from 'zod'
import { migrate, orderSchema, saveOrder } from './orders.ts'

const environment = z.object({ DATABASE_URL: z.string(), PORT: z.coerce.number() })

export async function serve(log: Log): Promise<void> {
  const { DATABASE_URL, PORT } = environment.parse(process.env)
  const pool = new pg.Pool({ connectionString: DATABASE_URL })
  pool.on('error', (error) => log.warn({ err: error }, 'lost an idle database connection'))
  const app = express().use(express.json())

  app.post('/orders', async (request, response) => {
    await saveOrder(pool, orderSchema.parse(request.body))
    response.sendStatus(201)
  })

  app.get('/totals', async (_request, response) => {
    const { rows } = await pool.query<Record<'orders' | 'cents' | 'items', string | null>>(
      'select count(*) as orders, sum(cents) as cents, sum(quantity) as items from placed_order',
    )
    const [row] = rows
    response.json({ orders: Number(row?.orders), cents: Number(row?.cents), items: Number(row?.items) })
  })

  await startService({
    name: 'orders',
    database: pool,
    http: app,
    routes: ['POST /orders', 'GET /totals'],
    callers: ['checkout', 'audit'],
    migrate: () => migrate(pool),
    onEvent: logEvents(log),
  })
  await once(app.listen(PORT, '127.0.0.1'), 'listening')
  log.info({ port: PORT }, 'serving')
}
