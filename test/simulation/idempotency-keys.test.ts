import { afterCommit, type Transaction } from '@verdict/client'
import type { OwnerName } from '@verdict/protocol'
import { expect, test } from 'vitest'
import { readKey } from '../../packages/client/src/keys/request-key.ts'
import { atOnce, Shop } from './overload/shop.ts'

const options = { idempotencyKey: 'secret' }

/** Returns a callback that places an order, and returns how often it has begun. */
function counted(shop: Shop, holdMs = 100): (tx: Transaction) => Promise<number> {
  let runs = 0
  return async (tx) => {
    runs += 1
    await shop.take(tx, holdMs)
    return runs
  }
}

test('concurrent repeats from two clients run the callback once, and get its value and id (K2)', () =>
  Shop.run(async (shop) => {
    const [other, work] = [await shop.connect('orders'), counted(shop)]
    const results = await atOnce(40, (n) => (n % 2 ? other : shop.verdict).transaction(work, options))
    expect(new Set(results.map(({ value }) => value))).toEqual(new Set([1]))
    expect(new Set(results.map(({ receipt }) => receipt.id)).size).toBe(1)
    expect(results.filter(({ replayed }) => !replayed)).toHaveLength(1)
  }))

test('a repeat that cannot wait for the holder gets 409 (K3)', () =>
  Shop.run(async (shop) => {
    const [other, work] = [await shop.connect('orders'), counted(shop, 3_000)]
    const first = shop.verdict.transaction(work, options)
    for (const client of [shop.verdict, other]) {
      const error = await client.transaction(work, { ...options, budgetMs: 500 }).catch((thrown) => thrown)
      expect(error).toMatchObject({ code: 'idempotency-key-in-use', status: 409, retryable: true })
    }
    expect(await first).toMatchObject({ value: 1 })
  }))

test('a repeat that is refused before it reaches its key is not reported as aborted (K3)', () =>
  Shop.run(async (shop) => {
    const queue = { key: 1, limit: 1 }
    await shop.verdict.transaction(() => 1, options)
    void shop.transact(() => shop.sleep(2_000), { queue })
    const repeat = shop.verdict.transaction(() => 2, { ...options, queue, budgetMs: 500 })
    await expect(repeat).rejects.toMatchObject({ code: 'idempotency-key-unchecked', status: 503, retryable: true })
  }))

test('an abort frees the key for a waiting repeat (K4)', () =>
  Shop.run(async (shop) => {
    const failing = shop.visit(() => shop.verdict.transaction(() => shop.sleep(50).then(() => JSON.parse('')), options))
    expect(await shop.verdict.transaction(() => 2, options)).toMatchObject({ replayed: false, value: 2 })
    expect(await failing).toMatchObject({ result: 'client-aborted' })
  }))

test('a retry claims the key again, and afterCommit runs once', () =>
  Shop.run(async (shop) => {
    let [runs, commits] = [0, 0]
    const work = async (tx: Transaction): Promise<number> => {
      runs += 1
      afterCommit(() => {
        commits += 1
      })
      return await shop.take(tx, 1, 'hot').then(() => runs)
    }
    void shop.order(2_500, 'hot')
    await shop.sleep(100)
    for (const replayed of [false, true])
      expect(await shop.verdict.transaction(work, { ...options, retry: 'contention' })).toMatchObject({
        replayed,
        value: 2,
      })
    expect(commits).toBe(1)
  }))

test('a replayed value keeps its types, also in entities (K5)', () =>
  Shop.run(async ({ verdict }) => {
    class Order {
      at = new Date(0)
    }
    const plain = { at: new Date(5), cents: 7n, tags: new Set(['a']), bytes: Buffer.from('b'), none: undefined }
    await verdict.transaction(() => ({ ...plain, orders: [new Order()] }), options)
    const { value } = await verdict.transaction(() => undefined, options)
    expect(value).toEqual({ ...plain, orders: [{ at: new Date(0) }] })
  }))

