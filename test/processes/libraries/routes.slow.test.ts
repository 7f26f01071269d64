import { once } from 'node:events'
import { mkdtempDisposableSync } from 'node:fs'
import type { AddressInfo } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setImmediate } from 'node:timers/promises'
import { connect, outside, type Transaction, type TransactionAborted, type Verdict } from '@verdict/client'
import { joinHttp } from '@verdict/http'
import { lmdb } from '@verdict/lmdb'
import { type CallContext, currentSession, defineParticipant, type Resource, refuse } from '@verdict/participant'
import { memoryResource, startInProcess } from '@verdict/testing'
import express, { type Response } from 'express'
import { afterAll, beforeAll, beforeEach, describe, expect, onTestFinished, test } from 'vitest'
import { type Database, isAvailable, startServer } from '../differential/database.ts'
import { type Library, librariesOf, type Session } from '../differential/libraries.ts'
import { TenantHooks } from '../differential/tenant-hooks.ts'

// Routes and operations of `shop` work in a real database. `other` keeps its data in memory. Both run whatever code a
// test gives them.

type Name = 'shop' | 'other'
type Code<Context> = (context: Context) => unknown
type Service = ReturnType<typeof defineService>

const routes: Code<Response>[] = []
const operations: Code<CallContext>[] = []
const urls = { shop: '', other: '' }
const memory = memoryResource()
let client: Verdict

const app = express().all('/:route/:errorStatus', async ({ params }, response) => {
  try {
    const value = await routes[Number(params.route)]?.(response)
    if (!response.headersSent) response.json({ value })
  } catch {
    if (!response.headersSent) response.status(Number(params.errorStatus)).json({})
  }
})

const listening = new AsyncDisposableStack()
beforeAll(async () => {
  for (const name of ['shop', 'other'] as const) {
    const server = listening.use(app.listen(0, '127.0.0.1'))
    await once(server, 'listening')
    urls[name] = `http://127.0.0.1:${(server.address() as AddressInfo).port}`
  }
  joinHttp(urls)
})
afterAll(() => listening.disposeAsync())

function defineService(name: string, resource: Resource<object>) {
  const run = async (index: number, context: CallContext): Promise<void> => void (await operations[index]?.(context))
  return defineParticipant({
    name,
    resource,
    callers: ['shop', 'other'],
    http: { server: app, routes: ['* /*'] },
    operations: { run },
  })
}

/** Runs code in a route, which responds with `errorStatus` if the code throws. */
async function inRoute(name: Name, code: Code<Response>, errorStatus = 500, method = 'POST'): Promise<unknown> {
  const response = await fetch(`${urls[name]}/${routes.push(code) - 1}/${errorStatus}`, { method })
  if (!response.ok) throw new Error(`The status is ${response.status}.`)
  return Object(await response.json()).value
}

function inOperation({ on }: Pick<CallContext, 'on'>, name: Name, code: Code<CallContext>): Promise<void> {
  return on<Service>(name).run(operations.push(code) - 1)
}

const callsOf = (tx: Transaction): Pick<CallContext, 'on'> => ({ on: (name) => tx.on(name) })

/** Starts a coordinator, `other`, and the client of `shop`. */
async function startOthers(stack: AsyncDisposableStack): Promise<void> {
  stack.use(await startInProcess())
  stack.use(await defineService('other', memory).serve({ onEvent: () => undefined }))
  client = await connect({ owner: 'shop' })
  stack.defer(() => client.close())
}

function serveShop(resource: Resource<object>, lockTimeoutMs: number) {
  return defineService('shop', resource).serve({ settings: { lockTimeoutMs }, onEvent: () => undefined })
}

function reasonOf(work: (tx: Transaction) => unknown): Promise<TransactionAborted['reason'] | 'committed'> {
  return client.transaction(work).then(
    () => 'committed',
    ({ reason }: TransactionAborted) => reason,
  )
}

const saying = (text: string) => ({ message: expect.stringContaining(text) })

/** Begins a transaction that runs code in a route of `shop`, and holds its locks until `release`. */
async function holdLocks(code: () => unknown) {
  const [held, released] = [Promise.withResolvers<string>(), Promise.withResolvers<void>()]
  const ended = client.transaction(async (tx) => {
    await inRoute('shop', code)
    held.resolve(tx.id)
    await released.promise
  })
  const release = (): Promise<unknown> => {
    released.resolve()
    return ended
  }
  onTestFinished(async () => void (await release()))
  return { id: await Promise.race([held.promise, ended]), release }
}

