import { createRequire } from 'node:module'
import { connect } from '@verdict/client'
import { mysql } from '@verdict/mysql'
import { defineParticipant, type Resource } from '@verdict/participant'
import { postgres } from '@verdict/postgres'
import { startInProcess } from '@verdict/testing'
import createKnex from 'knex'
import { createPool } from 'mysql2/promise'
import { Model } from 'objection'
import pg from 'pg'
import pgPromise from 'pg-promise'
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest'
import { type Database, isAvailable, serverNames, startServer } from '../differential/database.ts'
import { joinedServices } from './joined-services.ts'
import { mysqlServices, type Service } from './mysql-services.ts'
import { clientOn, create, installed } from './prisma/bank.ts'
import { add, loadPrisma8 } from './prisma/prisma-8-client.ts'

type Library = (url: string) => Promise<Pick<Service, 'transaction' | 'end'> & { readonly resource: Resource<object> }>

const load = createRequire(import.meta.url)

const objection: Library = async (url) => {
  const isMysql = url.startsWith('mysql')
  const knex = createKnex({ client: isMysql ? 'mysql2' : 'pg', connection: url })
  class Note extends Model {
    static override tableName = 'note'
    declare text: string
  }
  return {
    resource: isMysql ? mysql(knex, { allowRepeatableRead: true }) : postgres(knex),
    transaction: (work) => Note.transaction(knex, (inner) => work((text) => Note.query(inner).insert({ text }))),
    end: () => knex.destroy(),
  }
}

const onPostgres: Readonly<Record<string, Library>> = {
  ...Object.fromEntries(Object.entries(joinedServices).map(([name, open]) => [name, (url: string) => open(load, url)])),
  objection,
  async 'pg-promise'(url) {
    const db = pgPromise()(url)
    return {
      resource: postgres(db.$pool as unknown as pg.Pool),
      transaction: (work) =>
        db.tx((inner) => work((text) => inner.result('insert into note (text) values ($1) returning *', [text]))),
      end: () => db.$pool.end(),
    }
  },
  async 'a joined Prisma client'(url) {
    const db = clientOn(installed, { connectionString: url })
    return {
      resource: postgres(db),
      transaction: (work) => db.$transaction((inner) => work((id) => create(inner, id))),
      end: () => db.$disconnect(),
    }
  },
  async 'Prisma 8'(url) {
    const pool = new pg.Pool({ connectionString: url })
    const db = loadPrisma8().client({ pg: pool })
    return {
      resource: postgres(db),
      transaction: (work) => db.transaction((inner) => work((id) => add(inner, id))),
      end: () => pool.end(),
    }
  },
}

const onMysql: Readonly<Record<string, Library>> = {
  ...mysqlServices,
  objection,
  async mysql2(url) {
    const pool = createPool(url)
    return {
      resource: mysql(pool, { allowRepeatableRead: true }),
      async transaction(work) {
        const connection = await pool.getConnection()
        await connection.beginTransaction()
        const value = await work((text) => connection.query('insert into note (text) values (?)', [text]))
        await connection.commit()
        connection.release()
        return value
      },
      end: () => pool.end(),
    }
  },
}

/** The body that a route would send. Kysely's results have bigints, for which an application needs such a replacer. */
const asJson = (value: unknown): string =>
  JSON.stringify(value, (_, part: unknown) => (typeof part === 'bigint' ? String(part) : part))

describe.each(serverNames.filter(isAvailable))('on %s', (serverName) => {
  const stack = new AsyncDisposableStack()
  let database: Database
  beforeAll(async () => {
    const server = stack.adopt(await startServer(serverName), (started) => started.stop())
    database = stack.adopt(await server.createDatabase(), (created) => created.close())
    await database.execute(`
      drop table note;
      create table note (id serial primary key, text varchar(99));
      create table account (id varchar(99) primary key, cents int)`)
    stack.use(await startInProcess({ participants: {} }))
  })
  afterAll(() => stack.disposeAsync())

  const libraries = Object.entries(serverName === 'postgres' ? onPostgres : onMysql)

  test.each(libraries)('an inner transaction of %s commits once, and its result is replayed', async (name, open) => {
    await database.execute('delete from note; delete from account')
    const { resource, transaction, end } = await open(database.url)
    onTestFinished(async () => void (await end()))
    const orders = defineParticipant({ name: 'orders', resource })
    await using _serving = await orders.serve()
    await using verdict = await connect({ owner: 'orders' })
    const order = (text: string) =>
      verdict.transaction(
        async (tx) => {
          const write = (): Promise<unknown> => transaction(async (insert) => await insert(text))
          const value = await (resource.isAmbient ? write() : tx.local(orders, write))
          return text === 'declined' ? tx.abort(text) : value
        },
        { idempotencyKey: name },
      )

    await expect(order('declined')).rejects.toThrow('declined')
    const first = await order('first')
    const repeat = await order('repeat')
    expect(first).toMatchObject({ replayed: false, value: expect.anything() })
    expect(repeat).toMatchObject({ replayed: true, receipt: { id: first.receipt.id } })
    expect(asJson(repeat.value)).toBe(asJson(first.value))
    expect(await database.execute('select text from note union all select id from account')).toEqual([
      { text: 'first' },
    ])
  })
})
