import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import {
  acknowledged,
  createProgress,
  hasRoom,
  probeFrom,
  refused,
  sent,
  sentIndexOf,
} from '../src/core/leader/progress.ts'
import type { LogIndex } from '../src/core/log/entry.ts'

const at = (index: number): LogIndex => index as LogIndex

test('a follower gets one append at a time until one matches, then several', () => {
  const progress = createProgress(at(10))
  expect(hasRoom(progress, 4)).toBe(true)
  sent(progress, at(12))
  expect(hasRoom(progress, 4)).toBe(false)
  acknowledged(progress, at(12), at(12))
  expect(progress).toMatchObject({ mode: 'replicate', matchIndex: 12, nextIndex: 13 })
  for (const last of [13, 14, 15, 16]) {
    expect(hasRoom(progress, 4)).toBe(true)
    sent(progress, at(last))
  }
  expect(hasRoom(progress, 4)).toBe(false)
})

test('an acknowledgement frees the pipeline of everything that is on disk', () => {
  const progress = createProgress(at(0))
  acknowledged(progress, at(0), at(0))
  for (const last of [1, 2, 3, 4]) sent(progress, at(last))
  acknowledged(progress, at(3), at(3))
  expect(progress.inFlight).toEqual([4])
})

test('entries that are received but not flushed end the probing, and do not count as matched', () => {
  const progress = createProgress(at(5))
  sent(progress, at(8))
  acknowledged(progress, at(8), at(2))
  expect(progress).toMatchObject({ mode: 'replicate', nextIndex: 9, matchIndex: 2, inFlight: [8] })
})

test('a lost probe delays nothing when a reply to a heartbeat shows that it would have matched', () => {
  const progress = createProgress(at(0))
  sent(progress, at(1))
  acknowledged(progress, at(0), at(0))
  expect(progress).toMatchObject({ mode: 'replicate', nextIndex: 1, inFlight: [] })
  expect(hasRoom(progress, 1)).toBe(true)
})

test('a refusal of an older append changes nothing', () => {
  const progress = createProgress(at(10))
  sent(progress, at(11))
  refused(progress, at(10), at(4))
  expect(progress).toMatchObject({ mode: 'probe', nextIndex: 4, inFlight: [] })
  refused(progress, at(10), at(2))
  expect(progress.nextIndex).toBe(4)
  acknowledged(progress, at(3), at(3))
  refused(progress, at(3), at(1))
  expect(progress).toMatchObject({ mode: 'replicate', nextIndex: 4 })
})

type Answer = {
  readonly kind: 'sent' | 'acknowledged' | 'refused' | 'lost'
  readonly one: number
  readonly other: number
}

test('replies in any order never reduce the matched index, and the next entry is after it', async () => {
  const answers = fc.array(
    fc.record<Answer>({
      kind: fc.constantFrom('sent', 'acknowledged', 'refused', 'lost'),
      one: fc.nat(20),
      other: fc.nat(20),
    }),
  )
  await fc.assert(
    fc.property(answers, (history) => {
      const progress = createProgress(at(10))
      for (const { kind, one, other } of history) {
        const matchBefore = progress.matchIndex
        const [low, high] = [Math.min(one, other), Math.max(one, other)]
        if (kind === 'sent' && hasRoom(progress, 4)) sent(progress, at(progress.nextIndex + low))
        if (kind === 'acknowledged') acknowledged(progress, at(high), at(low))
        if (kind === 'refused') refused(progress, at(high), at(low))
        if (kind === 'lost') probeFrom(progress, at(low))
        expect(progress.matchIndex).toBeGreaterThanOrEqual(matchBefore)
        expect(progress.nextIndex).toBeGreaterThan(progress.matchIndex)
        expect(progress.inFlight.every((last) => last > progress.matchIndex)).toBe(true)
        expect(progress.inFlight.length).toBeLessThanOrEqual(4)
        expect(sentIndexOf(progress)).toBeGreaterThanOrEqual(progress.matchIndex)
      }
    }),
  )
})
