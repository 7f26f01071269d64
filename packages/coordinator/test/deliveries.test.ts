import type { Ack, Commit, HazardReport } from '@verdict/protocol'
import { describe, expect, test } from 'vitest'
import { maxSettledIds } from '../src/core/machine/command.ts'
import { recordOf, unsettledCount } from '../src/core/machine/records.ts'
import { defaultSettings } from '../src/core/settings.ts'
import { LeaderHarness, on, settled } from './leader-harness.ts'
import { calledList, decision, group, id, instance, p, prepared, q, sealed } from './samples.ts'

const list = calledList(p, q)

function ack(of: typeof p, number = 1, over: Partial<Ack> = {}): Ack {
  const { digest } = sealed(id(number), list)
  return { type: 'ack', id: id(number), digest, instance: instance(of), applied: 'committed', ...over }
}

function hazard(number = 1, over: Partial<HazardReport> = {}): HazardReport {
  const { digest } = sealed(id(number), list)
  return { type: 'hazard', id: id(number), digest, kind: 'effects-lost', note: 'gone', ...over }
}

/** A leader that finds these transactions committed and unsettled. */
function inheriting(count: number, settings: Parameters<typeof LeaderHarness.leading>[0] = {}): LeaderHarness {
  return LeaderHarness.leading(settings, ({ replica }) => {
    for (let number = 1; number <= count; number += 1) replica.record(decision(id(number), 'committed'))
  })
}

function acknowledgeAll(harness: LeaderHarness, numbers: readonly number[]): void {
  for (const number of numbers) for (const one of [p, q]) harness.sendAs(one, ack(one, number))
}

function range(from: number, to: number): number[] {
  return Array.from({ length: to - from + 1 }, (_, position) => from + position)
}

/** A transaction for which all have voted prepared; returns the number of its owner's request. */
async function commitOf(harness: LeaderHarness, number: number, wait: Commit['wait'] = 'decided'): Promise<number> {
  const { digest } = sealed(id(number), list)
  const request = harness.request({ type: 'commit', id: id(number), list, digest, leftMs: 10_000, wait })
  for (const one of [p, q]) harness.sendAs(one, { type: 'vote', id: id(number), digest, vote: prepared(one) })
  await settled()
  return request
}

const patient = (harness: LeaderHarness): Promise<number> => commitOf(harness, 1, 'applied')
const sentOutcomes = (harness: LeaderHarness): string[] => harness.take('outcome').map(({ subject }) => subject)

describe('outcomes', () => {
  test('of earlier leaders are sent by a new leader, in waves (R6)', async () => {
    const harness = inheriting(5, { takeUpsPerWave: 2 })
    expect(sentOutcomes(harness)).toHaveLength(4)
    await harness.clock.pass(defaultSettings.waveMs)
    expect(sentOutcomes(harness)).toHaveLength(4)
    await harness.clock.pass(defaultSettings.waveMs)
    expect(sentOutcomes(harness)).toHaveLength(2)
    await harness.clock.pass(3 * defaultSettings.waveMs)
    expect(sentOutcomes(harness)).toEqual([])
  })

  test('are resent until they are acknowledged, alternately to the voter and to any instance', async () => {
    const harness = inheriting(1)
    harness.sendAs(q, ack(q))
    expect(sentOutcomes(harness)).toEqual([
      on.controlInstance(group, p, instance(p)),
      on.controlInstance(group, q, instance(q)),
    ])
    await harness.clock.pass(500)
    expect(sentOutcomes(harness)).toEqual([on.control(group, p)])
    await harness.clock.pass(1_000)
    expect(sentOutcomes(harness)).toEqual([on.controlInstance(group, p, instance(p))])
    harness.sendAs(p, ack(p))
    await harness.clock.pass(60_000)
    expect(sentOutcomes(harness)).toEqual([])
    expect(unsettledCount(harness.replica.space, 10)).toBe(0)
  })

  test('go to any instance at once when the voter does not listen', () => {
    const harness = inheriting(1)
    const [first] = harness.take('outcome')
    first?.options?.onNoResponders?.()
    expect(sentOutcomes(harness)).toEqual([on.control(group, p)])
  })

  test('are not delayed by the long pauses of older outcomes', async () => {
    const harness = inheriting(1)
    await harness.clock.pass(60_000)
    sentOutcomes(harness)
    await commitOf(harness, 3)
    expect(sentOutcomes(harness)).toHaveLength(2)
    await harness.clock.pass(defaultSettings.resendMs + defaultSettings.waveMs)
    expect(harness.take('outcome').filter(({ message }) => message.id === id(3))).toHaveLength(2)
  })

  test('that do not fit into memory wait in the store, and follow as others settle', async () => {
    const harness = inheriting(5, { maxDelivering: 2 })
    expect(sentOutcomes(harness)).toHaveLength(4)
    await harness.clock.pass(400)
    expect(sentOutcomes(harness)).toEqual([])
    acknowledgeAll(harness, [1, 2])
    await harness.clock.pass(200)
    expect(new Set(harness.take('outcome').map(({ message }) => message.id))).toEqual(new Set([id(3), id(4)]))
    acknowledgeAll(harness, [3, 4])
    await harness.clock.pass(200)
    acknowledgeAll(harness, [5])
    await harness.clock.pass(200)
    expect(unsettledCount(harness.replica.space, 10)).toBe(0)
  })

  test('that find no room are sent once, and resent only when there is room', async () => {
    const harness = LeaderHarness.leading({ maxDelivering: 1 })
    await commitOf(harness, 1)
    sentOutcomes(harness)
    await commitOf(harness, 2)
    expect(harness.take('outcome').map(({ message }) => message.id)).toEqual([id(2), id(2)])
    acknowledgeAll(harness, [1])
    await harness.clock.pass(200)
    expect(harness.take('outcome').map(({ message }) => message.id)).toEqual([id(2), id(2)])
    acknowledgeAll(harness, [2])
    await harness.clock.pass(200)
    expect(unsettledCount(harness.replica.space, 10)).toBe(0)
  })
})

