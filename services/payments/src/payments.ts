import { defineParticipant, refuse } from 'verdict'
import { postgres } from 'verdict/postgres'
import { z } from 'zod'

/** One account for each customer, and one payment for each order. */
export const schema = `
  create table if not exists account (id text primary key, cents bigint not null check (cents >= 0));
  create table if not exists payment (order_id text primary key, account text not null references account, cents bigint not null);
`

const charge = z.object({
  orderId: z.string().min(1),
  account: z.string().min(1),
  cents: z.number().int().positive(),
})

/** The participant `payments`. It owns one PostgreSQL database, which all of its instances use. */
export function definePayments(connectionString: string) {
  return defineParticipant({
    name: 'payments',
    resource: postgres({ connectionString, strict: true }),
    operations: {
      charge: {
        input: charge,
        async run({ orderId, account, cents }, { sql }) {
          const paid = await sql.query('update account set cents = cents - $2 where id = $1 and cents >= $2', [
            account,
            cents,
          ])
          if (paid.rowCount === 0) throw refuse('insufficient-funds', `Account ${account} cannot pay ${cents} cents.`)
          await sql.query('insert into payment (order_id, account, cents) values ($1, $2, $3)', [
            orderId,
            account,
            cents,
          ])
          return { account, cents }
        },
      },
      paidCents: {
        input: z.undefined(),
        async run(_, { sql }) {
          const { rows } = await sql.query<{ cents: string | null }>('select sum(cents) as cents from payment')
          return Number(rows[0]?.cents ?? 0)
        },
      },
    },
  })
}

/** The type that clients need to call this participant, without any of its code. */
export type Payments = ReturnType<typeof definePayments>
