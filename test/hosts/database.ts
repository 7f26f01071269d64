import { appendFileSync, chmodSync, mkdirSync } from 'node:fs'
import { join } from 'node:path'
import pg from 'pg'
import { type MysqlPrograms, mariaDbPrograms, mysqlPrograms, startMysql } from '../../infra/servers/mysql.ts'
import { type PostgresOptions, postgresPrograms, startPostgres } from '../../infra/servers/postgres.ts'
import { comesTrue } from '../../infra/servers/until.ts'
import type { Host } from './host.ts'
import { subnet } from './network.ts'

/** Both services write the number of each order into `book`, so that their databases can be compared. */
const schema = [
  'create table book (id int primary key)',
  'create table items (sku int primary key, free int not null)',
  `insert into items values ${Array.from({ length: 1_000 }, (_, sku) => `(${sku}, 0)`).join()}`,
]

/** The database of a service. Its methods use a Unix socket, so no fault of the network affects them. */
export interface Database extends AsyncDisposable {
  readonly host: Host
  /** Its data folder. */
  readonly data: string
  /** The URL for a program that knows the host by this name or address. */
  urlAt(address: string): string
  /** Runs a statement, and returns the column `n` of its rows. */
  numbers(text: string): Promise<number[]>
  preparedBranches(): Promise<number>
  /** The ids of the open and prepared transactions that have changed rows. A restart and a failover keep the ids. */
  lockHolders(): Promise<number[]>
  kill(): Promise<void>
  restart(): Promise<void>
}

export type MysqlKind = MysqlPrograms['kind']

/** @throws Error if the server is neither installed nor available for download. */
export function programsOf(kind: MysqlKind): MysqlPrograms {
  const programs = kind === 'MySQL' ? mysqlPrograms() : mariaDbPrograms()
  if (programs === undefined) throw new Error(`${kind} is not installed, and could not be fetched.`)
  return programs
}

/** Starts a server with the shop's tables. Without a kind, it is PostgreSQL. */
export async function startDatabase(host: Host, folder: string, kind?: MysqlKind): Promise<Database> {
  const database = await (kind === undefined ? postgresOn(host, folder) : mysqlOn(host, folder, kind))
  for (const statement of schema) await database.numbers(statement)
  return database
}

/** Starts a standby of a PostgreSQL server, and makes the commits of that server wait for the standby. */
export async function startStandby(host: Host, folder: string, primary: Database): Promise<Database> {
  appendFileSync(join(primary.data, 'pg_hba.conf'), `host replication all ${subnet} trust\n`)
  await primary.restart()
  const standby = await postgresOn(host, folder, {
    async makeData(data) {
      const options = ['--write-recovery-conf', '--checkpoint=fast', '--no-sync', `--pgdata=${data}`]
      const source = `--dbname=${primary.urlAt(primary.host.address)}`
      await host.output([join(postgresPrograms(), 'pg_basebackup'), source, ...options])
      await host.output(['chown', '-R', `--reference=${primary.data}`, data])
    },
  })
  await primary.numbers(`alter system set synchronous_standby_names = '*'`)
  await primary.numbers('select pg_reload_conf()')
  const synchronous = `select 1 as n from pg_stat_replication where sync_state = 'sync'`
  if (await comesTrue(async () => (await primary.numbers(synchronous)).length > 0)) return standby
  await standby[Symbol.asyncDispose]()
  throw new Error('The standby did not become synchronous.')
}

async function postgresOn(host: Host, folder: string, options: PostgresOptions = {}): Promise<Database> {
  const port = 5432 // fixed, so that a standby can take over the URL of its primary
  const sockets = join(folder, `postgres-${host.name}`)
  mkdirSync(sockets)
  chmodSync(sockets, 0o777)
  const server = await startPostgres({
    ...options,
    launcher: host.enter([]),
    openTo: subnet,
    maxPreparedTransactions: 200,
    // With `mmap`, a killed server leaves nothing outside its folder.
    settings: { port: String(port), unix_socket_directories: sockets, dynamic_shared_memory_type: 'mmap' },
  })
  const pool = new pg.Pool({ host: sockets, port, user: 'postgres', database: 'postgres' })
  pool.on('error', () => {}) // scenarios kill the server
  const numbers = async (text: string): Promise<number[]> =>
    (await pool.query<{ n: unknown }>(text)).rows.map(({ n }) => Number(n))
  return {
    host,
    data: server.data,
    urlAt: (address) => `postgres://postgres@${address}:${port}/postgres`,
    numbers,
    preparedBranches: async () => (await numbers('select 1 as n from pg_prepared_xacts')).length,
    lockHolders: () =>
      numbers(`select transactionid as n from pg_locks where locktype = 'transactionid' and mode = 'ExclusiveLock'`),
    kill: () => server.kill(),
    restart: () => server.restart(),
    async [Symbol.asyncDispose]() {
      await server.stop()
      await pool.end()
    },
  }
}

async function mysqlOn(host: Host, folder: string, kind: MysqlKind): Promise<Database> {
  const { createConnection, createPool } = await import('mysql2/promise')
  const programs = programsOf(kind)
  const settings = [...programs.settings, '--transaction-isolation=READ-COMMITTED']
  const server = await startMysql({ ...programs, settings }, host.enter([]), folder)
  const login = { socketPath: server.socket, user: 'root' }
  const first = await createConnection(login)
  await first.query('create database shop')
  await first.end()
  const pool = createPool({ ...login, database: 'shop' })
  const numbers = async (text: string): Promise<number[]> => {
    const [rows] = await pool.query(text)
    return Array.isArray(rows) ? rows.map((row) => Number(Reflect.get(row, 'n'))) : []
  }
  return {
    host,
    data: server.data,
    urlAt: (address) => `mysql://root@${address}:${server.port}/shop`,
    numbers,
    preparedBranches: async () => (await numbers('xa recover')).length,
    lockHolders: () => numbers('select trx_id as n from information_schema.innodb_trx where trx_rows_modified > 0'),
    kill: () => server.kill(),
    restart: () => server.restart(),
    async [Symbol.asyncDispose]() {
      await Promise.allSettled([pool.end()])
      await server.stop()
    },
  }
}
