import { describe, expect, test } from 'vitest'
import { hazardous, unsettled } from '../src/core/machine/records.ts'
import { LeaderHarness, settled } from './leader-harness.ts'
import { calledList, decision, id, instance, p, prepared, q, refused, s, sealed } from './samples.ts'

const list = calledList(p, q, s)
const digestOf = (number: number) => sealed(id(number), list).digest

/** The participants that each decided transaction waits for, as a status report has it. */
function waitingFor(harness: LeaderHarness) {
  return harness.leader.deliveries.waitingFor(unsettled(harness.replica.space, 10).records)
}

function requestCommit(harness: LeaderHarness, number = 1) {
  harness.request({ type: 'commit', id: id(number), list, digest: digestOf(number), leftMs: 10_000, wait: 'decided' })
}

function vote(harness: LeaderHarness, of: typeof p, number = 1, cast = prepared(of)) {
  harness.sendAs(of, { type: 'vote', id: id(number), digest: digestOf(number), vote: cast })
}

function acknowledge(harness: LeaderHarness, of: typeof p, number = 1, applied: 'committed' | 'aborted' = 'committed') {
  harness.sendAs(of, { type: 'ack', id: id(number), digest: digestOf(number), instance: instance(of), applied })
}

describe('a participant is awaited', () => {
  test('with its count, its age and its last contact, until it has acknowledged all outcomes', async () => {
    const harness = LeaderHarness.leading()
    for (const number of [1, 2]) {
      requestCommit(harness, number)
      for (const one of [p, q, s]) vote(harness, one, number)
      await settled()
    }
    for (const one of [p, s]) for (const number of [1, 2]) acknowledge(harness, one, number)
    await harness.clock.pass(20_000)
    const [debtor, ...others] = harness.leader.deliveries.awaited(10)
    expect(debtor).toMatchObject({ participant: q, count: 2, oldestMs: 20_000, heardMs: 20_000 })
    expect(debtor?.nextTryMs).toBeGreaterThan(0)
    expect(debtor?.nextTryMs).toBeLessThanOrEqual(5_000)
    expect(others).toEqual([])
    acknowledge(harness, q, 1)
    expect(harness.leader.deliveries.awaited(10)).toMatchObject([{ participant: q, count: 1, heardMs: 0 }])
    acknowledge(harness, q, 2)
    expect(harness.leader.deliveries.awaited(10)).toEqual([])
  })

  test('with all outcomes of earlier leaders, and the list has at most the requested length', async () => {
    const harness = LeaderHarness.leading({ deliveryWindow: 2 }, ({ replica }) => {
      for (let number = 0; number < 30; number += 1) replica.record(decision(id(number), 'committed', calledList(p, q)))
    })
    await harness.clock.pass(1_000)
    expect(harness.leader.deliveries.awaited(10)).toMatchObject([{ count: 30 }, { count: 30 }])
    expect(harness.leader.deliveries.awaited(10)[0]).not.toHaveProperty('heardMs')
    expect(harness.leader.deliveries.awaited(1)).toHaveLength(1)
    await harness.clock.pass(60_000)
    expect(harness.leader.deliveries.awaited(10)).toMatchObject([{ count: 30 }, { count: 30 }])
  })
})

describe('a transaction waits only for', () => {
  test('participants that have not voted, while votes are collected', async () => {
    const harness = LeaderHarness.leading()
    requestCommit(harness)
    vote(harness, q)
    await harness.clock.pass(1_200)
    requestCommit(harness, 2)
    expect(harness.leader.commits.list(10)).toEqual([
      { id: id(1), ageMs: 1_200, waitingFor: [p, s] },
      { id: id(2), ageMs: 0, waitingFor: [p, q, s] },
    ])
    expect(harness.leader.commits.list(1)).toMatchObject([{ id: id(1) }])
  })

  test('participants that have not acknowledged, once it is decided', async () => {
    const harness = LeaderHarness.leading()
    requestCommit(harness)
    for (const one of [p, q, s]) vote(harness, one)
    await settled()
    expect(harness.leader.commits.list(10)).toEqual([])
    expect(waitingFor(harness)).toEqual([[p, q, s]])
    acknowledge(harness, p)
    acknowledge(harness, s)
    expect(waitingFor(harness)).toEqual([[q]])
  })

  test('participants whose branch did not end with its vote, when it is aborted', async () => {
    const harness = LeaderHarness.leading()
    requestCommit(harness)
    vote(harness, p)
    harness.sendAs(q, { type: 'vote', id: id(1), digest: digestOf(1), vote: refused(q) })
    await settled()
    expect(waitingFor(harness)).toEqual([[p, s]])
    acknowledge(harness, s, 1, 'aborted')
    expect(waitingFor(harness)).toEqual([[p]])
  })

  test('the participant with a hazard, until an operator has resolved it', async () => {
    const harness = LeaderHarness.leading()
    requestCommit(harness)
    for (const one of [p, q, s]) vote(harness, one)
    await settled()
    acknowledge(harness, p)
    harness.sendAs(q, { type: 'hazard', id: id(1), digest: digestOf(1), kind: 'effects-lost', note: 'gone' })
    await settled()
    expect(harness.leader.deliveries.waitingFor(hazardous(harness.replica.space, 10))).toEqual([[q, s]])
    harness.order(id(1), { kind: 'resolve', participant: q, by: 'alice', because: 'written again' })
    await settled()
    expect(waitingFor(harness)).toEqual([[s]])
  })

  test('the silent participant, even if its window is full', async () => {
    const harness = LeaderHarness.leading({ deliveryWindow: 1 })
    for (const number of [1, 2, 3]) {
      requestCommit(harness, number)
      for (const one of [p, q, s]) vote(harness, one, number)
      await settled()
      acknowledge(harness, q, number)
      acknowledge(harness, s, number)
    }
    await harness.clock.pass(1_000)
    expect(waitingFor(harness)).toEqual([[p], [p], [p]])
  })

  test('all recipients, where an earlier leader decided it and none has acknowledged to this one', () => {
    const harness = LeaderHarness.leading({ takeUpsPerWave: 1 }, ({ replica }) => {
      for (const number of [1, 2]) replica.record(decision(id(number), 'committed'))
    })
    expect(waitingFor(harness)).toEqual([
      [p, q],
      [p, q],
    ])
  })
})
