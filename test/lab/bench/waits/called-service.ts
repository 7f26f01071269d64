/** The called service of the benchmark, as a process. */
import type { OperationContract } from '@verdict/protocol'
import pg from 'pg'
import { startService } from 'verdict'

export interface Called {
  readonly name: string
  readonly operations: { readonly write: OperationContract<number, void> }
}

const { DATABASE_URL, NATS_URL = '' } = process.env
const pool = new pg.Pool({ connectionString: DATABASE_URL })

async function write(account: number): Promise<void> {
  await pool.query('update account set cents = cents + 1 where id = $1', [account])
}

await startService({ name: 'called', servers: NATS_URL, database: pool, callers: ['bench'], operations: { write } })
console.log(JSON.stringify({ msg: 'serving' }))
