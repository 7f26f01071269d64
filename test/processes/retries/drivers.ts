// Plain SQL through each driver. Statements have the parameters of PostgreSQL, in their order.
import { follow, postgres, postgresJs } from '@verdict/postgres'
import { createPool, type ResultSetHeader } from 'mysql2/promise'
import pg from 'pg'
import createSql from 'postgres'
import type { Account, Library } from './program.ts'

type Value = string | number | Date

export interface Driver extends Library {
  query<Row extends object>(text: string, ...values: Value[]): Promise<readonly Row[]>
  /** Set if queries need `tx.local`. Its calls run one after another, so parallel queries must share one. */
  readonly inBranch?: InBranch
  /** Returns how many rows the statement has changed. */
  change(text: string, ...values: Value[]): Promise<number>
  /** Returns the id of the new note. */
  addNote(words: string): Promise<number>
  /** Returns a number that no other call gets, even after a rollback. */
  nextNumber(): Promise<number>
}

/** Runs work in the branch of the current transaction, if there is one. */
export type InBranch = <T>(work: () => Promise<T>) => Promise<T>

type Query = Driver['query']

const setCents = "update account set cents = $1 where id = 'anna'"

function accountsOn(query: Query): Pick<Library, 'find' | 'setCents'> {
  return {
    find(ids) {
      const parameters = ids.map((_, at) => `$${at + 1}`).join()
      return query<Account>(`select * from account where id in (${parameters})`, ...ids)
    },
    setCents: (cents) => query(setCents, cents),
  }
}

export function firstOf<Row>(rows: readonly (Row | null)[]): Row {
  const [row] = rows
  if (row === undefined || row === null) throw new Error('The query has returned no row.')
  return row
}

function postgresOn(query: Query): Omit<Driver, 'database' | 'setCentsInTransaction' | 'end'> {
  const queryId = async (text: string, ...values: Value[]): Promise<number> =>
    firstOf(await query<{ id: number }>(text, ...values)).id
  return {
    ...accountsOn(query),
    query,
    change: async (text, ...values) => (await query(`${text} returning 1`, ...values)).length,
    addNote: (words) => queryId('insert into note (words) values ($1) returning id', words),
    nextNumber: () => queryId("select nextval('note_id_seq')::int as id"),
  }
}

interface Connection {
  query(text: string, values?: Value[]): Promise<unknown>
  release(): void
}

async function runInTransaction(connection: Connection, text: string, values: Value[]): Promise<void> {
  try {
    await connection.query('begin')
    await connection.query(text, values)
    await connection.query('commit')
  } catch (error) {
    await connection.query('rollback')
    throw error
  } finally {
    connection.release()
  }
}

export function openPg(connectionString: string): Driver {
  const database = new pg.Pool({ connectionString })
  return {
    ...postgresOn(async (text, ...values) => (await database.query(text, values)).rows),
    database,
    setCentsInTransaction: async (cents) => await runInTransaction(await database.connect(), setCents, [cents]),
    end: () => database.end(),
  }
}

export function openPostgresJs(connectionString: string, inBranch: InBranch): Driver {
  const database = postgres({ connectionString, db: postgresJs(createSql) })
  const client = createSql(connectionString)
  const sql = follow(database, client)
  const query = <Row extends object>(text: string, ...values: Value[]): Promise<readonly Row[]> =>
    inBranch(async () => [...(await sql.unsafe<Row[]>(text, values))])
  return {
    ...postgresOn(query),
    database,
    inBranch,
    setCentsInTransaction: (cents) => inBranch(() => sql.begin((inner) => inner.unsafe(setCents, [cents]))),
    end: () => client.end(),
  }
}

export function openMysql2(uri: string): Driver {
  const database = createPool({ uri })
  const translate = (text: string): string => text.replaceAll(/\$\d/g, '?')
  const send = async <Result>(text: string, ...values: Value[]): Promise<Result> =>
    (await database.query(translate(text), values))[0] as Result
  return {
    ...accountsOn(send),
    database,
    query: send,
    change: async (text, ...values) => (await send<ResultSetHeader>(text, ...values)).affectedRows,
    addNote: async (words) => (await send<ResultSetHeader>('insert into note (words) values ($1)', words)).insertId,
    nextNumber: async () => firstOf(await send<{ id: number }[]>('select uuid_short() % 1000000 as id')).id,
    setCentsInTransaction: async (cents) =>
      await runInTransaction(await database.getConnection(), translate(setCents), [cents]),
    end: () => database.end(),
  }
}
