import { once } from 'node:events'
import express from 'express'
import { currentSession, logEvents, startService } from 'verdict'
import { lmdb } from 'verdict/lmdb'
import type { Log } from 'verdict/telemetry'
import { z } from 'zod'
import delivered from '../stock.json' with { type: 'json' }
import { countReserved, reservationSchema, reserve } from './inventory.ts'

const environment = z.object({ DATA_FOLDER: z.string(), PORT: z.coerce.number() })

export async function serve(log: Log): Promise<void> {
  const { DATA_FOLDER, PORT } = environment.parse(process.env)
  // LMDB has no pool that could join a transaction, so each route gets the store from `currentSession`.
  const database = lmdb({ path: DATA_FOLDER })
  const app = express().use(express.json())

  app.post('/reservations', async (request, response) => {
    const { store } = currentSession(database)
    const refusal = await reserve(store, delivered, reservationSchema.parse(request.body))
    if (refusal) response.status(409).json(refusal)
    else response.sendStatus(201)
  })

  app.get('/totals', async (_request, response) => {
    const { store } = currentSession(database)
    response.json({ items: await countReserved(store, delivered) })
  })

  await startService({
    name: 'inventory',
    database,
    http: app,
    routes: ['POST /reservations', 'GET /totals'],
    callers: ['checkout', 'audit'],
    onEvent: logEvents(log),
  })
  await once(app.listen(PORT, '127.0.0.1'), 'listening')
  log.info({ port: PORT }, 'serving')
}
