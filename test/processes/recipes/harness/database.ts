import { createConnection } from 'mysql2/promise'
import { DatabaseProxy } from '../../../../infra/servers/database-proxy.ts'
import { mariaDbPrograms, mysqlPrograms, startMysql } from '../../../../infra/servers/mysql.ts'
import { startPostgres } from '../../../../infra/servers/postgres.ts'
import { query } from '../../../../infra/servers/query.ts'

export type Row = Record<string, unknown>

export interface DatabaseOptions {
  /** The default is `postgres`. */
  readonly kind?: 'postgres' | 'mysql' | 'mariadb'
  /** The statements that create the tables. */
  readonly schema: string
  /** Settings of a PostgreSQL server. */
  readonly settings?: Readonly<Record<string, string>>
}

/** A database on a separate server, which services reach through a proxy. */
export interface Database {
  /** The URL for services. */
  readonly url: string
  readonly proxy: DatabaseProxy
  /** Runs SQL on a direct connection. */
  query(text: string): Promise<Row[]>
  hasPreparedBranches(): Promise<boolean>
  /** Crashes the server, and starts it again. */
  restart(): Promise<void>
}

/** Starts a database that runs until `end` is disposed. */
export async function startDatabase(options: DatabaseOptions, end: AsyncDisposableStack): Promise<Database> {
  const { kind = 'postgres', schema, settings = {} } = options
  const server = await (kind === 'postgres' ? startOnPostgres(settings, end) : startOnMysql(kind, end))
  await server.query(schema)
  const proxy = end.use(new DatabaseProxy())
  return { ...server, proxy, url: await proxy.listen(server.url) }
}

type Server = Omit<Database, 'proxy'>

async function startOnPostgres(settings: Readonly<Record<string, string>>, end: AsyncDisposableStack): Promise<Server> {
  const server = end.use(await startPostgres({ settings }))
  return {
    url: server.url,
    query: (text) => query(server, text),
    hasPreparedBranches: async () => (await query(server, 'select gid from pg_prepared_xacts')).length > 0,
    restart: () => server.restart(),
  }
}

async function startOnMysql(kind: 'mysql' | 'mariadb', end: AsyncDisposableStack): Promise<Server> {
  const programs = kind === 'mysql' ? mysqlPrograms() : mariaDbPrograms()
  if (programs === undefined) throw new Error(`${kind} is not installed: see infra/servers/README.md.`)
  const server = end.use(await startMysql(programs, []))
  await queryMysql(server.url, 'create database shop')
  const url = `${server.url}/shop`
  return {
    url,
    query: (text) => queryMysql(url, text),
    hasPreparedBranches: async () => (await queryMysql(url, 'xa recover')).length > 0,
    restart: () => server.restart(),
  }
}

async function queryMysql(uri: string, text: string): Promise<Row[]> {
  const connection = await createConnection({ uri, multipleStatements: true })
  try {
    return (await connection.query(text))[0] as Row[]
  } finally {
    await connection.end()
  }
}
