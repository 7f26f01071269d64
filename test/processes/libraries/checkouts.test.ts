import { AsyncLocalStorage } from 'node:async_hooks'
import { createRequire } from 'node:module'
import { connect, type Verdict } from '@verdict/client'
import { defineParticipant, type Resource } from '@verdict/participant'
import { type PostgresSession, postgres } from '@verdict/postgres'
import { type InProcess, startInProcess } from '@verdict/testing'
import createKnex, { type Knex } from 'knex'
import pg from 'pg'
import { Sequelize } from 'sequelize'
import { DataSource } from 'typeorm'
import { beforeAll, beforeEach, describe, expect, onTestFinished, test } from 'vitest'
import { TestDatabase } from '../../../packages/postgres/test/test-database.ts'

// Verdict joins the pool below a library, so that the library's hooks and subclasses run for each checkout.

const KnexPostgres = createRequire(import.meta.url)('knex/lib/dialects/postgres') as typeof Knex.Client
const tenant = new AsyncLocalStorage<string>()
const capacity = 4

let testDb: TestDatabase
let verdict: InProcess
let client: Verdict
let url: string

beforeAll(async () => {
  const end = new AsyncDisposableStack()
  testDb = end.use(await TestDatabase.make())
  await testDb.sql('create table note (text text)')
  url = testDb.server.url
  verdict = end.use(await startInProcess())
  client = end.use(await connect({ world: verdict.world, owner: 'test' }))
  return () => end.disposeAsync()
})
beforeEach(async () => {
  await testDb.sql('delete from note')
})

async function serve(resource: Resource<PostgresSession>, name = 'shop') {
  const participant = defineParticipant({ name, resource })
  const serving = await participant.serve({ world: verdict.world, onEvent() {} })
  onTestFinished(() => serving.stop())
  return participant
}

async function chooseTenant(client: unknown): Promise<void> {
  await (client as pg.Client).query("select set_config('app.tenant', $1, false)", [tenant.getStore() ?? 'none'])
}

/** A service that takes each connection through `checkOut`, which gets the library's own way to a connection. */
type MakeService = (checkOut: (original: () => Promise<pg.PoolClient>) => Promise<pg.PoolClient>) => Promise<{
  readonly resource: Resource<PostgresSession>
  readonly query: (text: string) => PromiseLike<unknown>
  /** Closes the library's pool, and lets the library create a new one. */
  readonly reconnect: () => Promise<unknown>
}>

const services: Readonly<Record<string, MakeService>> = {
  async Knex(checkOut) {
    class Client extends KnexPostgres {
      override acquireConnection(): Promise<pg.PoolClient> {
        return checkOut(() => super.acquireConnection())
      }
    }
    const knex = createKnex({ client: Client, connection: url })
    onTestFinished(() => knex.destroy())
    return {
      resource: postgres(knex, { capacity }),
      query: async (text) => knex.raw(text),
      reconnect: () => knex.destroy().then(() => knex.initialize()),
    }
  },
  async Sequelize(checkOut) {
    const sequelize = new Sequelize(url, { logging: false })
    const manager = sequelize.connectionManager
    const getConnection = manager.getConnection.bind(manager)
    manager.getConnection = (options) => checkOut(() => getConnection(options) as Promise<pg.PoolClient>)
    onTestFinished(() => sequelize.close())
    return {
      resource: postgres(sequelize, { capacity }),
      query: (text) => sequelize.query(text),
      async reconnect() {
        await (Reflect.get(manager, 'pool') as { destroyAllNow(): Promise<void> }).destroyAllNow()
        manager.initPools()
      },
    }
  },
  async TypeORM(checkOut) {
    const source = await new DataSource({ type: 'postgres', url }).initialize()
    const obtain = source.driver.obtainMasterConnection.bind(source.driver)
    source.driver.obtainMasterConnection = async () => {
      const client = await checkOut(async () => (await obtain())[0])
      return [client, () => client.release?.()]
    }
    onTestFinished(() => source.destroy())
    return {
      resource: postgres(source, { capacity }),
      query: (text) => source.query(text),
      reconnect: () => source.destroy().then(() => source.initialize()),
    }
  },
}

