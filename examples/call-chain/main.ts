// Starts the three services and places single orders. Then it kills each service under load, and audits the databases.
import { randomUUID } from 'node:crypto'
import { setTimeout as pause } from 'node:timers/promises'
import { Pool } from 'pg'
import { audit, type Outcome, preparedTransactions } from './audit.ts'
import { nextPort, required, start } from './processes.ts'

const { CUSTOMERS = '6', ORDERS = '15' } = process.env

async function startProcess(name: string, others: NodeJS.ProcessEnv = {}) {
  const [connectionString, port] = [required(`${name.toUpperCase()}_DATABASE_URL`), nextPort()]
  const run = () => start(`built/${name}.js`, { DATABASE_URL: connectionString, PORT: `${port}`, ...others })
  const database = new Pool({ connectionString, allowExitOnIdle: true })
  return { name, url: `http://127.0.0.1:${port}`, database, run, process: await run() }
}

const ledger = await startProcess('ledger')
const stock = await startProcess('stock', { LEDGER_URL: ledger.url })
const orders = await startProcess('orders', { STOCK_URL: stock.url })
const services = [ledger, stock, orders]
const outcomes = new Map<string, Outcome>()

/** Orders mugs, records the outcome, and returns the response as text. */
async function order(tenant: string, quantity: number, { tokenOf = tenant, url = `${orders.url}/orders` } = {}) {
  const id = randomUUID()
  const headers = {
    'content-type': 'application/json',
    'x-tenant': tenant,
    authorization: `Bearer token-of-${tokenOf}`,
  }
  const body = JSON.stringify({ id, sku: 'mug', quantity })
  try {
    const response = await fetch(url, { method: 'POST', headers, body })
    const text = `${response.status} ${await response.text()}`
    outcomes.set(id, outcomeOf(response.status))
    return text
  } catch (error) {
    const wasSent = Object(error).cause?.code !== 'ECONNREFUSED'
    if (wasSent) outcomes.set(id, 'unknown')
    return 'no response'
  }
}

function outcomeOf(status: number): Outcome {
  if (status === 201) return 'placed'
  if (status >= 400 && status < 500) return 'refused'
  return status === 503 ? 'aborted' : 'unknown'
}

function countOrders(outcome: Outcome) {
  return [...outcomes.values()].filter((one) => one === outcome).length
}

async function countRows({ database }: typeof ledger, from: string): Promise<number> {
  return (await database.query(`select count(*)::int from ${from}`)).rows[0].count
}

async function until(what: string, condition: () => boolean | Promise<boolean>) {
  const deadline = Date.now() + 100_000
  while (!(await condition())) {
    if (Date.now() > deadline) throw new Error(`Waited in vain until ${what}.`)
    await pause(20)
  }
}

async function show(title: string, place: () => Promise<string>) {
  console.log(`${title}\n  Response: ${await place()}`)
  const rows = await Promise.all([
    countRows(orders, 'orders'),
    countRows(stock, 'reservations'),
    countRows(ledger, 'charges'),
  ])
  console.log(`  Orders: ${rows[0]}. Reservations: ${rows[1]}. Charges: ${rows[2]}.\n`)
}

const tooMany = 200_000 // mugs, which no account can pay for

await show('Acme orders 2 mugs. All three services commit.', () => order('acme', 2))
await show('Acme orders too many mugs. Ledger refuses, so orders and stock roll back.', () => order('acme', tooMany))
await show("Globex orders in Acme's name. The guard of stock refuses, so orders rolls back.", () =>
  order('acme', 2, { tokenOf: 'globex' }),
)
await show('Acme reserves too many mugs directly in stock, which then begins the transaction itself.', () =>
  order('acme', tooMany, { url: `${stock.url}/reservations` }),
)

console.log(
  `${CUSTOMERS} customers of three other tenants now order at the same time. Ledger refuses every fifth order.`,
)
let isOpen = true
const customers = Array.from({ length: Number(CUSTOMERS) }, async (_, customer) => {
  const tenant = ['globex', 'hooli', 'initech'][customer % 3] ?? ''
  for (let n = customer; isOpen; n++) {
    const response = await order(tenant, n % 5 || tooMany)
    if (!/^[24]/.test(response)) await pause(200) // a customer does not order again right after a failure
  }
})

async function untilMoreArePlaced() {
  const goal = countOrders('placed') + Number(ORDERS)
  await until('more orders are placed', () => countOrders('placed') >= goal)
}

const sessions = 'pg_stat_activity where datname = current_database()'

for (const service of services) {
  await untilMoreArePlaced()
  // Locking Acme's account stops its order in ledger. So at least one order has written in all three services at the
  // kill.
  const lock = await ledger.database.connect()
  const { rows } = await lock.query('select pg_backend_pid() as pid')
  await lock.query("begin; select from accounts where tenant = 'acme' for update")
  const stopped = order('acme', 1)
  const waiting = `${sessions} and ${rows[0].pid} = any(pg_blocking_pids(pid))`
  await until('the order has reached ledger', async () => (await countRows(ledger, waiting)) > 0)
  const open = await countRows(service, `${sessions} and backend_xid is not null and pid <> ${rows[0].pid}`)
  await service.process.kill('SIGKILL')
  await lock.query('rollback')
  lock.release()
  console.log(`  Killed ${service.name} with SIGKILL. Its transactions with uncommitted writes: ${open}.`)
  service.process = await service.run()
  console.log(`  Restarted ${service.name}. Response to an interrupted order: ${await stopped}`)
}

await untilMoreArePlaced()
isOpen = false
await Promise.all(customers)
for (const service of services) {
  const isFinished = async () => (await countRows(service, preparedTransactions)) === 0
  await until(`${service.name} has finished its prepared transactions`, isFinished)
}

const counts = (['placed', 'refused', 'aborted', 'unknown'] as const).map((one) => `${countOrders(one)} ${one}`)
console.log(`\nAudit of ${outcomes.size} orders: ${counts.join(', ')}.`)
const { books, problems } = await audit(
  { orders: orders.database, stock: stock.database, ledger: ledger.database },
  outcomes,
)
for (const { tenant, ordered, reserved, cents } of books)
  console.log(`  ${tenant}: ${ordered} mugs ordered, ${reserved} reserved, ${cents} cents charged.`)
await Promise.all(services.map((service) => service.process.kill('SIGTERM')))
if (problems.length > 0) throw new Error(`The audit has failed:\n${problems.join('\n')}`)
console.log(
  'Placed orders are in all three databases, refused and aborted orders in none, and the others in all or none.',
)
console.log('The books of every tenant balance, and no prepared transaction is left.')
