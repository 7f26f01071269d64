import type { Pool } from 'pg'
import type { Payout } from './ledger.ts'

/** The balance with which ledger.sql opens the account. */
export const openingCents = 10_000_000

/** Compares each payout with the ledger and the provider, and returns the differences. */
export async function audit(payouts: Pool, ledger: Pool, paid: readonly Payout[]): Promise<string[]> {
  const { rows } = await payouts.query<Payout & { state: string }>('select * from payouts')
  const entries = await ledger.query<{ payout: number; cents: number }>('select * from entries order by id')
  const problems = rows.flatMap(({ id, cents, state }) => {
    const expected = {
      paid: { entries: [-cents], payments: [cents] },
      refunded: { entries: [-cents, cents], payments: [] },
      rejected: { entries: [], payments: [] },
    }[state]
    const found = JSON.stringify({
      entries: entries.rows.filter(({ payout }) => payout === id).map((entry) => entry.cents),
      payments: paid.filter((payment) => payment.id === id).map((payment) => payment.cents),
    })
    return found === JSON.stringify(expected) ? [] : [`The payout ${id} of ${cents} cents is ${state}, with ${found}.`]
  })
  const balance = (await ledger.query('select cents from accounts')).rows[0].cents
  const paidCents = paid.reduce((sum, { cents }) => sum + cents, 0)
  if (balance + paidCents !== openingCents) problems.push(`${balance} cents are left after paying ${paidCents}.`)
  return problems
}
