import { type DecisionRecord, digestOf, maxPayloadBytes, maxResultsBytes, type Payload } from '@verdict/protocol'
import { describe, expect, test } from 'vitest'
import { bytesOf, joinWaiters, replyFrom, type Waiter } from '../src/core/waiter.ts'
import { calledList, decision, id, otherDigest, p, q, value } from './samples.ts'

const digest = digestOf(id(1), calledList(p, q))
const committed: DecisionRecord = { ...decision(id(1), 'committed'), settled: false, hazards: [] }
const aborted: DecisionRecord = { ...decision(id(1), 'aborted'), settled: false, hazards: [] }

function waiter(request: number, over: Partial<Waiter> = {}): Waiter {
  const replyTo = { inbox: 'verdict.v1.ans.checkout.x', request }
  return { replyTo, digest, wait: 'decided', oneShot: false, ...over }
}

describe('the reply to a waiter', () => {
  test('has the outcome for its list', () => {
    expect(replyFrom(committed, waiter(1), true, undefined)).toEqual({ kind: 'committed', applied: true, hazards: [] })
    expect(replyFrom(aborted, waiter(1), false, undefined)).toEqual({ kind: 'aborted', reason: aborted.reason })
  })

  test.each([committed, aborted])('is conflict for another list, even if the outcome is $outcome (R4)', (record) => {
    expect(replyFrom(record, waiter(1, { digest: otherDigest(id(1)) }), true, [])).toEqual({
      kind: 'conflict',
      recorded: digest,
      outcome: record.outcome,
    })
  })

  test('has the hazards of a commit, which is then not a success (R16)', () => {
    const hazards = [{ participant: p, kind: 'effects-lost', note: '' }] as const
    expect(replyFrom({ ...committed, hazards }, waiter(1), false, undefined)).toMatchObject({ hazards })
  })

  test.each([
    ['every one is known', [[value('a')], [value('b')]], [[value('a')], [value('b')]]],
    ['a branch has none to give', [[], [value('b')]], [[], [value('b')]]],
    ['one is missing', [[value('a')], undefined], 'pending'],
    ['nothing is known', undefined, 'pending'],
  ] as const)('results of a one-shot when %s', (_, results, expected) => {
    expect(replyFrom(committed, waiter(1, { oneShot: true }), false, results)).toMatchObject({ results: expected })
  })

  test('has pending results if they are too large for one message', () => {
    const large = new Uint8Array(maxPayloadBytes) as Payload
    const results = [Array.from({ length: maxResultsBytes / maxPayloadBytes + 1 }, () => large), []]
    expect(replyFrom(committed, waiter(1, { oneShot: true }), false, results)).toMatchObject({ results: 'pending' })
    expect(bytesOf(results)).toBe(maxResultsBytes + maxPayloadBytes)
  })
})

describe('waiters', () => {
  test('a repeated request waits once', () => {
    const waiters: Waiter[] = []
    joinWaiters(waiters, waiter(1), 3)
    joinWaiters(waiters, waiter(2), 3)
    joinWaiters(waiters, waiter(1, { wait: 'applied' }), 3)
    expect(waiters).toEqual([waiter(2), waiter(1, { wait: 'applied' })])
  })

  test('the oldest is removed, so the requests of a dead client do not block others', () => {
    const waiters: Waiter[] = []
    for (const request of [1, 2, 3, 4]) joinWaiters(waiters, waiter(request), 3)
    expect(waiters.map(({ replyTo }) => replyTo.request)).toEqual([2, 3, 4])
  })
})
