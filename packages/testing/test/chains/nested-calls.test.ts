import type { Transaction } from '@verdict/client'
import { currentCallbacks } from '@verdict/context'
import { afterCommit, refuse } from '@verdict/participant'
import { maxBranches, type ParticipantContract } from '@verdict/protocol'
import { describe, expect, test, vi } from 'vitest'
import { AmbientStore } from '../ambient-store.ts'
import { skippingClock } from '../skipping-clock.ts'
import { type Context, call, open, reasonOf, type Service, start, step, watchFatalErrors, write } from './services.ts'

const three = { orders: open, stock: open, ledger: open }

const nothing = { orders: 0, stock: 0, ledger: 0 }

const soldOut = (): Promise<never> => Promise.reject(refuse('sold-out', 'No mugs are left.', { status: 410 }))

const nestedCall = (message: string) => ({
  code: 'nested-call',
  retryable: false,
  message: expect.stringContaining(message),
})

/** Returns a step that writes, and then runs another step at the next service. */
const writeThen =
  (service: string, next: (context: Context) => unknown) =>
  async (context: Context): Promise<unknown> => {
    await write(context)
    return await call(context, service, next)
  }

/** Runs some work in a savepoint, and rolls it back, as the client of a database does. */
async function inUndoneSavepoint(work: () => Promise<unknown>): Promise<void> {
  const savepoint = currentCallbacks()?.openSavepoint(() => () => true)
  await work()
  savepoint?.rollBack()
}

describe('a chain of calls', () => {
  test('commits at all of its services, or at none', async () => {
    const { client, rows } = await start(three)
    const place = (tx: Transaction) => call(tx, 'orders', writeThen('stock', writeThen('ledger', write)))
    await reasonOf(client.transaction((tx) => place(tx).then(() => tx.abort())))
    expect(await rows()).toEqual(nothing)
    const { value, receipt } = await client.transaction(place)
    expect(value).toBe(1)
    expect(receipt.participants).toEqual(['ledger', 'orders', 'stock'])
    expect(await rows()).toEqual({ orders: 1, stock: 1, ledger: 1 })
  })

  test('changes one row from both sides of a diamond, one call after the other (C4)', async () => {
    const { client, rows } = await start(three)
    const readThenWrite = async ({ table }: Context): Promise<void> => {
      const n = Number((await table.get('n')) ?? 0)
      await new Promise((resolve) => setImmediate(resolve))
      await table.put('n', n + 1)
    }
    await client.transaction((tx) =>
      Promise.all([
        call(tx, 'orders', writeThen('ledger', readThenWrite)),
        call(tx, 'stock', writeThen('ledger', readThenWrite)),
        call(tx, 'ledger', readThenWrite),
      ]),
    )
    expect(await rows()).toEqual({ orders: 1, stock: 1, ledger: 3 })
  })

  test("that returns to the owner's service sees the writes of the callback (C5)", async () => {
    const store = new AmbientStore()
    const { client, services, rows } = await start({ ...three, orders: { ...open, store } })
    const { value } = await client.transaction(async (tx) => {
      await store.add('n', 10)
      await tx.local(services.ledger, ({ table }) => table.add('n', 20))
      return await call(tx, 'stock', (stock) =>
        Promise.all([call(stock, 'orders', write), call(stock, 'ledger', write)]),
      )
    })
    expect(value).toEqual([11, 21])
    expect(await rows()).toEqual({ orders: 11, stock: 0, ledger: 21 })
  })

  test("that reaches the owner's database first leaves its branch to the callback", async () => {
    const store = new AmbientStore()
    const { client, rows } = await start({ orders: { ...open, store }, stock: open })
    const { value } = await client.transaction(async (tx) => {
      await call(tx, 'stock', writeThen('orders', write))
      return await store.add('n', 10)
    })
    expect(value).toBe(11)
    expect(await rows()).toEqual({ orders: 11, stock: 1 })
  })

  test('commits in one phase if only its last service writes', async () => {
    const { client, rows } = await start(three)
    const { receipt } = await client.transaction((tx) =>
      call(tx, 'orders', (orders) => call(orders, 'stock', (stock) => call(stock, 'ledger', write))),
    )
    expect(receipt).toMatchObject({ path: 'lone' })
    expect(await rows()).toEqual({ ...nothing, ledger: 1 })
  })

  test('runs the deferred calls and afterCommit callbacks of a delegated call only after a commit', async () => {
    const { client, rows } = await start(three)
    const committed = vi.fn<() => void>()
    const defer = ({ after }: Context): void => {
      after<Service>('ledger').run(step(write))
      afterCommit(committed)
    }
    const place = (tx: Transaction) => call(tx, 'orders', writeThen('stock', defer))
    await reasonOf(client.transaction((tx) => place(tx).then(() => tx.abort())))
    expect(await rows()).toEqual(nothing)
    expect(committed).not.toHaveBeenCalled()
    await client.transaction(place)
    expect(await rows()).toEqual({ orders: 1, stock: 0, ledger: 1 })
    expect(committed).toHaveBeenCalledOnce()
  })

  test('takes effect once with a kept id', async () => {
    const { client, rows } = await start(three)
    const id = client.newId()
    const place = () => client.transaction((tx) => call(tx, 'orders', writeThen('stock', write)), { id })
    expect([(await place()).replayed, (await place()).replayed]).toEqual([false, true])
    expect(await rows()).toEqual({ orders: 1, stock: 1, ledger: 0 })
  })

  test("is retried with retry: 'contention' after a lock timeout at its end, even if that error is replaced", async () => {
    const { client, rows } = await start({ ...three, ledger: { ...open, settings: { lockTimeoutMs: 20 } } })
    const [locked, retried] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()]
    const holder = client.transaction(async (tx) => {
      await call(tx, 'ledger', write)
      locked.resolve()
      await retried.promise
    })
    await locked.promise
    const codes: unknown[] = []
    const book = (stock: Context) =>
      writeThen(
        'ledger',
        write,
      )(stock).catch((error: { code: string }) => {
        codes.push(error.code)
        retried.resolve()
        throw new Error('The ledger is unavailable.')
      })
    await client.transaction((tx) => call(tx, 'orders', writeThen('stock', book)), { retry: 'contention' })
    await holder
    expect(codes).toContain('lock-timeout')
    expect(await rows()).toEqual({ orders: 1, stock: 1, ledger: 2 })
  })

  test('that spends the budget names the calls that were waiting, and their callers', async () => {
    const [clock, budgetMs] = [skippingClock(), 60_000]
    const { client, rows } = await start(three, {}, clock)
    const hang = vi.fn(({ signal }: Context) => new Promise((resolve) => signal.addEventListener('abort', resolve)))
    const transaction = client.transaction((tx) => call(tx, 'orders', writeThen('stock', hang)), { budgetMs })
    await vi.waitFor(() => expect(hang).toHaveBeenCalled())
    // Each call has a timer with the same deadline. If the last call's timer fires first, the reason names only that
    // call: see health.integration.test.ts.
    clock.skip(budgetMs)
    expect(await reasonOf(transaction)).toMatchObject({
      code: 'budget-spent',
      message: expect.stringContaining('before orders.run, stock.run (called by orders) answered'),
    })
    expect(await rows()).toEqual(nothing)
  })
})

