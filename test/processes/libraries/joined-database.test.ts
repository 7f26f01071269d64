import { AsyncLocalStorage } from 'node:async_hooks'
import { execFile } from 'node:child_process'
import { Socket } from 'node:net'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { connect, outside, type Transaction, type Verdict } from '@verdict/client'
import { defineParticipant, type ParticipantEvent, type Resource } from '@verdict/participant'
import { follow, type PostgresSession, postgres, postgresJs } from '@verdict/postgres'
import type { LocalParticipant } from '@verdict/protocol'
import { type InProcess, startInProcess } from '@verdict/testing'
import knex from 'knex'
import pg from 'pg'
import createSql from 'postgres'
import { DataTypes, Sequelize, type UniqueConstraintError } from 'sequelize'
import { DataSource, EntitySchema } from 'typeorm'
import { afterAll, afterEach, beforeAll, beforeEach, expect, test, vi } from 'vitest'
import { Pooler } from '../../../packages/postgres/test/pooler.ts'
import { TestDatabase } from '../../../packages/postgres/test/test-database.ts'

// Which connection code gets from the service's own database object, and what happens to work that would commit by
// itself.

const Note = new EntitySchema<{ id: number; text: string }>({
  name: 'note',
  columns: { id: { type: Number, primary: true, generated: true }, text: { type: String } },
})

let testDb: TestDatabase
let verdict: InProcess
let client: Verdict
let source: DataSource
let shop: LocalParticipant<PostgresSession>
const closing: (() => Promise<unknown>)[] = []

const reported: ParticipantEvent[] = []

const urlOf = (database: string): string => testDb.server.url.replace(/postgres$/, database)

beforeAll(async () => {
  testDb = await TestDatabase.make()
  await testDb.sql('create table note (id serial primary key, text text not null unique)')
  await testDb.sql("create role clerk login password 'new'")
  await testDb.sql('create database reports')
  await testDb.sql('create database hooked owner clerk')
  await testDb.sql('create table note (text text)', urlOf('reports'))
  verdict = await startInProcess()
  client = await connect({ world: verdict.world, owner: 'test' })
  source = new DataSource({ type: 'postgres', url: testDb.server.url, entities: [Note] })
  const participant = defineParticipant({ name: 'shop', resource: postgres(source) })
  shop = participant
  await source.initialize()
  const onEvent = (event: ParticipantEvent): void => void (event.kind === 'failed' && reported.push(event))
  const serving = await participant.serve({ world: verdict.world, onEvent })
  postgres(source) // a second resource, which is not served: a reload of the module defines one
  return async () => {
    await serving.stop()
    await source.destroy()
  }
})
afterAll(async () => {
  await client.close()
  await verdict.stop()
  await testDb[Symbol.asyncDispose]()
})
beforeEach(() => testDb.sql('truncate note'))
afterEach(async () => {
  vi.unstubAllEnvs()
  for (const close of closing.splice(0).reverse()) await close()
})

const notes = async (url?: string): Promise<string> =>
  (await testDb.sql<{ text: string }>('select text from note order by text', url)).map(({ text }) => text).join(' ')

const save = (text: string, on: Pick<DataSource, 'getRepository'> = source) => on.getRepository(Note).save({ text })

function poolTo(connectionString: string): pg.Pool {
  const pool = new pg.Pool({ connectionString })
  closing.push(() => pool.end())
  return pool
}

/** Runs work as an operation of the shop, and as a transaction callback. */
const contexts: Readonly<Record<string, (work: () => Promise<unknown>) => Promise<unknown>>> = {
  'an operation': (work) => client.transaction((tx) => tx.local(shop, async () => void (await work()))),
  'the transaction callback': (work) => client.transaction(async () => void (await work())),
}

const aborted = (message: RegExp) => ({
  code: 'transaction-aborted',
  reason: { message: expect.stringMatching(message) },
})

test('a pool runs code that a read-only branch has left running only after a commit', async () => {
  const pool = poolTo(urlOf('reports'))
  let ended = Promise.withResolvers<void>()
  let late: Promise<unknown> | undefined
  async function read(): Promise<void> {
    await pool.query('select 1')
    late = ended.promise.then(() => pool.query("insert into note values ('late')"))
  }
  const reader = defineParticipant({ name: 'reader', resource: postgres(pool), operations: { read } })
  await using _serving = await reader.serve({ world: verdict.world })
  const readAndSave = () =>
    client.transaction(async (tx) => {
      await tx.on<typeof reader>('reader').read()
      await save('a')
    })
  await save('a')
  await expect(readAndSave()).rejects.toMatchObject(aborted(/duplicate key/))
  ended.resolve()
  await expect(late).rejects.toThrow(/reader\.read left running/)
  expect(await notes(urlOf('reports'))).toBe('')

  await testDb.sql('truncate note')
  ended = Promise.withResolvers<void>()
  await readAndSave()
  ended.resolve()
  await late
  expect(await notes(urlOf('reports'))).toBe('late')
  await testDb.sql('truncate note', urlOf('reports'))
})

