import { createPool } from 'mysql2/promise'
import pg from 'pg'
import { type DatabaseKind, isInstalled, startDatabase } from '../../../infra/servers/fixture.ts'

interface Pool {
  query(text: string): Promise<unknown>
  end(): Promise<void>
}

/** Starts a server, and returns a function that opens a pool. Undefined if the server is not available. */
export async function startPools(kind: DatabaseKind, stack: AsyncDisposableStack): Promise<(() => Pool) | undefined> {
  if (!isInstalled(kind)) return undefined
  const { url } = await startDatabase(stack, { kind, isReadCommitted: true })
  const open = (): Pool => (kind === 'PostgreSQL' ? new pg.Pool({ connectionString: url }) : createPool(url))
  return () => stack.adopt(open(), (pool) => pool.end())
}

export const kinds: readonly DatabaseKind[] = ['PostgreSQL', 'MySQL', 'MariaDB']
