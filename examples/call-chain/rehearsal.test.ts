// Runs the three services in this process, and rehearses an order that aborts late, is retried, or overlaps with
// others.
import assert from 'node:assert/strict'
import { after, test } from 'node:test'
import { Pool } from 'pg'
import { rehearse, startInProcess } from 'verdict/testing'
import { nextPort, required } from './processes.ts'

// With `participants`, the services use this Verdict even if VERDICT_NATS_URL is set.
await startInProcess({ participants: {} })

/** Each service reads its settings from the environment when it is imported. */
async function importService(name: string, others: NodeJS.ProcessEnv = {}) {
  const [connectionString, port] = [required(`${name.toUpperCase()}_DATABASE_URL`), nextPort()]
  Object.assign(process.env, { DATABASE_URL: connectionString, PORT: `${port}`, ...others })
  await import(`./built/${name}.js`)
  const database = new Pool({ connectionString })
  return { url: `http://127.0.0.1:${port}`, query: async (sql: string) => (await database.query(sql, [tenant])).rows }
}

// The test has its own tenant, so it leaves the other rows alone.
const tenant = 'rehearsal'
const ledger = await importService('ledger')
const stock = await importService('stock', { LEDGER_URL: ledger.url })
const orders = await importService('orders', { STOCK_URL: stock.url })

async function deleteTenant() {
  await orders.query('delete from orders where tenant = $1')
  for (const table of ['items', 'reservations']) await stock.query(`delete from ${table} where tenant = $1`)
  for (const table of ['accounts', 'charges']) await ledger.query(`delete from ${table} where tenant = $1`)
}
after(deleteTenant)

/** The id depends only on the number of the run, so a retry sends the same id. */
const idOf = (n: number) => `00000000-0000-4000-8000-${String(n).padStart(12, '0')}`

await test('every order has its reservation and its charge, and no mug is sold twice', async (context) => {
  const report = await rehearse({
    async reset() {
      await deleteTenant()
      await stock.query("insert into items values ($1, 'mug', 900, 2)")
      await ledger.query('insert into accounts values ($1, 9000)')
    },
    async run(n) {
      const response = await fetch(`${orders.url}/orders`, {
        method: 'POST',
        headers: { 'content-type': 'application/json', 'x-tenant': tenant, authorization: `Bearer token-of-${tenant}` },
        body: JSON.stringify({ id: idOf(n), sku: 'mug', quantity: 1 }),
      })
      assert.equal(response.status, 201, await response.text())
    },
    async check({ committed }) {
      const sold = committed.length
      assert.ok(sold <= 2, `${sold} of 2 mugs were sold.`)
      const ids = committed.map((n) => ({ id: idOf(n) }))
      assert.deepEqual(await orders.query('select id from orders where tenant = $1 order by id'), ids)
      assert.deepEqual(await stock.query('select id from reservations where tenant = $1 order by id'), ids)
      assert.deepEqual(await ledger.query('select id from charges where tenant = $1 order by id'), ids)
      assert.deepEqual(await stock.query('select free from items where tenant = $1'), [{ free: 2 - sold }])
      assert.deepEqual(await ledger.query('select cents from accounts where tenant = $1'), [
        { cents: 9000 - 900 * sold },
      ])
    },
  })
  report.assert()
  context.diagnostic(String(report))
})
