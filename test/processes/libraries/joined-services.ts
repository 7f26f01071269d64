import { PrismaPg } from '@prisma/adapter-pg'
import type { Resource } from '@verdict/participant'
import { follow, type PostgresSession, postgres, postgresJs } from '@verdict/postgres'
import { PrismaClient } from './programs/generated/prisma/client.ts'

/** Adds a row with this text to the table `note`, or to `account` if that is in the library's schema. */
export type AddNote = (text: string) => Promise<unknown>

/** The code of a service that knows nothing of Verdict, and its database object, which takes part. */
export interface JoinedService {
  readonly resource: Resource<PostgresSession>
  readonly add: AddNote
  /** Runs work in a transaction of the library. */
  readonly transaction: (work: (add: AddNote) => Promise<unknown>) => Promise<unknown>
  /** Runs work in a transaction within a transaction, and goes on if it fails. Not every library has that. */
  readonly nested?: (work: (add: AddNote) => Promise<unknown>) => Promise<unknown>
  /** Whether Verdict notices code inside a transaction of the library. */
  readonly isNoticed?: boolean
  readonly end: () => Promise<unknown>
}

/** Loads a package, as `require` does: the newest version, or an older one from another folder. */
export type Load = (name: string) => unknown

export const tables = 'create table note (id serial primary key, text text not null unique)'

const capacity = 8

