/** One service of the benchmark of `isolationLevel` as a process. It runs the statements that it is sent. */
import type { OperationContract } from '@verdict/protocol'
import pg from 'pg'
import { startService } from 'verdict'

export type Row = Readonly<Record<string, number>>
export type Statement = readonly [text: string, ...values: unknown[]]

/** `run` returns the rows of the last statement. */
export interface SqlService {
  readonly name: string
  readonly operations: { run: OperationContract<readonly Statement[], readonly Row[]> }
}

const { NAME = '', DATABASE_URL, NATS_URL = '', LEVEL } = process.env
const pool = new pg.Pool({ connectionString: DATABASE_URL })

async function run(statements: readonly Statement[]): Promise<readonly Row[]> {
  let rows: readonly Row[] = []
  // Verdict refuses this level in the pools of several services.
  if (LEVEL === 'serializable') await pool.query('set transaction isolation level serializable')
  for (const [text, ...values] of statements) ({ rows } = await pool.query<Row>(text, values))
  return rows
}

await startService({ name: NAME, servers: NATS_URL, database: pool, callers: ['bench'], operations: { run } })
console.log(JSON.stringify({ msg: 'serving' }))
