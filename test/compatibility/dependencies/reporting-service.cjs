// The service `orders` or `stock`, which reports an event to a tool in each transaction. `reporting-tools.test.ts` runs
// it in a user's project.
const { SERVICE: name, TOOL, VENDOR_URL, DATABASE_URL, PORT, STOCK_URL } = process.env

// Tracers must start before the packages that they instrument are loaded.
const tool = require('./reporting-tools.cjs')[TOOL](new URL(VENDOR_URL))

const express = require('express')
const { Pool } = require('pg')
const { startService } = require('verdict')

const pool = new Pool({ connectionString: DATABASE_URL, allowExitOnIdle: true })
const app = express()

async function record({ id, kind }) {
  tool.report(`event_${name}_${id}_end`)
  await pool.query('insert into entries values ($1, $2)', [TOOL, id])
  // Longer than Verdict holds a request of code that is idle.
  if (kind === 'slow') await pool.query('select pg_sleep(1.2)')
}

/** The signal arrives while the transaction is open. */
async function stopIfLast({ kind }) {
  if (kind !== 'last') return
  process.kill(process.pid, 'SIGTERM')
  await pool.query('select pg_sleep(0.2)')
}

function startStock() {
  app.post('/reservations/:kind/:id', async ({ params }, response) => {
    await record(params)
    await stopIfLast(params)
    response.sendStatus(params.kind === 'refused' ? 409 : 201)
  })
  return startService({
    name,
    database: pool,
    http: app,
    routes: ['POST /reservations/:kind/:id'],
    callers: ['orders'],
  })
}

async function startOrders() {
  const verdict = await startService({ name, database: pool, calls: { stock: STOCK_URL } })
  app.post('/orders/:kind/:id', async ({ params }, response) => {
    try {
      await verdict.transaction(async () => {
        await record(params)
        await fetch(`${STOCK_URL}/reservations/${params.kind}/${params.id}`, { method: 'POST' })
        await stopIfLast(params)
        if (params.kind === 'declined') throw new Error('The card was declined.')
      })
      response.send('committed')
    } catch (error) {
      // In production, only the stack has the details.
      response.send(`${error.reason?.code}: ${error.stack}`)
    }
  })
}

async function main() {
  await tool.ready
  await (name === 'stock' ? startStock() : startOrders())
  const server = app.listen(Number(PORT), '127.0.0.1', () => process.stdout.write('Listening\n'))
  // With a second listener of the signal, Verdict does not end the process as soon as it has stopped.
  if (tool.flushesBeforeExit) process.once('SIGTERM', () => server.close())
  if (tool.flush) process.once('SIGTERM', () => void tool.flush().then(() => process.exit()))
}

void main()
