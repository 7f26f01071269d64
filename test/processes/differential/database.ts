import { createPool } from 'mysql2'
import pg from 'pg'
import { mariaDbPrograms, mysqlPrograms, startMysql } from '../../../infra/servers/mysql.ts'
import { startPostgres } from '../../../infra/servers/postgres.ts'
import type { Level } from './programs.ts'

export const serverNames = ['postgres', 'mysql', 'mariadb'] as const
export type ServerName = (typeof serverNames)[number]

/** A database server for the test. */
export interface Server {
  readonly name: ServerName
  /**
   * Creates a new database with the tables of the test.
   * @param level the default isolation level of later connections. On MySQL it applies to the whole server.
   */
  createDatabase(level?: Level): Promise<Database>
  /** Whether a statement on the server waits for a lock. */
  hasLockWait(): Promise<boolean>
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
  'create table log (line int)',
  'create table deposit (strand int)',
  'create table invoice (id serial, step int)',
  'create table line (invoice int, step int)',
  'create table ledger (id int primary key, cents int)',
  'insert into ledger values (0, 50), (1, 50)',
]

const postgresRoutines = [
  `create function set_step(step text) returns text language sql as $$ select set_config('app.step', step, false) $$`,
  `create function set_local_step(step text) returns text language sql as $$ select set_config('app.step', step, true) $$`,
  `create function current_step() returns text stable language sql as $$ select concat(current_setting('app.step', true)) $$`,
  'create function take_lock() returns int language plpgsql as $$ begin perform pg_advisory_lock(1); return 1; end $$',
  'create function release_lock() returns bool language sql as $$ select pg_advisory_unlock(1) $$',
  'create function lock_cell() returns int language sql as $$ select v from cell where id = 0 for update $$',
  'create function debit(account int) returns int language sql as $$ update ledger set cents = cents - 80 where id = account returning 1 $$',
  'grant all on all tables in schema public to clerk',
  'grant all on all sequences in schema public to clerk',
  'create function book(step int) returns int language sql as $$ insert into note values (step) returning step $$',
  'create procedure record(step int) language sql as $$ insert into note values (step) $$',
  'create procedure decline(step int) language plpgsql as $$ begin insert into note values (step); rollback; end $$',
]

const mysqlRoutines = [
  'create function set_step(step int) returns int no sql begin set @step = step; return step; end',
  'create function lock_cell() returns int modifies sql data begin declare found int; select v into found from cell where id = 0 for update; return found; end',
  'create function debit(account int) returns int modifies sql data begin update ledger set cents = cents - 80 where id = account; return 1; end',
  `create procedure withdraw(account int) begin
    declare balance int;
    do get_lock('ledger', 5);
    select sum(cents) into balance from ledger;
    if balance >= 80 then update ledger set cents = cents - 80 where id = account; end if;
    do release_lock('ledger');
  end`,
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
    union all select concat('ledger ', id, ' = ', cents) from ledger where cents <> 50
    union all select concat('note ', step) from note
    union all select concat('audit ', step) from audit
    union all select concat('invoice ', step) from invoice
    union all select concat('line ', line.step, ' of invoice ', coalesce(invoice.step, 0))
      from line left join invoice on invoice.id = line.invoice`,
  'begin',
  'update cell set v = 1 where v <> 1',
  'update ledger set cents = 50 where cents <> 50',
  ...['note', 'audit', 'deposit', 'invoice', 'line'].map((table) => `delete from ${table}`),
  'commit',
].join(';')

/**
 * These wait for the locks of sessions that programs take, so a lock that outlives its transaction is reported as a
 * hang.
 */
const awaitPostgresLocks = 'select pg_advisory_xact_lock(1)'
const awaitMysqlLocks = "do get_lock('ledger', 60), release_lock('ledger')"

const postgresLockWaits = ['select from pg_locks where not granted']
// The table innodb_trx is a cache, which is not refreshed while it is polled.
const mysqlLockWaits = [
  "show global status where variable_name = 'Innodb_row_lock_current_waits' and value > 0",
  "select id from information_schema.processlist where state = 'User lock'",
]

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
  if (!isPostgres && programs === undefined) throw new Error(`${name} is not installed: see infra/servers/README.md.`)
  const server = await (programs ? startMysql(programs) : startPostgres())
  const connect = isPostgres ? connectToPostgres : connectToMysql
  const root = connect(server.url)
  // Programs run as an ordinary user, because Verdict checks the statements of a user that sees the server's own views
  // in another way.
  await root.query(isPostgres ? 'create role clerk' : mysqlSetup(name))
  let databases = 0
  return {
    name,
    async createDatabase(level) {
      databases += 1
      const url = new URL(`/shop${databases}`, server.url)
      await root.query(`create database shop${databases}`)
      if (!isPostgres) await root.query(`grant all on shop${databases}.* to app@'127.0.0.1', app@localhost`)
      const admin = connect(url.href)
      for (const text of [...tables, ...(isPostgres ? postgresRoutines : mysqlRoutines)]) await admin.query(text)
      const setLevel = isPostgres
        ? `alter database shop${databases} set default_transaction_isolation = '${level}'`
        : `set global transaction isolation level ${level}`
      if (level !== undefined) await root.query(setLevel)
      if (!isPostgres) url.username = 'app'
      const reset = `${takeChanges};${isPostgres ? awaitPostgresLocks : awaitMysqlLocks}`
      return {
        url: url.href,
        execute: admin.query,
        takeChanges: async () => (await admin.query(reset)).map(({ line }) => line).sort(),
        close: admin.end,
      }
    },
    async hasLockWait() {
      const waits = await Promise.all((isPostgres ? postgresLockWaits : mysqlLockWaits).map(root.query))
      return waits.flat().length > 0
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
  // Verdict reads the definitions of routines, to find GET_LOCK.
  const privileges = name === 'mysql' ? 'xa_recover_admin, show_routine on *.*' : 'select on mysql.proc'
  return [
    `create user ${users}`,
    `grant ${privileges} to ${users}`,
    'set global log_bin_trust_function_creators = 1',
  ].join(';')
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
      if (!Array.isArray(results)) return []
      return (Array.isArray(results[0]) ? results[0] : results) as { line: string }[]
    },
    ping: (callback) => void pool.query('select 1', callback),
    end: () => pool.promise().end(),
  }
}
