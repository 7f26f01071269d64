import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { type Entry, SlotQueue } from '../../../packages/client/src/queue/core/slot-queue.ts'

const entry = (lane = 'a'): Entry => ({ lane, enteredAtMs: 0, endsAtMs: 10_000 })

function fill(queue: SlotQueue<Entry>, length: number): Entry[] {
  const entries = Array.from({ length }, () => entry())
  for (const one of entries) queue.enter(one)
  return entries
}

test('the queue keeps its limits, leaves no slot unused, and loses no entry', async () => {
  const action = fc.constantFrom('a', 'a', 'a', 'a', 'b', 'c', 'abandon', 'success', 'too-slow', 'unused' as const)
  const property = fc.property(fc.array(fc.tuple(action, fc.nat()), { minLength: 60, maxLength: 120 }), (steps) => {
    const queue = new SlotQueue({ slots: 4, spareSlots: 2 })
    const [present, holders] = [new Set<Entry>(), new Set<Entry>()]
    let nowMs = 0
    const leave = (one: Entry, result: 'success' | 'too-slow' | 'unused'): void => {
      present.delete(one)
      holders.delete(one)
      for (const started of queue.leave(one, result, nowMs)) holders.add(started)
    }
    for (const [what, index] of steps) {
      nowMs += 200
      const chosen = [...present][index % present.size]
      if (what === 'a' || what === 'b' || what === 'c') {
        const added = entry(what)
        present.add(added)
        if (queue.enter(added)) holders.add(added)
      } else if (chosen && what === 'abandon') queue.noteLoss(chosen, nowMs)
      else if (chosen && what !== 'abandon') leave(chosen, what)
      const spare = [...holders].filter((one) => queue.slotOf(one) === 'spare').length
      expect(spare).toBeLessThanOrEqual(2)
      for (const lane of ['a', 'b', 'c']) queue.isCrowded(lane) // asserts the invariant of the lane
      expect(holders.size - spare).toBe(Math.min(4, present.size - spare))
    }
    for (const one of holders) leave(one, 'success')
    expect([present.size, queue.isUnused]).toEqual([0, true])
  })
  await fc.assert(property)
})

test.for([
  ['keeps the order while the others have time', 1, [0, 2, 3, 4, 5, 6], [0, 1, 2, 3, 4, 5, 6]],
  ['gives three turns to the newest if the others are late', 8_500, [0, 6, 5, 4, 2, 3], [0, 6, 5, 4, 1, 2, 3]],
] as const)('a loss %s', ([, nowMs, afterTimeout, afterDisconnect]) => {
  const order = (disturb: (queue: SlotQueue<Entry>, second: Entry) => void): number[] => {
    const queue = new SlotQueue({ slots: 1, spareSlots: 0 })
    const entries = fill(queue, 7)
    disturb(queue, entries[1] as Entry)
    const served = entries.slice(0, 1)
    for (const one of served) served.push(...queue.leave(one, 'success', nowMs))
    return served.map((one) => entries.indexOf(one))
  }
  expect(order((queue, second) => queue.leave(second, 'too-slow', nowMs))).toEqual(afterTimeout)
  expect(order((queue, second) => queue.noteLoss(second, nowMs))).toEqual(afterDisconnect)
})

test('calls that miss their budget do not lower an adapting limit', () => {
  const queue = new SlotQueue({ slots: 20, spareSlots: 0, minSlots: 5 })
  const holders = fill(queue, 100).slice(0, 20)
  expect(holders.flatMap((one) => queue.leave(one, 'too-slow', 1))).toHaveLength(20)
})

test('refusals lower an adapting limit to its minimum, and successes raise it again', () => {
  const queue = new SlotQueue({ slots: 20, spareSlots: 0, minSlots: 5 })
  const entries = fill(queue, 100)
  const holders = (): Entry[] => entries.filter((one) => queue.slotOf(one))
  const after = (result: 'success' | 'overloaded'): number => {
    for (const one of holders()) queue.leave(one, result, 1)
    return holders().length
  }
  expect([after('overloaded'), after('success'), after('success'), after('success')]).toEqual([5, 10, 20, 20])
})

test('an initial limit grows by one for each success of a lane with waiters, and shrinks when half of it is unused', () => {
  const queue = new SlotQueue({ slots: 8, spareSlots: 1, initialSlots: 2 })
  const entries = fill(queue, 20)
  const holders = (): Entry[] => entries.filter((one) => queue.slotOf(one) !== undefined)
  const end = (result: 'success' | 'too-slow'): number => {
    queue.leave(holders()[0] ?? entry(), result, 1)
    return holders().length
  }
  const quiet = entry('quiet')
  expect(queue.enter(quiet)).toBe(true)
  queue.leave(quiet, 'success', 1)
  expect([holders().length, end('too-slow')]).toEqual([2, 2])
  expect(Array.from({ length: 8 }, () => end('success'))).toEqual([3, 4, 5, 6, 7, 8, 8, 8])
  while (holders().length > 1) end('success')
  for (let count = 0; count < 8; count += 1) {
    queue.enter(quiet)
    queue.leave(quiet, 'success', 1)
  }
  entries.push(...fill(queue, 20))
  expect(holders()).toHaveLength(2)
})
