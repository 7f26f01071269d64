import { setTimeout } from 'node:timers/promises'
import { outside, type Transaction, type Verdict } from '@verdict/client'
import { afterCommit, refuse } from '@verdict/participant'
import { describe, expect, test, vi } from 'vitest'
import { AmbientStore } from '../ambient-store.ts'
import { call, open, reasonOf, type Service, start, step, watchFatalErrors, write } from './services.ts'

const three = { orders: open, stock: open, ledger: open }

const nothing = { orders: 0, stock: 0, ledger: 0 }

type Started = Awaited<ReturnType<typeof start<keyof typeof three>>>

/** Runs some work in a part of a transaction. */
type Surrounding = (tx: Transaction, work: () => unknown, started: Started) => unknown

const surroundings: readonly (readonly [string, Surrounding])[] = [
  ['a transaction callback', (_, work) => work()],
  ['tx.local', (tx, work, { services }) => tx.local(services.orders, work)],
  ['an operation', (tx, work) => call(tx, 'orders', work)],
  ['another join', (tx, work, { client }) => call(tx, 'orders', () => client.join(work))],
]

/** Calls one service, and defers a call to another. */
const reserve = (client: Verdict): Promise<unknown> =>
  client.join((tx) => {
    tx.after<Service>('ledger').run(step(write))
    return call(tx, 'stock', write)
  })

describe('join outside of a transaction', () => {
  test('commits, and returns the value of its callback', async () => {
    const { client, rows } = await start(three)
    expect(await reserve(client)).toBe(1)
    expect(await rows()).toEqual({ orders: 0, stock: 1, ledger: 1 })
  })

  test("aborts, and rethrows the callback's own error", async () => {
    const { client, rows } = await start(three)
    const error = new RangeError('Too many mugs.')
    await expect(client.join((tx) => call(tx, 'stock', write).then(() => Promise.reject(error)))).rejects.toBe(error)
    expect(await rows()).toEqual(nothing)
  })

  test('throws the abort after a refusal, and applies its options', async () => {
    const { client } = await start(three)
    const work = vi.fn<() => unknown>().mockRejectedValue(refuse('sold-out'))
    work.mockRejectedValueOnce(refuse('later', undefined, { retryable: true }))
    const joined = client.join((tx) => call(tx, 'stock', work), { retry: 'retryable' })
    expect(await reasonOf(joined)).toMatchObject({ code: 'sold-out' })
  })

  test('refuses a kept id, a lease, and anything but a function', async () => {
    const { client } = await start({})
    const work = vi.fn<() => void>()
    for (const options of [{ id: client.newId() }, { under: [] }])
      await expect(client.join(work, options as never)).rejects.toThrow('join takes neither id nor under')
    await expect(client.join(Promise.resolve() as never)).rejects.toThrow('join was given a Promise')
    expect(work).not.toHaveBeenCalled()
  })
})

describe.each(surroundings)('join in %s', (_, surround) => {
  test('commits or aborts with the transaction', async () => {
    const started = await start(three)
    const { client, rows } = started
    const place = async (tx: Transaction) => await surround(tx, () => reserve(client), started)
    await reasonOf(client.transaction((tx) => place(tx).then(() => tx.abort())))
    expect(await rows()).toEqual(nothing)
    expect((await client.transaction(place)).value).toBe(1)
    expect(await rows()).toEqual({ orders: 0, stock: 1, ledger: 1 })
  })

  test('rethrows the error of its callback, and aborts the transaction although that is caught', async () => {
    const started = await start(three)
    const { client, rows } = started
    const error = new RangeError('Too many mugs.')
    const caught = vi.fn<(error: unknown) => void>()
    const work = () => client.join((tx) => call(tx, 'stock', write).then(() => Promise.reject(error))).catch(caught)
    const { message } = await reasonOf(client.transaction((tx) => surround(tx, work, started)))
    expect(message).toMatch(/The callback of verdict\.join threw.*Too many mugs/)
    expect(caught.mock.lastCall?.[0]).toBe(error)
    expect(await rows()).toEqual(nothing)
  })

  test.each(['commits', 'aborts'])('is waited for if it is not awaited, and %s as a whole', async (ending) => {
    const fatalErrors = watchFatalErrors()
    const started = await start(three)
    const { client, rows } = started
    const half = Promise.withResolvers()
    const work = async (): Promise<void> => {
      void client.join(async (tx) => {
        half.resolve(await call(tx, 'stock', write))
        await setTimeout(10) // a pause, after the return of the code around it
        await call(tx, 'ledger', write)
        if (ending === 'aborts') throw new Error('The second half fails.')
      })
      await half.promise
    }
    const transaction = client.transaction((tx) => surround(tx, work, started))
    if (ending === 'aborts') expect((await reasonOf(transaction)).message).toContain('The second half fails.')
    else await transaction
    expect(await rows()).toEqual(ending === 'aborts' ? nothing : { orders: 0, stock: 1, ledger: 1 })
    expect(await fatalErrors()).toEqual([])
  })
})

