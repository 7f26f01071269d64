// Makes two withdrawals at once from accounts in two databases, whose sum must not be negative.
import { setTimeout as sleep } from 'node:timers/promises'
import { Pool } from 'pg'
import { startService, type TransactionOptions } from 'verdict'

const checking = new Pool({ connectionString: process.env['CHECKING_DATABASE_URL'] })
const savings = new Pool({ connectionString: process.env['SAVINGS_DATABASE_URL'] })
for (const pool of [checking, savings]) pool.on('error', (error) => console.error(error.message))

const savingsService = await startService({ name: 'savings', database: savings })
const verdict = await startService({ name: 'checking', database: checking })

async function total(customer: string) {
  let cents = 0
  for (const pool of [checking, savings]) {
    const { rows } = await pool.query('select cents from accounts where customer = $1', [customer])
    cents += rows[0].cents
  }
  return cents
}

async function withdraw(customer: string, account: Pool, cents: number) {
  if ((await total(customer)) < cents) return 'refused'
  await sleep(500) // gives the other withdrawal time to read the same total
  await account.query('update accounts set cents = cents - $2 where customer = $1', [customer, cents])
  return 'paid'
}

async function withdrawTwice(customer: string, options: TransactionOptions) {
  const results = await Promise.all(
    [checking, savings].map((account) => verdict.join(() => withdraw(customer, account, 100), options)),
  )
  console.log(`  Withdrawals: ${results.toSorted().join(', ')}. Total: ${await total(customer)}.`)
}

console.log('By default, both withdrawals see a total of 100, and overdraw it.')
await withdrawTwice('first', {})
console.log("\nWith isolationLevel: 'serializable' and retry, one of them runs again and finds nothing left.")
await withdrawTwice('second', { isolationLevel: 'serializable', retry: 'contention' })

// The service that begins the transactions stops first, because they need both databases.
await verdict.stop()
await savingsService.stop()
await Promise.all([checking.end(), savings.end()])
