import type { EventEmitter } from 'node:events'
import { createRequire } from 'node:module'
import { promisify } from 'node:util'
import type { IsolationLevel, TransactionOptions as MikroOrmOptions } from '@mikro-orm/postgresql'
import { mysql } from '@verdict/mysql'
import type { Resource } from '@verdict/participant'
import { follow, postgres, postgresJs } from '@verdict/postgres'
import type { SQL } from 'drizzle-orm'
import type { Knex } from 'knex'
import type { Kysely } from 'kysely'
import { createPool, type PoolConnection } from 'mysql2'
import type { Pool as PromisePool } from 'mysql2/promise'
import pg from 'pg'
import type { Sql, TransactionSql } from 'postgres'
import type { Transaction, TransactionOptions } from 'sequelize'
import type { EntityManager, QueryRunner } from 'typeorm'
import type { ServerName } from './database.ts'
import { PoolLayers } from './layers.ts'
import type { Characteristics, Level } from './programs.ts'
import type { TenantHooks } from './tenant-hooks.ts'

type Work = (session: Session) => Promise<void>

/** A pool, a checked-out client or a transaction of a library. */
export interface Session {
  /**
   * Returns the library's own query object, which may be lazy.
   * @param value the parameter `$1`, on PostgreSQL
   */
  query(text: string, value?: string): PromiseLike<unknown>
  /**
   * Runs work in a transaction, or in a savepoint if this session is a transaction. It rolls back and rejects if the
   * work rejects.
   */
  readonly transaction: (work: Work, asked?: Characteristics) => Promise<unknown>
  /** Reads the rows of a SELECT with the library's cursor, on PostgreSQL. */
  readonly cursor?: (text: string) => AsyncIterable<Rows>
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
  readonly begin?: (asked?: Characteristics) => Promise<ManualTransaction>
  /** Runs work on a checked-out client without a transaction. */
  readonly withClient?: (work: Work) => Promise<unknown>
  /** The same, but the client is then destroyed, so that no other code gets its session. */
  readonly withDisposableClient?: (work: Work) => Promise<unknown>
  /** Whether the library has no option for a read-only transaction, and so ignores `readOnly`. */
  readonly lacksReadOnly?: true
  /** Whether the sessions of its transactions have `cursor`. */
  readonly hasCursors?: boolean
  /** Gives the library to Verdict. Until then it is a plain pool. */
  join(options: JoinOptions): Resource<object>
  /**
   * Whether the library takes part by `follow`. It then has no hooks, and needs `tx.local` in the callback of a
   * transaction.
   */
  readonly follows?: true
  /** Whether Verdict is given only the pool, and so does not see the callbacks of transactions. */
  readonly hidesCallbacks?: true
  end(): Promise<unknown>
}

interface JoinOptions {
  readonly capacity: number
  readonly statementSavepoints?: true
}

interface Target {
  readonly url: string
  readonly isPostgres: boolean
  readonly hooks: TenantHooks
  readonly layers?: PoolLayers
}

const noLayers = new PoolLayers([], false)

type Rows = ReturnType<Library['rowsOf']>
const plainRows = (result: unknown): Rows => result as Rows
const rowsProperty = (result: unknown): Rows => (result as { rows: Rows }).rows
const firstElement = (result: unknown): Rows => (result as [Rows])[0]

/** Fewer than the rows that a cursor reads. */
const batchSize = 2

const valuesOf = (value: string | undefined): string[] => (value === undefined ? [] : [value])
const withQuestionMark = (text: string): string => text.replace('$1', '?')

function upperCase<Text extends string>(text: Text): Uppercase<Text> {
  return text.toUpperCase() as Uppercase<Text>
}

function accessModeOf({ readOnly }: Characteristics): { readonly accessMode?: 'read only' } {
  return readOnly ? { accessMode: 'read only' } : {}
}

/** The characteristics as they follow BEGIN or SET TRANSACTION. */
export function characteristicsSql({ level, readOnly }: Characteristics): string {
  return [level && `isolation level ${level}`, readOnly && 'read only'].filter(Boolean).join(', ')
}

interface PgCursor extends pg.Submittable {
  read(count: number): Promise<Record<string, unknown>[]>
  close(): Promise<void>
}

/** Loads the copy of pg-cursor that MikroORM depends on. */
function loadPgCursor(): new (text: string) => PgCursor {
  return createRequire(createRequire(import.meta.url).resolve('@mikro-orm/postgresql'))('pg-cursor')
}

