import { sql as drizzleSql } from 'drizzle-orm'
import { drizzle as drizzleOnMysql } from 'drizzle-orm/mysql2'
import { drizzle as drizzleOnPostgres } from 'drizzle-orm/node-postgres'
import createKnex from 'knex'
import { Kysely, sql as kyselySql, MysqlDialect, PostgresDialect } from 'kysely'
import { createPool as createCallbackPool } from 'mysql2'
import { createPool } from 'mysql2/promise'
import pg from 'pg'
import { Sequelize, type Transaction } from 'sequelize'
import { DataSource } from 'typeorm'
import { mysql } from 'verdict/mysql'
import { postgres } from 'verdict/postgres'
import type { Dialect, Rows } from './servers.ts'

/** Sends a statement. The result is only meaningful for a SELECT. */
export type Query = (text: string) => Promise<Rows>

export interface OpenTransaction {
  readonly query: Query
  commit(): Promise<unknown>
}

/** What a service does with its database library. */
export interface Library {
  readonly resource: ReturnType<typeof postgres> | ReturnType<typeof mysql>
  /** Sends a statement through the pool, without any transaction of the library. */
  readonly pool: Query
  /** Runs the callback in a transaction of the library. Its argument sends statements in that transaction. */
  transaction<Result>(work: (own: Query) => Promise<Result>): Promise<Result>
  /** Begins a transaction without a callback. Drizzle has no such method. */
  begin?(): Promise<OpenTransaction>
  close(): Promise<unknown>
}

type Open = (dialect: Dialect, url: string) => Library | Promise<Library>

/** The rows in a result of `pg` or of `mysql2/promise`. */
function rowsOf(result: unknown): Rows {
  return Array.isArray(result) ? (result[0] as Rows) : (result as { rows: Rows }).rows
}

interface DriverClient {
  query(text: string): Promise<unknown>
  release(): void
}

/** Transactions as services write them for a driver: BEGIN and COMMIT on a client of the pool. */
function byHand(take: () => Promise<DriverClient>): Pick<Library, 'transaction' | 'begin'> {
  return {
    async transaction(work) {
      const client = await take()
      try {
        await client.query('begin')
        const result = await work(async (text) => rowsOf(await client.query(text)))
        await client.query('commit')
        return result
      } catch (error) {
        await client.query('rollback')
        throw error
      } finally {
        client.release()
      }
    },
    async begin() {
      const client = await take()
      await client.query('begin')
      return {
        query: async (text) => rowsOf(await client.query(text)),
        commit: () => client.query('commit').finally(() => client.release()),
      }
    },
  }
}

const driver: Open = (dialect, url) => {
  if (dialect === 'PostgreSQL') {
    const pool = new pg.Pool({ connectionString: url })
    return {
      resource: postgres(pool),
      pool: async (text) => rowsOf(await pool.query(text)),
      ...byHand(() => pool.connect()),
      close: () => pool.end(),
    }
  }
  const pool = createPool(url)
  return {
    resource: mysql(pool),
    pool: async (text) => rowsOf(await pool.query(text)),
    ...byHand(() => pool.getConnection()),
    close: () => pool.end(),
  }
}

const drizzle: Open = (dialect, url) => {
  const on =
    (db: { execute(query: ReturnType<typeof drizzleSql.raw>): PromiseLike<unknown> }): Query =>
    async (text) =>
      rowsOf(await db.execute(drizzleSql.raw(text)))
  if (dialect === 'PostgreSQL') {
    const pool = new pg.Pool({ connectionString: url })
    const db = drizzleOnPostgres(pool)
    return {
      resource: postgres(db),
      pool: on(db),
      transaction: (work) => db.transaction((tx) => work(on(tx))),
      close: () => pool.end(),
    }
  }
  const pool = createPool(url)
  const db = drizzleOnMysql(pool)
  return {
    resource: mysql(db),
    pool: on(db),
    transaction: (work) => db.transaction((tx) => work(on(tx))),
    close: () => pool.end(),
  }
}

const kysely: Open = (dialect, url) => {
  const on =
    (db: Kysely<object>): Query =>
    async (text) =>
      (await kyselySql.raw<Rows[number]>(text).execute(db)).rows
  const library = (resource: Library['resource'], db: Kysely<object>): Library => ({
    resource,
    pool: on(db),
    transaction: (work) => db.transaction().execute((trx) => work(on(trx))),
    async begin() {
      const trx = await db.startTransaction().execute()
      return { query: on(trx), commit: () => trx.commit().execute() }
    },
    close: () => db.destroy(),
  })
  if (dialect === 'PostgreSQL') {
    const pool = new pg.Pool({ connectionString: url })
    return library(postgres(pool), new Kysely({ dialect: new PostgresDialect({ pool }) }))
  }
  const pool = createCallbackPool(url)
  return library(mysql(pool), new Kysely({ dialect: new MysqlDialect({ pool }) }))
}

const knex: Open = (dialect, url) => {
  const db = createKnex({ client: dialect === 'PostgreSQL' ? 'pg' : 'mysql2', connection: url })
  const on =
    (each: typeof db): Query =>
    async (text) =>
      rowsOf(await each.raw(text))
  return {
    resource: dialect === 'PostgreSQL' ? postgres(db) : mysql(db),
    pool: on(db),
    transaction: (work) => db.transaction((trx) => work(on(trx))),
    async begin() {
      const trx = await db.transaction()
      return { query: on(trx), commit: async () => await trx.commit() }
    },
    close: () => db.destroy(),
  }
}

const sequelize: Open = (dialect, url) => {
  const db = new Sequelize(url, { logging: false })
  const on =
    (transaction: Transaction | null): Query =>
    async (text) =>
      rowsOf(await db.query(text, { transaction }))
  return {
    resource: dialect === 'PostgreSQL' ? postgres(db) : mysql(db),
    pool: on(null),
    transaction: (work) => db.transaction((t) => work(on(t))),
    async begin() {
      const t = await db.transaction()
      return { query: on(t), commit: () => t.commit() }
    },
    close: () => db.close(),
  }
}

const typeorm: Open = async (dialect, url) => {
  const source = await new DataSource({ type: dialect === 'PostgreSQL' ? 'postgres' : 'mysql', url }).initialize()
  return {
    resource: dialect === 'PostgreSQL' ? postgres(source) : mysql(source),
    pool: (text) => source.query(text),
    transaction: (work) => source.transaction((manager) => work((text) => manager.query(text))),
    async begin() {
      const runner = source.createQueryRunner()
      await runner.startTransaction()
      return {
        query: (text) => runner.manager.query(text),
        async commit() {
          await runner.commitTransaction()
          await runner.release()
        },
      }
    },
    close: () => source.destroy(),
  }
}

/** `driver` is a plain pool of `pg` or `mysql2`. */
export const libraries: Readonly<Record<string, Open>> = { driver, drizzle, kysely, knex, sequelize, typeorm }
