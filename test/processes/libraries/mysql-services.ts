import { type MysqlSession, mysql } from '@verdict/mysql'
import type { Resource } from '@verdict/participant'
import { mysqlTable, varchar } from 'drizzle-orm/mysql-core'
import { drizzle } from 'drizzle-orm/mysql2'
import createKnex, { type Knex } from 'knex'
import { Kysely, MysqlDialect } from 'kysely'
import { createPool } from 'mysql2'
import { DataTypes, Sequelize } from 'sequelize'
import { DataSource, type DataSourceOptions, EntitySchema } from 'typeorm'

type AddNote = (text: string) => PromiseLike<unknown>

/** The code of a service that knows nothing of Verdict. */
export interface Service {
  readonly resource: Resource<MysqlSession>
  readonly add: AddNote
  readonly list: () => PromiseLike<readonly unknown[]>
  /** Runs work in a transaction of the library. */
  readonly transaction: (work: (add: AddNote) => Promise<unknown>) => Promise<unknown>
  readonly end: () => Promise<unknown>
}

const capacity = 4

async function useTypeOrm(
  address: Pick<DataSourceOptions & { type: 'mysql' }, 'url' | 'replication'>,
): Promise<Service> {
  const Note = new EntitySchema<{ id: number; text: string }>({
    name: 'note',
    columns: { id: { type: Number, primary: true, generated: true }, text: { type: String } },
  })
  const source = new DataSource({ type: 'mysql', ...address, entities: [Note] })
  const resource = mysql(source, { capacity, allowRepeatableRead: true }) // as in a module that others import, before anything is connected
  await source.initialize()
  return {
    resource,
    add: (text) => source.getRepository(Note).save({ text }),
    list: () => source.getRepository(Note).find(),
    transaction: (work) => source.transaction((manager) => work((text) => manager.getRepository(Note).save({ text }))),
    end: () => source.destroy(),
  }
}

/** The same service, written with each library. */
export const mysqlServices: Readonly<Record<string, (url: string) => Promise<Service>>> = {
  async drizzle(url) {
    const note = mysqlTable('note', { text: varchar({ length: 99 }) })
    const db = drizzle(url)
    const addOn =
      (on: Pick<typeof db, 'insert'>): AddNote =>
      (text) =>
        on.insert(note).values({ text })
    return {
      resource: mysql(db, { capacity, allowRepeatableRead: true }),
      add: addOn(db),
      list: () => db.select().from(note),
      transaction: (work) => db.transaction((transaction) => work(addOn(transaction))),
      end: () => db.$client.promise().end(),
    }
  },

  async kysely(url) {
    const pool = createPool(url)
    const db = new Kysely<{ note: { text: string } }>({ dialect: new MysqlDialect({ pool }) })
    const addOn =
      (on: typeof db): AddNote =>
      (text) =>
        on.insertInto('note').values({ text }).execute()
    return {
      resource: mysql(pool, { capacity, allowRepeatableRead: true }),
      add: addOn(db),
      list: () => db.selectFrom('note').selectAll().execute(),
      transaction: (work) => db.transaction().execute((transaction) => work(addOn(transaction))),
      end: () => db.destroy(),
    }
  },

  async knex(url) {
    const knex = createKnex({ client: 'mysql2', connection: url })
    const addOn =
      (on: Knex): AddNote =>
      (text) =>
        on('note').insert({ text })
    return {
      resource: mysql(knex, { capacity, allowRepeatableRead: true }),
      add: addOn(knex),
      list: () => knex('note').select(),
      transaction: (work) => knex.transaction((transaction) => work(addOn(transaction))),
      end: () => knex.destroy(),
    }
  },

  typeorm: (url) => useTypeOrm({ url }),
  'typeorm-with-replicas': (url) => useTypeOrm({ replication: { master: { url }, slaves: [{ url }] } }),

  async sequelize(url) {
    const sequelize = new Sequelize(url, { logging: false })
    const options = { freezeTableName: true, timestamps: false }
    const Note = sequelize.define('note', { text: DataTypes.STRING }, options)
    return {
      resource: mysql(sequelize, { capacity, allowRepeatableRead: true }),
      add: (text) => Note.create({ text }),
      list: () => Note.findAll(),
      transaction: (work) =>
        sequelize.transaction((transaction) => work((text) => Note.create({ text }, { transaction }))),
      end: () => sequelize.close(),
    }
  },
}
