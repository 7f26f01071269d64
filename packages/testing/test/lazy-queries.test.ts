import { AsyncLocalStorage } from 'node:async_hooks'
import { afterCommit, outside, type Transaction } from '@verdict/client'
import { inDatabaseTransaction, runInDatabaseTransaction, surroundingDatabaseTransaction } from '@verdict/context'
import { defineParticipant } from '@verdict/participant'
import { afterAll, beforeAll, beforeEach, expect, test, vi } from 'vitest'
import { startInProcess } from '../src/in-process.ts'
import { AmbientStore } from './ambient-store.ts'

/** Makes an object that calls `send` when its `then` is called. */
function lazy<T, O extends object>(send: () => T, object: O = {} as O): O & Promise<Awaited<T>> {
  const then: PromiseLike<Awaited<T>>['then'] = (onValue, onError) => Promise.resolve(send()).then(onValue, onError)
  return Object.assign(object, { then }) as O & Promise<Awaited<T>> // as the libraries declare their queries
}

const store = new AmbientStore()
const insert = (key: string) => lazy(() => store.add(key))
const shop = defineParticipant({ name: 'shop', resource: store.resource, operations: { insert } })

let verdict: Awaited<ReturnType<typeof start>>
const start = () => startInProcess({ participants: { shop } })
beforeAll(async () => {
  verdict = await start()
})
afterAll(() => verdict.stop())
beforeEach(() => void store.alone.splice(0))

type Work = (tx: Transaction<{ shop: typeof shop }>) => unknown

test.each<[string, Work]>([
  ['callback', () => insert('callback')],
  ['operation', (tx) => tx.on('shop').insert('operation')],
  ['local', (tx) => tx.local(shop, () => insert('local'))],
])('a lazy query that the %s code returns runs in the transaction', async (key, work) => {
  await verdict.client.transaction(work)
  expect([store.value(key), store.alone]).toEqual([1, []])
})

class Builder {
  #key = 'no key'
  into(key: string): this {
    this.#key = key
    return this
  }
  send(): Promise<number> {
    return store.add(this.#key)
  }
}

function builder() {
  const made = new Builder()
  return lazy(() => made.send(), made)
}

class LazyPromise extends Promise<unknown> {}

test.each<[string, () => unknown]>([
  ['a thenable', () => outside(() => insert('audit'))],
  ['a frozen thenable', () => outside(() => Object.freeze(insert('audit')))],
  ['a subclass of Promise', () => outside(() => lazy(() => store.add('audit'), new LazyPromise(() => undefined)))],
  ['a builder that is extended afterwards', () => outside(builder).into('audit')],
  [
    'a query that is derived afterwards',
    () => outside(() => lazy(() => store.add('first'), { insert })).insert('audit'),
  ],
])('%s from outside() runs once, outside of the transaction', async (_, work) => {
  await verdict.client.transaction(async () => void (await work()))
  expect([store.value('audit'), store.alone]).toEqual([0, ['audit']])
})

test('code that is chained to a query from outside() stays in the transaction', async () => {
  await verdict.client.transaction(() => outside(() => insert('audit')).then(() => store.add('chained')))
  expect([store.value('chained'), store.alone]).toEqual([1, ['audit']])
})

test('outside() returns a promise as it is, and a builder keeps its class', () => {
  const promise = Promise.resolve()
  expect(outside(() => promise)).toBe(promise)
  expect(outside(builder) instanceof Builder).toBe(true)
})

test('a lazy query that an afterCommit callback returns runs in the context of the caller', async () => {
  const tenant = new AsyncLocalStorage<string>()
  const send = vi.fn(() => tenant.getStore())
  await verdict.client.transaction(() => tenant.run('ann', () => afterCommit(() => lazy(send))))
  expect(send).toHaveReturnedWith('ann')
})

test("a lazy query that the callback of a library's transaction returns runs in that transaction", async () => {
  const work = () => lazy(surroundingDatabaseTransaction)
  expect(await runInDatabaseTransaction('db.transaction', work)).toBe('db.transaction')
  expect(await inDatabaseTransaction({ what: 'knex.transaction', isOver: false }, work)).toBe('knex.transaction')
})
