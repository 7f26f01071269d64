import { PrismaPg } from '@prisma/adapter-pg'
import { connect, type Verdict } from '@verdict/client'
import { defineParticipant, type Resource } from '@verdict/participant'
import { follow, postgres } from '@verdict/postgres'
import { type InProcess, startInProcess } from '@verdict/testing'
import pg from 'pg'
import { DataSource } from 'typeorm'
import {
  addTransactionalDataSource,
  initializeTransactionalContext,
  runOnTransactionCommit,
  runOnTransactionRollback,
  StorageDriver,
  wrapInTransaction,
} from 'typeorm-transactional'
import { beforeAll, beforeEach, describe, expect, onTestFinished, test, vi } from 'vitest'
import { z } from 'zod'
import { TestDatabase } from '../../../packages/postgres/test/test-database.ts'
import { collectDifferences } from './pool-differences.ts'
import { PrismaClient } from './programs/generated/prisma/client.ts'

// Code that a service puts on top of its ORM: extensions of Prisma, and the package typeorm-transactional.

let testDb: TestDatabase
let verdict: InProcess
let client: Verdict
let pool: pg.Pool

beforeAll(async () => {
  const end = new AsyncDisposableStack()
  testDb = end.use(await TestDatabase.make())
  verdict = end.use(await startInProcess())
  client = end.use(await connect({ world: verdict.world, owner: 'test' }))
  pool = end.adopt(new pg.Pool({ connectionString: testDb.server.url }), (one) => one.end())
  return () => end.disposeAsync()
})
beforeEach(async () => {
  await testDb.sql('delete from account')
})

/** Serves `run` as an operation. Returns a function that calls it in a transaction, and optionally aborts afterwards. */
async function serve(resource: Resource<object>, run: () => Promise<unknown>, readOnly = false) {
  const operations = { run: { input: z.undefined(), readOnly, run: () => run() } }
  const shop = defineParticipant({ name: 'shop', resource, operations })
  const serving = await shop.serve({ world: verdict.world, onEvent() {} })
  onTestFinished(() => serving.stop())
  return async (aborts = false): Promise<unknown> => {
    if (readOnly) return client.submit([client.call<typeof shop>('shop').run(undefined)]) // only submit uses the declaration
    const { value } = await client.transaction(async (tx) => {
      const result = await tx.on<typeof shop>('shop').run(undefined)
      if (aborts) throw new Error('changed my mind')
      return result
    })
    return value
  }
}

const accounts = async (): Promise<readonly string[]> =>
  (await testDb.sql<{ id: string }>('select id from account order by id')).map(({ id }) => id)

interface Creation {
  readonly args: { readonly data: { readonly id: string } }
  readonly query: (args: object) => unknown
}

/** The generated client of these tests declares only a part of Prisma's types. */
type Extensible = PrismaClient & {
  $extends(extension: { name: string; query: { account: { create(creation: Creation): unknown } } }): PrismaClient
}

describe('extensions of Prisma', () => {
  const plain = (on: pg.Pool): PrismaClient => new PrismaClient({ adapter: new PrismaPg(on) })
  /** Adds a suffix to the id of each new account, so that the id shows which extensions ran, and how often. */
  const stamped = (prisma: PrismaClient, name: string): PrismaClient =>
    (prisma as Extensible).$extends({
      name,
      query: {
        account: { create: ({ args, query }) => query({ data: { ...args.data, id: `${args.data.id}+${name}` } }) },
      },
    })
  const database = (db: (on: pg.Pool) => PrismaClient, strict = true) =>
    postgres({ connectionString: testDb.server.url, capacity: 4, strict, db })
  const create = (prisma: PrismaClient) => () => prisma.account.create({ data: { id: 'ann', cents: 0 } })
  const withA = (on: pg.Pool): PrismaClient => stamped(plain(on), 'a')
  const withBoth = (on: pg.Pool): PrismaClient => stamped(withA(on), 'b')

  test.each([
    ['only the own client has them', plain, withBoth, (prisma: PrismaClient) => prisma],
    ['both clients have them', withBoth, withBoth, (prisma: PrismaClient) => prisma],
    ['the own client has one more', withA, withBoth, (prisma: PrismaClient) => prisma],
    ['they extend the result of follow', plain, plain, (prisma: PrismaClient) => stamped(stamped(prisma, 'a'), 'b')],
  ])('run once and in order in an operation if %s', async (_, db, own, extend) => {
    const resource = database(db)
    const prisma = extend(follow(resource, own(pool)))
    const call = await serve(resource, create(prisma))
    await expect(call(true)).rejects.toThrow('changed my mind')
    expect(await accounts()).toEqual([])
    await call()
    expect(await accounts()).toEqual(['ann+a+b'])
    await prisma.account.create({ data: { id: 'bob', cents: 0 } })
    expect(await accounts()).toEqual(['ann+a+b', 'bob+a+b'])
  })

  test('that differ between the two clients cause a warning', async () => {
    const differences = collectDifferences()
    const resource = database(withA, false)
    const call = await serve(resource, create(follow(resource, stamped(plain(pool), 'b'))))
    await call()
    expect(await accounts()).toEqual(['ann+a'])
    expect(differences).toEqual([expect.stringContaining('has other extensions')])
  })

  test('that differ between the two clients abort the transaction in strict mode', async () => {
    const resource = database(withA)
    const call = await serve(resource, create(follow(resource, stamped(plain(pool), 'b'))))
    await expect(call()).rejects.toThrow('follow(database, client).$extends')
  })
})

