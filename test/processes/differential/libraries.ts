import type { EventEmitter } from 'node:events'
import { createRequire } from 'node:module'
import { promisify } from 'node:util'
import { mysql } from '@verdict/mysql'
import type { Resource } from '@verdict/participant'
import { follow, postgres, postgresJs } from '@verdict/postgres'
import type { SQL } from 'drizzle-orm'
import type { Knex } from 'knex'
import type { Kysely } from 'kysely'
import { createPool, type PoolConnection } from 'mysql2'
import pg from 'pg'
import type { Sql, TransactionSql } from 'postgres'
import type { Transaction } from 'sequelize'
import type { EntityManager, QueryRunner } from 'typeorm'
import type { ServerName } from './database.ts'
import type { TenantHooks } from './tenant-hooks.ts'

type Work = (session: Session) => Promise<void>

/** A pool, a checked-out client or a transaction of a library. */
export interface Session {
  /** Returns the library's own query object, which may be lazy. */
  query(text: string): PromiseLike<unknown>
  /** Runs work in a transaction, or in a savepoint if this session is a transaction. It rolls back and rejects if the work rejects. */
  readonly transaction: (work: Work) => Promise<unknown>
  /** Runs `select name(value)` with a placeholder for the name, so that the text does not show the call. */
  selectByName?(name: string, value: number): PromiseLike<unknown>
}

/** A transaction without a callback. Both ways to end it release its client. */
export interface ManualTransaction {
  readonly session: Session
  commit(): PromiseLike<unknown>
  rollback(): PromiseLike<unknown>
}

/** A database library with its connections, behind an interface that is the same for all. */
export interface Library {
  readonly pool: Session
  /** Extracts the rows from the result of a SELECT. */
  rowsOf(result: unknown): readonly Record<string, unknown>[]
  readonly begin?: () => Promise<ManualTransaction>
  /** Runs work on a checked-out client without a transaction. */
  readonly withClient?: (work: Work) => Promise<unknown>
  /** Gives the library to Verdict. Until then it is a plain pool. */
  join(options: JoinOptions): Resource<object>
  /** Whether the library takes part by `follow`. It then has no hooks, and needs `tx.local` in the callback of a transaction. */
  readonly follows?: true
  /** Whether Verdict is given only the pool, and so does not see the callbacks of transactions. */
  readonly hidesCallbacks?: true
  end(): Promise<unknown>
}

interface JoinOptions {
  readonly strict: boolean
  readonly capacity: number
}

interface Target {
  readonly url: string
  readonly isPostgres: boolean
  readonly hooks: TenantHooks
}

type Rows = ReturnType<Library['rowsOf']>
const plainRows = (result: unknown): Rows => result as Rows
const rowsProperty = (result: unknown): Rows => (result as { rows: Rows }).rows
const firstElement = (result: unknown): Rows => (result as [Rows])[0]

function joining(db: object, { isPostgres }: Target): Library['join'] {
  // The types of `postgres` and `mysql` list the libraries one by one.
  return (options) =>
    isPostgres ? postgres(db as pg.Pool, options) : mysql(db as ReturnType<typeof createPool>, options)
}

function postgresPool({ url, hooks }: Target): pg.Pool {
  return hooks.listenTo(new pg.Pool({ connectionString: url }))
}

function mysqlPool({ url, hooks }: Target): ReturnType<typeof createPool> {
  return hooks.listenTo(createPool(url))
}

/** Runs work in a transaction without a callback, as application code does with `try` and `catch`. */
export async function complete(transaction: ManualTransaction, work: Work): Promise<void> {
  try {
    await work(transaction.session)
  } catch (error) {
    await transaction.rollback()
    throw error
  }
  await transaction.commit()
}

type Statements = Omit<Session, 'transaction'>

/** A client on which the code itself sends BEGIN, or SAVEPOINT if `depth` transactions are open. */
function byHand(client: Statements, depth = 0): Session {
  return { ...client, transaction: async (work) => complete(await beginByHand(client, depth), work) }
}

async function beginByHand(client: Statements, depth: number): Promise<ManualTransaction> {
  const savepoint = `savepoint level${depth}`
  await client.query(depth === 0 ? 'begin' : savepoint)
  return {
    session: byHand(client, depth + 1),
    commit: () => client.query(depth === 0 ? 'commit' : `release ${savepoint}`),
    rollback: () => client.query(depth === 0 ? 'rollback' : `rollback to ${savepoint}`),
  }
}

