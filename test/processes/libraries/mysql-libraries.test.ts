import { connect, type Transaction, type Verdict } from '@verdict/client'
import { type MysqlSession, mysql } from '@verdict/mysql'
import { defineParticipant, type Resource } from '@verdict/participant'
import { type LocalParticipant, participantName } from '@verdict/protocol'
import { type InProcess, startInProcess } from '@verdict/testing'
import { drizzle } from 'drizzle-orm/mysql2'
import createKnex from 'knex'
import { Kysely, MysqlDialect } from 'kysely'
import { createPool, type PoolConnection } from 'mysql2'
import { createPool as createPromisePool, type Pool, type RowDataPacket } from 'mysql2/promise'
import { Sequelize } from 'sequelize'
import { DataSource, EntitySchema } from 'typeorm'
import type { MysqlDriver } from 'typeorm/driver/mysql/MysqlDriver.js'
import { afterAll, beforeAll, beforeEach, describe, expect, onTestFinished, test, vi } from 'vitest'
import { type MysqlServer, mysqlPrograms, startMysql } from '../../../infra/servers/mysql.ts'
import { mysqlServices, type Service } from './mysql-services.ts'

// The database objects that a service has by each library take part in transactions as they are.

const programs = mysqlPrograms()

describe.skipIf(programs === undefined)('on a server', () => {
  let server: MysqlServer
  let url: string
  let other: Pool
  let verdict: InProcess
  let client: Verdict
  beforeAll(async () => {
    if (programs) server = await startMysql(programs)
    const admin = createPromisePool(server.url)
    await admin.query('create database shop')
    await admin.query('create table shop.note (id int auto_increment primary key, text varchar(99) not null unique)')
    await admin.query('create database orders')
    await admin.query('create table orders.entry (n int)')
    await admin.end()
    url = `${server.url}/shop`
    other = createPromisePool(url)
    verdict = await startInProcess()
    client = await connect({ world: verdict.world, owner: 'test' })
  })
  afterAll(async () => {
    await client.close()
    await verdict.stop()
    await other.end()
    await server.stop()
  })
  beforeEach(() => other.query('delete from note'))

  async function notes(): Promise<string> {
    const [rows] = await other.query<RowDataPacket[]>('select text from note order by text')
    return rows.map(({ text }) => text).join(' ')
  }

  const fail = (): never => {
    throw new Error('no')
  }

  describe.each(Object.entries(mysqlServices))('%s', (name, make) => {
    let service: Service
    let shop: LocalParticipant<MysqlSession>
    beforeAll(async () => {
      service = await make(url)
      const participant = defineParticipant({ name, resource: service.resource })
      shop = participant
      const serving = await participant.serve({ world: verdict.world, onEvent() {} })
      return async () => {
        await serving.stop()
        await service.end()
      }
    })

    /** Runs work as an operation. */
    const run = (work: () => PromiseLike<unknown>): Promise<unknown> =>
      client.transaction((tx) => tx.local(shop, async () => void (await work())))

    test('commits what it wrote, also in the transaction callback, and outside as before', async () => {
      await run(() => service.add('a'))
      await client.transaction(async () => void (await service.add('b')))
      await service.add('c')
      expect(await notes()).toBe('a b c')
    })

    test('writes nothing if the transaction is aborted', async () => {
      const work = () => Promise.all([service.add('a'), service.transaction((add) => Promise.resolve(add('b')))])
      await expect(run(() => work().then(fail))).rejects.toMatchObject({ code: 'transaction-aborted' })
      expect(await notes()).toBe('')
    })

    test('has its own transactions inside, of which one may fail', async () => {
      await run(async () => {
        await service.transaction(async (add) => [await add('a'), await add('b')])
        await service.transaction(async (add) => add('c').then(fail)).catch(() => undefined)
      })
      expect(await notes()).toBe('a b')
    })

    test('is refused if it writes beside the branch, with the error ignored', async () => {
      const half = run(() =>
        Promise.allSettled([service.add('a'), other.query("insert into note (text) values ('b')")]),
      )
      await expect(half).rejects.toMatchObject({
        reason: { message: expect.stringMatching(/through another connection, so the statement was not run/) },
      })
      expect(await notes()).toBe('')
    })
  })

  describe.each(Object.entries(mysqlServices))('%s waits for earlier commits (R38)', (name, make) => {
    async function start() {
      const service = await make(url)
      const count = async (): Promise<number> => (await service.list()).length
      const shop = defineParticipant({ name: 'shop', resource: service.resource, operations: { count } })
      const orders = defineParticipant({
        name: 'orders',
        resource: mysql({ uri: `${server.url}/orders`, allowRepeatableRead: true }),
      })
      return { service, count, shop, orders, group: await startInProcess({ participants: { shop, orders } }) }
    }
    let started: Awaited<ReturnType<typeof start>>
    beforeAll(async () => {
      started = await start()
      return () => started.group.stop().then(started.service.end)
    })

    const insert = 'insert into entry values (1)'
    const lock = 'update entry set n = n + 1'
    const inOrders = (tx: Pick<Transaction, 'local'>, text: string): Promise<void> =>
      tx.local(started.orders, async ({ sql }) => void (await sql.query(text)))

    /** Commits a note, which its database shows only after the returned function has been called. */
    async function commitLate(): Promise<() => void> {
      const { service, group, shop } = started
      const finish = service.resource.finish.bind(service.resource)
      const { promise, resolve } = Promise.withResolvers<void>()
      const spy = vi.spyOn(service.resource, 'finish')
      spy.mockImplementation((...given) => promise.then(() => finish(...given)))
      onTestFinished(() => {
        resolve()
        spy.mockRestore()
      })
      await group.client.transaction(
        (tx) => inOrders(tx, insert).then(() => tx.local(shop, async () => void (await service.add('late')))),
        { wait: 'decided' },
      )
      return resolve
    }

    describe.each(['caller', 'called service'])('as %s', (role) => {
      async function countAfter(text: string, options = {}): Promise<number> {
        const { value } = await started.group.client.transaction(async (tx) => {
          await inOrders(tx, text)
          return role === 'caller' ? started.count() : tx.on('shop').count()
        }, options)
        return value
      }

      test('lists the prepared branches after any work elsewhere', async () => {
        using inDoubt = vi.spyOn(started.service.resource, 'inDoubt')
        await countAfter(insert)
        expect(inDoubt).toHaveBeenCalledWith(0, expect.anything())
      })

      test('sees a commit that its database applies late', async () => {
        const apply = await commitLate()
        expect(await countAfter(lock, { waitForCommits: 'never' })).toBe(0)
        using inDoubt = vi.spyOn(started.service.resource, 'inDoubt')
        const counting = countAfter(lock)
        await vi.waitFor(() => expect(inDoubt).toHaveResolvedWith([expect.anything()]))
        apply()
        expect(await counting).toBe(1)
      })

      // It takes the whole lock timeout, so it runs only with a library that wraps the driver's errors.
      test.runIf(name === 'sequelize')('aborts as retryable if that commit is stuck', async () => {
        await commitLate()
        await expect(countAfter(lock)).rejects.toMatchObject({
          reason: { code: 'lock-timeout', retryable: true, message: expect.stringContaining('waitForCommits') },
        })
      })
    })
  })

  test('TypeORM starts at READ COMMITTED with the listener that the refusal advises', async () => {
    const source = await new DataSource({ type: 'mysql', url }).initialize()
    onTestFinished(() => source.destroy())
    const serve = () =>
      defineParticipant({ name: 'levels', resource: mysql(source) }).serve({ world: verdict.world, onEvent() {} })
    await expect(serve()).rejects.toThrow('dataSource.driver.pool')
    const { pool } = source.driver as MysqlDriver
    pool.on('connection', (one: PoolConnection) => one.query('set session transaction isolation level read committed'))
    await using _ = await serve()
    const rows = await client.join(() => source.query('select @@transaction_isolation as level'))
    expect(rows).toEqual([{ level: 'READ-COMMITTED' }])
  })

  test('TypeORM reads saved rows back after an earlier read and write', async () => {
    await other.query(
      'create table visit (id int auto_increment primary key, count int not null, changed timestamp(6) default now(6))',
    )
    const Visit = new EntitySchema<{ id: number; count: number; changed: Date }>({
      name: 'visit',
      columns: {
        id: { type: Number, primary: true, generated: true },
        count: { type: Number },
        changed: { type: 'timestamp', updateDate: true },
      },
    })
    const source = await new DataSource({ type: 'mysql', url, entities: [Visit] }).initialize()
    const participant = defineParticipant({ name: 'visits', resource: mysql(source, { allowRepeatableRead: true }) })
    const serving = await participant.serve({ world: verdict.world, onEvent() {} })
    const visits = source.getRepository(Visit)
    const { value: saved } = await client.transaction(async () => {
      await visits.find()
      const first = await visits.save({ count: 1 })
      await visits.find()
      return [await visits.save({ ...first, count: 2 }), ...(await visits.save([{ count: 3 }, { count: 4 }]))]
    })
    expect(saved).toMatchObject([2, 3, 4].map((count) => ({ count, changed: expect.any(Date) })))
    await Promise.all([serving.stop(), source.destroy()])
  })

  test.each(['Knex', 'Sequelize'])('a session for a branch has the login that %s computes by then', async (name) => {
    let user = `${name}-old`
    await other.query(`create user '${name}-old', '${name}-new'`)
    await other.query(`grant all on *.* to '${name}-old', '${name}-new'`)
    const server = { host: '127.0.0.1', port: Number(new URL(url).port), database: 'shop' }
    const knex = createKnex({ client: 'mysql2', connection: async () => ({ ...server, user }) })
    const sequelize = new Sequelize({ ...server, dialect: 'mysql', logging: false })
    sequelize.addHook('beforeConnect', (config) => void Object.assign(config, { username: user }))
    const resource: Resource<MysqlSession> =
      name === 'Knex' ? mysql(knex, { allowRepeatableRead: true }) : mysql(sequelize, { allowRepeatableRead: true })
    const participant = defineParticipant({ name: `changing-${name.toLowerCase()}`, resource })
    const serving = await participant.serve({ world: verdict.world, onEvent() {} })
    await Promise.all([resource.inDoubt(0, 1), resource.inDoubt(0, 1)]) // opens both lookup sessions as the old user
    await other.query(`drop user '${name}-old'`)
    user = `${name}-new`
    await client.transaction((tx) =>
      tx.local(participant, async ({ sql }) => void (await sql.query("insert into note (text) values ('a')"))),
    )
    expect(await notes()).toBe('a')
    await Promise.all([serving.stop(), knex.destroy(), sequelize.close()])
  })

  test('a look-up session is replaced after its account has been dropped', async () => {
    let user = 'dropped'
    await other.query('create user dropped, successor')
    await other.query('grant all on *.* to dropped, successor')
    const server = { host: '127.0.0.1', port: Number(new URL(url).port), database: 'shop' }
    const knex = createKnex({ client: 'mysql2', connection: async () => ({ ...server, user }) })
    const resource = mysql(knex, { allowRepeatableRead: true })
    await resource.start({ participant: participantName('rotating') })
    await using _started = { [Symbol.asyncDispose]: () => resource.stop().then(() => knex.destroy()) }
    const listOnBothSessions = () => Promise.allSettled([resource.inDoubt(0, 1), resource.inDoubt(0, 1)])
    await listOnBothSessions()
    await other.query('drop user dropped')
    user = 'successor'
    await listOnBothSessions() // each session may fail once
    expect(await listOnBothSessions()).toMatchObject([{ value: [] }, { value: [] }])
  })
})

test.each<[object: () => object, advice: RegExp]>([
  [() => new Kysely({ dialect: new MysqlDialect({ pool: createPool({}) }) }), /Pass the pool of its dialect to mysql/],
  [() => drizzle.mock(), /Create it with a pool, as in drizzle\(createPool/],
  [() => createKnex({ client: 'pg' }), /a Knex with the client pg, but mysql\(\) requires the client mysql2/],
  [
    () => new DataSource({ type: 'postgres' }),
    /a DataSource of the type postgres, but mysql\(\) requires the type mysql/,
  ],
  [
    () => new Sequelize({ dialect: 'postgres' }),
    /a Sequelize with the dialect postgres, but mysql\(\) requires the dialect mysql/,
  ],
  [() => ({ source: new DataSource({ type: 'mysql' }) }), /as in mysql\(source\)/],
])('an object that cannot take part is refused with advice (%#)', (make, advice) => {
  expect(() => mysql(make())).toThrow(advice)
})
