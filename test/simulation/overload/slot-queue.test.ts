import fc from 'fast-check'
import { expect, test } from 'vitest'
import { type Entry, SlotQueue } from '../../../packages/client/src/queue/core/slot-queue.ts'

const entry = (lane = 'a'): Entry => ({ lane, enteredAtMs: 0, endsAtMs: 10_000 })

function fill(queue: SlotQueue<Entry>, length: number): Entry[] {
  const entries = Array.from({ length }, () => entry())
  for (const one of entries) queue.enter(one)
  return entries
}

test('the queue keeps its limits, leaves no slot unused, and loses no entry', () => {
  const action = fc.constantFrom('a', 'a', 'a', 'a', 'b', 'c', 'abandon', 'success', 'too-slow', 'unused' as const)
  const property = fc.property(fc.array(fc.tuple(action, fc.nat()), { minLength: 60, maxLength: 120 }), (steps) => {
    const queue = new SlotQueue({ slots: 4, spareSlots: 2 })
    const [present, holders] = [new Set<Entry>(), new Set<Entry>()]
    const leave = (one: Entry, result: 'success' | 'too-slow' | 'unused'): void => {
      present.delete(one)
      holders.delete(one)
      for (const started of queue.leave(one, result, 1)) holders.add(started)
    }
    for (const [what, index] of steps) {
      const chosen = [...present][index % present.size]
      if (what === 'a' || what === 'b' || what === 'c') {
        const added = entry(what)
        present.add(added)
        if (queue.enter(added)) holders.add(added)
      } else if (chosen && what === 'abandon') queue.abandon(chosen, 1)
      else if (chosen && what !== 'abandon') leave(chosen, what)
      const spare = [...holders].filter((one) => queue.slotOf(one) === 'spare').length
      expect(spare).toBeLessThanOrEqual(2)
      expect(holders.size - spare).toBe(Math.min(4, present.size - spare))
    }
    for (const one of holders) leave(one, 'success')
    expect([present.size, queue.isUnused]).toEqual([0, true])
  })
  fc.assert(property)
})

test('a loss gives three turns to the newest, and a waiter whose client has left runs last', () => {
  const order = (disturb: (queue: SlotQueue<Entry>, second: Entry) => void): number[] => {
    const queue = new SlotQueue({ slots: 1, spareSlots: 0 })
    const entries = fill(queue, 7)
    disturb(queue, entries[1] as Entry)
    const served = entries.slice(0, 1)
    for (const one of served) served.push(...queue.leave(one, 'success', 1))
    return served.map((one) => entries.indexOf(one))
  }
  expect(order((queue, second) => queue.leave(second, 'too-slow', 1))).toEqual([0, 6, 5, 4, 2, 3])
  expect(order((queue, second) => queue.abandon(second, 1))).toEqual([0, 6, 5, 4, 3, 2, 1])
})

test('failures lower an adapting limit to its minimum, and successes raise it again', () => {
  const queue = new SlotQueue({ slots: 20, spareSlots: 0, minSlots: 5 })
  const entries = fill(queue, 100)
  const holders = (): Entry[] => entries.filter((one) => queue.slotOf(one))
  const after = (result: 'success' | 'too-slow'): number => {
    for (const one of holders()) queue.leave(one, result, 1)
    return holders().length
  }
  expect([after('too-slow'), after('success'), after('success'), after('success')]).toEqual([5, 10, 20, 20])
})