describe('a delegated call that fails (C4)', () => {
  const refused = { code: 'sold-out', message: 'No mugs are left.', status: 410, participant: 'ledger' }

  test('aborts the transaction with the reason of the service that refused', async () => {
    const { client, rows, errors } = await start(three)
    const transaction = client.transaction((tx) => call(tx, 'orders', writeThen('stock', writeThen('ledger', soldOut))))
    expect(await reasonOf(transaction)).toMatchObject(refused)
    expect(await rows()).toEqual(nothing)
    expect(errors).toEqual([])
  })

  test('aborts the transaction although the operation catches the error', async () => {
    const { client, rows } = await start(three)
    const caught = vi.fn<(error: unknown) => void>()
    const transaction = client.transaction((tx) =>
      call(tx, 'orders', (orders) => writeThen('ledger', soldOut)(orders).catch(caught)),
    )
    expect(await reasonOf(transaction)).toMatchObject(refused)
    expect(caught.mock.lastCall?.[0]).toMatchObject({ name: 'Refusal', code: 'sold-out', status: 410 })
    expect(await rows()).toEqual(nothing)
  })

  test('aborts the transaction if it cannot be sent, although the operation catches the error', async () => {
    const { client, rows } = await start(three)
    const cases: readonly (readonly [string, string, unknown, string])[] = [
      ['stock', 'run', () => 1, 'The arguments of stock.run cannot be sent'],
      ['stock', 'run', 'x'.repeat(70_000), 'but the limit is 65536'],
      ['Stock', 'run', 1, '"Stock" cannot be the name of'],
      ['stock', '', 1, 'stock. is not a valid operation name'],
      ['stock', 'x'.repeat(65), 1, 'is not a valid operation name'],
      ['stock', 'rum', 1, 'stock.rum'],
    ]
    for (const [service, name, input, message] of cases) {
      const transaction = client.transaction((tx) =>
        call(tx, 'orders', async (orders) => {
          await write(orders)
          await orders
            .on<ParticipantContract>(service)
            [name]?.(input)
            .catch(() => undefined)
        }),
      )
      expect((await reasonOf(transaction)).message).toContain(message)
    }
    expect(await rows()).toEqual(nothing)
  })

  test('aborts the transaction if its operation makes too many calls', async () => {
    const { client } = await start(three)
    const many = (orders: Context) => Promise.all(Array.from({ length: 1_025 }, () => call(orders, 'stock', write)))
    expect(await reasonOf(client.transaction((tx) => call(tx, 'orders', many)))).toMatchObject(
      nestedCall('An operation can make at most 1024 calls'),
    )
  })

  test('names its caller if it exceeds a limit of the transaction', async () => {
    const { client } = await start(three)
    const transaction = client.transaction((tx) => {
      for (let n = 1; n < maxBranches; n += 1) void call(tx, `absent-${n}`, write)
      return call(tx, 'orders', writeThen('stock', write))
    })
    expect((await reasonOf(transaction)).message).toMatch(/^orders could not call stock\.run: .*128/)
  })
})

