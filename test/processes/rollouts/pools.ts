import { createPool } from 'mysql2/promise'
import pg from 'pg'
import { mariaDbPrograms, mysqlPrograms, startMysql } from '../../../infra/servers/mysql.ts'
import { startPostgres } from '../../../infra/servers/postgres.ts'

interface Pool {
  query(text: string): Promise<unknown>
  end(): Promise<void>
}

/** Starts a server, and returns a function that opens a pool. Undefined if the server is not available. */
export async function startDatabase(kind: string, stack: AsyncDisposableStack): Promise<(() => Pool) | undefined> {
  const own = (pool: Pool): Pool => stack.adopt(pool, () => pool.end())
  if (kind === 'PostgreSQL') {
    const { url } = stack.adopt(await startPostgres(), (server) => server.stop())
    return () => own(new pg.Pool({ connectionString: url }))
  }
  const programs = kind === 'MySQL' ? mysqlPrograms() : mariaDbPrograms()
  if (programs === undefined) return undefined
  const { url } = stack.adopt(await startMysql(programs), (server) => server.stop())
  const admin = own(createPool(url))
  await admin.query('create database shop')
  await admin.query('set global transaction isolation level read committed')
  return () => own(createPool(new URL('/shop', url).href))
}

export const kinds = ['PostgreSQL', 'MySQL', 'MariaDB']
