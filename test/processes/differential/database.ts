import { createPool } from 'mysql2'
import pg from 'pg'
import { mariaDbPrograms, mysqlPrograms, startMysql } from '../../../infra/servers/mysql.ts'
import { startPostgres } from '../../../infra/servers/postgres.ts'

export const serverNames = ['postgres', 'mysql', 'mariadb'] as const
export type ServerName = (typeof serverNames)[number]

/** A database server for the test. */
export interface Server {
  readonly name: ServerName
  /** Creates a new database with the tables of the test. */
  createDatabase(): Promise<Database>
  /** Sends a query to a database that takes no part, and calls back from the driver. */
  queryElsewhere(callback: () => void): void
  stop(): Promise<void>
}

export interface Database {
  readonly url: string
  /** Runs a statement on a connection that no program uses. */
  execute(text: string): Promise<unknown>
  /** Returns a sorted description of all committed changes, and resets the tables, in one round trip. */
  takeChanges(): Promise<string[]>
  close(): Promise<void>
}

const tables = [
  'create table cell (id int primary key, v int)',
  'insert into cell values (0, 1), (1, 1), (2, 1)',
  'create table note (step int)',
  'create table audit (step int)',
  'create table deposit (strand int)',
  'create table invoice (id serial, step int)',
  'create table line (invoice int, step int)',
]

const postgresRoutines = [
  'create function book(step int) returns int language sql as $$ insert into note values (step) returning step $$',
  'create procedure record(step int) language sql as $$ insert into note values (step) $$',
  'create procedure decline(step int) language plpgsql as $$ begin insert into note values (step); rollback; end $$',
]

const mysqlRoutines = [
  'create function book(step int) returns int modifies sql data begin insert into note values (step); return step; end',
  'create procedure record(step int) insert into note values (step)',
  // The handler also hides the errors that START TRANSACTION and ROLLBACK give inside an XA transaction.
  `create procedure decline(step int) begin
    declare failed bool default false;
    declare continue handler for sqlexception set failed = true;
    start transaction;
    insert into note values (step);
    insert into cell values (2, 0);
    if failed then rollback; else commit; end if;
  end`,
]

const takeChanges = [
  `select concat('cell ', id, ' = ', v) as line from cell where v <> 1
    union all select concat('note ', step) from note
    union all select concat('audit ', step) from audit
    union all select concat('invoice ', step) from invoice
    union all select concat('line ', line.step, ' of invoice ', coalesce(invoice.step, 0))
      from line left join invoice on invoice.id = line.invoice`,
  'begin',
  'update cell set v = 1 where v <> 1',
  ...['note', 'audit', 'deposit', 'invoice', 'line'].map((table) => `delete from ${table}`),
  'commit',
].join(';')

/** Whether the server can be started on this machine. */
export function isAvailable(name: ServerName): boolean {
  return name === 'postgres' || programsOf(name) !== undefined
}

function programsOf(name: ServerName): ReturnType<typeof mysqlPrograms> {
  return name === 'mysql' ? mysqlPrograms() : mariaDbPrograms()
}

export async function startServer(name: ServerName): Promise<Server> {
  const isPostgres = name === 'postgres'
  const programs = isPostgres ? undefined : programsOf(name)
  if (!isPostgres && programs === undefined) throw new Error(`${name} is not installed: see CONTRIBUTING.md.`)
  const server = await (programs ? startMysql(programs) : startPostgres())
  const connect = isPostgres ? connectToPostgres : connectToMysql
  const root = connect(server.url)
  // Programs run as an ordinary user, because Verdict checks the statements of a user that sees the server's own views in another way.
  if (!isPostgres) await root.query(mysqlSetup(name))
  let databases = 0
  return {
    name,
    async createDatabase() {
      databases += 1
      const url = new URL(`/shop${databases}`, server.url)
      await root.query(`create database shop${databases}`)
      if (!isPostgres) await root.query(`grant all on shop${databases}.* to app@'127.0.0.1', app@localhost`)
      const admin = connect(url.href)
      for (const text of [...tables, ...(isPostgres ? postgresRoutines : mysqlRoutines)]) await admin.query(text)
      if (!isPostgres) url.username = 'app'
      return {
        url: url.href,
        execute: admin.query,
        takeChanges: async () => (await admin.query(takeChanges)).map(({ line }) => line).sort(),
        close: admin.end,
      }
    },
    queryElsewhere: root.ping,
    async stop() {
      await root.end()
      await server.stop()
    },
  }
}

function mysqlSetup(name: ServerName): string {
  const users = `app@'127.0.0.1', app@localhost`
  const recovery = name === 'mysql' ? [`grant xa_recover_admin on *.* to ${users}`] : []
  return [`create user ${users}`, ...recovery, 'set global log_bin_trust_function_creators = 1'].join(';')
}

interface Connection {
  /** Returns the rows of the first statement if the text has several. */
  readonly query: (text: string) => Promise<{ readonly line: string }[]>
  readonly ping: (callback: () => void) => void
  readonly end: () => Promise<void>
}

function connectToPostgres(connectionString: string): Connection {
  const pool = new pg.Pool({ connectionString, max: 1, idleTimeoutMillis: 0, options: '-c synchronous_commit=off' })
  pool.on('error', () => undefined) // an idle connection ends with the server
  return {
    query: async (text) => [await pool.query(text)].flat()[0]?.rows ?? [],
    ping: (callback) => pool.query('select 1', callback),
    end: () => pool.end(),
  }
}

function connectToMysql(uri: string): Connection {
  const pool = createPool({ uri, connectionLimit: 1, multipleStatements: true })
  return {
    async query(text) {
      const [results] = await pool.promise().query(text)
      return Array.isArray(results) && Array.isArray(results[0]) ? (results[0] as { line: string }[]) : []
    },
    ping: (callback) => void pool.query('select 1', callback),
    end: () => pool.promise().end(),
  }
}