describe('a cycle is refused at once (C5)', () => {
  test('if a service calls itself', async () => {
    const { client, rows } = await start(three)
    const transaction = client.transaction((tx) => call(tx, 'orders', writeThen('orders', write)))
    expect(await reasonOf(transaction)).toMatchObject(nestedCall('orders called itself.'))
    expect(await rows()).toEqual(nothing)
  })

  test('if a call returns to a service that waits, even if the error is caught', async () => {
    const { client, rows } = await start(three)
    const back = (context: Context) => writeThen('orders', write)(context).catch(() => 'caught')
    for (const rest of [back, writeThen('ledger', back)]) {
      const transaction = client.transaction((tx) => call(tx, 'orders', writeThen('stock', rest)))
      expect(await reasonOf(transaction)).toMatchObject(nestedCall('called orders, which is waiting for'))
    }
    expect(await rows()).toEqual(nothing)
  })

  test('if two services call each other at the same time, but not one after the other', async () => {
    const { client, rows } = await start(three)
    const one = (tx: Transaction) => call(tx, 'stock', writeThen('ledger', write))
    const other = (tx: Transaction) => call(tx, 'ledger', writeThen('stock', write))
    const transaction = client.transaction((tx) => Promise.all([one(tx), other(tx)]))
    expect(await reasonOf(transaction)).toMatchObject(nestedCall('which is waiting for'))
    await client.transaction((tx) => one(tx).then(() => other(tx)))
    expect(await rows()).toEqual({ orders: 0, stock: 2, ledger: 2 })
  })

  test("if it returns to a tx.local callback, or to an operation in the owner's own branch", async () => {
    const store = new AmbientStore()
    const { client, services, rows } = await start({ ...three, orders: { ...open, store } })
    const fromLocal = client.transaction((tx) =>
      tx.local(services.ledger, () => call(tx, 'stock', writeThen('ledger', write))),
    )
    expect(await reasonOf(fromLocal)).toMatchObject(nestedCall('stock called ledger, which is waiting for stock'))
    const fromOwn = client.transaction(async (tx) => {
      await store.add('n')
      await call(tx, 'orders', writeThen('stock', writeThen('orders', write)))
    })
    expect(await reasonOf(fromOwn)).toMatchObject(nestedCall('stock called orders, which is waiting for stock'))
    expect(await rows()).toEqual(nothing)
  })
})

