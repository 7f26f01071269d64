// Starts the two services of shop/ and a mail server, and places two orders over HTTP.
import { once } from 'node:events'
import type { AddressInfo } from 'node:net'
import { Pool } from 'pg'
import { SMTPServer } from 'smtp-server'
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

// A mail server that records the recipients, and delivers nothing.
const recipients: string[] = []
const mailed = Promise.withResolvers<void>()
const mailServer = new SMTPServer({
  authOptional: true,
  disabledCommands: ['STARTTLS'],
  onData(stream, { envelope }, reply) {
    recipients.push(...envelope.rcptTo.map(({ address }) => address))
    stream.resume().on('end', () => {
      reply()
      mailed.resolve()
    })
  },
})
const smtp = mailServer.listen(0, '127.0.0.1')
await once(smtp, 'listening')

const port = Number(process.env['FIRST_PORT'] ?? 3100)
const stockPort = port + 1
const services = [
  start('built/shop/stock/server.js', { DATABASE_URL: stockUrl, PORT: `${stockPort}` }),
  start('built/shop/orders/main.js', {
    DATABASE_URL: ordersUrl,
    PORT: `${port}`,
    STOCK_URL: `http://localhost:${stockPort}`,
    SMTP_URL: `smtp://127.0.0.1:${(smtp.address() as AddressInfo).port}`,
  }),
]
await Promise.all(services.map((service) => service.started))

async function order(email: string, quantity: number) {
  const response = await fetch(`http://localhost:${port}/orders`, {
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    body: JSON.stringify({ email, sku: 'mug', quantity }),
  })
  console.log(`  POST /orders: ${response.status} ${await response.text()}`)
  await showData()
  return response.ok
}

await showData()
console.log('\nBen orders 11 mugs. Stock responds with 409, so the order is rolled back.')
await order('ben@example.com', 11)
console.log('\nAnna orders 10 mugs. Both services commit.')
if (await order('anna@example.com', 10)) await mailed.promise

await Promise.all(services.map((service) => service.stop()))
mailServer.close()
console.log(`\nConfirmation emails were sent to: ${recipients.join(', ')}`)
