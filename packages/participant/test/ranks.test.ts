import type { OwnerName } from '@verdict/protocol'
import { Simulation } from '@verdict/runtime/simulated'
import { expect, test } from 'vitest'
import { defaultSettings } from '../src/core/settings.ts'
import { AdmissionQueue, type Admittable } from '../src/instance/admission-queue.ts'
import type { InstanceContext } from '../src/instance/instance-context.ts'

function instanceWith(capacity: number, extraCapacity = 0) {
  const simulation = new Simulation({ seed: 1 })
  const process = simulation.process('stock')
  process.start()
  const context = { facts: { capacity, extraCapacity }, settings: defaultSettings, world: process.world }
  const queue = new AdmissionQueue(context as unknown as InstanceContext)
  const pass = (ms: number) => simulation.run({ untilMs: simulation.nowMs + ms })
  /** Returns the branches that are admitted, in a list that grows. */
  const arrive = async (count: number, otherBranches?: number, owner = 'shop', spare = false) => {
    const admitted: Admittable[] = []
    for (let n = 0; n < count; n += 1) {
      const item = { owner: owner as OwnerName, otherBranches, spare }
      void queue.admit(item, 10_000).then((isAdmitted) => isAdmitted && admitted.push(item))
    }
    await pass(1)
    return admitted
  }
  return { queue, arrive, pass }
}

test.each([
  [3, [3, 0]],
  [4, [3, 1, 0]],
  [10, [8, 1, 1, 0]],
  [64, [57, 1, 1, 1, 1, 1, 1, 1, 0]],
])('a capacity of %i keeps one slot for each higher rank', async (capacity, expected) => {
  const { arrive } = instanceWith(capacity)
  for (const [rank, slots] of expected.entries()) expect(await arrive(capacity, rank)).toHaveLength(slots)
})

test.each([
  [10, 2, [10, 1, 1, 0]],
  [10, 1, [9, 1, 1, 0]],
  [10, 50, [10, 1, 1, 0]],
  [64, 7, [64, 1, 1, 1, 1, 1, 1, 1, 0]],
])('a capacity of %i keeps its slots on top if there is room for %i more', async (capacity, extra, expected) => {
  const { arrive } = instanceWith(capacity, extra)
  for (const [rank, slots] of expected.entries()) expect(await arrive(capacity + 3, rank)).toHaveLength(slots)
})

test.each([
  [10, 10],
  [11, 8],
])('of %i new transactions, a capacity of 10 without further room admits %i within 200 ms', async (count, expected) => {
  const { arrive, pass } = instanceWith(10)
  const admitted = await arrive(count, 0)
  await pass(200)
  expect(admitted).toHaveLength(expected)
})

test.each([
  [8, 3, 1, [1, 1, 0]],
  [8, 2, 0, [1, 1, 0]],
  [64, 10, 3, [1, 1, 1, 1, 1, 1, 1, 0]],
  [64, 7, 3, [1, 1, 1, 1, 0]],
])(
  'a capacity of %i with room for %i more has %i spare slots beside the ranks',
  async (capacity, extra, spare, ranks) => {
    const { arrive, queue, pass } = instanceWith(capacity, extra)
    await arrive(capacity, 0)
    const quiet = await arrive(10, 0, 'shop', true)
    expect(quiet).toHaveLength(spare)
    for (const item of quiet) queue.release(item)
    await pass(1)
    expect(quiet).toHaveLength(2 * spare)
    for (const [index, slots] of ranks.entries()) expect(await arrive(2, index + 1)).toHaveLength(slots)
  },
)

test('the share of an owner does not keep its higher ranks from their slots', async () => {
  const { arrive } = instanceWith(64)
  await arrive(1, 0, 'other')
  expect(await arrive(64, 0)).toHaveLength(56)
  expect(await arrive(64, 1)).toHaveLength(1)
})

test('the slots of an owner do not keep its higher rank waiting behind a busy owner', async () => {
  const { arrive, queue, pass } = instanceWith(12, 3)
  expect(await arrive(9, 0)).toHaveLength(9)
  const busy = await arrive(20, 0, 'other')
  expect(await arrive(1, 1, 'other')).toHaveLength(1)
  const higher = await arrive(2, 1)
  expect([busy.length, higher.length]).toEqual([3, 0])
  for (const item of busy.slice(0, 2)) queue.release(item)
  await pass(1)
  expect([busy.length, higher.length]).toEqual([4, 1])
})

test.each([
  [0, 1],
  [1, 0],
])('a long queue of rank %i does not starve a branch of rank %i', async (busy, other) => {
  const { arrive, queue, pass } = instanceWith(10)
  const crowd = await arrive(100, busy)
  const few = await arrive(3, other)
  for (const item of crowd.slice(0, 3)) queue.release(item)
  await pass(1)
  expect(few).toHaveLength(3)
})

test.each([
  [10, 10],
  [11, 8],
])('of %i new transactions that stay open, a capacity of 10 admits %i after their timeout', async (count, expected) => {
  const { arrive, pass, queue } = instanceWith(10)
  const admitted = await arrive(count, 0)
  await pass(defaultSettings.lockTimeoutMs)
  expect([admitted.length, queue.waiting]).toEqual([expected, []])
})
