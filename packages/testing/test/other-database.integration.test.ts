import { connect, InDoubt } from '@verdict/client'
import { defineParticipant, type Serving } from '@verdict/participant'
import {
  type MemoryResource,
  memoryDatabase,
  memoryResource,
  type SimulatedSession,
  startInProcess,
} from '@verdict/testing'
import { expect, test } from 'vitest'
import { z } from 'zod'
import { deaf } from './one-way-bus.ts'
import { skippingClock } from './skipping-clock.ts'

function definePayments(resource: MemoryResource) {
  const pay = {
    input: z.number(),
    run: async (cents: number, { table }: SimulatedSession) => void (await table.add('balance', -cents)),
  }
  return defineParticipant({ name: 'payments', resource, operations: { pay } })
}

test('R9: a payment is in doubt, and not aborted, while its service is back on another database', async () => {
  await using verdict = await startInProcess()
  const { world } = verdict
  const right = memoryDatabase({ balance: 100 })
  let serving: Serving = await definePayments(memoryResource(right)).serve({ world })
  const [clock, budgetMs] = [skippingClock(), 60_000]
  const bus = deaf(world.bus, () => clock.skip(budgetMs))
  const client = await connect({ world: { ...world, clock, bus }, owner: 'checkout' })
  const error: unknown = await client
    .transaction((tx) => tx.on<ReturnType<typeof definePayments>>('payments').pay(10), { budgetMs })
    .catch((thrown: unknown) => thrown)
  if (!(error instanceof InDoubt)) throw new Error(`expected a doubt, got ${String(error)}`)
  expect(right.value('balance')).toBe(90)

  await serving.stop()
  serving = await definePayments(memoryResource({ balance: 100 })).serve({ world })
  const other = await connect({ world, owner: 'checkout' })
  // The client turns to another instance after 1 to 2.5 s. Before that it would be in doubt in any case.
  await expect(other.outcome(error.doubt, { budgetMs: 4_000 })).rejects.toBeInstanceOf(InDoubt)

  await serving.stop()
  serving = await definePayments(memoryResource(right)).serve({ world })
  expect(await other.outcome(error.doubt)).toMatchObject({ outcome: 'committed' })
  await serving.stop()
  await Promise.all([client.close(), other.close()])
})

test('R9: a one-shot transaction whose reply was lost does not run again on another database', async () => {
  await using verdict = await startInProcess()
  const { world } = verdict
  const [right, wrong] = [memoryDatabase({ balance: 100 }), memoryDatabase({ balance: 100 })]
  let serving: Serving = await definePayments(memoryResource(right)).serve({ world })
  let isDeaf = false
  let lost = (): void => {}
  const answerLost = new Promise<void>((resolve) => {
    lost = resolve
  })
  const client = await connect({
    world: {
      ...world,
      bus: deaf(
        world.bus,
        () => lost(),
        () => isDeaf,
      ),
    },
    owner: 'checkout',
  })
  const pay = (budgetMs: number): Promise<unknown> =>
    client.submit([client.call<ReturnType<typeof definePayments>>('payments').pay(10)], { budgetMs })
  await pay(5_000)
  isDeaf = true
  const paying = pay(2_500).catch((thrown: unknown) => thrown)
  await answerLost
  await serving.stop()
  serving = await definePayments(memoryResource(wrong)).serve({ world })
  isDeaf = false
  expect(await paying).toBeInstanceOf(InDoubt)
  expect([right.value('balance'), wrong.value('balance')]).toEqual([80, 100])
  await serving.stop()
  await client.close()
})