let key = ''
beforeEach(({ task }) => {
  key = task.id
})
const book = (): Promise<number> => currentSession(memory).table.add(key, 1)

const note = async (session: Session, step: number): Promise<void> =>
  void (await session.query(`insert into note values (${step})`))
const add = async (session: Session, id = 0): Promise<void> =>
  void (await session.query(`update cell set v = v + 1 where id = ${id}`))

const servers = [
  { name: 'postgres', driver: 'pg', others: ['typeorm', 'sequelize', 'knex', 'drizzle'] },
  { name: 'mariadb', driver: 'mysql2', others: ['typeorm'] },
] as const

describe.each(servers.filter(({ name }) => isAvailable(name)))('on $name', ({ name, driver, others }) => {
  const stack = new AsyncDisposableStack()
  let database: Database
  let library: Library
  let pool: Session
  beforeAll(async () => {
    const server = stack.adopt(await startServer(name), (started) => started.stop())
    database = stack.adopt(await server.createDatabase(), (created) => created.close())
    // Without this privilege the server does not show who holds a lock.
    if (name === 'mariadb') await database.execute("grant process on *.* to app@'127.0.0.1', app@localhost")
    await startOthers(stack)
  })
  afterAll(() => stack.disposeAsync())
  beforeEach(async () => void (await database.takeChanges()))

  function serveWith(libraryName: string, lockTimeoutMs = 1_500): void {
    beforeAll(async () => {
      const isPostgres = name === 'postgres'
      const opened = await librariesOf(name)[libraryName]?.({
        url: database.url,
        isPostgres,
        hooks: new TenantHooks(isPostgres),
      })
      library = opened ?? expect.fail(`There is no library ${libraryName}.`)
      pool = library.pool
      const serving = await serveShop(library.join({ capacity: 4 }), lockTimeoutMs)
      return () => serving.stop().then(() => library.end())
    })
  }

  const cell = async (session = pool): Promise<unknown> =>
    library.rowsOf(await session.query('select v from cell where id = 0'))[0]?.['v']

  /**
   * Leaves the session of the branch idle for some round trips, in which a statement that does not wait for its turn is
   * sent.
   */
  async function idle(): Promise<void> {
    for (let trip = 0; trip < 5; trip += 1) await outside(() => database.execute('select 1')).then(() => setImmediate())
  }

  /** Runs work in a transaction of the library, which then throws. */
  const failing = (work: () => unknown, error = new Error('undone')): Promise<unknown> =>
    pool.transaction(async (inner) => {
      await note(inner, 1)
      await work()
      throw error
    })
  const undone = (work: () => unknown): Promise<unknown> => failing(work).catch(() => undefined)

  /** The places in which code of `shop` can run, each with its way to call `other`. */
  const places: Record<string, (tx: Transaction, code: Code<() => Promise<unknown>>) => unknown> = {
    callback: (_, code) => code(() => inRoute('other', book)),
    route: (_, code) => inRoute('shop', () => code(() => inRoute('other', book)), 409),
    operation: (tx, code) => inOperation(callsOf(tx), 'shop', (calls) => code(() => inOperation(calls, 'other', book))),
    async 'own branch'(tx, code) {
      await cell()
      return await places['operation']?.(tx, code)
    },
  }

  describe.each([driver, ...others])('with %s', (libraryName) => {
    serveWith(libraryName)

    test("a route's own transaction is a savepoint", async () => {
      const route = async (): Promise<void> => {
        await undone(() => undefined)
        await pool.transaction((inner) => note(inner, 2))
      }
      expect(await reasonOf((tx) => inRoute('shop', route).then(() => tx.abort()))).not.toBe('committed')
      expect(await database.takeChanges()).toEqual([])
      await client.transaction(() => inRoute('shop', route))
      expect(await database.takeChanges()).toEqual(['note 2'])
    })

    test('a call in a savepoint commits if that is released, and aborts the transaction if it is rolled back', async () => {
      for (const [place, run] of Object.entries(places)) {
        const reason = await reasonOf((tx) => run(tx, undone))
        expect([place, reason]).toMatchObject([place, saying('(a savepoint) was rolled back')])
        await client.transaction((tx) =>
          run(tx, (call) => pool.transaction((inner) => note(inner, 2).then(call).then())),
        )
        expect(await database.takeChanges()).toEqual(['note 2'])
      }
      expect(memory.value(key)).toBe(Object.keys(places).length)
    })

    test('a lock timeout in a route keeps its reason and holder, and is retried two services deep', async () => {
      const holder = await holdLocks(() => add(pool))
      const route = (): Promise<unknown> => pool.transaction((inner) => inRoute('other', book).then(() => add(inner)))
      expect(await reasonOf(() => inRoute('shop', route))).toMatchObject({
        code: 'lock-timeout',
        participant: 'shop',
        heldBy: [{ transaction: holder.id }],
      })
      let attempts = 0
      const retried = async (): Promise<void> => {
        attempts += 1
        if (attempts === 2) await outside(holder.release)
        await inRoute('other', () => inRoute('shop', () => pool.transaction(add), 409), 409)
      }
      await client.transaction(retried, { retry: 'contention' })
      expect([attempts, await database.takeChanges(), memory.value(key)]).toEqual([2, ['cell 0 = 3'], undefined])
    })

    test("the first failure releases the caller's branch while its transaction waits, which still ends with its own error", async () => {
      const own = new Error('The retries have failed.')
      const retrying = (): Promise<unknown> =>
        pool.transaction(async (inner) => {
          await add(inner)
          await inRoute('other', () => Promise.reject(new Error('down'))).catch(() => note(inner, 1))
          await outside(() => database.execute('update cell set v = v + 10 where id = 0')) // waits for the lock
          throw own
        })
      await expect(client.join(retrying)).rejects.toBe(own)
      expect(await database.takeChanges()).toEqual(['cell 0 = 11'])
    })

    test("a route that the owner reaches inside its library's transaction sees its writes, without waiting for it", async () => {
      const back = (code: () => unknown): Promise<unknown> => inRoute('other', () => inRoute('shop', code))
      await client.transaction(() =>
        pool.transaction(async (outer) => {
          await add(outer)
          expect(await back(() => cell())).toBe(2)
        }),
      )
      expect(await database.takeChanges()).toEqual(['cell 0 = 2'])
      const write = (): Promise<unknown> =>
        pool.transaction((outer) => add(outer).then(() => back(() => pool.transaction(add)).then()))
      expect(await reasonOf(write)).toMatchObject(saying('while a transaction of the database library was open'))
      expect(await reasonOf(() => undone(() => back(() => pool.transaction(add))))).not.toBe('committed')
      expect(await database.takeChanges()).toEqual([])
    })
  })

  describe(`with ${driver} and a longer lock timeout`, () => {
    serveWith(driver, 5_000)

    test('an error that rolls back a savepoint with a call stays the reason', async () => {
      const declined = refuse('declined', 'The card was declined.')
      const reasons = []
      for (const run of Object.values(places))
        reasons.push(await reasonOf((tx) => run(tx, (call) => failing(call, declined))))
      expect(reasons).toMatchObject([
        saying('declined'),
        { code: 'http-409' },
        { code: 'declined' },
        { code: 'declined' },
      ])
    })

    test('a lock conflict that rolls back a savepoint with a call stays the reason', async () => {
      await holdLocks(() => add(pool))
      const lock = (call: () => Promise<unknown>): Promise<unknown> =>
        pool.transaction(async (inner) => {
          await call()
          await inner.query('select v from cell where id = 0 for update nowait')
        })
      for (const run of Object.values(places))
        expect(await reasonOf((tx) => run(tx, lock))).toMatchObject({ code: 'lock-timeout', retryable: true })
    })

    test('a lock conflict that a GET route turns into 409 keeps its reason, and one that it handles does not abort', async () => {
      await holdLocks(() => add(pool))
      const lock = (): Promise<unknown> =>
        pool.transaction(async (inner) => void (await inner.query('select v from cell where id = 0 for update nowait')))
      expect(await reasonOf(() => inRoute('shop', lock, 409, 'GET'))).toMatchObject({ code: 'lock-timeout' })
      const ignoreStatus = (): Promise<unknown> => inRoute('shop', lock, 409, 'GET').catch(() => undefined)
      expect(await reasonOf(ignoreStatus)).toMatchObject({ code: 'lock-timeout' })
      expect(await reasonOf(() => inRoute('shop', () => lock().catch(() => 'busy'), 409, 'GET'))).toBe('committed')
    })

    test('a lock conflict behind a status of 200 is the reason if the caller then fails unexpectedly', async () => {
      const holder = await holdLocks(() => add(pool))
      const lock = async (): Promise<unknown> => await pool.query('select v from cell where id = 0 for update nowait')
      const request = async (error = new Error('GraphQL errors')): Promise<void> => {
        if ((await inRoute('shop', () => lock().catch(() => 'errors'))) === 'errors') throw error
      }
      const conflict = { code: 'lock-timeout', participant: 'shop', retryable: true }
      expect(await reasonOf(() => request())).toMatchObject({ ...conflict, ...saying('GraphQL errors') })
      expect(await reasonOf(() => inRoute('other', () => request()))).toMatchObject(conflict)
      expect(await reasonOf(() => cell().then(() => request()))).toMatchObject(conflict)
      expect(await reasonOf(() => inRoute('shop', () => client.join(lock).catch(() => 'errors')))).toMatchObject(
        conflict,
      )
      const intended = Object.assign(new Error('The seat is taken.'), { status: 409 })
      expect(await reasonOf(() => request(intended))).toMatchObject({ code: 'client-aborted' })
      const retried = (): Promise<void> =>
        request().catch(async (error: unknown) => {
          await outside(holder.release)
          throw error
        })
      await client.transaction(retried, { retry: 'contention' })
    })

    test('the first failure releases all branches, and later queries of the callback reach neither them nor the pool', async () => {
      const fail = (): Promise<unknown> =>
        inRoute('other', () => Promise.reject(new Error('down'))).catch(() => undefined)
      const waitForLock = (): Promise<unknown> =>
        outside(() => database.execute('update cell set v = v + 10 where id = 0'))
      const lockers: Code<Transaction>[] = [() => add(pool), () => inRoute('shop', () => add(pool))]
      for (const lock of lockers) {
        let later: unknown
        const reason = await reasonOf(async (tx) => {
          await lock(tx)
          await fail()
          await waitForLock()
          later = await note(pool, 1).catch((error: unknown) => error)
        })
        expect([reason, later]).toMatchObject([{ participant: 'other' }, { code: 'transaction-aborted' }])
        expect(await database.takeChanges()).toEqual(['cell 0 = 11'])
      }
    })

    test("a guard's counter in outside survives the error response that undoes the route's writes", async () => {
      const guarded = async (response: Response): Promise<void> => {
        await note(pool, 1)
        await outside(() => add(pool))
        response.status(403).json({})
      }
      expect(await reasonOf(() => inRoute('shop', guarded))).toMatchObject({ code: 'http-403' })
      expect(await database.takeChanges()).toEqual(['cell 0 = 2'])
    })

    test("rolling back the callback's savepoint aborts the transaction if an operation in its own branch made a call", async () => {
      const call = (tx: Transaction) => inOperation(callsOf(tx), 'shop', (calls) => inOperation(calls, 'other', book))
      expect(await reasonOf((tx) => undone(() => call(tx)))).toMatchObject(saying('(a savepoint) was rolled back'))
    })

    test("the owner and two paths of requests change one row, and see each other's writes", async () => {
      const increment = (): Promise<unknown> => inRoute('shop', () => pool.transaction(add).then(() => cell()))
      const diamond = (): Promise<unknown[]> => Promise.all([increment(), inRoute('other', increment)])
      expect(new Set((await client.transaction(diamond)).value)).toEqual(new Set([2, 3]))
      expect(new Set((await client.transaction(() => add(pool).then(diamond))).value)).toEqual(new Set([5, 6]))
      expect(await database.takeChanges()).toEqual(['cell 0 = 6'])
    })

    test("a route that writes while the owner's transaction waits for it is refused, with the cause", async () => {
      const reason = await reasonOf((tx) =>
        pool.transaction(async (outer) => {
          await add(outer)
          await inOperation(callsOf(tx), 'other', () => inRoute('shop', () => pool.transaction(add)))
        }),
      )
      expect(reason).toMatchObject(saying('while a transaction of the database library was open'))
      expect(await database.takeChanges()).toEqual([])
    })

    test("a direct call in the owner's branch waits for a transaction of the owner that has called another service", async () => {
      const [called, entered] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()]
      const operation = (): Promise<unknown> => {
        entered.resolve()
        return pool.transaction(add)
      }
      await client.transaction(async (tx) => {
        const call = called.promise.then(idle).then(() => inOperation(callsOf(tx), 'shop', operation))
        await pool.transaction(async (outer) => {
          await add(outer)
          await inOperation(callsOf(tx), 'other', book)
          called.resolve()
          await entered.promise.then(idle)
        })
        await call
      })
      expect(await database.takeChanges()).toEqual(['cell 0 = 3'])
    })

    test('a route waits for a transaction of the owner that does not wait for it', async () => {
      const [begun, entered] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()]
      const route = (): Promise<unknown> => {
        entered.resolve()
        return pool.transaction(add)
      }
      await client.transaction(async () => {
        await cell()
        const arrived = Promise.withResolvers<void>()
        const request = inRoute('other', async () => {
          arrived.resolve()
          await begun.promise.then(idle)
          await inRoute('shop', route)
        })
        await arrived.promise
        await pool.transaction(async (outer) => {
          await add(outer)
          begun.resolve()
          await entered.promise
          await idle()
          await add(outer)
        })
        await request
      })
      expect(await database.takeChanges()).toEqual(['cell 0 = 4'])
    })

    test('the parallel transactions of a route take turns, although one has made a request', async () => {
      const withRequest = (inner: Session): Promise<void> =>
        add(inner)
          .then(() => inRoute('other', book))
          .then()
      const route = async (): Promise<void> => {
        const [begun, called] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()]
        const second = called.promise.then(idle).then(() => {
          begun.resolve()
          return pool.transaction(add)
        })
        await pool.transaction(async (inner) => {
          await withRequest(inner)
          called.resolve()
          await begun.promise
          await idle()
        })
        await second
      }
      await client.transaction(() => inRoute('shop', route))
      expect(await database.takeChanges()).toEqual(['cell 0 = 3'])
    })

    test('a deadlock between routes keeps its reason', async () => {
      const locked = [Promise.withResolvers<void>(), Promise.withResolvers<void>()]
      const cross = (first: number) => async (inner: Session) => {
        await add(inner, first)
        locked[first]?.resolve()
        await locked[1 - first]?.promise
        await add(inner, 1 - first)
      }
      const run = (first: number) => reasonOf(() => inRoute('shop', () => pool.transaction(cross(first)), 409))
      const reasons = await Promise.all([run(0), run(1)])
      expect(reasons.filter((reason) => reason !== 'committed')).toMatchObject([{ code: 'deadlock', retryable: true }])
      expect(await database.takeChanges()).toEqual(['cell 0 = 2', 'cell 1 = 2'])
    })

    test.runIf(name === 'postgres')(
      'a serialization failure keeps its reason, however many statements fail after it',
      async () => {
        const route = async (): Promise<void> => {
          await pool.query('set transaction isolation level repeatable read')
          await cell()
          await outside(() => database.execute('update cell set v = 7 where id = 0'))
          const results = await Promise.allSettled(Array.from({ length: 40 }, () => add(pool)))
          if (results.some(({ status }) => status === 'rejected')) throw new Error('not stored')
        }
        expect(await reasonOf(() => inRoute('shop', route, 409))).toMatchObject({ code: 'not-serializable' })
      },
    )

    test('a statement or a COMMIT directly after the response has the outcome of the transaction', async () => {
      const afterResponse: Code<Response>[] = [
        (response) =>
          note(pool, 1)
            .then(() => response.json({}))
            .then(() => note(pool, 2)),
        (response) => pool.transaction((inner) => note(inner, 3).then(() => void response.json({}))),
      ]
      for (const route of afterResponse)
        expect(await reasonOf((tx) => inRoute('shop', route).then(() => tx.abort()))).not.toBe('committed')
      expect(await database.takeChanges()).toEqual([])
      for (const route of afterResponse) expect(await reasonOf(() => inRoute('shop', route))).toBe('committed')
      expect(await database.takeChanges()).toEqual(['note 1', 'note 2', 'note 3'])
    })

    test('verdict.join takes part in a route, and verdict.transaction is refused with that remedy', async () => {
      const reason = await reasonOf(() => inRoute('shop', () => client.transaction(() => note(pool, 1))))
      expect(reason).toMatchObject({ code: 'nested-call', ...saying('verdict.join') })
      await client.transaction(() => inRoute('shop', () => client.join(() => note(pool, 2))))
      expect(await database.takeChanges()).toEqual(['note 2'])
    })

    test('a route that uses the database of another participant fails with that cause', async () => {
      expect(await reasonOf(() => inRoute('other', () => note(pool, 1)))).toMatchObject(saying('used a database other'))
    })
  })
})

test('a route works in LMDB, and its lock timeout keeps its reason and holder', async () => {
  const stack = new AsyncDisposableStack()
  onTestFinished(() => stack.disposeAsync())
  const resource = lmdb({
    path: stack.use(mkdtempDisposableSync(join(tmpdir(), 'verdict-routes-'))).path,
    durability: 'weak',
  })
  await startOthers(stack)
  stack.use(await serveShop(resource, 100))
  const put = (value: string) => (): Promise<unknown> => currentSession(resource).store.put('item', value)
  const holder = await holdLocks(put('held'))
  expect(await reasonOf(() => inRoute('other', () => inRoute('shop', put('late'), 409)))).toMatchObject({
    code: 'lock-timeout',
    heldBy: [{ transaction: holder.id }],
  })
  await holder.release()
  expect(resource.read('item')).toBe('held')
})
