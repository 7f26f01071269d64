import { AsyncResource } from 'node:async_hooks'
import { setImmediate } from 'node:timers/promises'
import { promisify } from 'node:util'
import { connect } from '@verdict/client'
import { mysql } from '@verdict/mysql'
import { defineParticipant } from '@verdict/participant'
import { postgres } from '@verdict/postgres'
import { startInProcess } from '@verdict/testing'
import * as fc from 'fast-check'
import { createPool } from 'mysql2'
import pLimit from 'p-limit-3'
import PQueue from 'p-queue-8'
import pg from 'pg'
import { beforeAll, beforeEach, describe, expect, onTestFinished, test } from 'vitest'
import { mariaDbPrograms, startMysql } from '../../../infra/servers/mysql.ts'
import { TestDatabase } from '../../../packages/postgres/test/test-database.ts'

// A method above a pool may queue its calls, or answer them by itself. Neither may move a statement out of its
// transaction, or into another one.

type Method = (...call: readonly unknown[]) => unknown
type Rows = readonly Record<string, unknown>[]
type Queue = (job: () => unknown) => Promise<unknown>

/** A pool whose `query` returns a promise. */
interface Subject {
  readonly pool: object
  readonly rowsOf: (answer: unknown) => Rows
  readonly resource: () => Parameters<typeof defineParticipant>[0]['resource']
}

const table = 'create table note (id int primary key)'
const declined = new Error('declined')
let postgresUrl: string
let mysqlUrl: string

const programs = mariaDbPrograms()

beforeAll(async () => {
  const testDb = await TestDatabase.make()
  await testDb.sql(table)
  postgresUrl = testDb.server.url
  return () => testDb[Symbol.asyncDispose]()
})

beforeAll(async () => {
  if (programs === undefined) return undefined
  const server = await startMysql(programs)
  const admin = createPool({ uri: server.url, multipleStatements: true }).promise()
  await admin.query(`set global transaction isolation level read committed; create database shop; use shop; ${table}`)
  await admin.end()
  mysqlUrl = `${server.url}/shop`
  return () => server.stop()
})

function corePool(): ReturnType<typeof createPool> {
  const pool = createPool({ uri: mysqlUrl })
  onTestFinished(() => pool.promise().end())
  return pool
}

const drivers: Readonly<Record<string, () => Subject>> = {
  pg() {
    const pool = new pg.Pool({ connectionString: postgresUrl })
    onTestFinished(() => pool.end())
    return {
      pool,
      rowsOf: (answer) => (answer as pg.QueryResult).rows,
      resource: () => postgres(pool),
    }
  },
  'mysql2/promise'() {
    const pool = corePool().promise()
    return { pool, rowsOf: (answer) => (answer as [Rows])[0], resource: () => mysql(pool) }
  },
  'a promisified mysql2'() {
    const pool = corePool()
    wrap(pool, 'query', (query) => promisify(query) as Method)
    return { pool, rowsOf: (answer) => answer as Rows, resource: () => mysql(pool) }
  },
}

/** The job that ends starts the next one. A job for which there is room starts at once. */
function handWritten(limit: number): Queue {
  const jobs: (() => void)[] = []
  let running = 0
  const next = (): void => void (running < limit && jobs.shift()?.())
  return (job) =>
    new Promise((resolve, reject) => {
      jobs.push(() => {
        running += 1
        void Promise.resolve(job())
          .then(resolve, reject)
          .finally(() => {
            running -= 1
            next()
          })
      })
      next()
    })
}

const queues: Readonly<Record<string, (limit: number) => Queue>> = {
  'a hand-written queue': handWritten,
  'p-limit 3': (limit) => pLimit(limit),
  'p-queue 8'(concurrency) {
    const queue = new PQueue({ concurrency })
    return (job) => queue.add(job)
  },
  'a queue that binds its jobs'(limit) {
    const queue = handWritten(limit)
    return (job) => queue(AsyncResource.bind(job))
  },
}

const queueing = Object.entries(queues).map(([name, createQueue]): [string, (query: Method) => Method] => [
  name,
  (query) => {
    const queue = createQueue(2)
    return (text) => queue(() => query(text))
  },
])

