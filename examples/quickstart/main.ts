// Starts stock and orders, orders a mug twice, and shows what the two databases contain after each order.
import { once } from 'node:events'
import { Pool } from 'pg'
import { required, start } from './processes.ts'

const stockUrl = required('STOCK_DATABASE_URL')
const ordersUrl = required('ORDERS_DATABASE_URL')
const stock = new Pool({ connectionString: stockUrl, allowExitOnIdle: true })
const orders = new Pool({ connectionString: ordersUrl, allowExitOnIdle: true })

async function showData() {
  const items = await stock.query("select free from items where sku = 'mug'")
  const { rowCount } = await orders.query('select id from orders')
  console.log(`Mugs in stock: ${items.rows[0].free}. Orders: ${rowCount}.`)
}

const port = Number(process.env['FIRST_PORT'] ?? 3100)
const stockPort = port + 1
const services = [
  start('stock.ts', { DATABASE_URL: stockUrl, PORT: `${stockPort}` }),
  start('orders.ts', { DATABASE_URL: ordersUrl, PORT: `${port}`, STOCK_URL: `http://localhost:${stockPort}` }),
]
await Promise.all(services.map((service) => once(service.output, 'line'))) // Each prints a line when it listens.

async function order() {
  const response = await fetch(`http://localhost:${port}/orders`, {
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    body: JSON.stringify({ sku: 'mug' }),
  })
  console.log(`  POST /orders: ${response.status} ${await response.text()}`)
  await showData()
}

await showData()
console.log('\nAnna orders the only mug. Both services commit.')
await order()
console.log('\nBen orders a mug too. Stock responds with 409, so his order is rolled back.')
await order()

await Promise.all(services.map((service) => service.stop()))
