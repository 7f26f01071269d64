import { Pool } from 'pg'
import { defineParticipant } from 'verdict'
import { postgres } from 'verdict/postgres'

const pool = new Pool({ connectionString: process.env['DATABASE_URL'] })
const books = defineParticipant({
  name: 'books',
  resource: postgres(pool, { strict: true }),
  operations: {
    async closeBooks(_input: undefined, { sql, dueAt }) {
      await sql.query('insert into closings (due_at) values ($1)', [dueAt])
    },
  },
  schedules: { closeBooks: '0 3 * * *' }, // Every day at 03:00 UTC.
})
await books.serve({ until: 'SIGTERM' })
