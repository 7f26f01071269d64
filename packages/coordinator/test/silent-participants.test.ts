import { type Ack, type Commit, type ParticipantName, reasonCodes, sealList } from '@verdict/protocol'
import { describe, expect, test } from 'vitest'
import { recordOf, unsettledCount } from '../src/core/machine/records.ts'
import { defaultSettings } from '../src/core/settings.ts'
import { LeaderHarness, settled } from './leader-harness.ts'
import { calledList, decision, id, instance, oneShot, p, prepared, q, s, sealed, token } from './samples.ts'

// p is silent, and q and s are healthy.
const withSilent = calledList(p, q)
const well = calledList(q, s)
const window = 4

function ack(of: ParticipantName, number: number, list = withSilent): Ack {
  const { digest } = sealed(id(number), list)
  return { type: 'ack', id: id(number), digest, instance: instance(of), applied: 'committed' }
}

function commit(number: number, list = withSilent): Commit {
  const { digest } = sealed(id(number), list)
  return { type: 'commit', id: id(number), list, digest, leftMs: 10_000, wait: 'decided' }
}

function vote(harness: LeaderHarness, of: ParticipantName, number: number, list = withSilent): void {
  const { digest } = sealed(id(number), list)
  harness.sendAs(of, { type: 'vote', id: id(number), digest, vote: prepared(of) })
}

/** A transaction that is decided, and that all but p have acknowledged. */
async function decide(harness: LeaderHarness, number: number, list = withSilent): Promise<void> {
  harness.request(commit(number, list))
  for (const { participant } of list) vote(harness, participant, number, list)
  await settled()
  for (const { participant } of list) if (participant !== p) harness.sendAs(participant, ack(participant, number, list))
}

/** The transactions whose outcome was sent to a participant since the last time. */
function sentOutcomes(harness: LeaderHarness, of: ParticipantName): string[] {
  return harness
    .take('outcome')
    .filter(({ subject }) => subject.includes(`.${of}`))
    .map(({ message }) => message.id)
}

/** A leader that finds so many transactions decided and unsettled. */
function inheriting(count: number, settings: Parameters<typeof LeaderHarness.leading>[0] = {}): LeaderHarness {
  return LeaderHarness.leading({ deliveryWindow: window, ...settings }, ({ replica }) => {
    for (let number = 1; number <= count; number += 1) replica.record(decision(id(number), 'committed', withSilent))
  })
}

