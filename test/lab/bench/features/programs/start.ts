// An Express service with Verdict or DBOS. It reports what it has used until its first order is written.
import { once } from 'node:events'
import express from 'express'
import { countRows, database, statements } from './database.ts'
import { expectCount, serve, settings, usageSoFar } from './harness.ts'

const { name, databaseUrl, isPeer } = settings
const app = express().post('/orders', (_request, response) => void response.end())

async function writeOrder(): Promise<void> {
  await database.query(statements.insertLine, [1])
}

/** The service accepts calls, and can make calls. It makes none, so the address of `stock` is never used. */
async function startVerdict(): Promise<() => Promise<void>> {
  const { startService } = await import('verdict')
  const verdict = await startService({
    name,
    database: database.pool,
    http: app,
    routes: ['POST /orders'],
    callers: ['shop'],
    calls: { stock: 'http://stock.invalid' },
  })
  return () => verdict.join(writeOrder)
}

async function startDbos(): Promise<() => Promise<void>> {
  const { DBOS } = await import('@dbos-inc/dbos-sdk')
  DBOS.setConfig({ name, systemDatabaseUrl: databaseUrl, runAdminServer: false, logLevel: 'error' })
  const placeOrder = DBOS.registerWorkflow(() => DBOS.runStep(writeOrder, { name: 'write' }), { name: 'order' })
  await DBOS.launch()
  return placeOrder
}

const placeOrder = await (isPeer ? startDbos() : startVerdict())
await once(app.listen(0, '127.0.0.1'), 'listening')
await placeOrder()
const usage = usageSoFar()
await expectCount('orders', 1, () => countRows('line'))
await database.query('delete from line')
await serve({}, { usage })
