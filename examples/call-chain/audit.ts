// Checks the three databases with plain SQL, without any code of Verdict or of the services.
import type { Pool } from 'pg'

type Databases = Record<'orders' | 'stock' | 'ledger', Pool>

/** What a customer knows about an order. It is `unknown` if the response was lost, or could not state the outcome. */
export type Outcome = 'placed' | 'refused' | 'aborted' | 'unknown'

// The initial data of each tenant, as in stock.sql and ledger.sql.
const [initialMugs, initialCents, price] = [1_000_000, 90_000_000, 900]

export const preparedTransactions = 'pg_prepared_xacts where database = current_database()'

/** Returns the totals of each tenant, and a description of everything that is wrong. */
export async function audit(databases: Databases, outcomes: ReadonlyMap<string, Outcome>) {
  const select = async (name: keyof Databases, sql: string) => (await databases[name].query(sql)).rows
  const problems: string[] = []

  const stored = [
    await select('orders', 'select id from orders'),
    await select('stock', 'select id from reservations'),
    await select('ledger', 'select id from charges'),
  ].map((rows) => new Set<string>(rows.map(({ id }) => id)))
  for (const [id, outcome] of outcomes) {
    const found = stored.filter((ids) => ids.has(id)).length
    const expected = { placed: [3], refused: [0], aborted: [0], unknown: [0, 3] }[outcome]
    if (!expected.includes(found)) problems.push(`Order ${id} (${outcome}) is in ${found} of 3 databases.`)
  }

  const orders = await select('orders', 'select tenant, sum(quantity)::int as mugs from orders group by tenant')
  const items = await select('stock', `select tenant, ${initialMugs} - free as mugs from items`)
  const accounts = await select(
    'ledger',
    `select tenant, ${initialCents} - cents as cents from accounts order by tenant`,
  )
  const books = accounts.map(({ tenant, cents }) => {
    const [ordered, reserved] = [orders, items].map((rows) => rows.find((row) => row.tenant === tenant)?.mugs ?? 0)
    if (ordered !== reserved || cents !== ordered * price) problems.push(`The books of ${tenant} do not balance.`)
    return { tenant, ordered, reserved, cents }
  })

  for (const name of ['orders', 'stock', 'ledger'] as const) {
    for (const { gid } of await select(name, `select gid from ${preparedTransactions}`))
      problems.push(`The prepared transaction ${gid} is left in ${name}.`)
  }
  return { books, problems }
}
