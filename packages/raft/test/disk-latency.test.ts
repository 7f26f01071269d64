import { expect, test } from 'vitest'
import { DiskLatency } from '../src/store/lmdb/engine.ts'

/**
 * The state after synchronous commits with these durations, one directly after the other, and the time when the last
 * one ended.
 */
function after(...tookMs: readonly number[]): { readonly pace: DiskLatency; readonly nowMs: number } {
  const pace = new DiskLatency()
  let nowMs = 0
  for (const took of tookMs) {
    pace.committed(nowMs, nowMs + took, true)
    nowMs += took
  }
  return { pace, nowMs }
}

test.each([
  ['there was no commit yet', [], false],
  ['the last commit was quick', [10, 1], true],
  ['the last commit was slow', [1, 2], false],
])('a commit may block the thread when %s: %s %j', (_, tookMs, may) => {
  const { pace, nowMs } = after(...tookMs)
  expect(pace.mayWait(nowMs)).toBe(may)
})

test('after a stall no commit blocks the thread for a minute, however fast the disk is again', () => {
  const { pace, nowMs } = after(50, 1, 1, 1)
  expect(pace.mayWait(nowMs)).toBe(false)
  expect(pace.mayWait(50 + 59_999)).toBe(false)
  expect(pace.mayWait(50 + 60_000)).toBe(true)
})

test('a slow asynchronous commit may have waited for the processor, and is no stall', () => {
  const { pace, nowMs } = after(1)
  pace.committed(nowMs, nowMs + 500, false)
  expect(pace.mayWait(nowMs + 500)).toBe(false)
  pace.committed(nowMs + 500, nowMs + 501, false)
  expect(pace.mayWait(nowMs + 501)).toBe(true)
})