test('a pool is refused in a transaction of another version of Verdict', async () => {
  const versions = Reflect.get(globalThis, Symbol.for('verdict: the versions that this process has loaded'))
  const inOther = new AsyncLocalStorage<true>()
  versions.set('99.0.0', { refuse: () => inOther.getStore() === true, outside: (work: () => unknown) => work() })
  closing.push(async () => versions.delete('99.0.0'))
  await expect(inOther.run(true, () => save('a'))).rejects.toThrow('in a transaction of Verdict 99.0.0')
  await save('b')
  expect(await notes()).toBe('b')
})

const throughAnother = /to its own database through another connection, so the statement was not run/

test.each(Object.entries(contexts))("%s writes through the service's existing repository", async (_, run) => {
  await run(() => save('a'))
  const failing = run(async () => {
    await save('b')
    throw new Error('no')
  })
  await expect(failing).rejects.toMatchObject(aborted(/no/))
  expect(await notes()).toBe('a')
})

test.each(Object.entries(contexts))(
  '%s cannot use the manager of a transaction that was begun around it',
  async (_, run) => {
    const around = source.transaction((manager) => outside(() => run(() => save('a', manager))))
    await expect(around).rejects.toMatchObject(aborted(throughAnother))
    expect(await notes()).toBe('')
  },
)

test('a transaction is refused inside one of the library, which might roll back what was written before it', async () => {
  const around = source.transaction(async (manager) => {
    await save('a', manager)
    await client.transaction(() => save('b'))
  })
  await expect(around).rejects.toMatchObject({
    code: 'nested-transaction',
    message: expect.stringContaining('inside dataSource.transaction'),
  })
  expect(await notes()).toBe('')
  await client.transaction(() => source.transaction((manager) => save('c', manager))) // inside it is a savepoint
  expect(await notes()).toBe('c')
})

test.each(Object.entries(contexts))(
  '%s cannot use another DataSource of the same database, in production and with its error ignored',
  async (_, run) => {
    vi.stubEnv('NODE_ENV', 'production')
    const other = new DataSource({ type: 'postgres', url: testDb.server.url, entities: [Note] })
    await other.initialize()
    closing.push(() => other.destroy())
    const half = run(() => Promise.allSettled([save('a'), save('b', other)]))
    await expect(half).rejects.toMatchObject(aborted(throughAnother))
    const unawaited = run(async () => {
      void other.query("insert into note (text) values ('c')")
      await save('a')
    })
    await expect(unawaited).rejects.toMatchObject(aborted(throughAnother))
    expect(await notes()).toBe('')
  },
)

test('the database is known under any name of its server, and behind a pooler', async () => {
  const { port } = testDb.server
  await using pooler = await Pooler.to(port)
  const pooled = new pg.Pool({ connectionString: pooler.url.replace(/postgres$/, 'reports'), max: 1 })
  const resource = postgres(pooled, { connectionString: urlOf('reports') })
  const reports = defineParticipant({ name: 'pooled', resource })
  await using _serving = await reports.serve({ world: verdict.world, onEvent() {} })
  class Tunnel extends Socket {
    override connect(): this {
      return super.connect(port, '127.0.0.1')
    }
  }
  const named = { host: 'db.internal', port: 1, user: 'postgres', database: 'reports', stream: () => new Tunnel() }
  const aliased = new pg.Pool(named)
  closing.push(() => aliased.end())
  const insert = "insert into note values ('a')"
  const held = await pooled.connect() // as by a transaction that was begun around it
  for (const other of [aliased, held]) {
    const crossing = client.transaction((tx) => tx.local(reports, async () => void (await other.query(insert))))
    await expect(crossing).rejects.toMatchObject(aborted(throughAnother))
  }
  held.release()
  await pooled.end()
  await client.transaction((tx) => tx.local(reports, async () => void (await pooled.query(insert))))
  expect(await notes(urlOf('reports'))).toBe('a')
  await testDb.sql('truncate note', urlOf('reports'))
})

