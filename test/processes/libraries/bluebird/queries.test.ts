import { AsyncLocalStorage, AsyncResource } from 'node:async_hooks'
import { mkdtempDisposableSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import Bluebird from 'bluebird'
import { outside } from 'verdict'
import { afterAll, afterEach, describe, expect, test } from 'vitest'
import { bundledCopy, exportedCopy } from './copies.ts'
import { declined, expectSeparateModels, expectSeparateRequests, startShop } from './shop.ts'

type Copy = typeof Bluebird
type Query = () => PromiseLike<unknown>

const end = new AsyncDisposableStack()
afterAll(() => end.disposeAsync())
const { path: folder } = end.use(mkdtempDisposableSync(join(tmpdir(), 'verdict-bluebird-')))

const early = exportedCopy(folder, 'early')

// These callbacks are added before the start, and wait until a test wakes them.
const request = new AsyncLocalStorage<string>()
const wake = { queue: (): void => {}, callback: (_error: null): void => {}, withoutTransaction: (): void => {} }
const writeNote = async (): Promise<unknown> => await shop.insert(7)
const earlier = {
  queue: new early<void>((resolve) => (wake.queue = resolve)).then(writeNote),
  callback: early.fromCallback((done) => (wake.callback = done)).then(writeNote),
  withoutTransaction: new early<void>((resolve) => (wake.withoutTransaction = resolve)).then(() => request.getStore()),
}

const shop = await startShop(end, 'postgres')
afterEach(() => shop.database.takeChanges())

const coroutine = (copy: Copy, steps: () => Generator): unknown => copy.coroutine(steps)()
const failing = (copy: Copy): Bluebird<never> => copy.resolve().throw(declined)
const pending = (copy: Copy): Bluebird<number> => copy.resolve().return(1)

/** A promise that all requests of one turn share, as they would share a cached lookup. */
const lookups = new WeakMap<Copy, Bluebird<number>>()
function shared(copy: Copy): Bluebird<number> {
  if (lookups.get(copy)?.isPending() !== true) lookups.set(copy, copy.delay(0).return(1))
  return lookups.get(copy) ?? pending(copy)
}

const forms: Readonly<Record<string, (copy: Copy, query: Query) => unknown>> = {
  'a callback that sends a query': (copy, query) => pending(copy).then(async () => await query()),
  'a query that a callback returns': (copy, query) => pending(copy).then(query),
  'a query behind a proxy': (copy, query) =>
    pending(copy).then(() => new Proxy({}, { get: (_, key) => (key === 'then' ? thenOf(query()) : undefined) })),
  'a callback of a settled promise': (copy, query) => copy.resolve().then(query),
  'a callback of a shared promise': (copy, query) => shared(copy).then(query),
  catch: (copy, query) => failing(copy).catch(Error, query),
  finally: (copy, query) => pending(copy).finally(query),
  spread: (copy, query) => copy.all([pending(copy)]).spread<unknown, number>(query),
  asCallback: (copy, query) =>
    new Promise((resolve) => void pending(copy).asCallback(() => void query().then(resolve))),
  map: (copy, query) => copy.map([1], query),
  'map of a pending item': (copy, query) => copy.map([shared(copy)], query, { concurrency: 1 }),
  filter: (copy, query) =>
    pending(copy)
      .return([1])
      .filter(query as () => PromiseLike<boolean>),
  each: (copy, query) => copy.each([1], query),
  reduce: (copy, query) => copy.reduce([pending(copy)], query, 0),
  'join of values': (copy, query) => copy.join(1, 2, query),
  'join of a pending promise': (copy, query) => copy.join(shared(copy), 2, query),
  'a coroutine after a settled promise': (copy, query) =>
    coroutine(copy, function* () {
      yield copy.resolve()
      yield query()
    }),
  'a coroutine after a pending promise': (copy, query) =>
    coroutine(copy, function* () {
      yield shared(copy)
      return query()
    }),
  'a coroutine after a rejection': (copy, query) =>
    coroutine(copy, function* () {
      try {
        yield failing(copy)
      } catch {
        yield query()
      }
    }),
}

function thenOf(query: PromiseLike<unknown>): PromiseLike<unknown>['then'] {
  return query.then.bind(query)
}

const withHooks = exportedCopy(folder, 'with-hooks')
withHooks.config({ asyncHooks: true, cancellation: true })

describe.each([
  ['a copy that was loaded before the start', early],
  ['a later copy with asyncHooks', withHooks],
])('%s', (_, copy) => {
  test.each(Object.entries(forms))('overlapping requests keep their transactions in %s', (_name, form) =>
    expectSeparateRequests(shop, (step) => form(copy, () => shop.insert(step))),
  )
})

test('Bookshelf keeps the queries of overlapping requests apart', () => expectSeparateModels(shop))

test('a coroutine that other code cancels cleans up in its own transaction', async () => {
  const aborted = shop.transaction(async () => {
    const cleaned = Promise.withResolvers<unknown>()
    const waitedFor = new withHooks(() => {})
    coroutine(withHooks, function* () {
      try {
        yield waitedFor
      } finally {
        shop.insert(7).then(cleaned.resolve, cleaned.reject)
      }
    })
    outside(() => waitedFor.cancel())
    await cleaned.promise
    throw declined
  })
  await expect(aborted).rejects.toMatchObject({ cause: declined })
  expect(await shop.database.takeChanges()).toEqual([])
})

describe('a callback that was added before the start', () => {
  test.each(['queue', 'callback'] as const)('stays outside the transaction that wakes it by a %s', async (way) => {
    const aborted = shop.transaction(async () => {
      wake[way](null)
      await earlier[way]
      throw declined
    })
    await expect(aborted).rejects.toMatchObject({ cause: declined })
    expect(await shop.database.takeChanges()).toEqual(['note 7'])
  })

  test('does not get the context of the request that wakes the queue', async () => {
    request.run('another request', wake.withoutTransaction)
    expect(await earlier.withoutTransaction).toBeUndefined()
  })
})

describe.each([
  ['a copy in a minified bundle', await bundledCopy(folder)],
  ['a copy that no module exports', Bluebird.getNewLibraryCopy()],
])('%s', (_, copy) => {
  const write = (): PromiseLike<unknown> => shop.insert(7)
  /** Unlike `await`, this calls the query's `then` before it returns. */
  const writeAtOnce = (): Promise<void> => new Promise((resolve, reject) => void write().then(() => resolve(), reject))

  test('aborts a transaction in which it sends a query, even if the code catches the error', async () => {
    const caught = shop.transaction(async () => {
      await shop.insert(6)
      await pending(copy)
        .then(write)
        .catch(() => undefined)
    })
    await expect(caught).rejects.toThrow('A query was sent from a callback of a copy of Bluebird')
    expect(await shop.database.takeChanges()).toEqual([])
  })

  test('works in overlapping requests that only await its promises', () =>
    expectSeparateRequests(shop, async (step) => {
      await copy.map([1], (one) => one)
      await shop.insert(step)
    }))

  test('works in overlapping requests whose callbacks are bound', () =>
    expectSeparateRequests(shop, (step) =>
      pending(copy).then(AsyncResource.bind(() => shop.insert(step).then(() => undefined))),
    ))

  test('has callbacks that can write in tx.local', async () => {
    await shop.verdict.transaction(async (tx) => {
      await shop.insert(6)
      await pending(copy).then(() => tx.local(shop.verdict, writeAtOnce))
    })
    await expect.poll(() => shop.database.takeChanges()).toEqual(['note 6', 'note 7'])
  })

  test.each<[string, () => unknown]>([
    ['without a transaction', write],
    ['in verdict.transaction', () => shop.verdict.transaction(writeAtOnce)],
    ['in verdict.join', () => shop.verdict.join(writeAtOnce)],
  ])('has callbacks that can write %s', async (_name, callback) => {
    await pending(copy).then(callback)
    await expect.poll(() => shop.database.takeChanges()).toEqual(['note 7'])
  })
})

test('an immediate of the application can send a query while Bluebird is loaded', async () => {
  await shop.transaction(
    () => new Promise((resolve, reject) => setImmediate(() => void shop.insert(7).then(resolve, reject))),
  )
  expect(await shop.database.takeChanges()).toEqual(['note 7'])
})
