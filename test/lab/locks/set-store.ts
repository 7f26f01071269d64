/** A service that stores the set in its database, as a process. */
import { postgres } from '@verdict/postgres'
import { startService } from 'verdict'

const { NAME, DATABASE_URL, NATS_URL } = process.env
if (NAME === undefined || DATABASE_URL === undefined || NATS_URL === undefined)
  throw new Error('NAME, DATABASE_URL and NATS_URL are needed')

const service = await startService({
  name: NAME,
  servers: NATS_URL,
  database: postgres({ connectionString: DATABASE_URL }),
  settings: { idleMs: 1_000 }, // so that a paused writer keeps no rows locked
  callers: ['writer'],
  operations: {
    store: async (members: readonly string[], { sql }) => {
      await sql.query('update member_set set members = $1', [members])
    },
  },
})
console.log(JSON.stringify({ msg: 'serving' }))

export type SetStore = typeof service
