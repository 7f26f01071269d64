// The databases and services of a test. Each runs until the stack `end` is disposed.
import { createConnection } from 'mysql2/promise'
import type { Cluster } from './cluster.ts'
import { DatabaseProxy } from './database-proxy.ts'
import { type MysqlPrograms, type MysqlServer, mariaDbPrograms, mysqlPrograms, startMysql } from './mysql.ts'
import { type PostgresServer, startPostgres } from './postgres.ts'
import { Process, type ProcessOptions } from './process.ts'
import { query as queryPostgres } from './query.ts'

export type DatabaseKind = 'PostgreSQL' | MysqlPrograms['kind']
export type Row = Record<string, unknown>

export interface DatabaseOptions {
  /** The default is PostgreSQL. */
  readonly kind?: DatabaseKind | undefined
  /** The statements that create the tables, separated by semicolons. */
  readonly schema?: string
  /** Settings of a PostgreSQL server. */
  readonly settings?: Readonly<Record<string, string>>
  /** Makes READ COMMITTED the default of MySQL or MariaDB. */
  readonly isReadCommitted?: boolean
}

export interface Database {
  /** The URL for services. */
  readonly url: string
  readonly server: PostgresServer | MysqlServer
  /** Runs SQL on a new, direct connection. */
  readonly query: <R extends object = Row>(text: string) => Promise<R[]>
  /** The names of the prepared branches on its whole server. */
  readonly prepared: () => Promise<string[]>
  /** Crashes its server, and starts it again. */
  readonly restart: () => Promise<void>
}

export interface ProxiedDatabase extends Database {
  readonly proxy: DatabaseProxy
}

/** Whether this machine has the database server. */
export function isInstalled(kind: DatabaseKind): boolean {
  return kind === 'PostgreSQL' || programsOf(kind) !== undefined
}

/** Starts a server with one database, which is `postgres` on PostgreSQL, and otherwise `shop`. */
export async function startDatabase(end: AsyncDisposableStack, options: DatabaseOptions = {}): Promise<Database> {
  const name = (options.kind ?? 'PostgreSQL') === 'PostgreSQL' ? 'postgres' : 'shop'
  return (await startDatabases(end, [name], options))[name]
}

/** Starts one server with a database of each name, and runs the schema in each. */
export async function startDatabases<Name extends string>(
  end: AsyncDisposableStack,
  names: readonly Name[],
  options: DatabaseOptions = {},
): Promise<Record<Name, Database>> {
  const { kind = 'PostgreSQL', schema, settings = {}, isReadCommitted = false } = options
  const server = end.use(
    await (kind === 'PostgreSQL' ? startPostgres({ settings }) : startMysqlOf(kind, isReadCommitted)),
  )
  const { query, quote, listPrepared } = kind === 'PostgreSQL' ? dialects.postgres : dialects.mysql
  const databases = {} as Record<Name, Database>
  for (const name of names) {
    const url = new URL(`/${name}`, server.url).href
    if (url !== server.url) await query(server, `create database ${quote}${name}${quote}`)
    if (schema !== undefined) await query({ url }, schema)
    const prepared = async (): Promise<string[]> => (await query({ url }, listPrepared)).map(({ data }) => String(data))
    databases[name] = { url, server, query: (text) => query({ url }, text), prepared, restart: () => server.restart() }
  }
  return databases
}

/** Returns the same database with a `url` that leads through a new proxy. */
export async function behindProxy(end: AsyncDisposableStack, database: Database): Promise<ProxiedDatabase> {
  const proxy = end.use(new DatabaseProxy())
  return { ...database, proxy, url: await proxy.listen(database.url) }
}

/** A coordinator group, and services that each use the database with their name. */
export class Fixture<D extends Database = Database> {
  readonly cluster: Cluster
  readonly databases: ReadonlyMap<string, D>
  protected readonly end: AsyncDisposableStack
  readonly #addresses = new Map<string, Promise<string>>()

  constructor(end: AsyncDisposableStack, cluster: Cluster, databases: Readonly<Record<string, D>>) {
    this.end = end
    this.cluster = cluster
    this.databases = new Map(Object.entries(databases))
  }

  database(name: string): D {
    const database = this.databases.get(name)
    if (database === undefined) throw new Error(`The fixture has no database ${name}.`)
    return database
  }

  /**
   * Returns an instance of a service, which is not started yet. Unless its `environment` has them, it gets the
   * service's `DATABASE_URL` and `VERDICT_NATS_URL`. The instances of a service share one token.
   */
  async createInstance(name: string, options: ProcessOptions): Promise<Process> {
    const address =
      options.environment?.['VERDICT_NATS_URL'] ??
      (await this.#addresses.getOrInsertComputed(name, () => this.cluster.addressFor(name)))
    const usual = { VERDICT_NATS_URL: address, DATABASE_URL: this.databases.get(name)?.url ?? '' }
    return this.end.use(new Process({ name, ...options, environment: { ...usual, ...options.environment } }))
  }
}

interface Dialect {
  readonly query: typeof queryMysql
  readonly quote: string
  readonly listPrepared: string
}

const dialects: Record<'postgres' | 'mysql', Dialect> = {
  postgres: { query: queryPostgres, quote: '"', listPrepared: 'select gid as data from pg_prepared_xacts' },
  mysql: { query: queryMysql, quote: '`', listPrepared: 'xa recover' },
}

function programsOf(kind: MysqlPrograms['kind']): MysqlPrograms | undefined {
  return kind === 'MySQL' ? mysqlPrograms() : mariaDbPrograms()
}

function startMysqlOf(kind: MysqlPrograms['kind'], isReadCommitted: boolean): Promise<MysqlServer> {
  const programs = programsOf(kind)
  if (programs === undefined) throw new Error(`${kind} is not installed: see infra/servers/README.md.`)
  const isolation = isReadCommitted ? ['--transaction-isolation=READ-COMMITTED'] : []
  return startMysql({ ...programs, settings: [...programs.settings, ...isolation] })
}

async function queryMysql<R extends object = Row>({ url }: { readonly url: string }, text: string): Promise<R[]> {
  const connection = await createConnection({ uri: url, multipleStatements: true })
  try {
    return (await connection.query(text))[0] as R[]
  } finally {
    await connection.end()
  }
}
