import { tmpdir } from 'node:os'
import { createConnection, type RowDataPacket } from 'mysql2/promise'
import pg from 'pg'
import { withPerformanceSchema } from '../../../../infra/servers/mysql.ts'
import { startMysqlDatabase } from '../../../../infra/servers/mysql-database.ts'
import { mysqlOrMariaDb } from '../../chaos/database.ts'
import { shopStore } from '../http/shop-store.ts'
import { take } from '../http/stock-statements.ts'

export const databaseNames = { postgres: 'PostgreSQL', mysql: 'MySQL', mariadb: 'MariaDB' } as const

export type DatabaseKind = keyof typeof databaseNames

/** The database of one service, on a separate server. Its items record when they were last updated. */
export interface Database {
  readonly url: string
  readonly pid: number
  /** Waits for the lock of an item that was just updated, and returns the milliseconds since that update. */
  timeLock(sku: number): Promise<number>
}

/** The items have the numbers from 1 to this one. */
export const items = 16

type Query = (statement: string) => Promise<readonly Readonly<Record<string, unknown>>[]>

/** Starts a server, which the stack stops again. */
export function startDatabase(stack: AsyncDisposableStack, kind: DatabaseKind): Promise<Database> {
  return kind === 'postgres' ? startOnPostgres(stack) : startOnMysql(stack, databaseNames[kind])
}

async function startOnPostgres(stack: AsyncDisposableStack): Promise<Database> {
  const server = stack.adopt(await shopStore.start(), (started) => started.stop())
  const client = stack.adopt(new pg.Client(server.url), (opened) => opened.end())
  await client.connect()
  await client.query(`
    alter table items add updated_at timestamptz;
    create function stamp() returns trigger language plpgsql
      as 'begin new.updated_at = clock_timestamp(); return new; end';
    create trigger stamp before update on items for each row execute function stamp();
    create function take_item(text) returns setof text language sql as '${take} returning sku'`)
  return databaseOf(server, async (statement) => (await client.query(statement)).rows, 'extract(epoch from updated_at)')
}

async function startOnMysql(stack: AsyncDisposableStack, kind: 'MySQL' | 'MariaDB'): Promise<Database> {
  const installed = mysqlOrMariaDb(kind)
  const programs = kind === 'MySQL' ? withPerformanceSchema(installed) : installed
  const server = stack.adopt(await startMysqlDatabase(programs, 'shop', tmpdir()), (started) => started.stop())
  const client = stack.adopt(await createConnection({ uri: server.url }), (opened) => opened.end())
  await client.query('create table orders (id serial, sku varchar(20) not null)')
  await client.query(`
    create table items (
      sku varchar(20) primary key, free integer not null, updated_at timestamp(6) null on update current_timestamp(6))`)
  const rows = Array.from({ length: items }, (_, index) => [index + 1, 1_000_000])
  await client.query('insert into items (sku, free) values ?', [rows])
  const query: Query = async (statement) => (await client.query<RowDataPacket[]>(statement))[0]
  return databaseOf(server, query, 'unix_timestamp(updated_at)')
}

/** @param updatedSeconds the SQL expression for the Unix time of an item's update */
function databaseOf(
  { url, pid }: { readonly url: string; readonly pid: number | undefined },
  query: Query,
  updatedSeconds: string,
): Database {
  if (pid === undefined) throw new Error(`The database server at ${url} has ended.`)
  return {
    url,
    pid,
    async timeLock(sku) {
      // In a transaction that is rolled back, the query does not wait for a flush of its own.
      await query('begin')
      const [row] = await query(`select ${updatedSeconds} as seconds from items where sku = '${sku}' for update`)
      const lockedMs = Date.now() - 1_000 * Number(row?.['seconds'])
      await query('rollback')
      return lockedMs
    },
  }
}