/** These keep their context, so their second statement must not be taken for the job of another call. */
const twoStatements: [string, (query: Method) => Method][] = [
  [
    'a lookup before the statement',
    (query) => async (text) => {
      await setImmediate()
      await query('select 1')
      return query(text)
    },
  ],
  [
    'a second statement in a queue that binds its jobs',
    (query) => {
      const queue = handWritten(1)
      const job = (text: unknown): Promise<unknown> => Promise.resolve(query(text)).finally(() => query('select 1'))
      return (text) => queue(AsyncResource.bind(() => job(text)))
    },
  ],
]

function wrap(target: object, name: string, wrapper: (method: Method) => Method): void {
  Reflect.set(target, name, wrapper((Reflect.get(target, name) as Method).bind(target)))
}

async function start({ pool, rowsOf, resource }: Subject) {
  const verdict = await startInProcess()
  const { world } = verdict
  const serving = await defineParticipant({ name: 'shop', resource: resource() }).serve({ world, onEvent() {} })
  const client = await connect({ world, owner: 'shop' })
  onTestFinished(async () => {
    await client.close()
    await serving.stop()
    await verdict[Symbol.asyncDispose]()
  })
  const send = async (text: string): Promise<Rows> =>
    rowsOf(await (Reflect.get(pool, 'query') as Method).call(pool, text))
  const inTransaction = (work: () => Promise<unknown>, aborts = false): Promise<unknown> =>
    client
      .transaction(async () => {
        await work()
        if (aborts) throw declined
      })
      .catch((error: Error) => {
        if (error !== declined && error.cause !== declined) throw error
      })
  return { send, inTransaction }
}

const available = Object.entries(drivers).filter(([name]) => name === 'pg' || programs !== undefined)

describe.each(available)('a method above a pool of %s', (driver, create) => {
  const plain = (): ((text: string) => Promise<Rows>) => {
    const { pool, rowsOf } = create()
    return async (text) => rowsOf(await (Reflect.get(pool, 'query') as Method).call(pool, text))
  }
  const ids = async (): Promise<unknown[]> => (await plain()('select id from note order by id')).map(({ id }) => id)
  beforeEach(async () => void (await plain()('delete from note')))

  test.for([...queueing, ...twoStatements])('keeps each statement in its transaction with %s', async ([, wrapper]) => {
    const subject = create()
    wrap(subject.pool, 'query', wrapper)
    const { send, inTransaction } = await start(subject)
    const kinds = await fc.sample(fc.constantFrom('plain', 'commits', 'aborts'), { seed: 7, numRuns: 40 })
    const expected: number[] = []
    const request = async (number: number): Promise<unknown> => {
      const kind = kinds[number]
      const [first = 0, ...others] = [0, 1, 2].map((offset) => number * 3 + offset)
      if (kind !== 'aborts') expected.push(first, ...others)
      const insert = (id: number): Promise<Rows> => send(`insert into note values (${id})`)
      const work = (): Promise<unknown> => insert(first).then(() => Promise.all(others.map(insert)))
      return await (kind === 'plain' ? work() : inTransaction(work, kind === 'aborts'))
    }
    await Promise.all(
      Array.from({ length: 8 }, async (_, worker) => {
        for (let round = 0; round < 5; round++) await request(worker * 5 + round)
      }),
    )
    expect(await ids()).toEqual(expected.toSorted((a, b) => a - b))
  })

  test('is refused if it answers a write without the transaction', async () => {
    const subject = create()
    wrap(subject.pool, 'query', () => () => setImmediate([]))
    const { send, inTransaction } = await start(subject)
    const swallowing = (): Promise<unknown> => send('insert into note values (1)').catch(() => undefined)
    await expect(inTransaction(swallowing)).rejects.toThrow("without the transaction's connection")
  })

  // The driver's own method cannot replace one that is promisified.
  test.runIf(!driver.includes('promisified'))(
    'that reads from a replica shows a transaction its own rows',
    async () => {
      const [subject, replica] = [create(), create().pool]
      const read = (Reflect.get(replica, 'query') as Method).bind(replica)
      wrap(subject.pool, 'query', (query) => (text) => (String(text).startsWith('select') ? read(text) : query(text)))
      const { send, inTransaction } = await start(subject)
      let seen: Rows = []
      await inTransaction(async () => {
        await send('insert into note values (1)')
        seen = await send('select id from note')
      })
      expect(seen).toEqual([{ id: 1 }])
    },
  )
})
