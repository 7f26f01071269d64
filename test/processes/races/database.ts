import { createPool, type ResultSetHeader, type RowDataPacket } from 'mysql2/promise'
import pg from 'pg'

/** A pool of either driver. */
export interface Database extends AsyncDisposable {
  readonly pool: object
  readonly query: (text: string) => Promise<readonly Readonly<Record<string, unknown>>[]>
  /** Returns whether the statement has changed one row. */
  readonly change: (text: string) => Promise<boolean>
  /** Like `change`, but catches a unique violation. */
  readonly tryInsert: (text: string) => Promise<boolean>
  /** Takes a connection out of the pool. */
  readonly checkOut: () => Promise<Pick<Database, 'query'> & Disposable>
}

export function openDatabase(url: string): Database {
  return url.startsWith('mysql') ? openMysql(url) : openPostgres(url)
}

function falseIfDuplicate(error: unknown): false {
  if (['23505', 'ER_DUP_ENTRY'].includes(Object(error).code)) return false
  throw error
}

function openPostgres(connectionString: string): Database {
  const pool = new pg.Pool({ connectionString })
  pool.on('error', () => undefined) // an idle connection ends with the server
  return {
    pool,
    query: async (text) => (await pool.query(text)).rows,
    change: async (text) => (await pool.query(text)).rowCount === 1,
    async tryInsert(text) {
      const client = await pool.connect()
      try {
        await client.query('begin')
        const isNew = await client.query(text).then(() => true, falseIfDuplicate)
        await client.query(isNew ? 'commit' : 'rollback')
        return isNew
      } finally {
        client.release()
      }
    },
    async checkOut() {
      const client = await pool.connect()
      return { query: async (text) => (await client.query(text)).rows, [Symbol.dispose]: () => client.release() }
    },
    [Symbol.asyncDispose]: () => pool.end(),
  }
}

function openMysql(uri: string): Database {
  const pool = createPool({ uri })
  return {
    pool,
    query: async (text) => (await pool.query<RowDataPacket[]>(text))[0],
    change: async (text) => (await pool.query<ResultSetHeader>(text))[0].affectedRows === 1,
    tryInsert: (text) => pool.query(text).then(() => true, falseIfDuplicate),
    async checkOut() {
      const connection = await pool.getConnection()
      return {
        query: async (text) => (await connection.query<RowDataPacket[]>(text))[0],
        [Symbol.dispose]: () => connection.release(),
      }
    },
    [Symbol.asyncDispose]: () => pool.end(),
  }
}