interface Checkout {
  readonly client: Statements
  readonly release: () => unknown
}

async function withCheckout(checkout: Checkout, work: Work): Promise<void> {
  try {
    await work(byHand(checkout.client))
  } finally {
    await checkout.release()
  }
}

/** Adds the release of the client to both ends of a transaction, and to a failed start. */
async function releasing(starting: Promise<ManualTransaction>, release: () => unknown): Promise<ManualTransaction> {
  const transaction = await starting.catch(async (error: unknown) => {
    await release()
    throw error
  })
  return {
    session: transaction.session,
    commit: () => Promise.resolve(transaction.commit()).finally(release),
    rollback: () => Promise.resolve(transaction.rollback()).finally(release),
  }
}

/** The part that the drivers have in common. */
function driver(
  pool: Statements,
  checkOut: () => Promise<Checkout>,
): Pick<Library, 'pool' | 'begin' | 'withClient' | 'hidesCallbacks'> {
  const begin = async (): Promise<ManualTransaction> => {
    const { client, release } = await checkOut()
    return releasing(beginByHand(client, 0), release)
  }
  return {
    pool: { ...pool, transaction: async (work) => complete(await begin(), work) },
    begin,
    withClient: async (work) => withCheckout(await checkOut(), work),
    hidesCallbacks: true,
  }
}

function mysqlStatements(query: (text: string, values?: (string | number)[]) => PromiseLike<unknown>): Statements {
  return { query: (text) => query(text), selectByName: (name, value) => query('select ??(?)', [name, value]) }
}

async function openPg(target: Target): Promise<Library> {
  const pool = postgresPool(target)
  const checkOut = async (): Promise<Checkout> => {
    const client = await pool.connect()
    return { client: { query: (text) => client.query(text) }, release: () => client.release() }
  }
  return {
    ...driver({ query: (text) => pool.query(text) }, checkOut),
    rowsOf: rowsProperty,
    join: joining(pool, target),
    end: () => pool.end(),
  }
}

async function openMysqlPromises(target: Target): Promise<Library> {
  const pool = mysqlPool(target).promise()
  const statements = (on: Pick<typeof pool, 'query'>): Statements =>
    mysqlStatements((text, values) => on.query(text, values))
  const checkOut = async (): Promise<Checkout> => {
    const client = await pool.getConnection()
    return { client: statements(client), release: () => client.release() }
  }
  return {
    ...driver(statements(pool), checkOut),
    rowsOf: firstElement,
    join: joining(pool, target),
    end: () => pool.end(),
  }
}

async function openMysqlCallbacks(target: Target): Promise<Library> {
  const pool = mysqlPool(target)
  const statements = (on: Pick<PoolConnection, 'query'>): Statements =>
    mysqlStatements(
      (text, values = []) =>
        new Promise((resolve, reject) => {
          on.query(text, values, (error, rows) => (error ? reject(error) : resolve(rows)))
        }),
    )
  const checkOut = (): Promise<Checkout> =>
    new Promise((resolve, reject) => {
      pool.getConnection((error, client) =>
        error ? reject(error) : resolve({ client: statements(client), release: () => client.release() }),
      )
    })
  return {
    ...driver(statements(pool), checkOut),
    rowsOf: plainRows,
    join: joining(pool, target),
    end: promisify(pool.end.bind(pool)),
  }
}

interface Drizzle {
  execute(query: SQL): PromiseLike<unknown>
  transaction(work: (transaction: Drizzle) => Promise<void>): Promise<unknown>
}

async function openDrizzle(target: Target): Promise<Library> {
  const { sql } = await import('drizzle-orm')
  const db = target.isPostgres
    ? (await import('drizzle-orm/node-postgres')).drizzle(postgresPool(target))
    : (await import('drizzle-orm/mysql2')).drizzle(mysqlPool(target).promise())
  const session = (on: Drizzle): Session => ({
    query: (text) => on.execute(sql.raw(text)),
    transaction: (work) => on.transaction((inner) => work(session(inner))),
  })
  return {
    pool: session(db),
    rowsOf: target.isPostgres ? rowsProperty : firstElement,
    join: joining(db, target),
    end: () => db.$client.end(),
  }
}

