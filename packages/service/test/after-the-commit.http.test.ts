/** Events and deferred calls of services that share one process. */
import { AsyncLocalStorage } from 'node:async_hooks'
import { EventEmitter } from 'node:events'
import { createServer } from 'node:http'
import { emitAfterCommit, outside } from '@verdict/client'
import { type DeferredCallContext, refuse } from '@verdict/participant'
import { memoryResource, startInProcess } from '@verdict/testing'
import { afterAll, beforeEach, describe, expect, test, vi } from 'vitest'
import { listen } from '../../http/test/network.ts'
import { AmbientStore } from '../../testing/test/ambient-store.ts'
import { startService } from '../src/index.ts'

type Work = (context: DeferredCallContext) => unknown

const cleanup = new AsyncDisposableStack()
afterAll(() => cleanup.disposeAsync())
cleanup.use(await startInProcess())

const origin = await listen(
  cleanup,
  createServer((_, response) => response.end()),
)
const stockUrl = `${origin}/stock`

const steps: Work[] = []
/** Returns the input with which the operation `run` runs this code. */
const step = (work: Work): number => steps.push(work) - 1
const run = async (index: number, context: object): Promise<void> =>
  void (await steps[index]?.(context as DeferredCallContext))
const common = {
  callers: ['checkout', 'orders', 'stock'],
  connectAtStart: true,
  operations: { run },
  onEvent: () => undefined,
}

const store = new AmbientStore()
const stock = cleanup.use(await startService({ ...common, name: 'stock', database: store.resource }))
type Services = Record<'stock' | 'orders' | 'absent', typeof stock>
const orders = cleanup.use(
  await startService({ ...common, name: 'orders', database: memoryResource(), calls: { stock: stockUrl } }),
)
const checkout = cleanup.use(await startService<Services>({ name: 'checkout' }))

let warnings: string[]
beforeEach(() => {
  warnings = []
  const spy = vi.spyOn(process, 'emitWarning').mockImplementation((message, options) => {
    warnings.push(`${Object(options).code}: ${String(message)}`)
  })
  return () => spy.mockRestore()
})

describe.each(['a callback', 'an operation'])('emitAfterCommit in code that %s has left running', (place) => {
  /** Runs a transaction, and returns its context as a shared queue would keep it. */
  async function contextAfter(outcome: 'commit' | 'abort', work?: () => unknown) {
    let inQueue = AsyncLocalStorage.snapshot()
    const start = async (): Promise<void> => {
      await store.add(place)
      inQueue = AsyncLocalStorage.snapshot()
      work?.()
    }
    const ending = checkout.transaction(
      async (tx) => {
        await (place === 'a callback' ? start() : tx.on('stock').run(step(start)))
        if (outcome === 'abort') tx.abort()
      },
      { wait: 'applied' },
    )
    expect(await ending.then(() => 'commit').catch(() => 'abort')).toBe(outcome)
    await checkout.transaction(() => store.add(place)) // waits for the lock, and so for the end of the branch
    return inQueue
  }

  test('names an event that it drops after an abort', async () => {
    const listener = vi.fn<() => void>()
    const events = emitAfterCommit(new EventEmitter()).on('early', listener).on(place, listener)
    const inQueue = await contextAfter('abort', () => events.emit('early'))
    for (const order of [1, 2]) inQueue(() => events.emit(place, order))
    expect(warnings).toEqual([expect.stringMatching(`^VERDICT_AFTER_COMMIT: .*"${place}"`)])
    expect(listener).not.toHaveBeenCalled()
    inQueue(() => emitAfterCommit(new EventEmitter()).emit(place))
    expect(warnings).toHaveLength(2)
  })

  test('lets a listener call a service after a commit', async () => {
    const response = Promise.withResolvers<Response>()
    const events = emitAfterCommit(new EventEmitter())
    events.on('placed', () => response.resolve(fetch(stockUrl, { method: 'POST' })))
    const inQueue = await contextAfter('commit')
    inQueue(() => events.emit('placed'))
    expect([(await response.promise).status, warnings]).toEqual([200, []])
  })
})

