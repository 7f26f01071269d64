// Starts inventory and payments, runs checkout twice, and shows what the three databases contain after each run.
import { Pool } from 'pg'
import { connect } from 'verdict'
import type { Inventory } from './inventory.ts'
import { required, run, start } from './processes.ts'

const paymentsUrl = required('PAYMENTS_DATABASE_URL')
const checkoutUrl = required('CHECKOUT_DATABASE_URL')
const payments = new Pool({ connectionString: paymentsUrl, allowExitOnIdle: true })
const checkout = new Pool({ connectionString: checkoutUrl, allowExitOnIdle: true })
const verdict = await connect<{ inventory: Inventory }>({ owner: 'quickstart' })

async function showData() {
  const mugs = await verdict.transaction((tx) => tx.on('inventory').add({ sku: 'mug', quantity: 0 }))
  const account = await payments.query("select cents from account where id = 'anna'")
  const orders = await checkout.query('select id from orders')
  console.log(`Mugs in stock: ${mugs.value}. Anna's cents: ${account.rows[0].cents}. Orders: ${orders.rowCount}.`)
}

const services = [start('inventory.ts'), start('payments.ts', { DATABASE_URL: paymentsUrl })]
await Promise.all(services.map((service) => service.started))
await showData()

console.log('\nAnna buys a mug for 900 cents. All three services commit.')
await run('checkout.ts', { DATABASE_URL: checkoutUrl })
await showData()

console.log('\nAnna tries to buy another mug. Payments refuses, so the new order and the stock change are rolled back.')
await run('checkout.ts', { DATABASE_URL: checkoutUrl })
await showData()

await Promise.all(services.map((service) => service.stop()))
