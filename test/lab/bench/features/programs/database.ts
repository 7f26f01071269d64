// The program's database, through `pg` or `mysql2`. It has the tables `item` and `line`, which systems.ts creates.
import type { Pool as MysqlPool, RowDataPacket } from 'mysql2/promise'
import type { Pool as PgPool } from 'pg'
import { settings } from './harness.ts'

type Row = Readonly<Record<string, unknown>>

/** Runs a statement on the pool, or on the connection of a transaction. */
export type Query = (text: string, values?: (string | number)[]) => Promise<readonly Row[]>

interface Database {
  readonly pool: PgPool | MysqlPool
  readonly query: Query
  /** The driver's own transaction, with BEGIN and COMMIT. It needs no rollback, because an error ends the program. */
  readonly transaction: (work: (query: Query) => Promise<void>) => Promise<void>
}

export const isMysql: boolean = settings.databaseUrl.startsWith('mysql:')

export const database: Database = await (isMysql ? openMysql() : openPostgres())

async function openPostgres(): Promise<Database> {
  const { Pool } = await import('pg')
  const pool = new Pool({ connectionString: settings.databaseUrl })
  return {
    pool,
    query: async (text, values) => (await pool.query<Row>(text, values)).rows,
    async transaction(work) {
      const client = await pool.connect()
      await client.query('begin')
      await work(async (text, values) => (await client.query<Row>(text, values)).rows)
      await client.query('commit')
      client.release()
    },
  }
}

async function openMysql(): Promise<Database> {
  const { createPool } = await import('mysql2/promise')
  const pool = createPool(settings.databaseUrl)
  return {
    pool,
    query: async (text, values) => (await pool.query<RowDataPacket[]>(text, values))[0],
    async transaction(work) {
      const connection = await pool.getConnection()
      await connection.beginTransaction()
      await work(async (text, values) => (await connection.query<RowDataPacket[]>(text, values))[0])
      await connection.commit()
      connection.release()
    },
  }
}

function inDialect(text: string): string {
  return isMysql ? text.replaceAll(/\$\d/g, '?') : text
}

export const statements = {
  readItem: inDialect('select n from item where id = $1'),
  setItem: inDialect('update item set n = $1 where id = $2'),
  incrementItem: inDialect('update item set n = n + 1 where id = $1'),
  insertLine: inDialect('insert into line (n) values ($1)'),
} as const

/** Runs a query that returns one row with the column `n`. */
export async function readNumber(text: string, values?: number[]): Promise<number> {
  const [row] = await database.query(text, values)
  return Number(row?.['n'])
}

export function countRows(table: string): Promise<number> {
  return readNumber(`select count(*) as n from ${table}`)
}

export function sumItems(): Promise<number> {
  return readNumber('select sum(n) as n from item')
}
