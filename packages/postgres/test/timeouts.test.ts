import { expect, test } from 'vitest'
import { roundLockTimeout, silenceFor } from '../src/branch/timeouts.ts'

const times = Array.from({ length: 70_000 }, (_, n) => n + 1)

test('a rounded lock timeout is never longer, less than 2% shorter, and never turned off', () => {
  expect(times.filter((ms) => roundLockTimeout(ms) > ms || roundLockTimeout(ms) <= 0.98 * ms)).toEqual([])
  expect(roundLockTimeout(0)).toBe(1)
})

test('the limit on silence lasts beyond the budget, by at most a second', () => {
  expect(times.filter((ms) => silenceFor(ms) > ms + 1_000 || silenceFor(ms) <= ms + 500)).toEqual([])
  expect(silenceFor(-700)).toBe(1_000)
})
