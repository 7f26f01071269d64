import pg from 'pg'
import { startPostgres } from '../../../infra/servers/postgres.ts'
import { schema } from '../src/payments.ts'

/** A PostgreSQL server with the tables of payments, for the tests of one file. */
export interface TestDatabase {
  readonly url: string
  /** Returns the rows of one statement. */
  query(text: string): Promise<unknown[]>
  stop(): Promise<void>
}

export async function startDatabase(): Promise<TestDatabase> {
  const server = await startPostgres()
  const client = new pg.Client({ connectionString: server.url })
  await client.connect()
  await client.query(schema)
  return {
    url: server.url,
    query: async (text) => (await client.query(text)).rows,
    stop: async () => {
      await client.end()
      await server.stop()
    },
  }
}
