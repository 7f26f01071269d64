import { once } from 'node:events'
import express from 'express'
import pg from 'pg'
import { logEvents, startService } from 'verdict'
import type { Log } from 'verdict/telemetry'
import { z } from 'zod'
import { charge, chargeSchema, migrate } from './payments.ts'

const environment = z.object({ DATABASE_URL: z.string(), PORT: z.coerce.number() })

export async function serve(log: Log): Promise<void> {
  const { DATABASE_URL, PORT } = environment.parse(process.env)
  const pool = new pg.Pool({ connectionString: DATABASE_URL })
  pool.on('error', (error) => log.warn({ err: error }, 'lost an idle database connection'))
  const app = express().use(express.json())

  app.post('/charges', async (request, response) => {
    const refusal = await charge(pool, chargeSchema.parse(request.body))
    if (refusal) response.status(409).json(refusal)
    else response.sendStatus(201)
  })

  app.get('/totals', async (_request, response) => {
    const { rows } = await pool.query<{ cents: string | null }>('select sum(cents) as cents from payment')
    response.json({ cents: Number(rows[0]?.cents) })
  })

  await startService({
    name: 'payments',
    database: pool,
    http: app,
    routes: ['POST /charges', 'GET /totals'],
    callers: ['checkout', 'audit'],
    migrate: () => migrate(pool),
    onEvent: logEvents(log),
  })
  await once(app.listen(PORT, '127.0.0.1'), 'listening')
  log.info({ port: PORT }, 'serving')
}