describe('settling', () => {
  test('one entry settles many transactions (R10)', async () => {
    const harness = inheriting(50, { takeUpsPerWave: 50 })
    acknowledgeAll(harness, range(1, 50))
    await harness.clock.pass(defaultSettings.settleDelayMs)
    expect(harness.proposals('settled').map(({ ids }) => ids.length)).toEqual([50])
    expect(harness.events).toContainEqual({ kind: 'settled', count: 50 })
  })

  test('a full entry is proposed at once', async () => {
    const harness = inheriting(maxSettledIds + 3, { takeUpsPerWave: 1_000, deliveryWindow: 1_000 })
    acknowledgeAll(harness, range(1, maxSettledIds + 3))
    expect(harness.proposals('settled').map(({ ids }) => ids.length)).toEqual([maxSettledIds])
    await harness.clock.pass(defaultSettings.settleDelayMs)
    expect(harness.proposals('settled').map(({ ids }) => ids.length)).toEqual([maxSettledIds, 3])
  })

  test('an entry is proposed again if the log rejected it', async () => {
    const harness = inheriting(1)
    harness.replica.refusal = new Error('The log is overloaded.')
    acknowledgeAll(harness, [1])
    await harness.clock.pass(defaultSettings.settleDelayMs)
    expect(unsettledCount(harness.replica.space, 10)).toBe(1)
    harness.replica.refusal = undefined
    await harness.clock.pass(defaultSettings.settleDelayMs)
    expect(unsettledCount(harness.replica.space, 10)).toBe(0)
  })

  test.each([
    ['of another list', ack(p, 1, { digest: sealed(id(2), list).digest })],
    ['of the other outcome', ack(p, 1, { applied: 'aborted' })],
    ['of an unknown transaction', ack(p, 99)],
  ])('an acknowledgement %s settles nothing', async (_, acknowledgement) => {
    const harness = inheriting(1)
    harness.sendAs(q, ack(q))
    harness.sendAs(p, acknowledgement)
    await harness.clock.pass(1_000)
    expect(harness.proposals('settled')).toEqual([])
  })
})

describe('a client that waits until all have applied', () => {
  test('gets one reply, after the last acknowledgement', async () => {
    const harness = LeaderHarness.leading()
    const request = await patient(harness)
    expect(harness.decided(request)).toEqual([])
    harness.sendAs(p, ack(p))
    expect(harness.decided(request)).toEqual([])
    harness.sendAs(q, ack(q))
    expect(harness.decided(request)).toEqual([{ kind: 'committed', applied: true, hazards: [] }])
  })

  test('gets the reply at once if all had applied before', async () => {
    const harness = LeaderHarness.leading()
    await patient(harness)
    acknowledgeAll(harness, [1])
    const again = await patient(harness)
    expect(harness.decided(again)).toEqual([{ kind: 'committed', applied: true, hazards: [] }])
  })

  test('also waits for an outcome of an earlier leader that this leader has not read yet', async () => {
    const harness = inheriting(3, { takeUpsPerWave: 1 })
    const { digest } = sealed(id(3), list)
    const request = harness.request({ type: 'commit', id: id(3), list, digest, leftMs: 1, wait: 'applied' })
    expect(harness.decided(request)).toEqual([])
    acknowledgeAll(harness, [3])
    expect(harness.decided(request)).toEqual([{ kind: 'committed', applied: true, hazards: [] }])
  })

  test('waits once, however often it repeats its request, and is displaced by newer clients', async () => {
    const harness = LeaderHarness.leading({ maxWaiters: 2 })
    const { digest } = sealed(id(1), list)
    await patient(harness)
    const commit = { type: 'commit', id: id(1), list, digest, leftMs: 1, wait: 'applied' } as const
    for (const request of [60, 61, 61, 62]) harness.request(commit, { request })
    acknowledgeAll(harness, [1])
    expect([60, 61, 62].map((request) => harness.decided(request).length)).toEqual([0, 1, 1])
  })

  test('receives a hazard instead, which is not a success (R16)', async () => {
    const harness = LeaderHarness.leading()
    const request = await patient(harness)
    harness.sendAs(p, ack(p))
    harness.sendAs(q, hazard())
    await settled()
    const hazards = [{ participant: q, kind: 'effects-lost', note: 'gone' }]
    expect(harness.decided(request)).toEqual([{ kind: 'committed', applied: false, hazards }])
    expect(harness.events).toContainEqual({ kind: 'hazard', id: id(1), hazard: hazards[0] })
    const again = await patient(harness)
    expect(harness.decided(again)).toEqual([{ kind: 'committed', applied: false, hazards }])
  })
})