async function* oneByOne(rows: AsyncIterable<unknown>): AsyncGenerator<Rows> {
  for await (const row of rows) yield plainRows([row])
}

function joining(db: object, { isPostgres }: Target): Library['join'] {
  // The types of `postgres` and `mysql` list the libraries one by one.
  return (options) =>
    isPostgres
      ? postgres(db as pg.Pool, options)
      : mysql(db as ReturnType<typeof createPool>, { ...options, allowRepeatableRead: true })
}

function postgresPool({ url, hooks, layers = noLayers }: Target): pg.Pool {
  return hooks.listenTo(layers.addTo(new pg.Pool({ connectionString: url })))
}

function mysqlPool({ url, hooks, layers = noLayers }: Target): ReturnType<typeof createPool> {
  return hooks.listenTo(layers.addTo(createPool(url)))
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

interface Statements extends Omit<Session, 'transaction'> {
  /** Whether BEGIN accepts no isolation level, as on MySQL. */
  readonly setsLevelFirst?: boolean
}

/** A client on which the code itself sends BEGIN, or SAVEPOINT if `depth` transactions are open. */
function byHand(client: Statements, depth = 0): Session {
  return { ...client, transaction: async (work, asked) => complete(await beginByHand(client, depth, asked), work) }
}

async function beginByHand(client: Statements, depth: number, asked: Characteristics = {}): Promise<ManualTransaction> {
  const savepoint = `savepoint level${depth}`
  if (depth > 0) await client.query(savepoint)
  else if (client.setsLevelFirst) {
    if (asked.level) await client.query(`set transaction isolation level ${asked.level}`)
    await client.query(asked.readOnly ? 'start transaction read only' : 'begin')
  } else await client.query(`begin ${characteristicsSql(asked)}`.trim())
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

interface DriverCheckout extends Checkout {
  readonly destroy: () => unknown
}

function disposing(checkOut: () => Promise<DriverCheckout>): NonNullable<Library['withDisposableClient']> {
  return async (work) => {
    const { client, destroy } = await checkOut()
    await withCheckout({ client, release: destroy }, work)
  }
}

/** The part that the drivers have in common. */
function driver(
  pool: Statements,
  checkOut: () => Promise<DriverCheckout>,
): Pick<Library, 'pool' | 'begin' | 'withClient' | 'withDisposableClient' | 'hidesCallbacks'> {
  const begin = async (asked?: Characteristics): Promise<ManualTransaction> => {
    const { client, release } = await checkOut()
    return releasing(beginByHand(client, 0, asked), release)
  }
  return {
    pool: { ...pool, transaction: async (work, asked) => complete(await begin(asked), work) },
    begin,
    withClient: async (work) => withCheckout(await checkOut(), work),
    withDisposableClient: disposing(checkOut),
    hidesCallbacks: true,
  }
}

function mysqlStatements(query: (text: string, values?: (string | number)[]) => PromiseLike<unknown>): Statements {
  return {
    query: (text) => query(text),
    selectByName: (name, value) => query('select ??(?)', [name, value]),
    setsLevelFirst: true,
  }
}

async function checkOutOfPg(pool: pg.Pool): Promise<DriverCheckout> {
  const client = await pool.connect()
  async function* cursor(text: string): AsyncGenerator<Rows> {
    const open = client.query(new (loadPgCursor())(text))
    for (let rows = await open.read(batchSize); rows.length > 0; rows = await open.read(batchSize)) yield rows
    await open.close()
  }
  return {
    client: {
      query: (text, value) => (value === undefined ? client.query(text) : client.query(text, [value])),
      cursor,
    },
    release: () => client.release(),
    destroy: () => client.release(true),
  }
}

async function checkOutOfMysql(pool: PromisePool): Promise<DriverCheckout> {
  const client = await pool.getConnection()
  return {
    client: mysqlStatements((text, values) => client.query(text, values)),
    release: () => client.release(),
    destroy: () => client.destroy(),
  }
}

/** For libraries that cannot destroy a client, but let the code use the driver's pool. */
function disposingFrom(pool: pg.Pool | PromisePool): NonNullable<Library['withDisposableClient']> {
  return disposing(() => (pool instanceof pg.Pool ? checkOutOfPg(pool) : checkOutOfMysql(pool)))
}

async function openPg(target: Target): Promise<Library> {
  const pool = postgresPool(target)
  const entry = target.layers?.entryTo(pool) ?? pool
  return {
    ...driver({ query: (text) => entry.query(text) }, () => checkOutOfPg(entry)),
    hasCursors: true,
    rowsOf: rowsProperty,
    join: joining(pool, target),
    end: () => pool.end(),
  }
}

async function openMysqlPromises(target: Target): Promise<Library> {
  const pool = mysqlPool(target).promise()
  const entry = target.layers?.entryTo(pool) ?? pool
  const statements = mysqlStatements((text, values) => entry.query(text, values))
  return {
    ...driver(statements, () => checkOutOfMysql(entry)),
    rowsOf: firstElement,
    join: joining(pool, target),
    end: () => pool.end(),
  }
}

async function openMysqlCallbacks(target: Target): Promise<Library> {
  const pool = mysqlPool(target)
  const entry = target.layers?.entryTo(pool) ?? pool
  const statements = (on: Pick<PoolConnection, 'query'>): Statements =>
    mysqlStatements(
      (text, values = []) =>
        new Promise((resolve, reject) => {
          on.query(text, values, (error, rows) => (error ? reject(error) : resolve(rows)))
        }),
    )
  const checkOut = (): Promise<DriverCheckout> =>
    new Promise((resolve, reject) => {
      entry.getConnection((error, client) =>
        error
          ? reject(error)
          : resolve({ client: statements(client), release: () => client.release(), destroy: () => client.destroy() }),
      )
    })
  const promisified = mysqlStatements(async (text, values) => entry.query(text, values))
  return {
    ...driver(target.layers?.has('promisified') ? promisified : statements(entry), checkOut),
    rowsOf: plainRows,
    join: joining(pool, target),
    end: promisify(pool.end.bind(pool)),
  }
}

interface Drizzle {
  execute(query: SQL): PromiseLike<unknown>
  transaction(work: (transaction: Drizzle) => Promise<void>, config?: object): Promise<unknown>
}

async function openDrizzle(target: Target): Promise<Library> {
  const { sql } = await import('drizzle-orm')
  const db = target.isPostgres
    ? (await import('drizzle-orm/node-postgres')).drizzle(postgresPool(target))
    : (await import('drizzle-orm/mysql2')).drizzle(mysqlPool(target).promise())
  const session = (on: Drizzle): Session => ({
    query: (text, value) =>
      on.execute(
        sql.join(
          text.split('$1').map((part) => sql.raw(part)),
          sql`${value}`,
        ),
      ),
    transaction(work, asked = {}) {
      const config = { ...(asked.level && { isolationLevel: asked.level }), ...accessModeOf(asked) }
      return on.transaction((inner) => work(session(inner)), asked.level || asked.readOnly ? config : undefined)
    },
  })
  return {
    pool: session(db),
    withDisposableClient: disposingFrom(db.$client),
    rowsOf: target.isPostgres ? rowsProperty : firstElement,
    join: joining(db, target),
    end: () => db.$client.end(),
  }
}

interface KyselyBuilder<Self> {
  setIsolationLevel(level: Level): Self
  setAccessMode(mode: 'read only'): Self
}

async function openKysely(target: Target): Promise<Library> {
  const { Kysely, MysqlDialect, PostgresDialect, sql } = await import('kysely')
  const pool = target.isPostgres ? postgresPool(target) : mysqlPool(target)
  const dialect =
    pool instanceof pg.Pool
      ? new PostgresDialect({ pool, cursor: loadPgCursor() as never })
      : new MysqlDialect({ pool })
  const db = new Kysely<object>({ dialect })
  const statements = (on: Kysely<object>): Statements => ({
    query: (text, value) =>
      sql
        .join(
          text.split('$1').map((part) => sql.raw(part)),
          sql`${value}`,
        )
        .execute(on),
    cursor: (text) =>
      oneByOne(
        on
          .selectFrom(sql.raw(`(${text})`).as('found'))
          .selectAll()
          .stream(batchSize),
      ),
  })
  const configure = <Builder extends KyselyBuilder<Builder>>(
    builder: Builder,
    asked: Characteristics = {},
  ): Builder => {
    const isolated = asked.level ? builder.setIsolationLevel(asked.level) : builder
    return asked.readOnly ? isolated.setAccessMode('read only') : isolated
  }
  const session = (on: Kysely<object>): Session => ({
    ...statements(on),
    transaction: (work, asked) =>
      configure(on.transaction(), asked).execute((inner) => work(byHand(statements(inner), 1))),
  })
  return {
    pool: session(db),
    rowsOf: rowsProperty,
    hasCursors: target.isPostgres,
    withDisposableClient: disposingFrom(pool instanceof pg.Pool ? pool : pool.promise()),
    async begin(asked) {
      const transaction = await configure(db.startTransaction(), asked).execute()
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
  // Knex logs each connection that a program has destroyed.
  const db = createKnex({ client: DialectWithHook, connection: target.url, log: { warn() {} } })
  const configOf = ({ level, readOnly = false }: Characteristics = {}): Knex.TransactionConfig => ({
    ...(level && { isolationLevel: level }),
    readOnly: readOnly && (target.isPostgres || !level), // Knex joins the two without the comma that MySQL requires
  })
  const session = (on: Knex): Session => ({
    query: (text, value) => (value === undefined ? on.raw(text) : on.raw(withQuestionMark(text), [value])),
    selectByName: (name, value) => on.raw('select ??(?)', [name, value]),
    transaction: (work, asked) => on.transaction((inner) => work(session(inner)), configOf(asked)),
  })
  const checkOut = async (): Promise<DriverCheckout> => {
    const connection: unknown = await db.client.acquireConnection()
    const release = (): unknown => db.client.releaseConnection(connection)
    return {
      client: { query: (text) => db.raw(text).connection(connection), setsLevelFirst: !target.isPostgres },
      release,
      destroy: () => Promise.resolve(db.client.destroyRawConnection(connection)).then(release),
    }
  }
  return {
    pool: session(db),
    rowsOf: target.isPostgres ? rowsProperty : firstElement,
    async begin(asked) {
      const transaction = await db.transaction(configOf(asked))
      return {
        session: session(transaction),
        commit: () => transaction.commit(),
        rollback: () => transaction.rollback(),
      }
    },
    withClient: async (work) => withCheckout(await checkOut(), work),
    withDisposableClient: disposing(checkOut),
    join: joining(db, target),
    end: () => db.destroy(),
  }
}

async function openTypeOrm(target: Target): Promise<Library> {
  const { DataSource } = await import('typeorm')
  const db = await new DataSource({ type: target.isPostgres ? 'postgres' : 'mysql', url: target.url }).initialize()
  target.hooks.listenTo(Reflect.get(db.driver, target.isPostgres ? 'master' : 'pool') as EventEmitter)
  const session = (on: Pick<EntityManager, 'query' | 'transaction'>): Session => ({
    query: (text, value) => on.query(text, value === undefined ? undefined : [value]),
    transaction(work, { level } = {}) {
      const run = (inner: EntityManager): Promise<void> => work(session(inner))
      return level ? on.transaction(upperCase(level), run) : on.transaction(run)
    },
  })
  const start = async (runner: QueryRunner, { level }: Characteristics = {}): Promise<ManualTransaction> => {
    await runner.startTransaction(level && upperCase(level))
    return {
      session: session(runner.manager),
      commit: () => runner.commitTransaction(),
      rollback: () => runner.rollbackTransaction(),
    }
  }
  return {
    pool: session(db),
    rowsOf: plainRows,
    lacksReadOnly: true,
    begin(asked) {
      const runner = db.createQueryRunner()
      return releasing(start(runner, asked), () => runner.release())
    },
    async withClient(work) {
      const runner = db.createQueryRunner()
      const client: Session = {
        query: (text) => runner.query(text),
        transaction: async (inner, asked) => complete(await start(runner, asked), inner),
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

/** A client of `pg` or of `mysql2`. */
interface CallbackClient {
  readonly query: (text: string, callback: (error: unknown, result: unknown) => void) => void
}

async function openSequelize(target: Target): Promise<Library> {
  const { Sequelize } = await import('sequelize')
  const db = new Sequelize(target.url, { logging: false })
  db.addHook('afterPoolAcquire', target.hooks.setTenant)
  const optionsOf = ({ level }: Characteristics = {}): TransactionOptions =>
    level ? { isolationLevel: upperCase(level) as Transaction.ISOLATION_LEVELS } : {}
  const checkOut = async (): Promise<DriverCheckout> => {
    const { connectionManager } = db
    const connection = await connectionManager.getConnection({ type: 'write' })
    const query = promisify((connection as CallbackClient).query.bind(connection))
    return {
      client: { query: (text) => query(text), setsLevelFirst: !target.isPostgres },
      release: () => connectionManager.releaseConnection(connection),
      destroy: () => connectionManager.destroyConnection(connection),
    }
  }
  const session = (transaction: Transaction | null): Session => ({
    query: (text, value) => db.query(text, { transaction, ...(value !== undefined && { bind: [value] }) }),
    transaction: (work, asked) => db.transaction({ transaction, ...optionsOf(asked) }, (inner) => work(session(inner))),
  })
  return {
    pool: session(null),
    rowsOf: firstElement,
    lacksReadOnly: true,
    withDisposableClient: disposing(checkOut),
    async begin(asked) {
      const transaction = await db.transaction(optionsOf(asked))
      return {
        session: session(transaction),
        commit: () => transaction.commit(),
        // After a deadlock on MySQL, Sequelize has rolled back by itself, and a second call would throw.
        rollback: async () => Reflect.get(transaction, 'finished') ?? transaction.rollback(),
      }
    },
    join: joining(db, target),
    end: () => db.close(),
  }
}

async function openMikroOrm(target: Target): Promise<Library> {
  const { MikroORM } = await import('@mikro-orm/postgresql')
  const orm = await MikroORM.init({ clientUrl: target.url, entities: [], discovery: { warnWhenNoEntities: false } })
  const pool = target.hooks.listenTo(await orm.em.getConnection().getNativeClient())
  const optionsOf = ({ level, readOnly = false }: Characteristics = {}): MikroOrmOptions => ({
    ...(level && { isolationLevel: level as IsolationLevel }),
    readOnly,
  })
  const session = (manager: () => typeof orm.em): Session => ({
    query: (text, value) => manager().execute(withQuestionMark(text), valuesOf(value)),
    transaction: (work, asked) => manager().transactional((inner) => work(session(() => inner)), optionsOf(asked)),
  })
  return {
    pool: session(() => orm.em.fork()),
    rowsOf: plainRows,
    withDisposableClient: disposingFrom(pool),
    async begin(asked) {
      const manager = orm.em.fork()
      await manager.begin(optionsOf(asked))
      return { session: session(() => manager), commit: () => manager.commit(), rollback: () => manager.rollback() }
    },
    join: joining(orm, target),
    end: () => orm.close(),
  }
}

/** The types of the generated client of the tests leave out raw queries. */
interface Prisma {
  $queryRawUnsafe(text: string, ...values: string[]): PromiseLike<unknown>
  $transaction(work: (transaction: Prisma) => Promise<void>, options?: { isolationLevel: string }): Promise<unknown>
}

const prismaLevels: Readonly<Record<Level, string>> = {
  'read committed': 'ReadCommitted',
  'repeatable read': 'RepeatableRead',
  serializable: 'Serializable',
}

async function openPrisma({ url }: Target): Promise<Library> {
  const { PrismaPg } = await import('@prisma/adapter-pg')
  const { PrismaClient } = await import('../libraries/programs/generated/prisma/client.ts')
  const create = (pool: pg.Pool): Prisma => new PrismaClient({ adapter: new PrismaPg(pool) }) as unknown as Prisma
  const ownPool = new pg.Pool({ connectionString: url })
  let db = create(ownPool)
  const session = (on: () => Prisma): Session => ({
    query: (text, value) => on().$queryRawUnsafe(text, ...valuesOf(value)),
    transaction: (work, { level } = {}) =>
      on().$transaction((inner) => work(session(() => inner)), level && { isolationLevel: prismaLevels[level] }),
  })
  return {
    lacksReadOnly: true,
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
    query: (text, value) => on.unsafe(text, valuesOf(value)),
    cursor: (text) => on.unsafe(text).cursor(batchSize),
    transaction: (work) => on.savepoint((inner) => work(session(inner))),
  })
  return {
    pool: {
      query: (text) => db.unsafe(text),
      transaction: (work, asked = {}) => db.begin(characteristicsSql(asked), (inner) => work(session(inner))),
    },
    hasCursors: true,
    rowsOf: plainRows,
    async withClient(work) {
      const client = await db.reserve()
      await withCheckout(
        {
          client: { query: (text) => client.unsafe(text), cursor: (text) => client.unsafe(text).cursor(batchSize) },
          release: () => client.release(),
        },
        work,
      )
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
