import { PrismaPg } from '@prisma/adapter-pg'
import { defineParticipant, refuse } from 'verdict'
import { follow, postgres } from 'verdict/postgres'
import { z } from 'zod'
import { PrismaClient } from './generated/prisma/client.ts'

const connectionString = process.env['DATABASE_URL']
const database = postgres({
  connectionString,
  db: (pool) => new PrismaClient({ adapter: new PrismaPg(pool) }),
})
const prisma = follow(database)

export const payments = defineParticipant({
  name: 'payments',
  resource: database,
  operations: {
    charge: {
      input: z.object({ id: z.string(), cents: z.number().int().positive() }),
      async run({ id, cents }) {
        const rich = { id, cents: { gte: cents } }
        const [left] = await prisma.account.updateManyAndReturn({ where: rich, data: { cents: { decrement: cents } } })
        if (!left) throw refuse('insufficient-funds', `Account ${id} cannot pay ${cents} cents.`)
        return left
      },
    },
  },
})
