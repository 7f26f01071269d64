import { explain, type Transaction } from '@verdict/client'
import { describe, expect, test } from 'vitest'
import { runChainHistory } from '../chains/chain-history.ts'
import { runKeyHistory } from '../keys/key-history.ts'
import { atOnce, capacity, Shop } from '../overload/shop.ts'
import { runVisibilityHistory } from '../visibility/visibility-history.ts'
import { checkTelemetry } from './telemetry-checker.ts'

const order = (shop: Shop) => (tx: Transaction) => shop.insert().then(() => shop.take(tx, 50))

function delayCommits(shop: Shop, service: string, delayMs = 2_000): void {
  shop.beforeFinish = (name) => (name === service ? shop.sleep(delayMs) : undefined)
}

/** Programs by the wait that they cause. */
const programs: Readonly<Record<string, (shop: Shop) => Promise<unknown>>> = {
  'queue-key': (shop) => atOnce(3, () => shop.order(50, 'mug', { queue: { key: 'mug', limit: 1 } })),
  'queue-database': (shop) => atOnce(2 * capacity, () => shop.order(50)),
  'event-loop': (shop) => atOnce(260, () => shop.transact(() => 1)),
  'idempotency-key': (shop) =>
    atOnce(3, (n) =>
      shop.visit(() => shop.verdict.transaction(order(shop), { idempotencyKey: 1, fingerprint: n < 2 })),
    ),
  retry: (shop) => atOnce(2, () => shop.order(12_000, 'mug', { retry: 'contention', budgetMs: 30_000 })),
  'local-commit': (shop) => {
    delayCommits(shop, 'orders')
    return shop.order(1)
  },
  'replayed-commit': async (shop) => {
    delayCommits(shop, 'stock')
    const keys: object[] = [{ id: shop.verdict.newId() }, { idempotencyKey: 1 }]
    for (const key of keys)
      for (const wait of ['decided', 'applied'] as const) await shop.verdict.transaction(order(shop), { ...key, wait })
  },
  'lease-commit': async (shop) => {
    await using lease = await shop.verdict.lock('stock')
    delayCommits(shop, 'stock', 8_000)
    await lease.transaction(order(shop), { budgetMs: 1_000 })
    const call = shop.verdict.call('stock')['take']?.({ row: 'mug', holdMs: 1 })
    await lease.submit(call ? [call] : [])
    await lease.transaction(order(shop))
  },
  'deferring-commit': async (shop) => {
    delayCommits(shop, 'stock')
    await shop.verdict.transaction(async (tx) => {
      await order(shop)(tx)
      tx.after('orders')['take']?.({ row: 'mail', holdMs: 1 })
    })
    await shop.sleep(3_000)
  },
}

describe('spans cover the time, and metrics count what callers got', { timeout: 60_000 }, () => {
  test.for(Object.entries(programs))('with the wait %s', async ([cause, program]) => {
    expect(await checkTelemetry(() => Shop.run(program))).toContain(cause)
  })

  test('without any wait', async () => {
    expect(await checkTelemetry(() => Shop.run((shop) => shop.order(50)))).toEqual([])
  })

  test.for([
    ['keys', runKeyHistory, [1, 7], ['idempotency-key']],
    ['visibility', runVisibilityHistory, [1, 2], ['earlier-commits']],
    ['chains', runChainHistory, [4, 5], []],
  ] as const)('in the histories of %s', async ([, run, seeds, expected]) => {
    const causes: string[] = []
    for (const seed of seeds) causes.push(...(await checkTelemetry(() => run(seed))))
    expect(causes).toEqual(expect.arrayContaining([...expected]))
  })
})

test.for([
  ['queue-key', { queue: { key: 'mug', limit: 1 } }],
  ['idempotency-key', { idempotencyKey: 1 }],
] as [string, object][])('explain shows the wait %s without an SDK', ([cause, options]) =>
  Shop.run(async (shop) => {
    const results = await atOnce(2, () => shop.verdict.transaction(order(shop), options))
    const [first, second] = results.map(({ receipt }) => explain(receipt))
    expect(first).not.toContain('waited')
    expect(second).toMatch(new RegExp(`^It waited \\d{2,3}\\.\\d ms \\(${cause}\\)\\.$`, 'm'))
  }),
)

test.for(['orders', 'stock'])('explain shows a wait for earlier commits in %s', (service) =>
  Shop.run(
    async (shop) => {
      delayCommits(shop, service, 400)
      await shop.verdict.transaction(order(shop), { wait: 'decided' })
      const { receipt } = await shop.verdict.transaction(order(shop))
      expect(explain(receipt)).toMatch(/^It waited [34]\d\d\.\d ms \(earlier-commits\)\.$/m)
    },
    undefined,
    undefined,
    { seed: 1, hasHooks: true },
  ),
)
