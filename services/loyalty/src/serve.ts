import { once } from 'node:events'
import express from 'express'
import { createPool, type RowDataPacket } from 'mysql2/promise'
import { logEvents, startService } from 'verdict'
import type { Log } from 'verdict/telemetry'
import { z } from 'zod'
import { earn, earningSchema, migrate } from './loyalty.ts'

const environment = z.object({ DATABASE_URL: z.string(), PORT: z.coerce.number() })

export async function serve(log: Log): Promise<void> {
  const { DATABASE_URL, PORT } = environment.parse(process.env)
  const pool = createPool(DATABASE_URL)
  pool.on('connection', (connection) => void connection.query('set session transaction isolation level read committed'))
  const app = express().use(express.json())

  app.post('/earnings', async (request, response) => {
    await earn(pool, earningSchema.parse(request.body))
    response.sendStatus(201)
  })

  app.get('/totals', async (_request, response) => {
    const [[row]] = await pool.query<RowDataPacket[]>('select count(*) as earnings from earning')
    response.json({ earnings: Number(row?.['earnings']) })
  })

  await startService({
    name: 'loyalty',
    database: pool,
    http: app,
    routes: ['POST /earnings', 'GET /totals'],
    callers: ['checkout', 'audit'],
    migrate: () => migrate(pool),
    onEvent: logEvents(log),
  })
  await once(app.listen(PORT, '127.0.0.1'), 'listening')
  log.info({ port: PORT }, 'serving')
}
