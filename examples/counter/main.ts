// Starts stock and orders, and lets eight customers at a time order mugs until none is left.
import { once } from 'node:events'
import { Pool } from 'pg'
import { required, start } from './processes.ts'

const stockUrl = required('STOCK_DATABASE_URL')
const ordersUrl = required('ORDERS_DATABASE_URL')
const stock = new Pool({ connectionString: stockUrl, allowExitOnIdle: true })
const orders = new Pool({ connectionString: ordersUrl, allowExitOnIdle: true })

async function showData() {
  const left = await stock.query('select coalesce(sum(value), 0) as mugs, count(*) as parts from counter_parts')
  const sold = await orders.query('select coalesce(sum(quantity), 0) as mugs from orders')
  console.log(`  Sold: ${sold.rows[0].mugs}. In stock: ${left.rows[0].mugs}. Parts: ${left.rows[0].parts}.`)
}

const port = Number(process.env['FIRST_PORT'] ?? 3100)
const stockPort = port + 1
const services = [
  start('stock.ts', { DATABASE_URL: stockUrl, PORT: `${stockPort}` }),
  start('orders.ts', { DATABASE_URL: ordersUrl, PORT: `${port}`, STOCK_URL: `http://localhost:${stockPort}` }),
]
await Promise.all(services.map((service) => once(service.output, 'line'))) // Each prints a line when it listens.

async function orderTwoMugs(customer: string, attempts = 10): Promise<number> {
  const { status } = await fetch(`http://localhost:${port}/orders`, {
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    body: JSON.stringify({ customer, sku: 'mug', quantity: 2 }),
  })
  // 503 means that the order has aborted and may be repeated, for example after a lock timeout on a busy machine.
  return status === 503 && attempts > 1 ? orderTwoMugs(customer, attempts - 1) : status
}

async function orderTwoMugsEach(customers: number) {
  const statuses: number[] = []
  let begun = 0
  async function serveCustomers() {
    while (begun++ < customers) statuses.push(await orderTwoMugs(crypto.randomUUID()))
  }
  await Promise.all(Array.from({ length: 8 }, serveCustomers))
  const count = (wanted: number) => statuses.filter((status) => status === wanted).length
  console.log(`  Accepted: ${count(201)}. Sold out: ${count(409)}.`)
  await showData()
}

console.log('200 mugs arrive. Their counter is one row.')
await stock.query("insert into counter_changes values ('mug', 200)")
await showData()
console.log('\n50 customers order two mugs each. The counter splits whenever an order has had to wait.')
await orderTwoMugsEach(50)
console.log('\n60 more customers order two mugs each. Exactly 50 of them succeed.')
await orderTwoMugsEach(60)

await Promise.all(services.map((service) => service.stop()))
