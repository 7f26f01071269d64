import { afterCommit, connect, defineParticipant } from 'verdict'
import { memoryResource, type RehearsalReport, rehearse, startInProcess } from 'verdict/testing'
import { expect, test } from 'vitest'

/** Rehearses an order whose confirmation is sent by `confirm`. */
async function rehearseOrders(confirm: (send: () => void) => void): Promise<RehearsalReport> {
  const resource = memoryResource()
  let confirmed: number[] = []
  let customers: readonly number[] = []
  const orders = defineParticipant({
    name: 'orders',
    resource,
    operations: {
      async place(customer: number, { table }) {
        await table.add(`customer ${customer}`, 1)
        confirm(() => void confirmed.push(customer))
        return customer
      },
    },
  })
  await using _inProcess = await startInProcess({ participants: { orders } })
  await using verdict = await connect<{ orders: typeof orders }>({ owner: 'shop' })
  return await rehearse({
    reset({ runs }) {
      customers = runs
      confirmed = []
    },
    run: async (n) => (await verdict.transaction((tx) => tx.on('orders').place(n))).value,
    check({ committed, values }) {
      expect(values).toEqual(committed)
      expect(customers.filter((n) => resource.value(`customer ${n}`) === 1)).toEqual(committed)
      expect(confirmed.toSorted((one, other) => one - other)).toEqual(committed)
    },
    overlapping: 2,
    settleMs: 50,
    timeoutMs: 60_000,
  })
}

test('code that confirms after the commit passes every scene', async () => {
  const report = await rehearseOrders((send) => afterCommit(send))
  report.assert()
  expect(report.faults).toEqual([])
  for (const scene of ['commit', 'abort', 'retry', 'overlap']) expect(String(report)).toContain(scene)
})

test('code that confirms before the commit fails the scene abort', async () => {
  const report = await rehearseOrders((send) => send())
  expect(report.faults[0]).toMatchObject({ scene: 'abort', sentence: expect.any(String), remedy: expect.any(String) })
  expect(() => report.assert()).toThrow('abort')
})