const addTenant = "insert into note values (current_setting('app.tenant', true))"
const notes = () => testDb.sql('select text from note')

/** Runs work in a transaction that is then aborted, and returns the error. */
const aborting = (work: () => PromiseLike<unknown>): Promise<unknown> =>
  client
    .transaction(async () => {
      await work()
      throw new Error('changed my mind')
    })
    .catch((error: unknown) => error)

async function otherConnection(): Promise<pg.PoolClient> {
  const client = new pg.Client(url)
  await client.connect()
  onTestFinished(() => client.end())
  return client as pg.PoolClient
}

describe.each(Object.entries(services))('%s', (library, make) => {
  test('runs custom code for each checkout in a transaction, also after its pool was created again', async () => {
    const { resource, query, reconnect } = await make(async (original) => {
      const client = await original()
      await chooseTenant(client)
      return client
    })
    await serve(resource)
    await tenant.run('ann', () => client.transaction(() => query(addTenant)))
    await reconnect()
    await tenant.run('bob', () => client.transaction(() => query(addTenant)))
    await tenant.run('eve', () => aborting(() => query(addTenant)))
    expect(await notes()).toEqual([{ text: 'ann' }, { text: 'bob' }])
  })

  test('is refused at startup if it takes connections without its pool', async () => {
    const { resource } = await make(otherConnection)
    await expect(serve(resource)).rejects.toThrow(`${library} took a connection without using its pool`)
  })

  test('aborts a transaction if it takes a connection without its pool', async () => {
    const { resource, query } = await make((original) => (tenant.getStore() ? otherConnection() : original()))
    await serve(resource)
    const running = tenant.run('ann', () => client.transaction(() => query(addTenant).then(null, () => {})))
    await expect(running).rejects.toThrow(`${library} took a connection without using its pool`)
    expect(await notes()).toEqual([])
  })
})

test('a DataSource starts although its custom checkout fails outside of a request', async () => {
  const make = services['TypeORM'] as MakeService
  const { resource, query } = await make((original) =>
    tenant.getStore() ? original() : Promise.reject(new Error('no tenant')),
  )
  await serve(resource)
  await tenant.run('ann', () => client.transaction(() => query("insert into note values ('a')")))
  expect(await notes()).toEqual([{ text: 'a' }])
})

test('Sequelize calls afterPoolAcquire in a transaction, also with replicas', async () => {
  const { hostname: host, port, username, pathname } = new URL(url)
  const server = { host, port, username, database: pathname.slice(1) }
  const replication = { write: server, read: [{ ...server }] }
  const sequelize = new Sequelize({ dialect: 'postgres', replication, logging: false })
  sequelize.addHook('afterPoolAcquire', chooseTenant)
  onTestFinished(() => sequelize.close())
  await serve(postgres(sequelize, { capacity }))
  const { value } = await tenant.run('ann', () =>
    client.transaction(async () => {
      await sequelize.query(addTenant)
      return sequelize.query('select text from note', { type: 'SELECT' })
    }),
  )
  expect(value).toEqual([{ text: 'ann' }])
})

test('a DataSource and its pool can be the resources of two participants', async () => {
  const source = await new DataSource({ type: 'postgres', url }).initialize()
  onTestFinished(() => source.destroy())
  const pool = Reflect.get(source.driver, 'master') as pg.Pool
  const first = await serve(postgres(source, { capacity }))
  const second = await serve(postgres(pool, { capacity }), 'reports')
  await client.transaction((tx) => tx.local(first, () => source.query("insert into note values ('a')")))
  await client.transaction((tx) => tx.local(second, () => pool.query("insert into note values ('b')")))
  expect(await notes()).toEqual([{ text: 'a' }, { text: 'b' }])
})
