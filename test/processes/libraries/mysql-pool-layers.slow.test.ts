import { AsyncLocalStorage } from 'node:async_hooks'
import { promisify } from 'node:util'
import { connect, type Verdict } from '@verdict/client'
import { mysql } from '@verdict/mysql'
import { defineParticipant, outside } from '@verdict/participant'
import { type InProcess, startInProcess } from '@verdict/testing'
import { Connection, createPool, type Pool, type PoolConnection, type PoolOptions } from 'mysql2'
import type { Pool as PromisePool, RowDataPacket } from 'mysql2/promise'
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, test } from 'vitest'
import { type MysqlServer, mariaDbPrograms, mysqlPrograms, startMysql } from '../../../infra/servers/mysql.ts'
import { collectWarnings } from '../../../infra/test-runner/warnings.ts'
import { proxies } from './proxies.ts'

// Code that a service has put above its pool of mysql2 gives the same result in a transaction as outside, and an abort
// undoes its writes.

type Method = (this: unknown, ...args: readonly unknown[]) => unknown
type Send = (text: string) => Promise<unknown>
type Checkout = (error: unknown, connection?: PoolConnection) => void

const methodOf = (object: object, name: string): Method => Reflect.get(object, name)

/** The methods of the driver's class before any start. */
const saved = { query: methodOf(Connection.prototype, 'query'), execute: methodOf(Connection.prototype, 'execute') }

const insert = `insert into log values ('seen?')`
const read = 'select 1 as one'
const tenants = new AsyncLocalStorage<string | undefined>()

let server: MysqlServer
let verdict: InProcess
let client: Verdict
let admin: PromisePool
let services = 0
const cleanups: (() => Promise<unknown>)[] = []

function create(options?: PoolOptions): Pool {
  const pool = createPool({ uri: `${server.url}/shop`, ...options })
  cleanups.push(() => new Promise((resolve) => pool.end(resolve)))
  return pool
}

async function start(pool: Pool | PromisePool): Promise<void> {
  const participant = defineParticipant({ name: `shop${++services}`, resource: mysql(pool) })
  const serving = await participant.serve({ world: verdict.world, onEvent() {} })
  cleanups.push(() => serving.stop())
}

/** Hides the expected warning about changed internals, because the runs with other versions of mysql2 fail on it. */
async function startUnknownPool(pool: Pool): Promise<void> {
  using _warnings = collectWarnings()
  await start(pool)
}

async function inTransaction<T>(work: () => Promise<T>): Promise<T> {
  const results: T[] = []
  await client.transaction(async () => void results.push(await work()))
  return results[0] as T
}

async function countRows(): Promise<number> {
  return (await admin.query<RowDataPacket[]>('select * from log'))[0].length
}

function mark(rows: unknown): unknown {
  return Array.isArray(rows) ? rows.map((row: object) => ({ ...row, isMarked: true })) : rows
}

/** Wraps a method with callbacks, so that it marks the rows that it returns. */
function marking(method: Method): Method {
  const wrap = (callback: Method) => (error: unknown, rows: unknown, fields: unknown) =>
    callback(error, mark(rows), fields)
  return function (first, ...others) {
    const command: { onResult?: Method } = Object(first)
    if (command.onResult) command.onResult = wrap(command.onResult)
    return method.call(this, first, ...others.map((one) => (typeof one === 'function' ? wrap(one as Method) : one)))
  }
}

function replace(object: object, name: string, wrap: (method: Method) => unknown): void {
  Reflect.set(object, name, wrap(methodOf(object, name)))
}

const call = (target: object, name: string, ...args: readonly unknown[]): Promise<unknown> =>
  Promise.resolve(methodOf(target, name).apply(target, [...args]))

const promised = (method: Method): Method => promisify(method) as Method

const byCallback = (target: object, text: string, name = 'query'): Promise<unknown> =>
  Promise.resolve(promised(methodOf(target, name)).call(target, text))

const byPromise = async (target: object, text: string): Promise<unknown> =>
  ((await call(target, 'query', text)) as readonly unknown[])[0]

function using(take: () => unknown, send: (connection: object, text: string) => Promise<unknown>): Send {
  return async (text) => {
    const connection = (await take()) as { release(): void }
    try {
      return await send(connection, text)
    } finally {
      connection.release()
    }
  }
}