describe('typeorm-transactional', () => {
  let source: DataSource
  let other: DataSource
  let hooks: string[]
  beforeAll(async () => {
    initializeTransactionalContext({ storageDriver: StorageDriver.ASYNC_LOCAL_STORAGE })
    await testDb.sql('create database reports')
    const open = (url: string) => new DataSource({ type: 'postgres', url }).initialize()
    source = addTransactionalDataSource(await open(testDb.server.url))
    other = await open(testDb.server.url.replace(/postgres$/, 'reports'))
    addTransactionalDataSource({ name: 'reports', dataSource: other })
    return () => Promise.all([source.destroy(), other.destroy()])
  })
  beforeEach(() => {
    hooks = []
  })

  const resource = (strict: boolean) => postgres(source, { capacity: 4, strict })
  const insert = (id: string) => source.query('insert into account values ($1, 0)', [id])
  const onCommit = (): void => runOnTransactionCommit(() => void hooks.push('commit'))
  const onRollback = (): void => runOnTransactionRollback(() => void hooks.push('rollback'))

  test('runs a commit hook only if the whole transaction commits', async () => {
    const signUp = wrapInTransaction(() => insert('ann').then(onCommit))
    const call = await serve(resource(true), signUp)
    await expect(call(true)).rejects.toThrow('changed my mind')
    expect(hooks).toEqual([])
    await call()
    await vi.waitFor(() => expect(hooks).toEqual(['commit']))
  })

  test("runs a commit hook in the caller's own branch after the commit", async () => {
    await serve(resource(true), async () => undefined)
    await client.transaction(async () => {
      await wrapInTransaction(() => insert('ann').then(onCommit))()
      await insert('bob')
      expect(hooks).toEqual([])
    })
    expect(hooks).toEqual(['commit'])
  })

  test('runs the rollback hook of a method that fails, and what the hook writes survives the abort', async () => {
    const failing = wrapInTransaction(async () => {
      onCommit()
      runOnTransactionRollback(() => void insert('failure'))
      await insert('ann')
      throw new Error('no')
    })
    const call = await serve(resource(true), () => failing().catch(() => insert('bob')))
    await expect(call(true)).rejects.toThrow('changed my mind')
    await vi.waitFor(async () => expect(await accounts()).toEqual(['failure']))
    expect(hooks).toEqual([])
  })

  test('runs the commit hook of a transaction in another database whatever the outcome', async () => {
    const report = wrapInTransaction(() => other.query('select 1').then(onCommit), { connectionName: 'reports' })
    const call = await serve(resource(true), () => insert('ann').then(report))
    await expect(call(true)).rejects.toThrow('changed my mind')
    await vi.waitFor(() => expect(hooks).toEqual(['commit']))
  })

  describe.each([
    ['a rollback hook', onRollback, false, 'runOnTransactionRollback'],
    ['a commit hook in a read-only operation', onCommit, true, 'declared readOnly registered'],
  ])('%s cannot follow the outcome', (_, register, readOnly, problem) => {
    const method = wrapInTransaction(() => source.query('select 1').then(register))

    test('and causes a warning', async () => {
      const differences = collectDifferences()
      await (await serve(resource(false), method, readOnly))()
      expect(differences).toEqual([expect.stringContaining(problem)])
    })

    test('and aborts the transaction in strict mode, even if the error is caught', async () => {
      const call = await serve(resource(true), () => method().catch(() => undefined), readOnly)
      await expect(call()).rejects.toThrow('afterCommit')
    })
  })
})
