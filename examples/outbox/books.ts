import { Pool } from 'pg'
import { startService } from 'verdict'

const pool = new Pool({ connectionString: process.env['DATABASE_URL'] })
pool.on('error', (error) => console.error(error.message)) // otherwise a database restart ends the process
await startService({
  name: 'books',
  database: pool,
  callers: [],
  operations: {
    async closeBooks(_input: undefined, { dueAt }) {
      await pool.query('insert into closings (due_at) values ($1)', [dueAt])
    },
  },
  schedules: { closeBooks: '0 3 * * *' }, // Every day at 03:00 UTC.
})