test.each(Object.entries(contexts))('%s may write to another database and to its own one outside', async (_, run) => {
  const own = poolTo(testDb.server.url)
  const reports = poolTo(urlOf('reports'))
  const failing = run(async () => {
    await save('a')
    await outside(() => reports.query("insert into note values ('b')"))
    await outside(() => own.query("insert into note (text) values ('c')"))
    await outside(() => save('d'))
    throw new Error('no')
  })
  await expect(failing).rejects.toMatchObject(aborted(/no/))
  expect([await notes(), await notes(urlOf('reports'))]).toEqual(['c d', 'b'])
  await testDb.sql('truncate note', urlOf('reports'))
})

test('a write of the transaction callback to a database that takes no part is refused, unless it uses outside', async () => {
  const reports = poolTo(urlOf('reports'))
  const writing = client.transaction(async () => {
    await reports.query('select text as title from note')
    await outside(() => reports.query("insert into note values ('meant')"))
    await reports.query("insert into note (text) values ('forgotten')")
  })
  await expect(writing).rejects.toThrow(/insert into note \(text\).* to another database/s)
  expect(await notes(urlOf('reports'))).toBe('meant')
  await testDb.sql('truncate note', urlOf('reports'))
})

test('an operation cannot use the joined database of another participant', async () => {
  const pool = poolTo(urlOf('reports'))
  const reports = defineParticipant({ name: 'reports', resource: postgres(pool) })
  await using _serving = await reports.serve({ world: verdict.world, onEvent() {} })
  const careless = [() => Promise.allSettled([save('a')]), async () => void save('a')]
  for (const work of careless) {
    const crossing = client.transaction((tx) => tx.local(reports, async () => void (await work())))
    await expect(crossing).rejects.toMatchObject(aborted(/used a database other than that of reports/))
  }
  expect(await notes()).toBe('')
})

test('the transaction callback cannot use a joined database that the process does not serve', async () => {
  const pool = poolTo(urlOf('reports'))
  postgres(pool)
  const insert = (): Promise<unknown> => pool.query("insert into note values ('a')")
  for (const work of [() => Promise.allSettled([insert()]), async () => void insert()]) {
    const alone = client.transaction(async () => void (await work()))
    await expect(alone).rejects.toMatchObject(aborted(/for which this process serves no participant/))
  }
  expect(await notes(urlOf('reports'))).toBe('')
})

test('an inner transaction that an operation has left running is part of the transaction', async () => {
  const work = (tx: Transaction) =>
    tx.local(shop, async () => {
      await save('a')
      void save('b')
    })
  await expect(client.transaction((tx) => work(tx).then(() => tx.abort()))).rejects.toMatchObject(aborted(/abort/))
  expect(await notes()).toBe('')
  await client.transaction(work, { wait: 'applied' })
  expect(await notes()).toBe('a b')
})

test('a query through another connection is not run after its operation either, and is reported', async () => {
  const other = poolTo(testDb.server.url)
  reported.length = 0
  await client.transaction(async (tx) => {
    const hasReturned = Promise.withResolvers<void>()
    await tx.local(shop, () => {
      void hasReturned.promise.then(() => other.query("insert into note (text) values ('a')"))
    })
    hasReturned.resolve()
    await expect.poll(() => reported.length).toBe(1)
  })
  expect(reported).toMatchObject([{ kind: 'failed', error: { message: expect.stringMatching(throughAnother) } }])
  expect(await notes()).toBe('')
})

test('a timer that an operation has begun uses the service’s own connections once the transaction is committed', async () => {
  const isCommitted = Promise.withResolvers<void>()
  const later = Promise.withResolvers<unknown>()
  await contexts['an operation']?.(async () => {
    await save('a')
    void isCommitted.promise.then(() => save('b')).then(later.resolve, later.reject)
  })
  isCommitted.resolve()
  await later.promise
  expect(await notes()).toBe('a b')
})

test("others: 'warn' is refused, because a write would outlive an abort", () => {
  expect(() => postgres(poolTo(urlOf('reports')), { others: 'warn' as never })).toThrow('Remove the option')
})

test('an object from follow reports that it needs tx.local in the transaction callback', async () => {
  const database = postgres({ connectionString: urlOf('reports'), db: postgresJs(createSql) })
  const sql = follow(database, createSql(urlOf('reports')))
  closing.push(() => sql.end())
  const reports = defineParticipant({ name: 'reports', resource: database })
  await using _serving = await reports.serve({ world: verdict.world, onEvent() {} })
  const wrong = client.transaction(async () => void (await sql`insert into note values ('f')`))
  await expect(wrong).rejects.toMatchObject(aborted(/tx\.local/))
})

