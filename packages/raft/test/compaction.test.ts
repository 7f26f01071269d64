import { expect, test } from 'vitest'
import type { LogIndex, Term } from '../src/core/log/entry.ts'
import { nextCompaction } from '../src/replica/disk.ts'
import { LogSizes } from '../src/store/log-sizes.ts'
import { maxCompactedPerWrite } from '../src/store/store.ts'

/** A log with entries of the same size, all applied. */
function logOf(from: number, to: number, entryBytes: number): Parameters<typeof nextCompaction>[0] {
  const sizes = new LogSizes()
  for (let index = from + 1; index <= to; index++) sizes.added(index as LogIndex, entryBytes)
  const membership = { index: 0 as LogIndex, voters: [], learners: [] }
  const hardState = { term: 1 as Term, votedFor: undefined }
  return {
    base: { index: from as LogIndex, term: 1 as Term },
    state: { hardState, appliedIndex: to as LogIndex, membership },
    sizes,
  }
}

const policy = { retainedEntries: 1000, retainedBytes: 8 * 1024 * 1024 }

test('the log stays within the limits, and compacted once that is worth a write', () => {
  expect(nextCompaction(logOf(0, 1100, 100), policy, {})).toBeUndefined()
  expect(nextCompaction(logOf(0, 1250, 100), policy, {})).toBe(250)
  expect(nextCompaction(logOf(250, 1250, 100), policy, {})).toBeUndefined()
})

test('one write compacts a limited part of a long log', () => {
  expect(nextCompaction(logOf(500, 100_000, 100), policy, {})).toBe(500 + maxCompactedPerWrite)
})

test('a few large entries count as much as many small ones', () => {
  const compactTo = nextCompaction(logOf(0, 200, 100_000), policy, {}) as number
  expect((200 - compactTo) * 100_000).toBeGreaterThanOrEqual(policy.retainedBytes)
  expect((200 - compactTo) * 100_000).toBeLessThan(policy.retainedBytes + 2 * 1024 * 1024)
})

test('the log after a state image is retained while the state image is sent', () => {
  const log = logOf(100, 10_000, 100)
  expect(nextCompaction(log, policy, { index: 400 as LogIndex })).toBe(400)
  expect(nextCompaction(log, policy, { index: 100 as LogIndex })).toBeUndefined()
})

test('what followers do not need is compacted in steps, not with each acknowledged entry', () => {
  const log = logOf(100, 10_000, 100)
  expect(nextCompaction(log, policy, { index: 349 as LogIndex })).toBeUndefined()
  expect(nextCompaction(log, policy, { index: 350 as LogIndex })).toBe(350)
})

test('at most as much log is retained for followers as a new state image has', () => {
  const entryBytes = 1024 * 1024
  const needs = { index: 0 as LogIndex, bytes: 100 * entryBytes }
  expect(nextCompaction(logOf(0, 100, entryBytes), policy, needs)).toBeUndefined()
  expect(nextCompaction(logOf(0, 110, entryBytes), policy, needs)).toBe(10)
  expect(nextCompaction(logOf(0, 110, entryBytes), policy, { index: 0 as LogIndex })).toBeUndefined()
})

test('entries that were removed or compacted are not counted again', () => {
  const { sizes } = logOf(0, 100, 500_000)
  sizes.removedFrom(50 as LogIndex)
  expect(sizes.indexBehind(0)).toBeLessThan(50)
  sizes.removedUpTo(49 as LogIndex)
  expect(sizes.indexBehind(0)).toBe(0)
})
