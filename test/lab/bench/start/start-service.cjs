// One of the README's two services, for start.ts. It takes its packages from the working directory, and runs without
// Verdict unless it is given the address of a broker.
const load = require('node:module').createRequire(`${process.cwd()}/`)

const { DATABASE_URL, PORT = 0, STOCK_URL, VERDICT_NATS_URL } = process.env
const app = load('express')()
const pool = new (load('pg').Pool)({ connectionString: DATABASE_URL })

function cpuMs() {
  const { user, system } = process.cpuUsage()
  return (user + system) / 1000
}

async function order() {
  await pool.query('insert into orders (sku) values ($1)', ['1'])
  await fetch(`${STOCK_URL}/items/1/reservations`, { method: 'POST' })
}

async function main() {
  let verdict
  let startMs
  app.post('/items/:sku/reservations', async (request, response) => {
    await pool.query('update items set free = free - 1 where sku = $1', [request.params.sku])
    response.sendStatus(201)
  })
  app.post('/orders', async (_request, response) => {
    await (verdict ? verdict.transaction(order) : order())
    response.sendStatus(201)
  })
  app.get('/usage', (_request, response) => {
    response.json({ startMs, firstOrderMs: cpuMs(), residentMiB: process.memoryUsage.rss() / 2 ** 20 })
  })
  const options = STOCK_URL
    ? { name: 'orders', calls: { stock: STOCK_URL } }
    : { name: 'stock', http: app, routes: ['POST /items/:sku/reservations'], callers: ['orders'] }
  if (VERDICT_NATS_URL) verdict = await load('verdict').startService({ ...options, database: pool })
  const server = app.listen(PORT, '127.0.0.1', () => {
    startMs = cpuMs()
    console.log(JSON.stringify({ msg: 'serving', address: server.address() }))
  })
}

void main()
