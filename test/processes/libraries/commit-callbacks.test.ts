import { MikroORM, EntitySchema as MikroSchema } from '@mikro-orm/postgresql'
import { connect } from '@verdict/client'
import { currentCallbacks, inTransaction } from '@verdict/context'
import { defineParticipant, type Resource } from '@verdict/participant'
import { type PostgresSession, postgres } from '@verdict/postgres'
import { startInProcess } from '@verdict/testing'
import { DataTypes, Sequelize } from 'sequelize'
import { DataSource, EntitySchema } from 'typeorm'
import { beforeAll, beforeEach, describe, expect, test } from 'vitest'
import { z } from 'zod'
import { TestDatabase } from '../../../packages/postgres/test/test-database.ts'

/** A service whose library notifies it of commits. */
interface NotifiedService {
  readonly resource: Resource<PostgresSession>
  /** Adds a row in a transaction of the library, which then throws if it shall fail. */
  readonly add: (text: string, fails?: boolean) => Promise<unknown>
  readonly end: () => Promise<unknown>
}

const notifications: string[] = []
const rollbacks: string[] = []
const subscriber = {
  afterTransactionCommit: () => void notifications.push('committed'),
  afterTransactionRollback: () => void rollbacks.push(inTransaction() ? 'inside' : 'outside'),
}
const fail = (): never => {
  throw new Error('no')
}

const services: Readonly<Record<string, (url: string) => Promise<NotifiedService>>> = {
  async 'subscribers of TypeORM'(url) {
    const columns = { id: { type: Number, primary: true, generated: true }, text: { type: String } } as const
    const Note = new EntitySchema<{ id: number; text: string }>({ name: 'note', columns })
    const source = new DataSource({ type: 'postgres', url, entities: [Note] })
    await source.initialize()
    source.subscribers.push(subscriber)
    const add = (text: string, fails = false) =>
      source.transaction((manager) => manager.save(Note, { text }).then(() => fails && fail()))
    return { resource: postgres(source, { capacity: 4 }), add, end: () => source.destroy() }
  },
  async 'subscribers of MikroORM'(clientUrl) {
    const properties = { id: { type: 'number', primary: true }, text: { type: 'string' } } as const
    const Note = new MikroSchema<{ id: number; text: string }>({ name: 'Note', properties })
    const subscribers = [subscriber]
    const orm = await MikroORM.init({ clientUrl, entities: [Note], subscribers })
    const add = (text: string, fails = false) =>
      orm.em.fork().transactional((em) => em.insert(Note, { text }).then(() => fails && fail()))
    return { resource: postgres(orm, { capacity: 4 }), add, end: () => orm.close() }
  },
  async 'hooks of Sequelize'(url) {
    const sequelize = new Sequelize(url, { logging: false })
    const Note = sequelize.define('note', { text: DataTypes.TEXT }, { freezeTableName: true, timestamps: false })
    const add = (text: string, fails = false) =>
      sequelize.transaction(async (transaction) => {
        transaction.afterCommit(() => void notifications.push('committed'))
        await Note.create({ text }, { transaction })
        if (fails) fail()
      })
    return { resource: postgres(sequelize, { capacity: 4 }), add, end: () => sequelize.close() }
  },
}

test('a branch that only read in a transaction of TypeORM ends as such, since no subscriber waits for its commit', async () => {
  await using testDb = await TestDatabase.make()
  await using end = new AsyncDisposableStack()
  const source = await new DataSource({ type: 'postgres', url: testDb.server.url }).initialize()
  end.defer(() => source.destroy())
  source.subscribers.push({ afterInsert: () => undefined, afterTransactionRollback: () => undefined })
  const run = () => source.transaction((manager) => manager.query('select 1 as one'))
  const resource = postgres(source, { capacity: 4 })
  const shop = defineParticipant({
    name: 'shop',
    resource,
    operations: { read: run, declared: { input: z.undefined(), readOnly: true, run } },
  })
  await using verdict = await startInProcess({ participants: { shop } })
  const called = await verdict.client.transaction((tx) => tx.on('shop').read())
  const submitted = await verdict.client.submit([verdict.client.call('shop').declared()])
  expect([called.receipt.path, submitted.receipt.path]).toEqual(['read-only', 'read-only'])
})

describe.each(Object.entries(services))('%s', (title, make) => {
  let add: NotifiedService['add']
  let run: (work: () => Promise<unknown>) => Promise<unknown>
  let callAndAbort: () => Promise<unknown>
  beforeAll(async () => {
    const end = new AsyncDisposableStack()
    const testDb = end.use(await TestDatabase.make())
    await testDb.sql('create table note (id serial primary key, text text)')
    const { world } = end.use(await startInProcess())
    const service = await make(testDb.server.url)
    end.defer(async () => void (await service.end()))
    const shop = defineParticipant({
      name: 'shop',
      resource: service.resource,
      callers: ['test'],
      operations: { add: async () => void (await service.add('a')) },
    })
    end.use(await shop.serve({ world, onEvent() {} }))
    const client = end.use(await connect({ world, owner: 'test' }))
    add = service.add
    run = (work) => client.transaction(work)
    callAndAbort = () => client.transaction((tx) => tx.on<typeof shop>('shop').add().then(fail))
    return () => end.disposeAsync()
  })
  beforeEach(() => {
    notifications.length = 0
    rollbacks.length = 0
  })

  test('are notified once the whole transaction is committed', async () => {
    await run(async () => {
      await add('a')
      expect(notifications).toEqual([])
    })
    expect([notifications, rollbacks]).toEqual([['committed'], []])
  })

  test('are not notified if the transaction is aborted later, or their part of it was rolled back', async () => {
    await expect(run(() => add('a').then(fail))).rejects.toMatchObject({ code: 'transaction-aborted' })
    await run(() => add('b', true).catch(() => undefined))
    expect(notifications).toEqual([])
  })

  describe.runIf(title.startsWith('subscribers'))('get one rollback', () => {
    test.for([
      ['after an abort that follows their commit', () => run(() => add('a').then(fail))],
      ['after an abort that follows an operation', () => callAndAbort()],
    ] as const)('%s', async ([, abort]) => {
      await expect(abort()).rejects.toMatchObject({ code: 'transaction-aborted' })
      await expect.poll(() => rollbacks).toEqual(['outside'])
      expect(notifications).toEqual([])
    })

    test('if a savepoint has dropped their commit', async () => {
      await run(async () => {
        const savepoint = currentCallbacks()?.openSavepoint(() => () => true)
        await add('a')
        savepoint?.rollBack()
      })
      expect([notifications, rollbacks]).toEqual([[], ['outside']])
    })

    test('if their own transaction fails', async () => {
      await expect(run(() => add('a', true))).rejects.toMatchObject({ code: 'transaction-aborted' })
      expect(rollbacks).toEqual(['inside'])
    })
  })

  test('are notified at once outside of transactions', async () => {
    await add('a')
    expect(notifications).toEqual(['committed'])
  })
})