describe('join', () => {
  test("covers the writes to the service's own database, alone and in an operation", async () => {
    const store = new AmbientStore()
    const { client, rows } = await start({ orders: { ...open, store }, stock: open })
    const place = () => client.join((tx) => Promise.all([store.add('n'), call(tx, 'stock', write)]))
    await place()
    await client.transaction((tx) => call(tx, 'orders', place))
    expect(await rows()).toEqual({ orders: 2, stock: 2 })
    expect(store.alone).toEqual([])
  })

  test('leaves the reason to a refusal that its callback throws in an operation', async () => {
    const { client } = await start(three)
    const work = () => client.join(() => Promise.reject(refuse('sold-out')))
    expect(await reasonOf(client.transaction((tx) => call(tx, 'orders', work)))).toMatchObject({ code: 'sold-out' })
  })

  test.each(['commits', 'aborts'])(
    'in code that an operation has left behind waits until its caller %s',
    async (ending) => {
      const { client, rows } = await start(three)
      const returned = Promise.withResolvers<void>()
      const work = vi.fn(() => reserve(client))
      let late: Promise<unknown> | undefined
      const transaction = client.transaction(async (tx) => {
        await call(tx, 'orders', (orders) => {
          late = returned.promise.then(() => client.join(work)).catch((error: unknown) => error)
          return write(orders)
        })
        returned.resolve()
        await call(tx, 'orders', write)
        expect(work).not.toHaveBeenCalled()
        if (ending === 'aborts') tx.abort()
      })
      if (ending === 'aborts') expect((await reasonOf(transaction)).message).toContain('requested the abort')
      else await transaction
      expect(await late).toEqual(ending === 'aborts' ? expect.objectContaining({ code: 'transaction-over' }) : 1)
      expect(await rows()).toEqual(ending === 'aborts' ? nothing : { orders: 2, stock: 1, ledger: 1 })
    },
  )

  test('that an operation has left running aborts the transaction if it outlasts the budget', async () => {
    const { client, rows } = await start(three)
    const work = (): void => void client.join(() => new Promise(() => undefined))
    const reason = await reasonOf(client.transaction((tx) => call(tx, 'orders', work), { budgetMs: 1_000 }))
    expect(reason).toMatchObject({ code: 'budget-spent', retryable: true })
    expect(await rows()).toEqual(nothing)
  })

  test('is refused in code that an aborted callback has left behind', async () => {
    const { client, rows } = await start(three)
    const ended = Promise.withResolvers<void>()
    let late: Promise<unknown> | undefined
    await reasonOf(
      client.transaction((tx) => {
        late = ended.promise.then(() => reserve(client))
        tx.abort()
      }),
    )
    ended.resolve()
    await expect(late).rejects.toMatchObject({ code: 'transaction-over' })
    expect(await rows()).toEqual(nothing)
  })

  test('begins a separate transaction in afterCommit, and in outside', async () => {
    const { client, rows } = await start(three)
    const done = Promise.withResolvers<unknown>()
    await client.transaction((tx) => call(tx, 'orders', () => afterCommit(() => done.resolve(reserve(client)))))
    await done.promise
    await reasonOf(client.transaction((tx) => outside(() => reserve(client)).then(() => tx.abort())))
    expect(await rows()).toEqual({ orders: 0, stock: 2, ledger: 2 })
  })

  test('idle waits for the deferred calls of a transaction that a deferred call has begun late', async () => {
    const { client, rows } = await start(three)
    const slowly = (work: () => unknown): Promise<unknown> => setTimeout(20).then(work)
    const slowWrite = step((context) => slowly(() => write(context)))
    const defer = () => outside(() => client.transaction((tx) => tx.after<Service>('ledger').run(slowWrite)))
    await client.transaction((tx) => tx.after<Service>('orders').run(step(() => slowly(defer).then(() => undefined))))
    expect(await rows()).toEqual({ orders: 0, stock: 0, ledger: 1 })
  })

  test('takes part in a deferred call, unless it is in outside', async () => {
    const { client, rows } = await start(three)
    const failAfter = (work: () => Promise<unknown>): number =>
      step(() => work().then(() => Promise.reject(refuse('no'))))
    await client.transaction((tx) => tx.after<Service>('orders').run(failAfter(() => reserve(client))))
    expect(await rows()).toEqual({ orders: 0, stock: 0, ledger: 0 })
    await client.transaction((tx) => tx.after<Service>('orders').run(failAfter(() => outside(() => reserve(client)))))
    expect(await rows()).toEqual({ orders: 0, stock: 1, ledger: 1 })
    await client.transaction((tx) => tx.after<Service>('orders').run(step(() => reserve(client))))
    expect(await rows()).toEqual({ orders: 0, stock: 2, ledger: 2 })
  })
})
