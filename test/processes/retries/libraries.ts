// The same accounts, as each library reads and writes them.
import * as mikro from '@mikro-orm/postgresql'
import { PrismaPg } from '@prisma/adapter-pg'
import { eq, inArray } from 'drizzle-orm'
import { drizzle } from 'drizzle-orm/node-postgres'
import { integer, pgTable, text } from 'drizzle-orm/pg-core'
import createKnex, { type Knex } from 'knex'
import { DataTypes, type Model, Sequelize, type Transaction } from 'sequelize'
import { DataSource, EntitySchema, In } from 'typeorm'
import { PrismaClient } from '../libraries/programs/generated/prisma/client.ts'
import type { Account, Library } from './program.ts'

export interface Entity extends Account {
  cents: number
  owner: string
}

export interface Orm<E extends Entity = Entity> extends Library {
  /** Loads Anna's account. */
  load(): Promise<E>
  save(entity: E): Promise<unknown>
}

export interface ReloadingOrm<E extends Entity = Entity> extends Orm<E> {
  reload(entity: E): Promise<unknown>
}

const anna = { id: 'anna' }

export interface Prisma extends Library {
  readonly database: PrismaClient
}

export function openPrisma(connectionString: string): Prisma {
  const database = new PrismaClient({ adapter: new PrismaPg({ connectionString }) })
  const set = (on: PrismaClient, cents: number): Promise<unknown> => on.account.update({ where: anna, data: { cents } })
  return {
    database,
    find: (ids) => database.account.findMany({ where: { id: { in: ids } } }),
    setCents: (cents) => set(database, cents),
    setCentsInTransaction: (cents) => database.$transaction((inner) => set(inner, cents)),
    end: () => database.$disconnect(),
  }
}

export function openDrizzle(url: string): Library {
  const account = pgTable('account', { id: text().primaryKey(), cents: integer().notNull() })
  const database = drizzle(url)
  const set = async (on: Pick<typeof database, 'update'>, cents: number): Promise<unknown> =>
    await on.update(account).set({ cents }).where(eq(account.id, anna.id))
  return {
    database,
    find: async (ids) => await database.select().from(account).where(inArray(account.id, ids)),
    setCents: (cents) => set(database, cents),
    setCentsInTransaction: (cents) => database.transaction((inner) => set(inner, cents)),
    end: () => database.$client.end(),
  }
}

export function openKnex(connection: string): Library {
  const database = createKnex({ client: 'pg', connection })
  const set = async (on: Knex, cents: number): Promise<unknown> => await on('account').where(anna).update({ cents })
  return {
    database,
    find: async (ids) => await database<Account>('account').whereIn('id', ids),
    setCents: (cents) => set(database, cents),
    setCentsInTransaction: (cents) => database.transaction((inner) => set(inner, cents)),
    end: () => database.destroy(),
  }
}

export async function openTypeOrm(url: string): Promise<Orm> {
  const schema = new EntitySchema<Entity>({
    name: 'account',
    columns: { id: { type: String, primary: true }, cents: { type: Number }, owner: { type: String } },
  })
  const type = url.startsWith('mysql') ? 'mysql' : 'postgres'
  const database = await new DataSource({ type, url, entities: [schema] }).initialize()
  const accounts = database.getRepository(schema)
  return {
    database,
    find: (ids) => accounts.findBy({ id: In(ids) }),
    setCents: (cents) => accounts.update(anna, { cents }),
    setCentsInTransaction: (cents) => database.transaction((inner) => inner.update(schema, anna, { cents })),
    load: () => accounts.findOneByOrFail(anna),
    save: (entity) => accounts.save(entity),
    end: () => database.destroy(),
  }
}

export function openSequelize(url: string): ReloadingOrm<Entity & Model> {
  const database = new Sequelize(url, { logging: false })
  const accounts = database.define<Entity & Model>(
    'account',
    { id: { type: DataTypes.STRING, primaryKey: true }, cents: DataTypes.INTEGER, owner: DataTypes.STRING },
    { freezeTableName: true, timestamps: false },
  )
  const set = (cents: number, transaction: Transaction | null): Promise<unknown> =>
    accounts.update({ cents }, { where: anna, transaction })
  return {
    database,
    find: (ids) => accounts.findAll({ where: { id: ids } }),
    setCents: (cents) => set(cents, null),
    setCentsInTransaction: (cents) => database.transaction((inner) => set(cents, inner)),
    load: () => accounts.findByPk(anna.id, { rejectOnEmpty: true }),
    save: (entity) => entity.save(),
    reload: (entity) => entity.reload(),
    end: () => database.close(),
  }
}

export async function openMikroOrm(clientUrl: string): Promise<ReloadingOrm> {
  const schema = new mikro.EntitySchema<Entity>({
    name: 'Account',
    properties: { id: { type: 'string', primary: true }, cents: { type: 'number' }, owner: { type: 'string' } },
  })
  const database = await mikro.MikroORM.init({ entities: [schema], clientUrl })
  const { em } = database
  return {
    database,
    inRequest: (handle) => mikro.RequestContext.create(em, handle),
    find: (ids) => em.find(schema, ids),
    setCents: (cents) => em.nativeUpdate(schema, anna, { cents }),
    setCentsInTransaction: (cents) => em.transactional((inner) => inner.nativeUpdate(schema, anna, { cents })),
    load: () => em.findOneOrFail(schema, anna),
    save: () => em.flush(),
    reload: (entity) => em.refresh(entity),
    end: () => database.close(),
  }
}