async function openKysely(target: Target): Promise<Library> {
  const { Kysely, MysqlDialect, PostgresDialect, sql } = await import('kysely')
  const pool = target.isPostgres ? postgresPool(target) : mysqlPool(target)
  const dialect = pool instanceof pg.Pool ? new PostgresDialect({ pool }) : new MysqlDialect({ pool })
  const db = new Kysely<object>({ dialect })
  const statements = (on: Kysely<object>): Statements => ({ query: (text) => sql.raw(text).execute(on) })
  const session = (on: Kysely<object>): Session => ({
    ...statements(on),
    transaction: (work) => on.transaction().execute((inner) => work(byHand(statements(inner), 1))),
  })
  return {
    pool: session(db),
    rowsOf: rowsProperty,
    async begin() {
      const transaction = await db.startTransaction().execute()
      return {
        session: byHand(statements(transaction), 1),
        commit: () => transaction.commit().execute(),
        rollback: () => transaction.rollback().execute(),
      }
    },
    withClient: (work) => db.connection().execute((client) => work(session(client))),
    join: joining(pool, target),
    hidesCallbacks: true,
    end: () => db.destroy(),
  }
}

async function openKnex(target: Target): Promise<Library> {
  const { default: createKnex } = await import('knex')
  const dialect = `knex/lib/dialects/${target.isPostgres ? 'postgres' : 'mysql2'}/index.js`
  const Dialect: typeof Knex.Client = createRequire(import.meta.url)(dialect)
  class DialectWithHook extends Dialect {
    override async acquireConnection(): Promise<unknown> {
      const client: unknown = await super.acquireConnection()
      await target.hooks.setTenant(client)
      return client
    }
  }
  const db = createKnex({ client: DialectWithHook, connection: target.url })
  const session = (on: Knex): Session => ({
    query: (text) => on.raw(text),
    selectByName: (name, value) => on.raw('select ??(?)', [name, value]),
    transaction: (work) => on.transaction((inner) => work(session(inner))),
  })
  return {
    pool: session(db),
    rowsOf: target.isPostgres ? rowsProperty : firstElement,
    async begin() {
      const transaction = await db.transaction()
      return {
        session: session(transaction),
        commit: () => transaction.commit(),
        rollback: () => transaction.rollback(),
      }
    },
    async withClient(work) {
      const connection: unknown = await db.client.acquireConnection()
      const client: Statements = { query: (text) => db.raw(text).connection(connection) }
      await withCheckout({ client, release: () => db.client.releaseConnection(connection) }, work)
    },
    join: joining(db, target),
    end: () => db.destroy(),
  }
}

async function openTypeOrm(target: Target): Promise<Library> {
  const { DataSource } = await import('typeorm')
  const db = await new DataSource({ type: target.isPostgres ? 'postgres' : 'mysql', url: target.url }).initialize()
  target.hooks.listenTo(Reflect.get(db.driver, target.isPostgres ? 'master' : 'pool') as EventEmitter)
  const session = (on: Pick<EntityManager, 'query' | 'transaction'>): Session => ({
    query: (text) => on.query(text),
    transaction: (work) => on.transaction((inner) => work(session(inner))),
  })
  const start = async (runner: QueryRunner): Promise<ManualTransaction> => {
    await runner.startTransaction()
    return {
      session: session(runner.manager),
      commit: () => runner.commitTransaction(),
      rollback: () => runner.rollbackTransaction(),
    }
  }
  return {
    pool: session(db),
    rowsOf: plainRows,
    begin() {
      const runner = db.createQueryRunner()
      return releasing(start(runner), () => runner.release())
    },
    async withClient(work) {
      const runner = db.createQueryRunner()
      const client: Session = {
        query: (text) => runner.query(text),
        transaction: async (inner) => complete(await start(runner), inner),
      }
      try {
        await work(client)
      } finally {
        await runner.release()
      }
    },
    join: joining(db, target),
    end: () => db.destroy(),
  }
}