test('a transaction of postgres.js outside may still be a list of queries', async () => {
  const database = postgres({ connectionString: urlOf('reports'), db: postgresJs(createSql) })
  const sql = follow(database, createSql(urlOf('reports')))
  const [first, second] = await sql.begin((own) => [own`select 1 as n`, own`select 2 as n`])
  await sql.end()
  expect([first[0]?.n, second[0]?.n]).toEqual([1, 2])
})

test('findOrCreate of Sequelize takes part, also where another transaction has created the row meanwhile', async () => {
  const sequelize = new Sequelize(urlOf('reports'), { logging: false })
  closing.push(() => sequelize.close())
  const options = { timestamps: false, freezeTableName: true }
  const Item = sequelize.define('item', { name: { type: DataTypes.TEXT, unique: true }, n: DataTypes.INTEGER }, options)
  await Item.sync()
  const stock = defineParticipant({ name: 'stock', resource: postgres(sequelize) })
  await using _serving = await stock.serve({ world: verdict.world, onEvent() {} })
  const run = async (name: string, n: number): Promise<unknown> => {
    const found = client.transaction((tx) =>
      tx.local(stock, async () => {
        const [item, isNew] = await Item.findOrCreate({ where: { name }, defaults: { n } })
        return [item.get('n'), isNew]
      }),
    )
    return (await found).value
  }
  expect(await run('tea', 1)).toEqual([1, true])
  expect(await run('tea', 2)).toEqual([1, false])
  Item.addHook('beforeCreate', 'other', () =>
    outside(async () => void (await testDb.sql("insert into item (name, n) values ('coffee', 5)", urlOf('reports')))),
  )
  expect(await run('coffee', 2)).toEqual([5, false])
})

test('findOrCreate of Sequelize reports a duplicate as on the pool, and parallel calls in its transaction keep their rows', async () => {
  const sequelize = new Sequelize(urlOf('reports'), { logging: false })
  closing.push(() => sequelize.close())
  const columns = { name: DataTypes.TEXT, email: { type: DataTypes.TEXT, unique: true } }
  const User = sequelize.define('user', columns, { timestamps: false })
  await User.sync()
  await using _serving = await defineParticipant({ name: 'users', resource: postgres(sequelize) }).serve({
    world: verdict.world,
    onEvent() {},
  })
  const emails = { bob: 'bob@example.com', eve: 'ann@example.com', joe: 'joe@example.com' }
  const signUp = () =>
    sequelize.transaction((transaction) =>
      Promise.all(
        Object.entries(emails).map(([name, email]) =>
          User.findOrCreate({ where: { name }, defaults: { email }, transaction }).then(
            ([, isNew]) => isNew,
            ({ name, message, fields, errors }: UniqueConstraintError) => ({
              name,
              message,
              fields,
              paths: errors.map(({ path }) => path),
            }),
          ),
        ),
      ),
    )
  const resultOf = async (run: () => Promise<unknown>): Promise<unknown> => {
    await User.truncate()
    await User.create({ name: 'ann', email: 'ann@example.com' })
    return [await run(), await User.findAll({ attributes: ['name'], order: ['name'], raw: true })]
  }
  const onPool = await resultOf(signUp)
  expect(onPool).toMatchObject([[true, { fields: { email: 'ann@example.com' } }, true], { length: 3 }])
  expect(await resultOf(async () => (await client.transaction(signUp)).value)).toEqual(onPool)
})

test.each(['an operation', "the caller's own branch"])(
  'a repository of TypeORM locks a row in %s until the outcome',
  async (context) => {
    const { id } = await save('a')
    const lockedByOthers = () =>
      outside(() => testDb.sql('select from note for update skip locked')).then(({ length }) => length === 0)
    const work = async (): Promise<boolean> => {
      await source.getRepository(Note).findOneOrFail({ where: { id }, lock: { mode: 'pessimistic_write' } })
      return lockedByOthers()
    }
    const { value } = await client.transaction((tx) => (context === 'an operation' ? tx.local(shop, work) : work()))
    expect([value, await lockedByOthers()]).toEqual([true, false])
  },
)