describe('outcomes for a participant that is silent', () => {
  test('are sent once each, and then one window in each of the longest pauses, all in turn', async () => {
    const harness = LeaderHarness.leading({ deliveryWindow: window })
    for (let number = 1; number <= 20; number += 1) await decide(harness, number)
    expect(sentOutcomes(harness, p)).toHaveLength(20)
    await harness.clock.pass(defaultSettings.maxResendMs)
    sentOutcomes(harness, p)
    const pauses = 20 / window
    const later: string[] = []
    for (let pause = 0; pause < pauses; pause += 1) {
      await harness.clock.pass(defaultSettings.maxResendMs)
      const now = sentOutcomes(harness, p)
      expect(now.length).toBeLessThanOrEqual(window)
      later.push(...now)
    }
    expect(new Set(later).size).toBeGreaterThan(3 * window)
  })

  test('take no memory from the outcomes for other participants', async () => {
    const harness = LeaderHarness.leading({ deliveryWindow: window, maxDelivering: 3 * window })
    for (let number = 1; number <= 50; number += 1) await decide(harness, number)
    await harness.clock.pass(2_000)
    await decide(harness, 99, well)
    await harness.clock.pass(200)
    expect(unsettledCount(harness.replica.space, 100)).toBe(50)
    expect(harness.leader.deliveries.count).toBe(50)
  })

  test('are not resent to participants that have acknowledged, and follow as fast as it acknowledges when it is back', async () => {
    const harness = LeaderHarness.leading({ deliveryWindow: window })
    for (let number = 1; number <= 30; number += 1) await decide(harness, number)
    await harness.clock.pass(20_000)
    harness.take('outcome')
    const seen = new Set<string>()
    for (let turn = 0; turn < 600 && unsettledCount(harness.replica.space, 1) > 0; turn += 1) {
      await harness.clock.pass(20)
      for (const { subject, message } of harness.take('outcome')) {
        expect(subject).toContain(p)
        seen.add(message.id)
      }
      for (let number = 1; number <= 30; number += 1) if (seen.has(id(number))) harness.sendAs(p, ack(p, number))
    }
    expect(unsettledCount(harness.replica.space, 100)).toBe(0)
    expect(seen.size).toBe(30)
  })

  test('that are never acknowledged do not keep back the others', async () => {
    const harness = LeaderHarness.leading({ deliveryWindow: window })
    for (let number = 1; number <= 20; number += 1) await decide(harness, number)
    // As with hazards: as many as fit into the window stay without an acknowledgement for ever.
    for (let turn = 0; turn < 60; turn += 1) {
      await harness.clock.pass(1_000)
      const now = new Set(harness.take('outcome').map(({ message }) => message.id))
      for (let number = window + 1; number <= 20; number += 1)
        if (now.has(id(number))) harness.sendAs(p, ack(p, number))
    }
    expect(unsettledCount(harness.replica.space, 100)).toBe(window)
  })

  test('of earlier leaders are held back, while the other participants receive them', async () => {
    const harness = inheriting(20)
    const first = harness.take('outcome')
    expect(first.filter(({ subject }) => subject.includes(`.${p}`))).toHaveLength(window)
    expect(first.filter(({ subject }) => subject.includes(`.${q}`))).toHaveLength(window)
    const sentToQ = new Set(first.map(({ message }) => message.id))
    let sentToP = window
    for (let turn = 0; turn < 40; turn += 1) {
      for (let number = 1; number <= 20; number += 1) if (sentToQ.has(id(number))) harness.sendAs(q, ack(q, number))
      await harness.clock.pass(20)
      const now = harness.take('outcome')
      sentToP += now.filter(({ subject }) => subject.includes(`.${p}`)).length
      for (const { subject, message } of now) if (subject.includes(`.${q}`)) sentToQ.add(message.id)
    }
    expect(sentToQ.size).toBe(20)
    expect(sentToP).toBeLessThanOrEqual(2 * window)
  })

  test('let a client that waits until all have applied get the reply committed, and retry', async () => {
    const harness = LeaderHarness.leading({ deliveryWindow: 1 })
    for (let number = 1; number <= 5; number += 1) await decide(harness, number)
    const request = harness.request({ ...commit(6), wait: 'applied' })
    for (const one of [p, q]) vote(harness, one, 6)
    await settled()
    harness.sendAs(q, ack(q, 6))
    expect(harness.decided(request)).toEqual([])
    await harness.clock.pass(1_000)
    expect(harness.decided(request)).toEqual([{ kind: 'committed', applied: false, hazards: [] }])
    harness.take('outcome')
    harness.request({ ...commit(6), wait: 'applied' })
    expect(harness.take('outcome')).toEqual([])
  })
})

