// Observes and copies the database of an application, through connections that Verdict does not know.

import { execFileSync } from 'node:child_process'
import { hash } from 'node:crypto'
import { join } from 'node:path'
import { type Connection, createConnection, type RowDataPacket } from 'mysql2/promise'
import pg from 'pg'
import { mysqlPrograms, startMysql } from '../../../infra/servers/mysql.ts'
import { postgresPrograms, startPostgres } from '../../../infra/servers/postgres.ts'
import { query } from '../../../infra/servers/query.ts'
import type { Row } from './comparison.ts'

export type DatabaseKind = 'postgres' | 'mysql'

export interface Observer {
  /** All rows of the application's tables. */
  rows(): Promise<Row[]>
  /** Whether another session is at work in this database. */
  isBusy(): Promise<boolean>
  /** Returns a function that sets the generators of ids back to their present values, which no rollback does. */
  saveSequences(): Promise<() => Promise<void>>
}

export interface DatabaseServer extends AsyncDisposable {
  urlOf(database: string): string
  /** Creates databases that each have the content of a dump. */
  create(databases: readonly string[], dump: string): Promise<void>
  /** Returns the SQL that creates the tables and rows of a database. */
  dump(database: string): Promise<string>
  /** The number of prepared transactions. */
  countPrepared(): Promise<number>
}

const maxDumpBytes = 2 ** 26

export function startDatabaseServer(kind: DatabaseKind): Promise<DatabaseServer> {
  return kind === 'postgres' ? startPostgresServer() : startMysqlServer()
}

export function observe(url: string): Promise<Observer> {
  return url.startsWith('postgres') ? observePostgres(url) : observeMysql(url)
}

async function startPostgresServer(): Promise<DatabaseServer> {
  const server = await startPostgres({ settings: { timezone: 'UTC' } })
  const urlOf = (database: string): string => new URL(database, server.url).href
  const run = (program: string, args: readonly string[], input = ''): string =>
    execFileSync(join(postgresPrograms(), program), args, { input, encoding: 'utf8', maxBuffer: maxDumpBytes })
  return {
    urlOf,
    async create([first = '', ...others], dump) {
      await query(server, `create database ${first}`)
      run('psql', ['--quiet', '--single-transaction', '--set=ON_ERROR_STOP=1', '--file=-', urlOf(first)], dump)
      for (const other of others) await query(server, `create database ${other} template ${first}`)
    },
    dump: async (database) => run('pg_dump', [urlOf(database)]),
    countPrepared: async () =>
      (await query(server, "select from pg_prepared_xacts where gid not like 'verdict-anchor%'")).length,
    [Symbol.asyncDispose]: () => server.stop(),
  }
}

async function observePostgres(url: string): Promise<Observer> {
  const client = new pg.Client(url)
  await client.connect()
  const column = async (text: string): Promise<string[]> =>
    (await client.query<string[]>({ text, rowMode: 'array' })).rows.flat()
  return {
    async rows() {
      // A step may create and drop tables.
      const selects = await column(
        `select format('select %L as table, to_jsonb(x) as values from %I x', tablename, tablename)
         from pg_tables where schemaname = 'public' order by tablename`,
      )
      const text = selects.join(' union all ')
      return (await client.query<Row>({ name: hash('sha1', text), text })).rows
    },
    async isBusy() {
      const sessions = await column(
        `select pid from pg_stat_activity
         where datname = current_database() and pid <> pg_backend_pid() and backend_type = 'client backend'
           and state <> 'idle'`,
      )
      return sessions.length > 0
    },
    async saveSequences() {
      const statements = await column(
        `select format('select setval(%L, %s, %L);',
           quote_ident(sequencename), coalesce(last_value, start_value), last_value is not null)
         from pg_sequences where schemaname = 'public'`,
      )
      return async () => void (await client.query(statements.join('')))
    },
  }
}

async function startMysqlServer(): Promise<DatabaseServer> {
  const programs = mysqlPrograms()
  if (programs === undefined) throw new Error('Install MySQL, or micromamba so that it can be fetched.')
  const settings = [...programs.settings, '--transaction-isolation=READ-COMMITTED']
  const server = await startMysql({ ...programs, settings })
  const connection = await connectToMysql(server.url)
  return {
    urlOf: (database) => `${server.url}/${database}`,
    async create(databases, dump) {
      for (const database of databases)
        await connection.query(`create database ${database}; use ${database}; set foreign_key_checks = 0; ${dump}`)
    },
    async dump(database) {
      await connection.query(`use ${database}`)
      const statements: string[] = []
      for (const table of await mysqlTables(connection)) {
        const [definition] = await select(connection, 'show create table ??', [table])
        const rows = await select(connection, 'select * from ??', [table])
        statements.push(definition?.['Create Table'])
        for (const row of rows)
          statements.push(connection.format('insert into ?? values (?)', [table, Object.values(row)]))
      }
      for (const view of await mysqlTables(connection, 'VIEW')) {
        const [definition] = await select(connection, 'show create view ??', [view])
        statements.push(definition?.['Create View'])
      }
      return statements.join(';\n')
    },
    countPrepared: async () =>
      (await select(connection, 'xa recover')).filter(({ data }) => !String(data).includes('anchor')).length,
    async [Symbol.asyncDispose]() {
      await connection.end()
      await server.stop()
    },
  }
}

async function observeMysql(url: string): Promise<Observer> {
  const connection = await connectToMysql(url)
  await connection.query('set information_schema_stats_expiry = 0')
  const tables = await mysqlTables(connection)
  const sequences = async (): Promise<string[]> => {
    const rows = await select(
      connection,
      `select table_name as name, auto_increment as next from information_schema.tables
       where table_schema = database() and table_name in (?)`,
      [tables],
    )
    return rows.map(({ name, next }) => connection.format('alter table ?? auto_increment = ?', [name, next ?? 1]))
  }
  return {
    async rows() {
      const [results] = await connection.query<RowDataPacket[][]>('select * from ??;'.repeat(tables.length), tables)
      return tables.flatMap((table, index) => (results[index] ?? []).map((values) => ({ table, values })))
    },
    async isBusy() {
      const sessions = await select(
        connection,
        `select id from information_schema.processlist
         where db = database() and id <> connection_id() and command <> 'Sleep'`,
      )
      return sessions.length > 0
    },
    async saveSequences() {
      const saved = new Set(await sequences())
      return async () => {
        for (const statement of saved.difference(new Set(await sequences()))) await connection.query(statement)
      }
    },
  }
}

function connectToMysql(uri: string): Promise<Connection> {
  return createConnection({ uri, multipleStatements: true, dateStrings: true, jsonStrings: true })
}

async function select(connection: Connection, text: string, values: unknown[] = []): Promise<RowDataPacket[]> {
  const [rows] = await connection.query<RowDataPacket[]>(text, values)
  return rows
}

/** MySQL has no schemas, so Verdict's tables are beside those of the application. */
async function mysqlTables(connection: Connection, type: 'BASE TABLE' | 'VIEW' = 'BASE TABLE'): Promise<string[]> {
  const rows = await select(connection, 'show full tables where table_type = ?', [type])
  return rows.map((row) => Object.values(row)[0] as string).filter((table) => !table.startsWith('verdict_'))
}