/** The same service, written with each library. */
export const joinedServices: Readonly<Record<string, (load: Load, url: string) => Promise<JoinedService>>> = {
  async pg(load, url) {
    const { Pool } = load('pg') as typeof import('pg')
    const pool = new Pool({ connectionString: url })
    const addOn =
      (on: Pick<import('pg').Pool, 'query'>): AddNote =>
      (text) =>
        on.query('insert into note (text) values ($1)', [text])
    const inTransaction = async (work: (client: import('pg').PoolClient) => Promise<unknown>): Promise<unknown> => {
      const client = await pool.connect()
      try {
        await client.query('begin')
        const value = await work(client)
        await client.query('commit')
        return value
      } catch (error) {
        await client.query('rollback')
        throw error
      } finally {
        client.release()
      }
    }
    return {
      resource: postgres(pool, { capacity }),
      add: addOn(pool),
      transaction: (work) => inTransaction((client) => work(addOn(client))),
      nested: (work) =>
        inTransaction(async (client) => {
          await client.query('savepoint part')
          await work(addOn(client)).catch(() => client.query('rollback to savepoint part'))
        }),
      end: () => pool.end(),
    }
  },

  async typeorm(load, url) {
    const { DataSource, EntitySchema } = load('typeorm') as typeof import('typeorm')
    const Note = new EntitySchema<{ id: number; text: string }>({
      name: 'note',
      columns: { id: { type: Number, primary: true, generated: true }, text: { type: String } },
    })
    const source = new DataSource({ type: 'postgres', url, entities: [Note] })
    const resource = postgres(source, { capacity }) // as in a module that others import, before anything is connected
    await source.initialize()
    const repository = source.getRepository(Note)
    return {
      resource,
      add: (text) => repository.save({ text }),
      transaction: (work) =>
        source.transaction((manager) => work((text) => manager.getRepository(Note).save({ text }))),
      nested: (work) =>
        source.transaction((outer) =>
          outer
            .transaction((manager) => work((text) => manager.getRepository(Note).save({ text })))
            .catch(() => undefined),
        ),
      isNoticed: true,
      end: () => source.destroy(),
    }
  },

  async sequelize(load, url) {
    const { Sequelize, DataTypes } = load('sequelize') as typeof import('sequelize')
    const sequelize = new Sequelize(url, { logging: false })
    const options = { freezeTableName: true, timestamps: false }
    const Note = sequelize.define('note', { text: DataTypes.TEXT }, options)
    return {
      resource: postgres(sequelize, { capacity }),
      add: (text) => Note.create({ text }),
      transaction: (work) =>
        sequelize.transaction((transaction) => work((text) => Note.create({ text }, { transaction }))),
      nested: (work) =>
        sequelize.transaction((outer) =>
          sequelize
            .transaction({ transaction: outer }, (transaction) =>
              work((text) => Note.create({ text }, { transaction })),
            )
            .catch(() => undefined),
        ),
      isNoticed: true,
      end: () => sequelize.close(),
    }
  },

  async knex(load, url) {
    const { knex: make } = load('knex') as typeof import('knex')
    const knex = make({ client: 'pg', connection: url })
    const addOn =
      (on: import('knex').Knex): AddNote =>
      async (text) =>
        on('note').insert({ text })
    return {
      resource: postgres(knex, { capacity }),
      add: addOn(knex),
      transaction: (work) => knex.transaction((transaction) => work(addOn(transaction))),
      nested: (work) =>
        knex.transaction((outer) =>
          outer.transaction((transaction) => work(addOn(transaction))).catch(() => undefined),
        ),
      isNoticed: true,
      end: () => knex.destroy(),
    }
  },

  async kysely(load, url) {
    const { Kysely, PostgresDialect } = load('kysely') as typeof import('kysely')
    const { Pool } = load('pg') as typeof import('pg')
    const pool = new Pool({ connectionString: url })
    interface Tables {
      note: { text: string }
    }
    const db = new Kysely<Tables>({ dialect: new PostgresDialect({ pool }) })
    const addOn =
      (on: import('kysely').Kysely<Tables>): AddNote =>
      (text) =>
        on.insertInto('note').values({ text }).execute()
    return {
      resource: postgres(pool, { capacity }),
      add: addOn(db),
      transaction: (work) => db.transaction().execute((transaction) => work(addOn(transaction))),
      end: () => db.destroy(),
    }
  },

  async drizzle(load, url) {
    const { drizzle } = load('drizzle-orm/node-postgres') as typeof import('drizzle-orm/node-postgres')
    const { pgTable, text: column } = load('drizzle-orm/pg-core') as typeof import('drizzle-orm/pg-core')
    const { Pool } = load('pg') as typeof import('pg')
    const note = pgTable('note', { text: column('text') })
    const pool = new Pool({ connectionString: url })
    const db = drizzle(pool)
    const addOn =
      (on: Pick<typeof db, 'insert'>): AddNote =>
      async (text) =>
        on.insert(note).values({ text })
    return {
      resource: postgres(db.$client ? db : pool, { capacity }), // older ones do not show their pool
      add: addOn(db),
      transaction: (work) => db.transaction((transaction) => work(addOn(transaction))),
      nested: (work) =>
        db.transaction((outer) => outer.transaction((transaction) => work(addOn(transaction))).catch(() => undefined)),
      isNoticed: Boolean(db.$client),
      end: () => pool.end(),
    }
  },

  async 'mikro-orm'(load, url) {
    const { MikroORM, EntitySchema } = load('@mikro-orm/postgresql') as typeof import('@mikro-orm/postgresql')
    const Note = new EntitySchema<{ id: number; text: string }>({
      name: 'Note',
      tableName: 'note',
      properties: { id: { type: 'number', primary: true }, text: { type: 'string' } },
    })
    const orm = await MikroORM.init({ clientUrl: url, entities: [Note] })
    const add = async (text: string, em = orm.em.fork()): Promise<unknown> => {
      const note = em.create(Note, { text })
      em.persist(note)
      await em.flush()
      return note
    }
    return {
      resource: postgres(orm, { capacity }),
      add: (text) => add(text),
      transaction: (work) => orm.em.fork().transactional((em) => work((text) => add(text, em))),
      isNoticed: true,
      end: () => orm.close(),
    }
  },

  async 'postgres.js'(load, url) {
    const { default: createSql } = load('postgres') as { readonly default: typeof import('postgres').default }
    const resource = postgres({ connectionString: url, capacity, db: postgresJs(createSql) })
    const sql = follow(resource, createSql(url))
    const addOn =
      (on: import('postgres').ISql): AddNote =>
      async (text) =>
        on`insert into note (text) values (${text})`
    return {
      resource,
      add: addOn(sql),
      transaction: (work) => sql.begin((transaction) => work(addOn(transaction))),
      isNoticed: true,
      end: () => sql.end(),
    }
  },
  async prisma(load, url) {
    const { Pool } = load('pg') as typeof import('pg')
    const pool = new Pool({ connectionString: url })
    const make = (pool: import('pg').Pool): PrismaClient => new PrismaClient({ adapter: new PrismaPg(pool) })
    const resource = postgres({ connectionString: url, capacity, db: make })
    const db = follow(resource, make(pool))
    const addOn =
      (on: Pick<PrismaClient, 'account'>): AddNote =>
      (id) =>
        on.account.create({ data: { id, cents: 1 } })
    return {
      resource,
      add: addOn(db),
      transaction: (work) => db.$transaction((transaction) => work(addOn(transaction))),
      isNoticed: true,
      end: () => pool.end(),
    }
  },
}
