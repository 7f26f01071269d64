import { createConnection } from 'mysql2/promise'
import pg from 'pg'
import { hasMariaDb, startMariaDb, startPostgres } from '../surroundings.ts'

export type Dialect = 'PostgreSQL' | 'MariaDB'
export type Rows = readonly Readonly<Record<string, unknown>>[]

export const dialects: readonly Dialect[] = hasMariaDb ? ['PostgreSQL', 'MariaDB'] : ['PostgreSQL']

/** A database, and a connection to it that Verdict does not know. */
export interface Database {
  readonly url: string
  query(text: string): Promise<Rows>
}

export interface Server extends AsyncDisposable {
  /** Creates a database and runs the statements in it. */
  create(name: string, ...statements: string[]): Promise<Database>
}

export async function startServer(dialect: Dialect): Promise<Server> {
  const server = await (dialect === 'PostgreSQL' ? startPostgres() : startMariaDb())
  const opened = new AsyncDisposableStack()
  opened.defer(() => server.stop())
  async function open(url: string): Promise<Database> {
    if (dialect === 'MariaDB') {
      const connection = opened.adopt(await createConnection(url), (each) => each.end())
      return { url, query: async (text) => (await connection.query(text))[0] as Rows }
    }
    const pool = opened.adopt(new pg.Pool({ connectionString: url, max: 1 }), (each) => each.end())
    return { url, query: async (text) => (await pool.query<Rows[number]>(text)).rows }
  }
  const admin = await open(server.url)
  return {
    async create(name, ...statements) {
      await admin.query(`create database ${name}`)
      const database = await open(new URL(`/${name}`, server.url).href)
      for (const text of statements) await database.query(text)
      return database
    },
    [Symbol.asyncDispose]: () => opened.disposeAsync(),
  }
}
