// The sellers' accounts. No operation is idempotent, because each call commits exactly once.
import { Pool } from 'pg'
import { refuse, startService } from 'verdict'

export type Payout = { id: number; seller: string; cents: number }

const pool = new Pool({ connectionString: process.env['DATABASE_URL'] })
pool.on('error', (error) => console.error(error.message)) // otherwise a database restart ends the process

async function debit({ id, seller, cents }: Payout) {
  const take = 'update accounts set cents = cents - $2 where seller = $1 and cents >= $2'
  const { rowCount } = await pool.query(take, [seller, cents])
  if (rowCount === 0) throw refuse('insufficient-funds')
  await pool.query('insert into entries (payout, cents) values ($1, $2)', [id, -cents])
}

async function credit({ id, seller, cents }: Payout) {
  await pool.query('update accounts set cents = cents + $2 where seller = $1', [seller, cents])
  await pool.query('insert into entries (payout, cents) values ($1, $2)', [id, cents])
}

const ledger = await startService({
  name: 'ledger',
  database: pool,
  callers: ['payouts'],
  operations: { debit, credit },
})
export type Ledger = typeof ledger