test('TypeORM still requires a transaction for a lock outside of branches, and save still rolls back its own part after a lock', async () => {
  const locked = { where: { text: 'a' }, lock: { mode: 'pessimistic_write' } } as const
  await save('a')
  await expect(source.getRepository(Note).findOne(locked)).rejects.toThrow('An open transaction is required')
  await client.transaction(async () => {
    const runner = source.createQueryRunner()
    await runner.manager.findOne(Note, locked)
    await expect(runner.manager.save(Note, [{ text: 'b' }, { text: 'a' }], { chunk: 1 })).rejects.toThrow(
      'duplicate key',
    )
    await runner.release()
    await save('c')
  })
  expect(await notes()).toBe('a c')
})

test('a query after a commit runs on the pool, also if the transaction had no work', async () => {
  async function saveAfter(work: Parameters<typeof client.transaction>[0], text: string): Promise<void> {
    const committed = Promise.withResolvers<void>()
    let late: Promise<unknown> | undefined
    await client.transaction(async (tx) => {
      await work(tx)
      late = committed.promise.then(() => save(text))
    })
    committed.resolve()
    await late
  }
  await saveAfter(() => save('a'), 'b')
  await saveAfter(() => undefined, 'c')
  await saveAfter((tx) => tx.set(client.setting<boolean>('sale'), true), 'd')
  expect(await notes()).toBe('a b c d')
})

test('a save that the callback did not await does not end the process', async () => {
  const program = join(import.meta.dirname, 'programs/forgotten-save.ts')
  const run = promisify(execFile)(process.execPath, ['--conditions=@verdict/source', program, urlOf('reports')])
  const { stdout } = await run
  expect(stdout).toMatch(/^committed\nTransactionAborted.*invalid input syntax.*The process goes on/s)
})

const state = `
  select current_setting('search_path') as path, current_setting('timezone') as zone, current_setting('application_name') as name,
    current_setting('app.service', true) as service, current_setting('client_min_messages') as messages, current_user as who`

interface Address {
  readonly host: string
  readonly port: number
  readonly database: string
}

interface QueryableService {
  readonly resource: Resource<PostgresSession>
  readonly execute: (text: string) => Promise<unknown>
  readonly end: () => Promise<unknown>
}

/** Services that set up their connections by what their library offers for that. */
const makers: Readonly<Record<string, (address: Address) => QueryableService>> = {
  sequelize(address) {
    const options = { ...address, username: 'clerk', password: 'old', dialect: 'postgres', logging: false } as const
    const sequelize = new Sequelize({ ...options, timezone: '+09:00', dialectOptions: { application_name: 'orders' } })
    sequelize.addHook('beforeConnect', async (config) => void Object.assign(config, { password: 'new' }))
    sequelize.addHook('afterConnect', async (connection) => {
      await (connection as pg.Client).query("set search_path = shop; set app.service = 'orders'")
    })
    return {
      resource: postgres(sequelize),
      execute: async (text) => (await sequelize.query(text))[0],
      end: () => sequelize.close(),
    }
  },
  knex(address) {
    const db = knex({
      client: 'pg',
      connection: async () => ({ ...address, user: 'clerk', password: 'new', application_name: 'orders' }),
      searchPath: ['shop'],
      pool: {
        afterCreate: (connection: pg.Client, done: (error: unknown) => void) =>
          connection.query("set app.service = 'orders'", done),
      },
    })
    return { resource: postgres(db), execute: async (text) => (await db.raw(text)).rows, end: () => db.destroy() }
  },
}

test.each(Object.entries(makers))('%s sets up the sessions of branches as its own connections', async (name, make) => {
  const { hostname: host, port } = new URL(testDb.server.url)
  const { resource, execute, end } = make({ host, port: Number(port), database: 'hooked' })
  closing.push(end)
  const expected = await execute(state)
  expect(expected).toMatchObject([
    { name: 'orders', service: 'orders', who: 'clerk', path: expect.stringMatching(/shop/) },
  ])
  const participant = defineParticipant({ name, resource })
  await using _serving = await participant.serve({ world: verdict.world, onEvent() {} })
  for (const _ of ['first', 'second']) {
    await client.transaction((tx) =>
      tx.local(participant, async () => {
        expect(await execute(state)).toEqual(expected)
        await execute('set search_path = nowhere')
        await execute("set time zone 'UTC'")
      }),
    )
  }
})

test.each(Object.entries(makers))('serve reports that %s cannot reach its database', async (name, make) => {
  const { resource, end } = make({ host: '127.0.0.1', port: 1, database: 'hooked' })
  closing.push(end)
  const serving = defineParticipant({ name, resource }).serve({ world: verdict.world })
  await expect(serving).rejects.toMatchObject({
    code: 'resource-unfit',
    message: expect.stringMatching(/^PostgreSQL could not be reached: .*Check that the server is running/),
  })
})
