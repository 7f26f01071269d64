import { digestOf, encodeLogOperations, logBranch, makeKey, sealList } from '@verdict/protocol'
import { describe, expect, test, vi } from 'vitest'
import { defaultSettings } from '../src/core/settings.ts'
import { type HarnessSettings, LeaderHarness, settled } from './leader-harness.ts'
import { calledList, id, oneShot, operations, p, prepared, q } from './samples.ts'

const { maxBatchMs, batchOverdueFactor } = defaultSettings
const called = calledList(p, q)

function commit(number: number, list = called) {
  const digest = digestOf(id(number), list)
  return { type: 'commit', id: id(number), list, digest, leftMs: 5_000, wait: 'decided' } as const
}

function vote(harness: LeaderHarness, number: number, list = called): void {
  const { digest } = commit(number, list)
  for (const voter of [p, q]) harness.sendAs(voter, { type: 'vote', id: id(number), digest, vote: prepared(voter) })
}

/** A leader with `count` commits, of which the first has just received its votes after `votesMs`. */
async function firstOf(count: number, votesMs = 5, settings: HarnessSettings = {}): Promise<LeaderHarness> {
  const harness = LeaderHarness.leading(settings)
  for (let number = 1; number <= count; number += 1) harness.request(commit(number))
  await harness.clock.pass(votesMs)
  vote(harness, 1)
  return harness
}

const proposed = (harness: LeaderHarness) => harness.proposals('decide').map(({ decision }) => decision.id)

describe('R37: a decision is proposed at once', () => {
  test.each([1, 2])('with %i callers', async (count) => {
    expect(proposed(await firstOf(count))).toEqual([id(1)])
  })

  test('if maxBatchMs is 0', async () => {
    expect(proposed(await firstOf(8, 5, { maxBatchMs: 0 }))).toEqual([id(1)])
  })

  test('in a queue for one row, whose holders request their commits one after another', async () => {
    const harness = LeaderHarness.leading()
    for (let number = 1; number <= 8; number += 1) {
      harness.request(commit(number))
      await harness.clock.pass(5)
      vote(harness, number)
      expect(proposed(harness)).toHaveLength(number)
    }
  })

  test('in a queue of one-shots for one row, which all collect votes while they wait', async () => {
    const harness = LeaderHarness.leading()
    const list = sealList([oneShot(p), oneShot(q)])
    const numbers = [1, 2, 3, 4]
    for (const number of numbers) harness.request({ ...commit(number, list), operations: [operations, operations] })
    for (const number of numbers) {
      await harness.clock.pass(5)
      vote(harness, number, list)
      expect(proposed(harness)).toHaveLength(number)
    }
  })

  test('if the other commits are overdue', async () => {
    const harness = await firstOf(3)
    await harness.clock.pass(batchOverdueFactor * maxBatchMs)
    harness.request(commit(4))
    await harness.clock.pass(5)
    vote(harness, 4)
    expect(proposed(harness)).toEqual([id(1), id(4)])
  })
})

describe('R37: a held decision', () => {
  test.each([
    [5, 5],
    [100, maxBatchMs],
  ])('whose votes took %i ms waits %i ms, even if another joins it', async (votesMs, heldMs) => {
    const harness = await firstOf(8, votesMs)
    await harness.clock.pass(heldMs - 1)
    vote(harness, 2)
    await settled()
    expect([proposed(harness), harness.take('outcome'), harness.take('decided')]).toEqual([[], [], []])
    await harness.clock.pass(1)
    expect(proposed(harness)).toEqual([id(1), id(2)])
    expect(harness.decided(1)).toMatchObject([{ kind: 'committed' }])
  })

  test('is proposed in its order when the last commit has its votes', async () => {
    const harness = await firstOf(3)
    vote(harness, 3)
    expect(proposed(harness)).toEqual([])
    vote(harness, 2)
    expect(proposed(harness)).toEqual([id(1), id(3), id(2)])
  })

  test('is proposed before a leadership check', async () => {
    const harness = await firstOf(3)
    const request = harness.look([id(1)])
    await settled()
    expect(harness.answers(request)).toMatchObject([{ found: [{ outcome: 'committed' }] }])
  })

  test('is proposed before leadership is transferred', async () => {
    const harness = await firstOf(3)
    harness.request({ type: 'reconfigure', change: 'lead', replica: 'r2' }, { subject: harness.operateSubject })
    expect([proposed(harness), harness.replica.transfers]).toEqual([[id(1)], ['r2']])
  })

  test('is dropped when leadership is lost', async () => {
    const harness = await firstOf(3)
    harness.leader.stop()
    await harness.clock.pass(maxBatchMs)
    expect([proposed(harness), harness.decided(1)]).toEqual([[], [{ kind: 'pending' }]])
  })

  test('is not replaced by the abort of an operator', async () => {
    const harness = await firstOf(3)
    harness.order(id(1), { kind: 'abort', by: 'operator', because: 'It is slow.' })
    await harness.clock.pass(maxBatchMs)
    expect(harness.proposals('decide')).toMatchObject([{ decision: { outcome: 'committed' } }])
  })

  test('keeps the barrier of a snapshot from being granted', async () => {
    const harness = await firstOf(3)
    const request = harness.request({ type: 'hold', id: id(9), participants: [p, q] })
    await harness.clock.pass(maxBatchMs)
    expect([proposed(harness), harness.answers(request)]).toEqual([[id(1)], []])
  })

  test('is not overtaken by a later release of its lease', async () => {
    const harness = await firstOf(4)
    const place = makeKey('lock', 'stock')
    harness.request({ type: 'enter', ttlMs: 10_000 })
    await settled()
    const session = harness.take('entered')[0]?.message.session ?? expect.unreachable()
    harness.request({ type: 'act', session, n: 1, deeds: [{ kind: 'claim', place, permits: 1 }] })
    await settled()
    const token = harness.take('acted')[0]?.message.done[0]?.token ?? expect.unreachable()
    vote(harness, 2)
    const steps = encodeLogOperations([{ kind: 'hold', place, token }])
    const request = harness.request({ ...commit(5, sealList([logBranch('called', steps)])), steps })
    harness.request({ type: 'stay', session, releases: [{ place, token }] })
    expect(harness.proposals('decideUnder')).toEqual([])
    await harness.clock.pass(maxBatchMs)
    expect(harness.decided(request)).toMatchObject([{ kind: 'committed' }])
  })

  test('fails alone if its proposal throws', async () => {
    const harness = await firstOf(3)
    vote(harness, 2)
    vi.spyOn(harness.replica, 'propose').mockImplementationOnce(() => {
      throw new Error('The command cannot be encoded.')
    })
    await harness.clock.pass(maxBatchMs)
    expect([...harness.decided(1), ...harness.decided(2)]).toMatchObject([{ kind: 'pending' }, { kind: 'committed' }])
    expect(harness.leader.commits.size).toBe(1)
  })
})
