// One of two Express services, with or without Verdict. The caller and each of its requests write one row.
import { once } from 'node:events'
import express from 'express'
import { countRows, database, statements } from './database.ts'
import { expectCount, repeat, serve, settings, type Workload } from './harness.ts'

const { name, called, caller, isPeer } = settings
/** 400 KB of JSON. */
const largeBody = JSON.stringify(Array.from({ length: 8_000 }, (_, id) => ({ id, name: 'x'.repeat(28) })))
const expected = { orders: 0, requests: 0 }

const app = express().use(express.json({ limit: '1mb' }))
app.post('/lines', async (request, response) => {
  await database.query(statements.insertLine, [1])
  response.json(request.body)
})
app.get('/lines/count', async (_request, response) => void response.json(await countRows('line')))

async function startVerdict(): Promise<(work: () => Promise<void>) => Promise<unknown>> {
  const { startService } = await import('verdict')
  const verdict = await startService({
    name,
    database: database.pool,
    ...(called && { calls: { [called.name]: called.url } }),
    ...(caller && { http: app, routes: ['POST /lines'], callers: [caller] }),
  })
  return (work) => verdict.transaction(work)
}

const transaction = isPeer ? (work: () => Promise<void>) => work() : await startVerdict()

async function placeOrder(body: string, requests: number): Promise<void> {
  await transaction(async () => {
    await database.query(statements.insertLine, [1])
    for (let index = 0; index < requests; index += 1) {
      const headers = { 'content-type': 'application/json' }
      const response = await fetch(`${called?.url}/lines`, { method: 'POST', headers, body })
      if ((await response.text()) !== body) throw new Error(`The response (${response.status}) has another body.`)
    }
  })
  expected.orders += 1
  expected.requests += requests
}

function workload(body: string): Workload {
  return {
    run: (load) => repeat(load, () => placeOrder(body, load.size ?? 1)),
    async audit() {
      const countCalledRows = async (): Promise<number> =>
        Number(await (await fetch(`${called?.url}/lines/count`)).text())
      await expectCount('rows of the caller', expected.orders, () => countRows('line'))
      await expectCount('rows of the called service', expected.requests, countCalledRows)
    },
  }
}

const server = app.listen(0, '127.0.0.1')
await once(server, 'listening')
await serve({ small: workload('{}'), large: workload(largeBody) }, { address: server.address() })
