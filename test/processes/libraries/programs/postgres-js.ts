import createSql from 'postgres'
import { defineParticipant, refuse } from 'verdict'
import { follow, postgres, postgresJs } from 'verdict/postgres'
import { z } from 'zod'

interface Account {
  id: string
  cents: number
}

const connectionString = process.env['DATABASE_URL'] ?? ''
const database = postgres({ connectionString, db: postgresJs(createSql) })
const sql = follow(database)

export const payments = defineParticipant({
  name: 'payments',
  resource: database,
  operations: {
    charge: {
      input: z.object({ id: z.string(), cents: z.number().int().positive() }),
      async run({ id, cents }) {
        const [left] = await sql<Account[]>`
          update account set cents = cents - ${cents} where id = ${id} and cents >= ${cents} returning *`
        if (!left) throw refuse('insufficient-funds', `Account ${id} cannot pay ${cents} cents.`)
        return left
      },
    },
  },
})
