import { AsyncLocalStorage } from 'node:async_hooks'
import { createRequire } from 'node:module'
import { defineParticipant } from '@verdict/participant'
import { postgres } from '@verdict/postgres'
import { startInProcess } from '@verdict/testing'
import { createPool, createPoolCluster } from 'mysql2'
import pg from 'pg'
import { beforeAll, describe, expect, onTestFinished, test } from 'vitest'
import { mariaDbPrograms, startMysql } from '../../../infra/servers/mysql.ts'
import { TestDatabase } from '../../../packages/postgres/test/test-database.ts'

// The callbacks of pools that take no part in transactions run in the context of their caller, which decides where
// their writes go.

type Done = (error?: unknown) => void

const request = new AsyncLocalStorage<string>()
const olderPg = createRequire(new URL('../../../packages/postgres/', import.meta.url))('pg-8-11') as typeof pg

let testDb: TestDatabase
let pool: pg.Pool
let transaction: (work: () => Promise<unknown>) => Promise<unknown>

beforeAll(async () => {
  const end = new AsyncDisposableStack()
  testDb = end.use(await TestDatabase.make())
  await testDb.sql('create table charge (customer text)')
  await testDb.sql('create database rates')
  pool = end.adopt(new pg.Pool({ connectionString: testDb.server.url }), (one) => one.end())
  const bank = defineParticipant({ name: 'bank', resource: postgres(pool, { capacity: 4 }) })
  const { client } = end.use(await startInProcess({ participants: { bank } }))
  transaction = (work) => client.transaction(work)
  return () => end.disposeAsync()
})

/**
 * Makes a call for three requests at once, which share one connection. Returns the request in whose context each
 * callback ran.
 */
function contextsOf(call: (done: Done) => unknown): Promise<unknown> {
  const contextOfCallback = () =>
    new Promise((resolve, reject) => void call((error) => (error ? reject(error) : resolve(request.getStore()))))
  return Promise.all(['a', 'b', 'c'].map((name) => request.run(name, contextOfCallback)))
}

function ratesBy({ Pool }: typeof pg): pg.Pool {
  const rates = new Pool({ connectionString: testDb.server.url.replace(/postgres$/, 'rates'), max: 1 })
  onTestFinished(() => rates.end())
  return rates
}

test("a write in the callback of another database's query is rolled back with its transaction", async () => {
  const rates = ratesBy(pg)
  const charge = (customer: string) =>
    new Promise((resolve) =>
      rates.query('select 1', () => resolve(pool.query('insert into charge values ($1)', [customer]))),
    )
  await charge('ann')
  await expect(transaction(() => charge('bob').then(() => Promise.reject(new Error('sold out'))))).rejects.toThrow(
    'sold out',
  )
  expect(await testDb.sql('select customer from charge')).toEqual([{ customer: 'ann' }])
})

test.each([
  ['the copy of pg that Verdict uses', pg],
  ['another copy of pg', olderPg],
])("%s calls back in the caller's context", async (_, driver) => {
  const rates = ratesBy(driver)
  const connect = (done: Done): void =>
    rates.connect((error, _client, release) => {
      done(error)
      request.exit(release)
    })
  expect(await contextsOf((done) => rates.query('select 1', done))).toEqual(['a', 'b', 'c'])
  expect(await contextsOf(connect)).toEqual(['a', 'b', 'c'])
})

const programs = mariaDbPrograms()

describe.runIf(programs)('mysql2', () => {
  test("calls back in the caller's context, although the participant uses PostgreSQL", async () => {
    await using end = new AsyncDisposableStack()
    const { url } = end.adopt(await startMysql(programs as NonNullable<typeof programs>), (one) => one.stop())
    const rates = end.adopt(createPool({ uri: url, connectionLimit: 1 }), (one) => one.promise().end())
    const cluster = end.adopt(createPoolCluster(), (one) => new Promise((resolve) => one.end(() => resolve())))
    cluster.add({ uri: url, connectionLimit: 1 })
    const onConnection = (method: 'ping' | 'beginTransaction') => (done: Done) =>
      rates.getConnection((_, connection) =>
        connection[method]((error) => {
          done(error)
          connection.release()
        }),
      )
    const calls = [
      (done: Done) => rates.query('select 1', done),
      (done: Done) => rates.execute('select 1', done),
      (done: Done) => cluster.of('*').query('select 1', done),
      onConnection('ping'),
      onConnection('beginTransaction'),
    ]
    for (const call of calls) expect(await contextsOf(call)).toEqual(['a', 'b', 'c'])
  })
})