async function openSequelize(target: Target): Promise<Library> {
  const { Sequelize } = await import('sequelize')
  const db = new Sequelize(target.url, { logging: false })
  db.addHook('afterPoolAcquire', target.hooks.setTenant)
  const session = (transaction: Transaction | null): Session => ({
    query: (text) => db.query(text, { transaction }),
    transaction: (work) => db.transaction({ transaction }, (inner) => work(session(inner))),
  })
  return {
    pool: session(null),
    rowsOf: firstElement,
    async begin() {
      const transaction = await db.transaction()
      return {
        session: session(transaction),
        commit: () => transaction.commit(),
        rollback: () => transaction.rollback(),
      }
    },
    join: joining(db, target),
    end: () => db.close(),
  }
}

async function openMikroOrm(target: Target): Promise<Library> {
  const { MikroORM } = await import('@mikro-orm/postgresql')
  const orm = await MikroORM.init({ clientUrl: target.url, entities: [], discovery: { warnWhenNoEntities: false } })
  target.hooks.listenTo(await orm.em.getConnection().getNativeClient())
  const session = (manager: () => typeof orm.em): Session => ({
    query: (text) => manager().execute(text),
    transaction: (work) => manager().transactional((inner) => work(session(() => inner))),
  })
  return {
    pool: session(() => orm.em.fork()),
    rowsOf: plainRows,
    async begin() {
      const manager = orm.em.fork()
      await manager.begin()
      return { session: session(() => manager), commit: () => manager.commit(), rollback: () => manager.rollback() }
    },
    join: joining(orm, target),
    end: () => orm.close(),
  }
}

/** The types of the generated client of the tests leave out raw queries. */
interface Prisma {
  $queryRawUnsafe(text: string): PromiseLike<unknown>
  $transaction(work: (transaction: Prisma) => Promise<void>): Promise<unknown>
}

async function openPrisma({ url }: Target): Promise<Library> {
  const { PrismaPg } = await import('@prisma/adapter-pg')
  const { PrismaClient } = await import('../libraries/programs/generated/prisma/client.ts')
  const create = (pool: pg.Pool): Prisma => new PrismaClient({ adapter: new PrismaPg(pool) }) as unknown as Prisma
  const ownPool = new pg.Pool({ connectionString: url })
  let db = create(ownPool)
  const session = (on: () => Prisma): Session => ({
    query: (text) => on().$queryRawUnsafe(text),
    transaction: (work) => on().$transaction((inner) => work(session(() => inner))),
  })
  return {
    pool: session(() => db),
    rowsOf: plainRows,
    join(options) {
      const resource = postgres({ ...options, connectionString: url, db: create })
      db = follow(resource, db)
      return resource
    },
    follows: true,
    end: () => ownPool.end(),
  }
}

async function openPostgresJs({ url }: Target): Promise<Library> {
  const { default: createSql } = await import('postgres')
  let db: Sql = createSql(url)
  const session = (on: TransactionSql): Session => ({
    query: (text) => on.unsafe(text),
    transaction: (work) => on.savepoint((inner) => work(session(inner))),
  })
  return {
    pool: { query: (text) => db.unsafe(text), transaction: (work) => db.begin((inner) => work(session(inner))) },
    rowsOf: plainRows,
    async withClient(work) {
      const client = await db.reserve()
      await withCheckout({ client: { query: (text) => client.unsafe(text) }, release: () => client.release() }, work)
    },
    join(options) {
      const resource = postgres({ ...options, connectionString: url, db: postgresJs(createSql) })
      db = follow(resource, db)
      return resource
    },
    follows: true,
    end: () => db.end(),
  }
}

/** Opens a library with new connections. */
export type OpenLibrary = (target: Target) => Promise<Library>

/** The libraries that docs/guides/libraries.md lists for a server, by name. */
export function librariesOf(server: ServerName): Readonly<Record<string, OpenLibrary>> {
  const common = {
    drizzle: openDrizzle,
    kysely: openKysely,
    knex: openKnex,
    typeorm: openTypeOrm,
    sequelize: openSequelize,
  }
  return server === 'postgres'
    ? { pg: openPg, ...common, 'mikro-orm': openMikroOrm, prisma: openPrisma, 'postgres-js': openPostgresJs }
    : { mysql2: openMysqlPromises, 'mysql2-callbacks': openMysqlCallbacks, ...common }
}