/** Makes the pool an instance of a subclass that chooses the database of the request's tenant. */
function withTenants(pool: Pool): Pool {
  const Base = pool.constructor as new () => { getConnection(callback: Checkout): void }
  class TenantPool extends Base {
    override getConnection(callback: Checkout): void {
      const tenant = tenants.getStore()
      super.getConnection((error, connection) => {
        if (!connection || !tenant) callback(error, connection)
        else connection.query('use ??', [tenant], (failure) => callback(failure, connection))
      })
    }
  }
  return Object.setPrototypeOf(pool, TenantPool.prototype)
}

/** Each adds code to a pool, and returns a function that sends a statement through that code. */
const layers: Readonly<Record<string, (pool: Pool, promises: PromisePool) => Send>> = {
  'a promisified query'(pool) {
    replace(pool, 'query', promised)
    return (text) => call(pool, 'query', text)
  },
  'a promisified execute'(pool) {
    replace(pool, 'execute', promised)
    return (text) => call(pool, 'execute', text)
  },
  'a promisified and bound getConnection': (pool) =>
    using(promised(methodOf(pool, 'getConnection')).bind(pool), byCallback),
  'a wrapped query below promise()'(pool) {
    replace(pool, 'query', marking)
    return (text) => byPromise(pool.promise(), text)
  },
  'a wrapped getConnection that wraps each connection'(pool, promises) {
    replace(pool, 'getConnection', (getConnection) => (callback: Checkout) => {
      getConnection.call(pool, (error: unknown, connection?: PoolConnection) => {
        if (connection) replace(connection, 'query', marking)
        callback(error, connection)
      })
    })
    return (text) =>
      text === insert ? byPromise(promises, text) : using(() => promises.getConnection(), byPromise)(text)
  },
  'a wrapped query of a promise pool'(_, promises) {
    replace(promises, 'query', (query) => async (text: string) => [
      mark(await byPromise({ query: query.bind(promises) }, text)),
    ])
    return (text) => byPromise(promises, text)
  },
  'a bound getConnection of a promise pool': (_, promises) => using(promises.getConnection.bind(promises), byPromise),
  'a bound query with options and values'(pool) {
    const query = promised(methodOf(pool, 'query').bind(pool))
    const options = { sql: 'select :n as n', namedPlaceholders: true, nestTables: '_' }
    return async (text) => await (text === read ? query(options, { n: 2 }) : query(text))
  },
  'a bound query as a stream'(pool) {
    const query = pool.query.bind(pool)
    return async (text) => await query(text).stream().toArray()
  },
}

/** Each is a listener of the event `connection`, with the method that it wraps. */
const listeners: readonly (readonly [string, 'query' | 'execute', (connection: object) => void])[] = [
  ['wraps query', 'query', (connection) => replace(connection, 'query', marking)],
  ...(['query', 'execute'] as const).flatMap((name) => [
    [
      `calls a saved ${name} on this`,
      name,
      (connection: object) => replace(connection, name, () => marking(saved[name])),
    ] as const,
    [
      `calls a saved ${name} on the connection`,
      name,
      (connection: object) => replace(connection, name, () => marking(saved[name].bind(connection))),
    ] as const,
  ]),
]

async function expectSameAsOutside(send: Send): Promise<void> {
  const work = async (): Promise<unknown> => {
    await send(insert)
    return await send(read)
  }
  const plain = await work()
  const declined = inTransaction(() => work().then(() => Promise.reject(new Error('declined'))))
  await expect(declined).rejects.toMatchObject({ reason: { message: expect.stringContaining('declined') } })
  expect(await inTransaction(work)).toEqual(plain)
  expect(await countRows()).toBe(2)
}

