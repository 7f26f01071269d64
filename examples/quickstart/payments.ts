import { Pool } from 'pg'
import { defineParticipant, refuse } from 'verdict'
import { postgres } from 'verdict/postgres'
import { z } from 'zod'

const pool = new Pool({ connectionString: process.env['DATABASE_URL'] })
const pay = 'update account set cents = cents - $2 where id = $1 and cents >= $2'
const payments = defineParticipant({
  name: 'payments',
  resource: postgres(pool, { strict: true }),
  operations: {
    charge: {
      input: z.object({ account: z.string(), cents: z.number().int().positive() }),
      async run({ account, cents }) {
        const { rowCount } = await pool.query(pay, [account, cents])
        if (rowCount === 0) throw refuse('insufficient-funds', `Account ${account} cannot pay ${cents} cents.`)
        return { account, cents }
      },
    },
  },
})
export type Payments = typeof payments

await payments.serve({ until: 'SIGTERM' }) // Connects to the NATS server in VERDICT_NATS_URL.