describe('votes of a participant that is silent', () => {
  const settings = { maxAwaitedVotes: 2, maxUnderway: 100 }
  const refusal = { kind: 'refused', reason: { code: reasonCodes.overloaded, retryable: true } }

  test('are awaited by a limited number of transactions, and only further transactions with that participant are refused', () => {
    const harness = LeaderHarness.leading(settings)
    for (const number of [1, 2]) harness.request(commit(number))
    for (const number of [1, 2]) vote(harness, q, number)
    const [more, other] = [harness.request(commit(3)), harness.request(commit(4, well))]
    expect(harness.decided(more)).toMatchObject([refusal])
    expect(JSON.stringify(harness.decided(more))).toContain(p)
    expect(harness.decided(other)).toEqual([])
    expect(harness.leader.commits.size).toBe(3)
  })

  test('free their quota when they arrive, and when the budget is spent', async () => {
    const harness = LeaderHarness.leading(settings)
    for (const number of [1, 2]) harness.request(commit(number))
    for (const number of [1, 2]) vote(harness, q, number)
    vote(harness, p, 1)
    await settled()
    expect(harness.decided(harness.request(commit(3)))).toEqual([])
    await harness.clock.pass(10_000)
    expect(harness.leader.commits.size).toBe(0)
    for (const number of [5, 6]) expect(harness.decided(harness.request(commit(number)))).toEqual([])
    expect(harness.decided(harness.request(commit(7)))).toMatchObject([refusal])
  })

  test('hold no more than a quarter of the memory for requests', () => {
    const harness = LeaderHarness.leading({ maxUnderwayBytes: 4_000 })
    let begun = 0
    while (harness.decided(harness.request(commit(begun + 1))).length === 0 && begun < 50) {
      vote(harness, q, begun + 1)
      begun += 1
    }
    expect(begun).toBeLessThan(10)
    expect(harness.decided(harness.request(commit(99, well)))).toEqual([])
  })
})

test('prepares of an ordered one-shot go out one after another, each when the one before has voted (R7)', async () => {
  const harness = LeaderHarness.leading()
  const list = sealList([oneShot(p), oneShot(q), oneShot(s)])
  const { digest, operations = [] } = sealed(id(1), list)
  const oneShotCommit = {
    type: 'commit',
    id: id(1),
    list,
    digest,
    operations,
    leftMs: 10_000,
    wait: 'decided',
  } as const
  const request = harness.request({ ...oneShotCommit, ordered: true, isolation: 'serializable', ageMs: 700 })
  const next = (): unknown[] =>
    harness.take('prepare').map(({ subject, message }) => [subject.split('.').at(-1), message.isolation, message.ageMs])
  expect(next()).toEqual([[p, 'serializable', 700]])
  await harness.clock.pass(defaultSettings.resendMs)
  expect(next()).toEqual([['all', 'serializable', 1_200]])
  vote(harness, p, 1, list)
  expect(next()).toEqual([[q, 'serializable', 1_200]])
  vote(harness, q, 1, list)
  expect(next()).toEqual([[s, 'serializable', 1_200]])
  vote(harness, s, 1, list)
  await settled()
  expect(harness.decided(request)).toMatchObject([{ kind: 'committed' }])
})

test('a participant with too many unacknowledged outcomes gets no prepares until it acknowledges some, and others continue', async () => {
  const harness = LeaderHarness.leading({ maxUnacknowledged: 2 })
  for (const number of [1, 2]) await decide(harness, number)
  const refused = harness.request(commit(3))
  expect(harness.decided(refused)).toMatchObject([{ kind: 'refused', reason: { code: reasonCodes.overloaded } }])
  await decide(harness, 4, well)
  expect(recordOf(harness.replica.space, id(4))).toMatchObject({ outcome: 'committed' })
  harness.sendAs(p, ack(p, 1))
  await decide(harness, 3)
  expect(recordOf(harness.replica.space, id(3))).toMatchObject({ outcome: 'committed' })
})

test('a transaction with a prepared branch, or whose abort is requested, is ended though one of its participants owes too many acknowledgements', async () => {
  const harness = LeaderHarness.leading({ maxUnacknowledged: 1 })
  await decide(harness, 1)
  const { digest } = sealed(id(2), withSilent)
  const held = { id: id(2), digest, token: token(q), list: withSilent }
  harness.sendAs(q, { type: 'inquiry', instance: instance(q), branches: [held] })
  const reason = { code: reasonCodes.clientAborted, message: 'It is in doubt.', retryable: true }
  harness.request({ type: 'abort', id: id(3), list: withSilent, digest: sealed(id(3), withSilent).digest, reason })
  await harness.clock.pass(defaultSettings.takeUpBudgetMs)
  for (const number of [2, 3]) expect(recordOf(harness.replica.space, id(number))).toMatchObject({ outcome: 'aborted' })
})
