// Starts the two services, and places two orders while the event stream is down. Then it restarts orders, and waits for
// the event.
import { Pool } from 'pg'
import { required, start } from './processes.ts'
import { startStream } from './stream.ts'

const stockUrl = required('STOCK_DATABASE_URL')
const ordersUrl = required('ORDERS_DATABASE_URL')
const brokerUrl = required('VERDICT_NATS_URL')
const stockData = new Pool({ connectionString: stockUrl, allowExitOnIdle: true })
const ordersData = new Pool({ connectionString: ordersUrl, allowExitOnIdle: true })

const firstPort = Number(process.env['FIRST_PORT'] ?? 3100)
const [ordersPort, stockPort] = [`${firstPort}`, `${firstPort + 1}`]
const startOrders = () =>
  start('built/services/orders/main.js', {
    DATABASE_URL: ordersUrl,
    PORT: ordersPort,
    STOCK_URL: `http://127.0.0.1:${stockPort}`,
    BROKER_URL: brokerUrl,
  })

async function order(quantity: number) {
  const response = await fetch(`http://127.0.0.1:${ordersPort}/orders`, {
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    body: JSON.stringify({ sku: 'mug', quantity }),
  })
  console.log(`  POST /orders: ${response.status} ${await response.text()}`)
  const items = await stockData.query("select free from items where sku = 'mug'")
  const { rowCount } = await ordersData.query('select id from orders')
  console.log(`  Mugs in stock: ${items.rows[0].free}. Orders: ${rowCount}.`)
  return response.ok
}

const stock = start('built/services/stock/main.js', { DATABASE_URL: stockUrl, PORT: stockPort })
const orders = startOrders()
await Promise.all([stock.started, orders.started])

console.log('Ben orders 11 mugs. Stock refuses, so the order and its event are rolled back.')
await order(11)
console.log(
  '\nAnna orders 4 mugs. Both services commit. The stream is down, so publishing fails, and the event waits in the database.',
)
if (!(await order(4))) throw new Error('The order has failed.')

console.log('\nOrders stops, the stream starts, and orders starts again.')
await orders.stop()
const stream = await startStream(brokerUrl)
const restarted = startOrders()
await Promise.all([restarted.started, stream.received])

await Promise.all([stock.stop(), restarted.stop()])
await stream.stop()
console.log("\nOnly Anna's order has an event, and that event has survived the outage and the restart.")