test('a value that cannot be stored aborts (K5)', () =>
  Shop.run(async ({ verdict }) => {
    const cycle: unknown[] = []
    cycle.push(cycle)
    for (const value of [cycle, 'x'.repeat(2_000_000), () => 1])
      await expect(verdict.transaction(() => value, options)).rejects.toThrow(
        'cannot be stored with its idempotency key',
      )
    expect(await verdict.transaction(() => undefined, options)).toMatchObject({ replayed: false })
  }))

test('another fingerprint gets 422, and another order of its fields does not (K6)', () =>
  Shop.run(async ({ verdict }) => {
    const run = (fingerprint: unknown) => verdict.transaction(() => 'secret', { ...options, fingerprint })
    await run({ a: 1n, b: { c: new Set([1]), d: 2 } })
    expect(await run({ b: { d: 2, c: new Set([1]) }, a: 1n })).toMatchObject({ replayed: true })
    const error = await run({ a: 1n, b: { c: new Set([2]), d: 2 } }).catch((thrown) => thrown)
    expect(error).toMatchObject({ code: 'idempotency-key-reused', status: 422, retryable: false })
    await expect(run({ upload: new Blob(['a']) })).rejects.toThrow('Pass its bytes')
    expect(error.message + JSON.stringify(error)).not.toContain('secret')
  }))

test('keys are compared exactly, and a missing key is no key (K8)', () =>
  Shop.run(async ({ verdict }) => {
    for (const idempotencyKey of ['k', 'K', 'k ', '\ud800', '\ud801', 0, undefined, undefined, null, null])
      expect(await verdict.transaction(() => 1, { idempotencyKey })).toMatchObject({ replayed: false })
    for (const idempotencyKey of ['', 'k'.repeat(513), ['k', 'l'], [], [undefined], {}])
      await expect(verdict.transaction(() => 1, { idempotencyKey })).rejects.toMatchObject({ status: 400 })
  }))

test('a header is the same key as a string, as a list of one value, and with the type unknown', () =>
  Shop.run(async ({ verdict }) => {
    const headers: readonly (string | string[] | undefined)[] = ['k', ['k']]
    await verdict.transaction(() => 1, { idempotencyKey: headers[0] as unknown })
    for (const idempotencyKey of headers) {
      expect(await verdict.transaction(() => 2, { idempotencyKey })).toMatchObject({ value: 1 })
      expect(await verdict.join(() => 2, { idempotencyKey })).toBe(1)
    }
  }))

test.each(['idempotency_key', 'Idempotency-Key', 'idempotency', 'idempotentKey', 'idempotenceKey'])(
  'the option %s gets the suggestion idempotencyKey',
  (name) =>
    Shop.run(async ({ verdict }) => {
      await expect(verdict.transaction(() => 1, { [name]: 'k' })).rejects.toThrow('Did you mean idempotencyKey?')
    }),
)

test('a key is refused wherever it could not be stored', () =>
  Shop.run(async (shop) => {
    const { verdict } = shop
    await expect((await shop.connect('gateway')).transaction(() => 1, options)).rejects.toThrow('newId()')
    await expect(verdict.submit([], options as never)).rejects.toThrow('newId()')
    await expect(verdict.transaction(() => verdict.join(() => 1, options))).rejects.toThrow('join cannot use')
    expect([await verdict.join(() => 1, options), await verdict.join(() => 2, options)]).toEqual([1, 1])
  }))

test('the stored hashes stay as 0.8.0 computes them', () => {
  expect(readKey('orders' as OwnerName, { idempotencyKey: 'k', fingerprint: { b: 1, a: 2 } })).toEqual({
    hash: '5a9705ee33d456979b3efafe447345c2509d2e5081b496cbb2a00ae8fb359858',
    fingerprint: 'a974ac1d0ac61f68806a02ac0501a8d13ecca68d366462c8ca487d22904468e6',
  })
})
