/** An Express service that calls `startService` only if it has a `NAME`. Only `/write` then uses a transaction. */
import { once } from 'node:events'
import { get } from 'node:http'
import { GCProfiler, type HeapSpaceStatistics } from 'node:v8'
import express from 'express'
import { Pool } from 'pg'

const { NAME, DATABASE_URL = '', OTHER_URL = '' } = process.env
const pool = new Pool({ connectionString: DATABASE_URL, idleTimeoutMillis: 0 })
const app = express()
let join = (work: () => Promise<unknown>): Promise<unknown> => work()
const profiler = new GCProfiler()
let cpuAtBegin = process.cpuUsage()

app.get('/empty', (_, response) => void response.sendStatus(200))
app.get('/query', async (_, response) => void response.json(await readItem()))
app.get('/write', async (_, response) => void response.json(await join(writeOrder)))
app.get('/fetch', async (_, response) => void response.send(await (await fetch(OTHER_URL)).text()))
app.get('/http', (_, response) => void get(OTHER_URL, (answer) => answer.pipe(response)))
// About 1,000 promises, as in a GraphQL response with a few hundred fields.
app.get('/promises', async (_, response) => {
  const fields = await Promise.all(Array.from({ length: 250 }, async (__, field) => await Promise.resolve(field)))
  response.json(fields.length)
})

// Moves all that lives long to the old space, as V8 does in any pause of a few seconds.
app.get('/collect', (_, response) => {
  globalThis.gc?.()
  globalThis.gc?.()
  response.end()
})
app.get('/begin', (_, response) => {
  profiler.start()
  cpuAtBegin = process.cpuUsage()
  response.end()
})
app.get('/end', (_, response) => {
  const { user, system } = process.cpuUsage(cpuAtBegin)
  let promotedBytes = 0
  for (const { gcType, beforeGC, afterGC } of profiler.stop().statistics) {
    const growth = oldBytes(afterGC.heapSpaceStatistics) - oldBytes(beforeGC.heapSpaceStatistics)
    if (gcType === 'Scavenge') promotedBytes += Math.max(0, growth)
  }
  response.json({ cpuUs: user + system, promotedBytes })
})

if (NAME) {
  const { startService } = await import('verdict')
  const verdict = await startService({
    name: NAME,
    database: pool,
    calls: { other: OTHER_URL },
    http: app,
    routes: ['GET /query'],
    callers: ['other'],
  })
  join = (work) => verdict.join(work)
  await verdict.transaction(readItem) // some costs begin with the first transaction
}
const server = app.listen(0, '127.0.0.1')
await once(server, 'listening')
console.log(JSON.stringify({ msg: 'listening', address: server.address() }))

async function readItem(): Promise<unknown> {
  return (await pool.query('select free from items where sku = $1', ['1'])).rows
}

async function writeOrder(): Promise<unknown> {
  return (await pool.query('insert into orders (sku) values ($1)', ['1'])).rowCount
}

function oldBytes(spaces: readonly HeapSpaceStatistics[]): number {
  return spaces.find(({ spaceName }) => spaceName === 'old_space')?.spaceUsedSize ?? 0
}
