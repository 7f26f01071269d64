import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { FairQuota } from '../src/index.ts'

/** Takes until nothing more is available, and returns the sender's amount. */
function fill(shares: FairQuota, sender: string): number {
  while (!shares.isSpent(sender)) shares.take(sender)
  return shares.of(sender)
}

test('a single sender gets the whole quota, and later senders still get a share', () => {
  const shares = new FairQuota(100)
  expect(fill(shares, 'a')).toBe(100)
  expect(fill(shares, 'b')).toBe(50)
  expect(fill(shares, 'c')).toBe(25)
})

test('a sender with a large share gets no more until other senders have as much', () => {
  const shares = new FairQuota(100)
  fill(shares, 'a')
  fill(shares, 'b')
  for (let turn = 0; turn < 200; turn += 1) {
    if (shares.of('a') > 0) shares.giveBack('a')
    fill(shares, 'b')
    fill(shares, 'a')
  }
  expect(Math.abs(shares.of('a') - shares.of('b'))).toBeLessThanOrEqual(1)
})

test('all senders together hold less than twice the quota, whatever they take and give back', async () => {
  const steps = fc.array(fc.record({ sender: fc.constantFrom('a', 'b', 'c', 'd', 'e'), takes: fc.boolean() }), {
    maxLength: 300,
  })
  await fc.assert(
    fc.property(fc.integer({ min: 1, max: 20 }), steps, (most, taken) => {
      const shares = new FairQuota(most)
      for (const { sender, takes } of taken) {
        if (!takes && shares.of(sender) > 0) shares.giveBack(sender)
        if (takes && !shares.isSpent(sender)) shares.take(sender)
        expect(shares.total).toBeLessThanOrEqual(2 * most)
      }
      for (const sender of ['a', 'b', 'c', 'd', 'e']) while (shares.of(sender) > 0) shares.giveBack(sender)
      expect(shares.total).toBe(0)
    }),
  )
})
