import { defineParticipant, startService, type Transaction } from 'verdict'
import { memoryResource, rehearse, startInProcess } from 'verdict/testing'
import { afterAll, expect, test } from 'vitest'

const sold = memoryResource()
const stock = defineParticipant({
  name: 'stock',
  resource: sold,
  operations: { sell: (item: string, { table }) => table.add(item, 1) },
})
const running = new AsyncDisposableStack()
afterAll(() => running.disposeAsync())
const { world } = running.use(await startInProcess({ participants: { stock } }))
const orders = running.use(
  await startService({ name: 'orders', database: memoryResource(), world, waitForCommits: 'after-locks', signals: [] }),
)
const budgetMs = 60_000

async function sell(tx: Transaction, item: string): Promise<string> {
  await tx.on<typeof stock>('stock').sell(item)
  return `sold ${item}`
}

test.each(['after-locks', 'always', 'never'] as const)(
  'a transaction commits with waitForCommits: %s',
  async (when) => {
    await orders.transaction((tx) => sell(tx, when), { waitForCommits: when, wait: 'applied', budgetMs })
    expect(sold.value(when)).toBe(1)
  },
)

/** Rehearses an order, with or without an idempotency key, and repeats it after its commit. */
function rehearseRepeats(name: string, hasKey: boolean): ReturnType<typeof rehearse> {
  let customers: readonly number[] = []
  return rehearse({
    repeat: true,
    reset({ runs }) {
      customers = runs
    },
    async run(n) {
      const idempotencyKey = hasKey ? `${name} ${n}` : undefined
      return (await orders.transaction((tx) => sell(tx, `${name} ${n}`), { idempotencyKey, budgetMs })).value
    },
    check({ committed }) {
      for (const n of customers) expect(sold.value(`${name} ${n}`) ?? 0).toBe(committed.includes(n) ? 1 : 0)
    },
    overlapping: 2,
    settleMs: 50,
    timeoutMs: 60_000,
  })
}

test('a rehearsal with repeat passes an order that has an idempotency key, and lists no escapes', async () => {
  const report = await rehearseRepeats('tea', true)
  expect(report).toMatchObject({ faults: [], escapes: [] })
})

test('a rehearsal with repeat fails an order that takes effect twice', async () => {
  const report = await rehearseRepeats('milk', false)
  expect(report.faults[0]).toMatchObject({ scene: 'retry' })
})
