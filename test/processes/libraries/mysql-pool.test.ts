import { connect, type Verdict } from '@verdict/client'
import { type MysqlSession, mysql } from '@verdict/mysql'
import { afterCommit, defineParticipant, outside, type Serving } from '@verdict/participant'
import type { LocalParticipant } from '@verdict/protocol'
import { type InProcess, startInProcess } from '@verdict/testing'
import { type Pool as CallbackPool, createPool as createCallbackPool } from 'mysql2'
import { createPool, type Pool, type RowDataPacket } from 'mysql2/promise'
import { afterAll, beforeAll, beforeEach, describe, expect, test } from 'vitest'
import { type MysqlServer, mariaDbPrograms, mysqlPrograms, startMysql } from '../../../infra/servers/mysql.ts'

// Which connection code gets from the service's own pool of mysql2, and what happens to work that would commit by
// itself.

let server: MysqlServer
let verdict: InProcess
let client: Verdict
let serving: Serving
let pool: Pool
let other: Pool
let shop: LocalParticipant<MysqlSession>

async function notes(): Promise<string> {
  const [rows] = await other.query<RowDataPacket[]>('select text from note order by text')
  return rows.map(({ text }) => text).join(' ')
}

const add = 'insert into note (text) values (?)'

/** Writes by each of the ways that a pool has. */
const ways: Readonly<Record<string, (text: string) => Promise<unknown>>> = {
  'pool.query': (text) => pool.query(add, [text]),
  'pool.execute': (text) => pool.execute({ sql: add, values: [text] }),
  'a connection': async (text) => {
    const connection = await pool.getConnection()
    await connection.beginTransaction()
    await connection.execute(add, [text])
    await connection.commit()
    connection.release()
  },
  callbacks: (text) =>
    new Promise((resolve, reject) => {
      const callback: CallbackPool = pool.pool
      callback.getConnection((failed, connection) => {
        if (failed) return reject(failed)
        return connection.query(add, [text], (error) => {
          connection.release()
          return error ? reject(error) : resolve(undefined)
        })
      })
    }),
  'the events of a query': (text) =>
    new Promise((resolve, reject) => {
      pool.pool
        .query(add, [text])
        .on('error', reject)
        .on('end', () => resolve(undefined))
    }),
}

/** Runs work as an operation of the shop, and as a transaction callback. */
const contexts: Readonly<
  Record<string, (work: () => Promise<unknown>, options?: { budgetMs: number }) => Promise<unknown>>
> = {
  'an operation': (work, options) =>
    client.transaction((tx) => tx.local(shop, async () => void (await work())), options),
  'the transaction callback': (work, options) => client.transaction(async () => void (await work()), options),
}

const aborted = (message: RegExp) => ({
  code: 'transaction-aborted',
  reason: { message: expect.stringMatching(message) },
})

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
    const admin = createPool(server.url)
    await admin.query('create database shop')
    await admin.query('create table shop.note (id int auto_increment primary key, text varchar(99) not null unique)')
    await admin.end()
    pool = createPool(`${server.url}/shop`)
    other = createPool(`${server.url}/shop`)
    verdict = await startInProcess()
    client = await connect({ world: verdict.world, owner: 'test' })
    mysql(pool) // a first resource, which is not served: a reload of the module defines another one
    const participant = defineParticipant({ name: 'shop', resource: mysql(pool, { allowRepeatableRead: true }) })
    shop = participant
    serving = await participant.serve({ world: verdict.world, onEvent() {} })
  })
  afterAll(async () => {
    await client.close()
    await serving.stop()
    await verdict.stop()
    await Promise.all([pool.end(), other.end()])
    await server.stop()
  })
  beforeEach(() => other.query('delete from note'))

  describe.each(Object.entries(contexts))('%s', (_, run) => {
    test.each(Object.entries(ways))('writes by %s of the service', async (_, write) => {
      await run(() => write('a'))
      const failing = run(async () => {
        await write('b')
        throw new Error('no')
      })
      await expect(failing).rejects.toMatchObject(aborted(/no/))
      expect(await notes()).toBe('a')
    })

    test('cannot use another pool of the same database, with its error ignored', async () => {
      const half = run(() => Promise.allSettled([pool.query(add, ['a']), other.query(add, ['b'])]))
      await expect(half).rejects.toMatchObject(aborted(/at mysql-pool\.test\.ts:\d+ .* so the statement was not run/))
      expect(await notes()).toBe('')
    })

    test('may use another pool outside', async () => {
      await run(() => outside(() => other.query(add, ['a'])))
      expect(await notes()).toBe('a')
    })

    test('a rollback on a connection undoes its writes and drops its afterCommit callbacks', async () => {
      const sent: string[] = []
      await run(async () => {
        const connection = await pool.getConnection()
        for (const text of ['kept', 'taken back']) {
          await connection.beginTransaction()
          await connection.query(add, [text])
          afterCommit(() => void sent.push(text))
          await (text === 'kept' ? connection.commit() : connection.rollback())
        }
        connection.release()
      })
      expect([await notes(), sent]).toEqual(['kept', ['kept']])
    })

    test('aborts at its budget if it leaves a transaction of a connection open', async () => {
      const open = run(
        async () => {
          await (await pool.getConnection()).beginTransaction()
          await pool.query(add, ['a'])
        },
        { budgetMs: 1_000 },
      )
      await expect(open).rejects.toMatchObject({ reason: { code: 'budget-spent' } })
      expect(await notes()).toBe('')
    })
  })

  test('a write that an operation did not await is part of the transaction', async () => {
    const careless = async (): Promise<void> => {
      await pool.query(add, ['a'])
      void pool.query(add, ['b'])
    }
    await expect(client.transaction((tx) => tx.local(shop, careless).then(() => tx.abort()))).rejects.toThrow('abort')
    expect(await notes()).toBe('')
    await client.transaction((tx) => tx.local(shop, careless), { wait: 'applied' })
    expect(await notes()).toBe('a b')
  })

  test('outside of transactions the pool has its own connections', async () => {
    const callbacks = createCallbackPool(`${server.url}/shop`)
    mysql(callbacks) // no participant has it
    await new Promise<void>((resolve, reject) => {
      callbacks.query(add, ['a'], (error) => (error ? reject(error) : resolve()))
    })
    await callbacks.promise().query(add, ['b'])
    await callbacks.promise().end()
    await pool.query(add, ['c'])
    expect(await notes()).toBe('a b c')
  })
})
