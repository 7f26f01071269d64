import type { ParticipantContract } from '@verdict/protocol'
import { expect, test } from 'vitest'
import { maxTransactions } from '../../../packages/client/src/lifetime.ts'
import { atOnce, resultsOf, Shop, type Visit } from './shop.ts'

const long = { budgetMs: 120_000 }

function submit(shop: Shop, n: number): Promise<Visit> {
  const take = (name: string) =>
    shop.verdict.call<ParticipantContract>(name)['take']?.({ row: `${n}`, holdMs: 5 }) as never
  return shop.visit(() => shop.verdict.submit([take('stock'), take('points')], long))
}

test.for<readonly [string, (shop: Shop, n: number) => Promise<Visit>]>([
  ['query first', (shop) => shop.order(5, undefined, long)],
  ['call first', (shop) => shop.transact((tx) => shop.take(tx, 5).then(() => shop.insert()), long)],
  ['wait first', (shop) => shop.transact(() => shop.sleep(200).then(() => shop.insert()), long)],
  ['are submitted', submit],
])('a batch of transactions that %s commits', async ([, work]) => {
  expect(resultsOf(await Shop.run((shop) => atOnce(2_200, (n) => work(shop, n))))).toEqual(['ok'])
})

test('a transaction beyond the limit of the client is refused at once, and the others commit', async () => {
  await Shop.run(async (shop) => {
    const visits = atOnce(maxTransactions, () => shop.transact(() => undefined))
    const refusal = {
      code: 'overloaded',
      limit: 'maxTransactions',
      status: 503,
      retryable: true,
      answer: { code: 'unavailable' },
    }
    await expect(shop.verdict.transaction(() => undefined)).rejects.toMatchObject(refusal)
    expect(resultsOf(await visits)).toEqual(['ok'])
  })
})