/** Runs code in a deferred call of `orders`, and returns its value or its error. */
async function deferred(work: () => Promise<unknown>): Promise<unknown> {
  const { promise, resolve } = Promise.withResolvers()
  await checkout.transaction((tx) => tx.after('orders').run(step(() => work().then(resolve, resolve))))
  return await promise
}

describe('a transaction in a deferred call', () => {
  test('is refused by transaction, which names the forms that work', async () => {
    const error = await deferred(async () => await orders.transaction(() => undefined))
    expect(String(error)).toMatch(/only in outside\(.*use verdict\.join/)
  })

  test('is refused by a join with a key, which names outside', async () => {
    const error = await deferred(async () => await orders.join(() => undefined, { idempotencyKey: 'k' }))
    expect(String(error)).toMatch(/needs no idempotencyKey in a deferred call.*outside\(/)
  })

  test('commits once with outside and a key, although the call is retried', async () => {
    const retried = Promise.withResolvers<void>()
    const release = step(() => store.add('released'))
    const expire = step(async ({ key, attempt }) => {
      await outside(() =>
        orders.join((tx) => tx.on<typeof stock>('stock').run(release), { idempotencyKey: key, wait: 'applied' }),
      )
      if (attempt === 1) throw new Error('The attempt fails after its transaction.')
      retried.resolve()
    })
    await checkout.transaction((tx) => tx.after('orders').run(expire))
    await retried.promise
    expect([store.value('released'), warnings]).toEqual([1, []])
  })

  /** Runs two transactions in one deferred call. Returns how many have committed, and the error of the second. */
  async function twoSteps(row: string, keyOf: (key: string, n: number) => string): Promise<unknown[]> {
    const { promise, resolve } = Promise.withResolvers()
    const add = step(() => store.add(row))
    const commit = (idempotencyKey: string): Promise<void> =>
      outside(() => orders.join((tx) => tx.on<typeof stock>('stock').run(add), { idempotencyKey, wait: 'applied' }))
    const both = step(({ key }) => commit(keyOf(key, 1)).then(() => commit(keyOf(key, 2)).then(resolve, resolve)))
    await checkout.transaction((tx) => tx.after('orders').run(both))
    const error = await promise
    if (error) expect(Object(error).message).toMatch(/add the name of each step.*only repeats the first, remove it/)
    return [store.value(row), Object(error).code]
  }

  test('is refused if an earlier one of the same attempt had its key', async () => {
    expect(await twoSteps('one key', (key) => `${key}/step`)).toEqual([1, 'idempotency-key-reused'])
  })

  test('commits if each has its own key, and is replayed if the key comes from the data', async () => {
    expect(await twoSteps('two keys', (key, n) => `${key}/${n}`)).toEqual([2, undefined])
    expect(await twoSteps('key of the data', () => 'invoice:7')).toEqual([1, undefined])
  })
})

describe('a service whose operation the transaction has called', () => {
  const reserve = step(() => store.add('reserved'))

  test('does not become the sender of a call that another service in its process defers', async () => {
    const { promise, resolve } = Promise.withResolvers()
    await checkout.transaction(async (tx) => {
      await tx.on('stock').run(reserve)
      const otherwise = checkout.call('stock').run(step(({ refusal }) => resolve(refusal)))
      tx.after('orders', { otherwise }).run(step(() => Promise.reject(refuse('declined'))))
    })
    expect(await promise).toMatchObject({ participant: 'orders', deferredBy: 'checkout' })
  })

  test('stores the calls of its own transaction, so the called service may be down', async () => {
    const committing = stock.transaction(async (tx) => {
      await tx.on<typeof stock>('stock').run(reserve)
      tx.after<typeof stock>('absent').run(reserve)
    })
    await expect(committing).resolves.toHaveProperty('receipt')
  })
})
