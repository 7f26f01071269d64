import { once } from 'node:events'
import express from 'express'
import { currentSession, inTransaction, logEvents, startService } from 'verdict'
import { type LmdbSession, lmdb } from 'verdict/lmdb'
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

  /** A request that is not part of a transaction gets a local one, which commits before the response. */
  async function withSession<T>(work: (session: LmdbSession) => Promise<T>): Promise<T> {
    if (inTransaction()) return await work(currentSession(database))
    const { value } = await verdict.transaction((tx) => tx.local(verdict, () => work(currentSession(database))))
    return value
  }

  app.post('/reservations', async (request, response) => {
    const reservation = reservationSchema.parse(request.body)
    const refusal = await withSession(({ store }) => reserve(store, delivered, reservation))
    if (refusal) response.status(409).json(refusal)
    else response.sendStatus(201)
  })

  app.get('/totals', async (_request, response) => {
    const { store } = currentSession(database)
    response.json({ items: await countReserved(store, delivered) })
  })

  const verdict = await startService({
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
