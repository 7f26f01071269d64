import type { Transaction } from '@verdict/client'
import { defineParticipant } from '@verdict/participant'
import { expect, onTestFinished, test } from 'vitest'
import { startInProcess } from '../src/in-process.ts'
import { AmbientStore } from './ambient-store.ts'

const initialCapacity = 4

async function startShop() {
  const [orders, items] = [new AmbientStore(64, initialCapacity), new AmbientStore(64)]
  const shop = defineParticipant({ name: 'shop', resource: orders.resource })
  const stock = defineParticipant({ name: 'stock', resource: items.resource, operations: { look: () => 1 } })
  const inProcess = await startInProcess({ participants: { shop, stock } })
  onTestFinished(() => inProcess.stop())
  let count = 0
  const order = (step: (tx: Transaction<{ stock: typeof stock }>) => unknown, budgetMs = 20_000): Promise<string> =>
    inProcess.client
      .transaction(
        async (tx) => {
          await orders.add(`order ${++count}`)
          await step(tx)
        },
        { budgetMs },
      )
      .then(
        () => 'committed',
        (error) => error.reason.code,
      )
  return { client: inProcess.client, orders, items, order }
}

test('stalled transactions take only the initial capacity, and successes raise the limit', async () => {
  const { order } = await startShop()
  const stalled: (() => void)[] = []
  const stall = (): Promise<void> => new Promise((resolve) => stalled.push(resolve))
  const resume = (): void => {
    for (const resolve of stalled.splice(0)) resolve()
  }
  const expiring = Array.from({ length: initialCapacity }, () => order(() => new Promise(() => undefined), 500))
  const results = Array.from({ length: 3 * initialCapacity }, () => order(stall))
  expect(new Set(await Promise.all(expiring))).toEqual(new Set(['budget-spent']))
  await expect.poll(() => stalled.length).toBe(initialCapacity)
  resume()
  await expect.poll(() => stalled.length).toBe(2 * initialCapacity)
  resume()
  expect(new Set(await Promise.all(results))).toEqual(new Set(['committed']))
})

test('a silent service leaves some of the initial capacity to the same code', async () => {
  const { items, order } = await startShop()
  const silence = Promise.withResolvers<void>()
  items.on.opening = () => silence.promise
  const waiting = Array.from({ length: initialCapacity }, () => order((tx) => tx.on('stock').look(), 6_000))
  expect(await order(() => undefined, 6_000)).toBe('committed')
  silence.resolve()
  expect((await Promise.all(waiting)).toSorted()).toEqual(['committed', 'committed', 'committed', 'overloaded'])
})

test('only the first branch of a transaction is patient, and only in its own service', async () => {
  const { client, orders, items, order } = await startShop()
  const seen: string[] = []
  orders.on.opening = ({ patienceMs = 0 }) => seen.push(`orders: ${patienceMs > 10_000}`)
  items.on.opening = ({ patienceMs = 0 }) => seen.push(`items: ${patienceMs > 10_000}`)
  await order((tx) => tx.on('stock').look())
  await client.transaction(
    async (tx) => {
      await tx.on('stock').look()
      await orders.add('late')
    },
    { budgetMs: 20_000 },
  )
  expect(seen).toEqual(['orders: true', 'items: false', 'items: false', 'orders: false'])
})
