import { createConnection, type RowDataPacket } from 'mysql2/promise'
import { mariaDbPrograms, startMysql } from '../../../../infra/servers/mysql.ts'
import { startPostgres } from '../../../../infra/servers/postgres.ts'
import { query } from '../../../../infra/servers/query.ts'

export interface DatabaseServer extends AsyncDisposable {
  readonly url: string
  readonly pid: number | undefined
}

/** Item 0 is the one on sale, and the ordinary items follow it. */
export const itemCount = 10_000

export function startDatabaseServer(isMysql: boolean, maxConnections: number): Promise<DatabaseServer> {
  if (!isMysql) return startPostgres({ maxConnections })
  const programs = mariaDbPrograms()
  if (programs === undefined) throw new Error('MariaDB is not available. Install it, or leave out --mysql.')
  const settings = [`--max-connections=${maxConnections}`, '--transaction-isolation=READ-COMMITTED']
  return startMysql({ ...programs, settings: [...programs.settings, ...settings] })
}

export async function rowsOf(url: string, text: string): Promise<readonly Record<string, unknown>[]> {
  if (!url.startsWith('mysql')) return query({ url }, text)
  const connection = await createConnection(url)
  const [rows] = await connection.query<RowDataPacket[]>(text).finally(() => connection.destroy())
  return rows
}

/** Creates a database with the shop's tables, and returns its URL. */
export async function createDatabase(server: DatabaseServer, name: string): Promise<string> {
  await rowsOf(server.url, `create database ${name}`)
  const url = new URL(`/${name}`, server.url).href
  const items = Array.from({ length: 1 + itemCount }, (_, sku) => `(${sku}, 0)`)
  await rowsOf(url, 'create table orders (id serial primary key, sku integer, service text)')
  await rowsOf(url, 'create table items (sku integer primary key, free integer)')
  await rowsOf(url, `insert into items values ${items.join(',')}`)
  return url
}

export async function hasPrepared(url: string): Promise<boolean> {
  return (await rowsOf(url, url.startsWith('mysql') ? 'xa recover' : 'select gid from pg_prepared_xacts')).length > 0
}