describe('hazards', () => {
  test('keep a record unsettled though all acknowledge', async () => {
    const harness = inheriting(1)
    harness.sendAs(p, hazard())
    acknowledgeAll(harness, [1])
    await harness.clock.pass(10_000)
    expect(recordOf(harness.replica.space, id(1))).toMatchObject({ settled: false, hazards: [{ participant: p }] })
  })

  test.each([
    ['of another list', hazard(1, { digest: sealed(id(2), list).digest })],
    ['that does not contradict this outcome', hazard(2)],
    ['of an unknown transaction', hazard(9)],
  ])('a report %s costs no entry', async (_, report) => {
    const harness = inheriting(1)
    harness.replica.record(decision(id(2), 'aborted'))
    harness.sendAs(p, report)
    await settled()
    expect(harness.proposals('hazard')).toEqual([])
  })

  test('the same report again costs no entry', async () => {
    const harness = inheriting(1)
    for (let times = 0; times < 3; times += 1) {
      harness.sendAs(p, hazard())
      await settled()
    }
    expect(harness.proposals('hazard')).toHaveLength(1)
  })

  test('each report is confirmed to its sender once it is recorded', async () => {
    const harness = inheriting(1)
    const noted = (): unknown[] => harness.take('hazardNoted').map(({ subject, message }) => [subject, message.kind])
    const report = hazard(1, { instance: instance(p) })
    harness.sendAs(p, report)
    expect(noted()).toEqual([])
    await settled()
    harness.sendAs(p, report)
    const to = [on.controlInstance(group, p, instance(p)), 'effects-lost']
    expect(noted()).toEqual([to, to])
    harness.sendAs(p, hazard())
    harness.sendAs(p, hazard(9, { instance: instance(p) }))
    harness.sendAs(q, hazard(1, { instance: instance(q), digest: sealed(id(2), list).digest }))
    expect(noted()).toEqual([])
  })

  test('an abort is resent after a committed row was reported', async () => {
    const harness = LeaderHarness.leading({}, ({ replica }) => {
      const over = decision(id(1), 'aborted')
      replica.record({ ...over, branches: over.branches.map((branch) => ({ ...branch, vote: 'prepared' })) })
    })
    harness.sendAs(q, ack(q, 1, { applied: 'aborted' }))
    harness.sendAs(p, ack(p, 1, { applied: 'aborted' }))
    await harness.clock.pass(1_000)
    expect(recordOf(harness.replica.space, id(1))).toMatchObject({ settled: true })
    sentOutcomes(harness)
    harness.sendAs(p, hazard(1, { kind: 'aborted-met-committed' }))
    await settled()
    expect(sentOutcomes(harness)).toHaveLength(2)
    expect(unsettledCount(harness.replica.space, 10)).toBe(1)
  })
})

test('a stopped leader sends nothing, sets no timer and leaves no promise unhandled', async () => {
  const harness = inheriting(3)
  const waiting = await patient(harness)
  harness.replica.held = true
  acknowledgeAll(harness, [2])
  await harness.clock.pass(defaultSettings.settleDelayMs)
  const undecided = await commitOf(harness, 5)
  harness.leader.stop()
  harness.bus.sent.splice(0)
  harness.replica.release()
  await settled()
  expect(harness.clock.pending).toBe(0)
  expect(harness.bus.sent).toEqual([])
  expect([harness.decided(waiting), harness.decided(undecided)]).toEqual([[], []])
})

test('a leader whose proposals are lost as it stops does not try again', async () => {
  const harness = inheriting(1)
  harness.replica.held = true
  acknowledgeAll(harness, [1])
  await harness.clock.pass(defaultSettings.settleDelayMs)
  await commitOf(harness, 5)
  harness.leader.stop()
  harness.bus.sent.splice(0)
  harness.replica.refusal = new Error('Leadership is lost.')
  harness.replica.release()
  await settled()
  expect([harness.clock.pending, harness.bus.sent]).toEqual([0, []])
})