describe('a call that cannot be delegated (C6)', () => {
  test('aborts a one-shot with the remedy, even if the error is caught', async () => {
    const { client, rows } = await start(three)
    const caught = (context: Context) => writeThen('stock', write)(context).catch(() => 'caught')
    for (const work of [writeThen('stock', write), caught]) {
      const planned = client.call<Service>('orders').run(step(work))
      expect(await reasonOf(client.submit([planned]))).toMatchObject(
        nestedCall('Call the operation in verdict.transaction'),
      )
    }
    expect(await rows()).toEqual(nothing)
  })

  const handlers: readonly (readonly [string, (error: unknown) => unknown])[] = [
    ['rethrows the error', (error) => Promise.reject(error)],
    ['ignores the error', () => undefined],
    ['turns the error into a refusal', soldOut],
  ]

  test.each(handlers)('fails a deferred call whose database cannot prepare, and that %s', async (_, handle) => {
    const { client, rows, errors, jobs } = await start({ ...three, orders: { ...open, cannotPrepare: true } })
    const otherwise = client.call<Service>('orders').run(step(write))
    const work = step((orders) => writeThen('stock', write)(orders).catch(handle))
    await client.transaction((tx) => tx.after<Service>('orders', { otherwise }).run(work))
    expect(await rows()).toEqual(nothing)
    expect(errors[0]).toContain('Its database cannot prepare transactions')
    expect(await jobs('orders')).toMatchObject({
      waiting: 0,
      failed: 1,
      calls: [{ reason: expect.stringContaining('cannot make the call of stock.run') }],
    })
  })

  test('is waited for if the operation has not awaited it, and its refusal aborts the transaction', async () => {
    const fatalErrors = watchFatalErrors()
    const store = new AmbientStore()
    const { client, rows } = await start({ ...three, ledger: { ...open, store } })
    const forget = (service: string, work: typeof write) =>
      client.transaction(async (tx) => {
        await store.add('n')
        await call(tx, service, (context) => void call(context, 'stock', work).then(() => 'unawaited'))
      })
    for (const service of ['orders', 'ledger']) {
      expect(await reasonOf(forget(service, soldOut))).toMatchObject({ code: 'sold-out' })
      await forget(service, write)
    }
    expect(await rows()).toEqual({ orders: 0, stock: 2, ledger: 2 })
    expect(await fatalErrors()).toEqual([])
  })

  test('does not end the process if it fails unawaited while the operation continues', async () => {
    const fatalErrors = watchFatalErrors()
    const { client } = await start(three)
    const transaction = client.transaction((tx) =>
      call(tx, 'orders', async (orders) => {
        const failed = Promise.withResolvers<void>()
        void call(orders, 'stock', soldOut).finally(() => setImmediate(failed.resolve))
        await failed.promise
      }),
    )
    expect(await reasonOf(transaction)).toMatchObject({ code: 'sold-out' })
    expect(await fatalErrors()).toEqual([])
  })

  test('aborts the transaction if it is made after the operation has returned', async () => {
    const fatalErrors = watchFatalErrors()
    const store = new AmbientStore()
    const { client, rows, errors } = await start({ ...three, ledger: { ...open, store } })
    for (const service of ['orders', 'ledger']) {
      const [returned, called] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()]
      const transaction = client.transaction(async (tx) => {
        await store.add('n')
        await call(tx, service, (context) => {
          void returned.promise.then(() => call(context, 'stock', write)).finally(called.resolve)
          return write(context)
        })
        returned.resolve()
        await called.promise
      })
      expect(await reasonOf(transaction)).toMatchObject(nestedCall('It has already returned'))
      expect(errors.at(-1)).toContain(`${service}.run cannot make the call of stock.run`)
    }
    expect(await rows()).toEqual(nothing)
    expect(await fatalErrors()).toEqual([])
  })

  test('is reported with the remedy if an afterCommit callback makes it', async () => {
    const { client, rows, errors } = await start(three)
    await client.transaction((tx) =>
      call(tx, 'orders', (orders) => {
        afterCommit(() => call(orders, 'stock', write))
        return write(orders)
      }),
    )
    expect(await rows()).toEqual({ ...nothing, orders: 1 })
    expect(errors[0]).toContain(
      'Await every call, start it in afterCommit, or defer it with the `after` of the context.',
    )
  })
})

describe('a savepoint that is rolled back aborts the transaction', () => {
  const undone = (what: string): string => `was rolled back after the call of ${what} had been made in it`

  test('if an operation has made a call in it', async () => {
    const { client, rows } = await start(three)
    const transaction = client.transaction((tx) =>
      call(tx, 'orders', (orders) => inUndoneSavepoint(() => call(orders, 'stock', write))),
    )
    expect((await reasonOf(transaction)).message).toContain(undone('stock.run'))
    expect(await rows()).toEqual(nothing)
  })

  test.each(['alone', 'inside a transaction'])('if a callback of join has made a call in it: %s', async (where) => {
    const { client, rows } = await start(three)
    const joined = () => client.join((tx) => inUndoneSavepoint(() => call(tx, 'stock', write)))
    const { message } = await reasonOf(where === 'alone' ? joined() : client.transaction(joined))
    expect(message).toContain(undone('stock.run'))
    expect(await rows()).toEqual(nothing)
  })

  async function fromCallback(first: string, second: string): Promise<string> {
    const store = new AmbientStore()
    const { client, rows } = await start({ orders: { ...open, store }, stock: open })
    const transaction = client.transaction(async (tx) => {
      await store.add('n')
      await inUndoneSavepoint(() => call(tx, first, writeThen(second, write)))
    })
    const { message } = await reasonOf(transaction)
    expect(await rows()).toEqual({ orders: 0, stock: 0 })
    return message
  }

  test("if it undoes an operation in the owner's own branch that has made a call", async () => {
    expect(await fromCallback('orders', 'stock')).toContain(undone('stock.run'))
  })

  test("if it undoes another service's call to the owner's own branch", async () => {
    expect(await fromCallback('stock', 'orders')).toContain(undone('orders.run by stock'))
  })
})
