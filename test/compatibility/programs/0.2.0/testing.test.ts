import { connect, defineParticipant } from 'verdict'
import {
  byObject,
  type Capability,
  crashTest,
  describeResource,
  type InProcessOptions,
  type Linearization,
  linearize,
  memoryDatabase,
  memoryResource,
  type ObservedOperation,
  type ResourceHarness,
  type SequentialObject,
  type ServedParticipant,
  type ServingInProcess,
  type SimulatedDatabase,
  type SimulatedSession,
  startInProcess,
} from 'verdict/testing'
import { describe, expect, test } from 'vitest'
import { definePayments, type Payments, rejection } from './shop.ts'

test('a test serves its participants, and code that connects by itself finds them', async () => {
  const options: InProcessOptions & { participants: { payments: Payments } } = {
    group: 'shop',
    namespace: 'market',
    participants: { payments: definePayments() },
  }
  const verdict: ServingInProcess<{ payments: Payments }> = await startInProcess(options)
  const pay = { account: 'anna', cents: -1 }
  expect(await verdict.client.transaction((tx) => tx.on('payments').add(pay))).toMatchObject({ value: 99 })
  const mine = await connect<{ payments: Payments }>({ owner: 'shop' })
  expect(await mine.transaction((tx) => tx.on('payments').add(pay))).toMatchObject({ value: 98 })
  const late = defineParticipant({ name: 'late', resource: memoryResource() })
  await (await late.serve()).stop()
  expect(verdict.coordinator.status()).toMatchObject({ role: 'leader', group: expect.stringMatching(/^shop_/) })
  await mine.close()
  await verdict.stop()
  expect(await rejection(verdict.client.transaction(() => 1))).toMatchObject({ code: 'closed' })
})

test('a participant under another name is refused', async () => {
  const wrong: Readonly<Record<string, ServedParticipant>> = { stock: definePayments() }
  expect(await rejection(startInProcess({ participants: wrong }))).toBeInstanceOf(TypeError)
})

test('the crash kit takes operations that are functions, and a type of the whole participant', async () => {
  let database = memoryDatabase()
  const report = await crashTest({
    define: () => definePayments(memoryResource(database)),
    call: { operation: 'add', input: { account: 'anna', cents: 5 } },
    reset: () => {
      database = memoryDatabase({ anna: 1 })
    },
    state: () => database.value('anna'),
  })
  report.assert()
  expect(report.lines.length).toBeGreaterThan(0)
})

const lacks: readonly Capability[] = ['spoil', 'losePrepareAnswer', 'loseCommitAnswer', 'failover', 'unfit']

/** A harness for a store that locks what it reads to change, and tells listeners of commits. */
const harness: ResourceHarness<SimulatedSession> = {
  lacks,
  create: async () => {
    const database: SimulatedDatabase = memoryDatabase()
    const text = async (found: Promise<unknown>) => (await found)?.toString()
    return {
      isShared: true,
      instance: () => memoryResource(database),
      read: ({ table }, key) => text(table.get(key)),
      readForUpdate: ({ table }, key) => text(table.getForUpdate(key)),
      write: ({ table }, key, value) => table.put(key, value),
      notify: ({ table }, said) => table.notify(said),
      notified: async () => database.effects().flatMap(({ notices }) => notices),
      committed: async (key) => database.value(key)?.toString(),
      crash: async () => {
        database.crash()
        database.restart()
      },
      dispose: async () => database.crash(),
    }
  },
}

describeResource('a harness that can do more', harness, { describe, test })

test('a history that one object can have answered is told from one that none can', () => {
  const register: SequentialObject<{ readonly write?: string }, string> = {
    initial: '',
    apply: (state, { write }, output) => write ?? (output === undefined || output === state ? state : undefined),
    changesNothing: ({ write }) => write === undefined,
  }
  const history = (read: string): readonly ObservedOperation<{ readonly write?: string }, string>[] => [
    { input: { write: 'a' }, output: 'a', calledAt: 1, returnedAt: 2 },
    { input: { write: 'b' }, output: undefined, calledAt: 3, returnedAt: Number.POSITIVE_INFINITY },
    { input: {}, output: read, calledAt: 4, returnedAt: 5 },
  ]
  const outcomes = ['a', 'b', 'c'].map((read) => {
    const found: Linearization<{ readonly write?: string }, string> = linearize(register, history(read))
    return found.outcome
  })
  expect(outcomes).toEqual(['linearizable', 'linearizable', 'impossible'])
  expect([...byObject(history('a'), ({ write = 'read' }) => write)].length).toBe(3)
})
