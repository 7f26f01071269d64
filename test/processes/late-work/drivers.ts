import createKnex, { type Knex } from 'knex'
import { createConnection, createPool } from 'mysql2/promise'
import pg from 'pg'
import type { Resource } from 'verdict'
import { mysql } from 'verdict/mysql'
import { postgres } from 'verdict/postgres'
import type { DatabaseKind } from '../../../infra/servers/fixture.ts'

export interface Queryable {
  query(text: string): Promise<unknown>
}

export interface Client extends Queryable {
  release(): void
}

/** A pool of `pg` or `mysql2`. */
export interface Pool extends Queryable {
  readonly knex: Knex
  checkOut(): Promise<Client>
  /** Runs a prepared statement. */
  execute(text: string): Promise<unknown>
  /** Makes the pool join transactions. */
  toResource(): Resource<object>
}

/** A connection that belongs to no pool. */
export interface Connection extends Queryable {
  /** Prepares a statement with one parameter, and returns the function that executes it. */
  prepare(text: (parameter: string) => string): Promise<(value: number) => Promise<unknown>>
}

export interface Driver {
  openPool(end: AsyncDisposableStack, url: string): Pool
  connect(end: AsyncDisposableStack, url: string): Promise<Connection>
}

const log = { warn() {}, error() {} }

const ofPostgres: Driver = {
  openPool(end, connectionString) {
    const pool = end.adopt(new pg.Pool({ connectionString }), (one) => one.end())
    return {
      knex: createKnex({ client: 'pg', connectionPool: pool, log }),
      query: (text) => pool.query(text),
      checkOut: () => pool.connect(),
      execute: (text) => pool.query({ name: text, text }),
      toResource: () => postgres(pool),
    }
  },
  async connect(end, connectionString) {
    const client = end.adopt(new pg.Client({ connectionString }), (one) => one.end())
    await client.connect()
    return {
      query: (text) => client.query(text),
      prepare: (text) => Promise.resolve((value) => client.query({ name: text('$1'), text: text('$1') }, [value])),
    }
  },
}

const ofMysql: Driver = {
  openPool(end, url) {
    const pool = end.adopt(createPool(url), (one) => one.end())
    return {
      knex: createKnex({ client: 'mysql2', connectionPool: pool.pool as never, log }),
      query: (text) => pool.query(text),
      checkOut: () => pool.getConnection(),
      execute: (text) => pool.execute(text),
      toResource: () => mysql(pool),
    }
  },
  async connect(end, url) {
    const connection = end.adopt(await createConnection(url), (one) => one.end())
    return {
      query: (text) => connection.query(text),
      async prepare(text) {
        const statement = await connection.prepare(text('?'))
        return (value) => statement.execute([value])
      },
    }
  },
}

export function driverOf(kind: DatabaseKind): Driver {
  return kind === 'PostgreSQL' ? ofPostgres : ofMysql
}

/** Stores one effect of the work with this id. */
export function insert(on: Queryable, id: number): Promise<unknown> {
  return on.query(`insert into work (id) values (${id})`)
}
