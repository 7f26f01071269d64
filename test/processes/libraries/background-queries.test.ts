/** Queries that a callback does not await: those of caches, subscribers and accepted webhooks. */
import { once } from 'node:events'
import { createServer, type ServerResponse } from 'node:http'
import { connect, createServer as createHttp2Server } from 'node:http2'
import type { AddressInfo } from 'node:net'
import { setImmediate } from 'node:timers/promises'
import type { TransactionOptions } from '@verdict/client'
import { type InProcess, rehearse, startInProcess } from '@verdict/testing'
import createKnex, { type Knex } from 'knex'
import { afterEach, beforeAll, describe, expect, onTestFinished, test, vi } from 'vitest'
import { collectWarnings } from '../../../infra/test-runner/warnings.ts'
import { startService } from '../../../packages/service/src/index.ts'
import { type Database, isAvailable, serverNames, startServer } from '../differential/database.ts'

const ignore = (): undefined => undefined

describe.each(serverNames.filter((name) => name !== 'mysql' && isAvailable(name)))('on %s', (name) => {
  let database: Database
  let inProcess: InProcess
  let knex: Knex
  let shop: Awaited<ReturnType<typeof startService>>

  beforeAll(async () => {
    const end = new AsyncDisposableStack()
    const server = end.adopt(await startServer(name), (started) => started.stop())
    database = end.adopt(await server.createDatabase('read committed'), (created) => created.close())
    inProcess = end.use(await startInProcess())
    knex = createKnex({ client: name === 'postgres' ? 'pg' : 'mysql2', connection: database.url })
    end.defer(() => knex.destroy())
    shop = end.use(await startService({ name: 'shop', database: knex, onEvent() {} }))
    return () => end.disposeAsync()
  })
  afterEach(async () => {
    vi.unstubAllEnvs()
    await inProcess.idle()
    await database.takeChanges()
  })

  const note = async (step: number): Promise<void> => void (await knex('note').insert({ step }))
  const sleep = (seconds: number) => knex.raw(name === 'postgres' ? 'select pg_sleep(?)' : 'select sleep(?)', [seconds])
  const run = (work: () => unknown, options?: TransactionOptions) =>
    shop.transaction(work, { wait: 'applied', budgetMs: 60_000, ...options })

  test('a cache that reloads in the background is filled, and the transaction commits', async () => {
    let cached: unknown
    await run(async () => {
      await note(1)
      void sleep(0.05).then(async () => {
        cached = await knex('note').pluck('step')
      })
    })
    expect([cached, await database.takeChanges()]).toEqual([[1], ['note 1']])
  })

  test('a query that opens the branch after the return is part of the transaction', async () => {
    await run(() => void note(1).then(() => note(2)))
    expect(await database.takeChanges()).toEqual(['note 1', 'note 2'])
  })

  test.each([
    ['after an awaited query', () => note(1)],
    ['as the first query', ignore],
  ])('%s, a function without await whose query fails aborts the transaction', async (_, before) => {
    const debit = async (): Promise<void> => {
      await note(2)
      await knex('ledger').insert({ id: 0 })
    }
    const careless = run(async () => {
      await before()
      debit().catch(ignore)
    })
    await expect(careless).rejects.toThrow(/duplicate|unique/i)
    expect(await database.takeChanges()).toEqual([])
  })

  test('a join that follows a write without await runs after the commit', async () => {
    let transferring: Promise<void> | undefined
    const transfer = async (): Promise<void> => {
      await note(1)
      await shop.join(() => note(2), { wait: 'applied' })
    }
    await run(() => {
      transferring = transfer()
    })
    await transferring
    expect(await database.takeChanges()).toEqual(['note 1', 'note 2'])
  })

  test('the budget ends the wait, and the error names the queries that were left running', async () => {
    const hanging = run(() => note(1).then(() => void sleep(5).catch(ignore)), { budgetMs: 2_000 })
    await expect(hanging).rejects.toThrow('which the callback had left running')
    await inProcess.idle()
    expect(await database.takeChanges()).toEqual([])
  })

  test('rehearse reports a query that was left running, and passes', async () => {
    const report = await rehearse({
      reset: () => database.takeChanges(),
      run: (n) => run(() => note(n).then(() => void knex('cell').then(ignore, ignore))),
      check: async ({ committed }) => expect(new Set(await knex('note').pluck('step'))).toEqual(new Set(committed)),
      timeoutMs: 60_000,
    })
    expect(report.faults).toEqual([])
    expect(report.escapes).toEqual([expect.stringMatching(/^A transaction callback returned while «select .*cell/)])
  })

  test('a query after an abort names the abort, and in production only its stack has the SQL', async () => {
    vi.stubEnv('NODE_ENV', 'production')
    using _ = collectWarnings()
    const left = new AbortController()
    const failure = Promise.withResolvers<Error>()
    const aborted = Promise.withResolvers<void>()
    const work = async (inner: Knex.Transaction): Promise<void> => {
      await inner('cell')
      left.abort()
      await aborted.promise
      await inner.raw('select secret from cell').catch(failure.resolve)
    }
    await expect(run(() => knex.transaction(work), { signal: left.signal })).rejects.toThrow()
    await inProcess.idle()
    aborted.resolve()
    const { message, stack } = await failure.promise
    // Knex itself puts the statement before the message.
    expect(message.replace('select secret from cell', '')).not.toMatch(/secret|await/i)
    expect(stack).toMatch(/«select secret from cell».*has already aborted \(/)
  })

  describe('after a transaction without any work', () => {
    /** Returns the status of a request to this route. */
    async function request(route: (response: ServerResponse) => Promise<unknown>): Promise<number> {
      const server = createServer((_, response) => void route(response).catch(() => response.writeHead(500).end()))
      onTestFinished(() => server[Symbol.asyncDispose]())
      await once(server.listen(0, '127.0.0.1'), 'listening')
      const { status } = await fetch(`http://127.0.0.1:${(server.address() as AddressInfo).port}`, { method: 'POST' })
      return status
    }

    test.each([0, 1, 2, 3, 5, 8])(
      'a webhook that is stored after %i turns of the event loop is not lost',
      async (turns) => {
        let storing: Promise<void> | undefined
        const store = async (): Promise<void> => {
          for (let turn = 0; turn < turns; turn++) await setImmediate()
          await note(1)
        }
        const status = await request(async (response) => {
          await run(() => {
            storing = store()
          })
          await knex('cell')
          response.writeHead(202).end()
        })
        await storing
        expect([status, await database.takeChanges()]).toEqual([202, ['note 1']])
      },
    )

    test.each([0, 1, 2, 3])('a webhook that is stored by join after %i turns is not lost', async (turns) => {
      let storing: Promise<void> | undefined
      const store = async (): Promise<void> => {
        for (let turn = 0; turn < turns; turn++) await setImmediate()
        await shop.join(() => note(1))
      }
      const status = await request((response) =>
        run(() => {
          response.writeHead(202).end()
          storing = store()
        }),
      )
      await storing
      await inProcess.idle()
      expect([status, await database.takeChanges()]).toEqual([202, ['note 1']])
    })

    test('a webhook that is answered through its HTTP/2 stream is not lost', async () => {
      const committed = Promise.withResolvers<void>()
      const storing = Promise.withResolvers<void>()
      await using server = createHttp2Server((_, response) => {
        const store = (): void => storing.resolve(committed.promise.then(() => note(1)))
        void run(store, { budgetMs: 5_000 }).then(() => {
          committed.resolve()
          response.stream.respond({ ':status': 202 }, { endStream: true })
        })
      })
      await once(server.listen(0, '127.0.0.1'), 'listening')
      const session = connect(`http://127.0.0.1:${(server.address() as AddressInfo).port}`)
      await once(session.request().resume(), 'end')
      session.close()
      await storing.promise
      expect(await database.takeChanges()).toEqual(['note 1'])
    })

    test('a route may wait for a late query of a callback that has awaited a read', async () => {
      const status = await request(async (response) => {
        const committed = Promise.withResolvers<void>()
        let late: Promise<void> | undefined
        const read = async (): Promise<void> => {
          await knex('cell')
          late = committed.promise.then(() => note(1))
        }
        await run(read, { budgetMs: 5_000 })
        committed.resolve()
        await late
        response.writeHead(201).end()
      })
      expect([status, await database.takeChanges()]).toEqual([201, ['note 1']])
    })

    test('a route may wait for a late query of a callback that has awaited nothing', async () => {
      const status = await request(async (response) => {
        const committed = Promise.withResolvers<void>()
        let late: Promise<void> | undefined
        await shop.join(() => {
          late = committed.promise.then(() => note(1))
        })
        committed.resolve()
        await late
        response.writeHead(201).end()
      })
      expect([status, await database.takeChanges()]).toEqual([201, ['note 1']])
    })
  })
})
