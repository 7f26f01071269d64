import { z } from 'zod'
import accounts from '../accounts.json' with { type: 'json' }

/** The pool of the service, or a single connection. */
interface Database {
  query(text: string, values?: unknown[]): Promise<{ readonly rowCount: number | null }>
}

/** One account for each customer, and one payment for each order. */
export const schema = `
  create table if not exists account (id text primary key, cents bigint not null check (cents >= 0));
  create table if not exists payment (order_id text primary key, account text not null references account, cents bigint not null);
`

export const chargeSchema = z.object({
  orderId: z.string().min(1),
  account: z.string().min(1),
  cents: z.number().int().positive(),
})

/** Takes the money for an order from an account, or returns why it cannot. */
export async function charge(
  database: Database,
  { orderId, account, cents }: z.infer<typeof chargeSchema>,
): Promise<{ code: string; message: string } | undefined> {
  const take = 'update account set cents = cents - $2 where id = $1 and cents >= $2'
  const { rowCount } = await database.query(take, [account, cents])
  if (rowCount === 0) return { code: 'insufficient-funds', message: `Account ${account} cannot pay ${cents} cents.` }
  await database.query('insert into payment (order_id, account, cents) values ($1, $2, $3)', [orderId, account, cents])
  return undefined
}

/** Creates the tables and the accounts of `accounts.json`, unless they exist. */
export async function migrate(database: Database): Promise<void> {
  await database.query(`begin; select pg_advisory_xact_lock(1); ${schema}; commit`)
  // Without the `where`, this would wait for each transaction that has changed an account.
  await database.query(
    `insert into account (id, cents) select key, value::bigint from json_each_text($1)
      where not exists (select from account where id = key) on conflict do nothing`,
    [JSON.stringify(accounts)],
  )
}
