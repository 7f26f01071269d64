import 'reflect-metadata'
import { execFile } from 'node:child_process'
import { EventEmitter, once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { NestFactory } from '@nestjs/core'
import { EventEmitter2, EventEmitterModule, OnEvent } from '@nestjs/event-emitter'
import pg from 'pg'
import { emitAfterCommit, inTransaction, startService } from 'verdict'
import { startInProcess } from 'verdict/testing'
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest'
import { startOptions } from '../../../infra/servers/process.ts'
import { TestDatabase } from '../../../packages/postgres/test/test-database.ts'

let database: TestDatabase
beforeAll(async () => {
  database = await TestDatabase.make()
  await database.sql('create table note (text text)')
})
afterAll(() => database[Symbol.asyncDispose]())

describe('an unhandled rejection of code that is left running', () => {
  const program = join(import.meta.dirname, 'programs/left-running.ts')
  const run = (mode: string) =>
    promisify(execFile)(process.execPath, [...startOptions, program, database.server.url, mode], { timeout: 180_000 })

  test("reaches the application's handler only if Verdict has not caused it", async () => {
    const ended = await run('handler').catch((error: { stdout: string }) => error)
    // The cached read has stopped code outside any transaction.
    expect(ended).toMatchObject({ code: 1, stderr: expect.stringContaining('Verdict sets the exit code to 1') })
    const lines = ended.stdout.trim().split('\n')
    expect(lines).toHaveLength(23)
    expect(lines.filter((line) => !line.endsWith('abort, warning'))).toEqual([
      'route, an own error: abort, handler',
      'callback, an own error: abort, handler',
      'a call after the end: commit, warning',
      'a held query that fails: commit, handler',
      'an ignored abort: commit, handler',
    ])
  })

  test('is logged if there is no handler, while an ignored abort still ends the process', async () => {
    await expect(run('none')).rejects.toMatchObject({
      code: 1,
      stdout: expect.stringMatching(/a held query that fails: commit, warning\n$/),
      stderr: expect.stringContaining('division by zero'),
    })
  })
})

describe('event listeners', () => {
  type Listener = (text: string) => Promise<void>
  let pool: pg.Pool
  let route: () => Promise<number>
  let transact: (place: string, after?: () => unknown) => Promise<unknown>

  beforeAll(async () => {
    pool = new pg.Pool({ connectionString: database.server.url })
    const group = await startInProcess()
    const http = createServer((_, response) => void route().then((status) => response.writeHead(status).end()))
    const stock = await startService({ name: 'stock', database: pool, http, routes: ['* /*'], callers: ['orders'] })
    await once(http.listen(0, '127.0.0.1'), 'listening')
    const url = `http://127.0.0.1:${(http.address() as AddressInfo).port}`
    const orders = await startService({ name: 'orders', calls: { stock: url } })
    transact = (method, after) =>
      method === 'callback'
        ? stock.transaction(() => route().then(after))
        : orders.transaction(() => fetch(url, { method }).then(after))
    return async () => {
      await orders.close()
      await stock.close()
      await group.stop()
      http.close()
      await pool.end()
    }
  })

  const emitters: Record<string, (listener: Listener) => Promise<{ emit(name: string, text: string): boolean }>> = {
    Node: async (listener) => new EventEmitter().on('note.added', (text) => void listener(text)),
    async EventEmitter2(listener) {
      const emitter = new EventEmitter2({ wildcard: true })
      emitter.on('note.*', (text) => void listener(text))
      return emitter
    },
    async NestJS(listener) {
      class Audit {
        added(text: string) {
          return listener(text)
        }
      }
      OnEvent('note.added')(Audit.prototype, 'added', Object.getOwnPropertyDescriptors(Audit.prototype).added)
      const root = { module: class extends Object {}, imports: [EventEmitterModule.forRoot()], providers: [Audit] }
      const app = await NestFactory.createApplicationContext(root, { logger: false })
      onTestFinished(() => app.close())
      return app.get(EventEmitter2)
    },
  }

  describe.each(Object.entries(emitters))('of %s', (_, create) => {
    test.each(['callback', 'POST'])('hear only committed events with emitAfterCommit: %s', async (place) => {
      await database.sql('truncate note')
      const heard: string[] = []
      const listener: Listener = async (text) =>
        void heard.push(`${text}: ${(await pool.query('select from note')).rowCount}, ${inTransaction()}`)
      const emitter = emitAfterCommit(await create(listener))
      const add = (text: string) => async () => {
        await pool.query('insert into note values ($1)', [text])
        return emitter.emit('note.added', text) ? 200 : 500
      }
      route = add('aborted')
      await expect(transact(place, () => Promise.reject(new Error('declined')))).rejects.toThrow('declined')
      route = add('committed')
      await transact(place)
      await expect.poll(() => heard).toEqual(['committed: 1, false'])
    })
  })

  test('hear the events of a route that has only read, in their order', async () => {
    const heard: number[] = []
    const emitter = emitAfterCommit(new EventEmitter()).on('read', (number) => heard.push(number))
    route = async () => {
      await pool.query('select 1')
      for (const number of [1, 2]) emitter.emit('read', number)
      return 200
    }
    await transact('GET', () => expect(heard).toEqual([]))
    await expect.poll(() => heard).toEqual([1, 2])
  })

  test('hear errors, and events outside a transaction, at once', async () => {
    const emitter = emitAfterCommit(new EventEmitter())
    expect(emitter.emit('unknown')).toBe(false)
    route = async () => Number(emitter.emit('error', new Error('broken')))
    await expect(transact('callback')).rejects.toThrow('broken')
  })

  test('a query that a failed Promise.all has left behind aborts only if it fails', async () => {
    const leaving = (text: string) => async () => {
      await pool.query('select 1')
      const read = async () => await pool.query(text)
      return await Promise.all([Promise.reject(new Error('not found')), read()]).then(Number, () => 404)
    }
    route = leaving('select 1')
    await expect(transact('GET')).resolves.toMatchObject({ outcome: 'committed' })
    route = leaving('select 1 / 0')
    await expect(transact('GET')).rejects.toThrow('division by zero')
  })
})