describe.each([
  ['MySQL', mysqlPrograms()],
  ['MariaDB', mariaDbPrograms()],
] as const)('on %s', (_, programs) => {
  if (programs === undefined) {
    test.skip('there is no server')
    return
  }
  beforeAll(async () => {
    server = await startMysql(programs)
    const setUp = createPool(server.url).promise()
    await setUp.query('set global transaction isolation level read committed')
    for (const text of ['create database shop', 'create database acme', 'create table shop.log (what text)'])
      await setUp.query(text)
    await setUp.end()
    admin = createPool(`${server.url}/shop`).promise()
    verdict = await startInProcess()
    client = await connect({ world: verdict.world, owner: 'test' })
  })
  afterAll(async () => {
    await client.close()
    await verdict.stop()
    await admin.end()
    await server.stop()
  })
  beforeEach(() => admin.query('delete from log'))
  afterEach(async () => {
    for (const cleanup of cleanups.splice(0).toReversed()) await cleanup()
  })

  describe.each(['before', 'after'])('added %s the start', (when) => {
    test.each(Object.entries(layers))('%s works as outside of a transaction', async (_, layer) => {
      const pool = create()
      const promises = pool.promise()
      const early = when === 'before' ? layer(pool, promises) : undefined
      await start(promises)
      await expectSameAsOutside(early ?? layer(pool, promises))
    })
  })

  describe.each(['callbacks', 'promises'])('a pool with %s', (style) => {
    const send = style === 'promises' ? byPromise : byCallback

    test.each(Object.entries(proxies))('works behind a Proxy that %s', async (_, around) => {
      let calls = 0
      const pool = around(style === 'promises' ? create().promise() : create(), () => calls++)
      await start(pool)
      await expectSameAsOutside((text) => send(pool, text))
      expect(calls).toBe(6)
    })

    test('commits the log that a wrapper writes without waiting', async () => {
      const pool = style === 'promises' ? create().promise() : create()
      replace(pool, 'query', (query) => (text: string, callback?: Method) => {
        const below = { query: query.bind(pool) }
        const log = (): void => void send(below, insert).catch(() => undefined)
        if (callback === undefined) return call(below, 'query', text).finally(log)
        return below.query(text, (...results: readonly unknown[]) => {
          callback(...results)
          log()
        })
      })
      await start(pool)
      await inTransaction(() => send(pool, read).then(() => send(pool, insert)))
      expect(await countRows()).toBe(3)
    })
  })

  test.each(listeners)('a listener that %s works as outside of a transaction', async (_, name, listener) => {
    const pool = create().on('connection', listener)
    await start(pool)
    const byConnection = using(promised(methodOf(pool, 'getConnection')).bind(pool), (one, text) =>
      byCallback(one, text, name),
    )
    await expectSameAsOutside(async (text) =>
      text === insert
        ? await byCallback(pool, text, name)
        : [await byConnection(text), ((await call(pool.promise(), name, 'select ? as text', ['?'])) as unknown[])[0]],
    )
  })

  describe('a subclass that chooses the tenant', () => {
    const databaseOf = (target: object): Promise<unknown> => byPromise(target, 'select database() as name')
    const named = (...names: readonly string[]): unknown => names.map((name) => [{ name }])

    test('runs for each query, and its choice ends with the branch', async () => {
      const pool = withTenants(create()).promise()
      await start(pool)
      const of = (tenant?: string): Promise<unknown> => tenants.run(tenant, () => databaseOf(pool))
      expect(await inTransaction(async () => [await of('shop'), await of('acme')])).toEqual(named('shop', 'acme'))
      expect(await inTransaction(() => Promise.all([of('shop'), of('acme')]))).toEqual(named('shop', 'acme'))
      expect(await inTransaction(async () => [await of()])).toEqual(named('shop'))
    })

    test('is refused beside a connection of another tenant', async () => {
      const pool = withTenants(create()).promise()
      await start(pool)
      const beside = using(
        () => tenants.run('acme', () => pool.getConnection()),
        async (connection) => [await tenants.run('shop', () => databaseOf(pool)), await databaseOf(connection)],
      )
      await expect(inTransaction(() => beside(read))).rejects.toMatchObject({ code: 'transaction-aborted' })
    })

    test('lends a connection whose destroy does not end the branch', async () => {
      const pool = withTenants(create()).promise()
      await start(pool)
      await inTransaction(async () => {
        const connection = await pool.getConnection()
        connection.destroy()
        await pool.query(insert)
      })
      expect(await countRows()).toBe(1)
    })

    test('serves a branch after the pool has ended', async () => {
      const pool = withTenants(create()).promise()
      await start(pool)
      cleanups.shift()
      await pool.end()
      await inTransaction(() => using(() => pool.getConnection(), byPromise)(insert))
      expect(await countRows()).toBe(1)
      await expect(pool.query(read)).rejects.toThrow('Pool is closed')
    })

    test('is refused if the driver has other internals', () => {
      const pool = withTenants(create())
      Reflect.deleteProperty(pool, '_closed')
      expect(() => mysql(pool)).toThrow('transactions would skip it')
    })
  })

  test.each<readonly [string, (pool: PromisePool) => unknown]>([
    ['a wrapped query', (pool) => replace(pool, 'query', (query) => query.bind(pool))],
    ['a subclass', (pool) => withTenants(pool.pool)],
    ['a wrapper from a listener', (pool) => pool.pool.on('connection', (one) => replace(one, 'query', marking))],
  ])('a transaction waits for a query with catch and without await, through %s', async (_, wrap) => {
    const pool = create().promise()
    wrap(pool)
    await start(pool)
    await inTransaction(async () => {
      await pool.query(read)
      pool.query(insert).catch(() => {})
    })
    expect(await countRows()).toBe(1)
    const ignored = inTransaction(async () => {
      await pool.query(read)
      void pool.query('insert into missing values (1)')
    })
    await expect(ignored).rejects.toMatchObject({ code: 'transaction-aborted' })
  })

  test.each(['at once', 'after a statement'])(
    'a wrapped releaseConnection that releases %s runs for each checkout',
    async (when) => {
      const pool = create()
      let lent = 0
      replace(pool, 'getConnection', (getConnection) => (callback: Checkout) => {
        lent += 1
        getConnection.call(pool, callback)
      })
      replace(pool, 'releaseConnection', (releaseConnection) => (connection: PoolConnection) => {
        const release = (): void => {
          lent -= 1
          releaseConnection.call(pool, connection)
        }
        if (when === 'at once') release()
        else connection.query('set @tenant = null', release)
      })
      await start(pool)
      await inTransaction(async () => {
        await pool.promise().query(insert)
        await using(() => pool.promise().getConnection(), byPromise)(insert)
      })
      expect([lent, await countRows()]).toEqual([0, 2])
    },
  )

  test('a checkout may check the health of a connection and set it up while another one is in use', async () => {
    const pool = create()
    replace(pool, 'getConnection', (getConnection) => (callback: Checkout) => {
      getConnection.call(pool, (_: unknown, connection: PoolConnection) =>
        connection.query('select 1', () =>
          connection.query("set time_zone = '+00:00'", (error) => callback(error, connection)),
        ),
      )
    })
    await start(pool)
    await inTransaction(async () => {
      const connection = await pool.promise().getConnection()
      await connection.query(insert)
      await pool.promise().query('select * from log')
      connection.release()
    })
    expect(await countRows()).toBe(1)
  })

  test('an object that imitates a pool takes part', async () => {
    const pool = create()
    const names = [
      'getConnection',
      'releaseConnection',
      'query',
      'execute',
      'promise',
      'listeners',
      'rawListeners',
      'listenerCount',
    ]
    const methods = Object.fromEntries(names.map((name) => [name, methodOf(pool, name).bind(pool)]))
    const imitation = { ...methods, config: pool.config } as unknown as Pool
    await startUnknownPool(imitation)
    await expectSameAsOutside((text) => byCallback(imitation, text))
  })

  test('a promisified query works if the driver has other internals', async () => {
    const pool = create()
    Reflect.deleteProperty(pool, '_closed')
    replace(pool, 'query', promised)
    await startUnknownPool(pool)
    await expectSameAsOutside((text) => call(pool, 'query', text))
  })

  test('a bound getConnection serves a branch while the pool is full, and keeps the limit for other code', async () => {
    const pool = create({ connectionLimit: 1, waitForConnections: false })
    const take = promised(methodOf(pool, 'getConnection')).bind(pool)
    await start(pool)
    const only = (await take()) as PoolConnection
    await inTransaction(async () => {
      await using(take, byCallback)(insert)
      await expect(outside(take)).rejects.toThrow('No connections available')
    })
    only.release()
    expect(await using(take, byCallback)('select count(*) as count from log')).toEqual([{ count: 1 }])
  })
})
