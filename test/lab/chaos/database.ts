import { readdirSync, readFileSync } from 'node:fs'
import { createConnection, type RowDataPacket } from 'mysql2/promise'
import pg from 'pg'
import {
  type MysqlPrograms,
  type MysqlServer,
  mariaDbPrograms,
  mysqlPrograms,
  startMysql,
} from '../../../infra/servers/mysql.ts'
import { type PostgresServer, startPostgres } from '../../../infra/servers/postgres.ts'
import type { Disk } from './disk.ts'
import type { Host } from './hosts.ts'
import { signal } from './supervised.ts'

const restartPauseMs = 500
const patientLooks = 40 // half a minute: recovery takes a second, on a busy machine ten
const queryTimeoutMs = 1_500
const creationTimeoutMs = 30_000 // on a machine that is busy with other things

export type DatabaseKind = 'PostgreSQL' | 'MySQL' | 'MariaDB'

type Rows = readonly Readonly<Record<string, unknown>>[]

export interface DatabaseOptions {
  readonly name: string
  readonly kind: DatabaseKind
  readonly host: Host
  readonly disk: Disk | undefined
}

/**
 * An installed or fetched server.
 * @throws Error where there is none
 */
export function mysqlOrMariaDb(kind: 'MySQL' | 'MariaDB'): MysqlPrograms {
  const programs = kind === 'MySQL' ? mysqlPrograms() : mariaDbPrograms()
  if (programs === undefined) throw new Error(`There is no ${kind} server, neither installed nor to be fetched.`)
  return programs
}

/** A database server on a host; one of PostgreSQL perhaps on a small disk. */
export class Database implements AsyncDisposable {
  readonly name: string
  readonly kind: DatabaseKind
  readonly host: Host
  readonly disk: Disk | undefined
  readonly #server: PostgresServer | MysqlServer
  #stopped: readonly number[] = []

  private constructor({ name, kind, host, disk }: DatabaseOptions, server: PostgresServer | MysqlServer) {
    this.name = name
    this.kind = kind
    this.host = host
    this.disk = disk
    this.#server = server
  }

  static async start(options: DatabaseOptions): Promise<Database> {
    const { kind, host, disk } = options
    if (kind !== 'PostgreSQL') {
      const server = await startMysql(mysqlOrMariaDb(kind), host.launcher)
      await queryMysql(`mysql://root@${host.ourAddress}:${server.port}`, 'create database bank', creationTimeoutMs)
      return new Database(options, server)
    }
    const server = await startPostgres({
      ...(disk === undefined ? {} : { folder: disk.folder }),
      ...(host.launcher.length === 0 ? {} : { launcher: host.launcher, openTo: '10.0.0.0/8' }),
      // So that a small disk has room for it, and not for ever.
      settings: { max_wal_size: '64MB', min_wal_size: '32MB' },
    })
    return new Database(options, server)
  }

  /** The address for programs on a simulated host. */
  get url(): string {
    return this.#urlAt(this.host.address)
  }

  /** For us. */
  get ourUrl(): string {
    return this.#urlAt(this.host.ourAddress)
  }

  /** Crashes it, without a flush. */
  async kill(): Promise<void> {
    await this.#server.kill()
  }

  /** Starts it again, as often as it takes; harmless while it runs. */
  async start(): Promise<void> {
    for (let looks = 1; !(await this.answers()); looks += 1) {
      // A server whose recovery ran into a full disk was seen to hang forever: it neither came up nor ended.
      if (looks % patientLooks === 0) await this.#server.kill()
      try {
        if (this.#server.pid === undefined) await this.#server.restart()
      } catch {
        // It cannot start yet, as on a disk that is full.
      }
      await new Promise((resolve) => setTimeout(resolve, restartPauseMs))
    }
  }

  /** Lets all of its processes stand still. Linux only. */
  pause(): void {
    const { pid } = this.#server
    if (pid === undefined) return
    process.kill(pid, 'SIGSTOP') // first, so that it starts no others
    this.#stopped = [...childrenOf(pid), pid]
    for (const child of this.#stopped) signal(child, 'SIGSTOP')
  }

  resume(): void {
    for (const pid of this.#stopped) signal(pid, 'SIGCONT')
    this.#stopped = []
  }

  async answers(): Promise<boolean> {
    return (await this.tryQuery('select 1')) === undefined
  }

  /** Runs a statement; returns what went wrong, if anything. */
  async tryQuery(text: string): Promise<string | undefined> {
    try {
      await this.query(text)
      return undefined
    } catch (error) {
      return error instanceof Error ? error.message : String(error)
    }
  }

  async query(text: string, timeoutMs: number = queryTimeoutMs): Promise<Rows> {
    return this.kind === 'PostgreSQL'
      ? queryPostgres(this.ourUrl, text, timeoutMs)
      : queryMysql(this.ourUrl, text, timeoutMs)
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#server.stop()
  }

  #urlAt(address: string): string {
    const hostAndPort = `${address}:${this.#server.port}`
    return this.kind === 'PostgreSQL'
      ? `postgres://postgres@${hostAndPort}/postgres`
      : `mysql://root@${hostAndPort}/bank`
  }
}

async function queryPostgres(url: string, text: string, timeoutMs: number): Promise<Rows> {
  const client = new pg.Client({
    connectionString: url,
    connectionTimeoutMillis: timeoutMs,
    query_timeout: timeoutMs,
  })
  client.on('error', () => undefined)
  try {
    await client.connect()
    return (await client.query(text)).rows
  } finally {
    client.end().catch(() => undefined)
  }
}

async function queryMysql(uri: string, text: string, timeoutMs: number): Promise<Rows> {
  const client = await createConnection({ uri, connectTimeout: timeoutMs, multipleStatements: true })
  client.on('error', () => undefined)
  try {
    return (await client.query<RowDataPacket[]>({ sql: text, timeout: timeoutMs }))[0]
  } finally {
    client.destroy()
  }
}

function childrenOf(parent: number): number[] {
  return readdirSync('/proc')
    .map(Number)
    .filter((pid) => Number.isInteger(pid) && parentOf(pid) === parent)
}

function parentOf(pid: number): number | undefined {
  try {
    const [, parent] = /^\d+ \(.*\) \S (\d+)/s.exec(readFileSync(`/proc/${pid}/stat`, 'latin1')) ?? []
    return Number(parent)
  } catch {
    return undefined // it ended meanwhile
  }
}
