import { ownerName } from '@verdict/protocol'
import type { LogIndex } from '@verdict/raft'
import * as fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import { Backlog } from '../src/core/backlog.ts'
import { owner, p, q, s } from './samples.ts'

const other = ownerName('importer')
const most = 100
const index = (number: number): LogIndex => number as LogIndex
const outcome = (number: number, by = owner) => ({ index: index(number), owner: by, decidedAtMs: 1_000 * number })

/** Takes all that may be taken. */
function takeAll(backlog: Backlog): number[] {
  const taken: number[] = []
  for (let next = backlog.take(); next !== undefined; next = backlog.take()) taken.push(next.index)
  return taken
}

/** Fills the window of a participant. */
function fill(backlog: Backlog, participant: typeof p, count: number): void {
  for (let addInFlight = 0; addInFlight < count; addInFlight += 1)
    backlog.addInFlight(participant, outcome(addInFlight))
}

describe('a waiting outcome', () => {
  test('is returned in order of arrival, with the participants that it waits for', () => {
    const backlog = new Backlog(8, most)
    backlog.add(outcome(3), [p])
    backlog.add(outcome(1), [p])
    expect(backlog.size).toBe(2)
    expect([backlog.take(), backlog.take(), backlog.take()]).toEqual([
      { index: 3, waitingFor: [p] },
      { index: 1, waitingFor: [p] },
      undefined,
    ])
    expect([backlog.size, backlog.isReady]).toEqual([0, false])
  })

  test('stays while none of its participants has room', () => {
    const backlog = new Backlog(2, most)
    fill(backlog, p, 2)
    backlog.add(outcome(1), [p])
    expect([backlog.isReady, backlog.take()]).toEqual([false, undefined])
    backlog.removeInFlight(p, outcome(1))
    expect([backlog.isReady, backlog.take()?.index]).toEqual([true, 1])
  })

  test('is returned when one of its participants has room', () => {
    const backlog = new Backlog(1, most)
    fill(backlog, p, 1)
    backlog.add(outcome(1), [p, q])
    expect(backlog.take()).toEqual({ index: 1, waitingFor: [p, q] })
  })

  test('does not delay outcomes for another participant, and the queues of one participant take turns', () => {
    const backlog = new Backlog(1, most)
    fill(backlog, p, 1)
    for (const number of [1, 2, 3]) backlog.add(outcome(number), [p])
    for (const number of [4, 5]) backlog.add(outcome(number), [q])
    for (const number of [6, 7]) backlog.add(outcome(number), [q, s])
    expect(takeAll(backlog)).toEqual([4, 6, 5, 7])
    backlog.removeInFlight(p, outcome(0))
    expect(takeAll(backlog)).toEqual([1, 2, 3])
  })

  test('is returned in turn with those of other owners, however many one owner has', () => {
    const backlog = new Backlog(8, most)
    for (const number of [1, 2, 3, 4]) backlog.add(outcome(number, other), [p])
    for (const number of [5, 6]) backlog.add(outcome(number), [p])
    expect(takeAll(backlog)).toEqual([1, 5, 2, 6, 3, 4])
  })

  test('uses no memory after it was taken', () => {
    const backlog = new Backlog(1, most)
    for (let number = 0; number < 100_000; number += 1) {
      backlog.add(outcome(number), [p])
      backlog.add(outcome(number), [p])
      backlog.take()
      if (number % 2 === 1) takeAll(backlog)
    }
    expect(backlog.size).toBe(0)
  })
})

test('a participant is crowded when its sent and waiting outcomes exceed its window', () => {
  const backlog = new Backlog(2, most)
  fill(backlog, p, 1)
  backlog.add(outcome(1), [p])
  expect([backlog.isCrowded(p), backlog.hasRoom(p)]).toEqual([false, true])
  backlog.add(outcome(2), [p])
  expect([backlog.isCrowded(p), backlog.hasRoom(p), backlog.isCrowded(q)]).toEqual([true, true, false])
})

describe('participants with unacknowledged outcomes', () => {
  test('are listed with count, age and next attempt, the one that is furthest behind first', () => {
    const backlog = new Backlog(8, most)
    backlog.add(outcome(9), [q])
    backlog.addInFlight(p, outcome(3))
    backlog.addInFlight(p, outcome(4))
    backlog.sent(p, 5_000, 10_000)
    backlog.sent(p, 5_000, 7_000)
    backlog.sent(p, 5_000, 8_000)
    expect(backlog.laggingParticipants(2)).toEqual([
      { participant: p, count: 2, sinceMs: 3_000, nextTryAtMs: 7_000 },
      { participant: q, count: 1, sinceMs: 9_000, nextTryAtMs: Number.NEGATIVE_INFINITY },
    ])
    expect(backlog.laggingParticipants(1)).toMatchObject([{ participant: p }])
    backlog.sent(p, 7_000, 12_000)
    expect(backlog.laggingParticipants(1)).toMatchObject([{ nextTryAtMs: 12_000 }])
    backlog.removeInFlight(p, outcome(3))
    expect(backlog.laggingParticipants(1)).toMatchObject([{ count: 1, sinceMs: 4_000 }])
    backlog.removeInFlight(p, outcome(4))
    expect(backlog.laggingParticipants(2)).toMatchObject([{ participant: q }])
  })

  test('never have too low an age, and the age follows a participant that keeps up', async () => {
    const numbers = fc.array(fc.record({ index: fc.nat(50), leaves: fc.nat(20) }), { maxLength: 60 })
    await fc.assert(
      fc.property(numbers, (steps) => {
        const backlog = new Backlog(8, 1_000)
        const present: number[] = []
        for (const { index, leaves } of steps) {
          backlog.addInFlight(p, outcome(index))
          present.push(index)
          const [left] = leaves < present.length ? present.splice(leaves, 1) : []
          if (left !== undefined) backlog.removeInFlight(p, outcome(left))
          const [debtor] = backlog.laggingParticipants(1)
          if (present.length === 0) expect(debtor).toBeUndefined()
          else expect(debtor?.sinceMs).toBeLessThanOrEqual(1_000 * Math.min(...present))
        }
      }),
    )
    const backlog = new Backlog(8, most)
    for (let number = 1; number < 1_000; number += 1) {
      backlog.addInFlight(p, outcome(number))
      if (number > 3) backlog.removeInFlight(p, outcome(number - 3))
      expect(backlog.laggingParticipants(1)[0]?.sinceMs).toBeGreaterThanOrEqual(1_000 * (number - 6))
    }
  })
})
