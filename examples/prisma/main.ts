// Starts tickets and orders, sends four orders for two seats, and shows what the two databases contain.
import { once } from 'node:events'
import { Pool } from 'pg'
import { required, start } from './processes.ts'

const ticketsUrl = required('TICKETS_DATABASE_URL')
const ordersUrl = required('ORDERS_DATABASE_URL')

async function countRows(connectionString: string, table: string) {
  const pool = new Pool({ connectionString })
  const { rowCount } = await pool.query(`select id from "${table}"`)
  await pool.end()
  return rowCount
}

const port = Number(process.env['FIRST_PORT'] ?? 3100)
const ticketsPort = port + 1
const services = [
  start('tickets.ts', { DATABASE_URL: ticketsUrl, PORT: `${ticketsPort}` }),
  start('orders.ts', { DATABASE_URL: ordersUrl, PORT: `${port}`, TICKETS_URL: `http://localhost:${ticketsPort}` }),
]
await Promise.all(services.map((service) => once(service.output, 'line'))) // Each prints a line when it listens.

async function order() {
  const response = await fetch(`http://localhost:${port}/orders`, {
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    body: JSON.stringify({ eventId: 'concert' }),
  })
  console.log(`  POST /orders: ${response.status} ${await response.text()}`)
}

console.log('The concert has two seats. Anna orders one.')
await order()
console.log('\nThree customers order the last seat at once. Two of their orders are rolled back.')
await Promise.all([order(), order(), order()])
console.log(`\nTickets: ${await countRows(ticketsUrl, 'Ticket')}. Orders: ${await countRows(ordersUrl, 'Order')}.`)

await Promise.all(services.map((service) => service.stop()))
