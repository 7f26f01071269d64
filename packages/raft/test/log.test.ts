import { InvariantError } from '@verdict/runtime/internal'
import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import {
  createLog,
  isUpToDate,
  type LogTail,
  lastIndexOf,
  lastPossibleMatch,
  lastTermOf,
  push,
  slice,
  termAt,
  trim,
  truncateFrom,
  unwritten,
  within,
} from '../src/core/leader/log.ts'
import type { Entry, LogIndex, Term } from '../src/core/log/entry.ts'
import { entryBytes, plus } from '../src/core/log/entry.ts'

const at = (index: number): LogIndex => index as LogIndex

/** A log with these terms, from index 1 on. */
function logOf(terms: readonly number[]): LogTail {
  return createLog(at(0), 0 as Term, entriesOf(terms))
}

function entriesOf(terms: readonly number[], after = 0): readonly Entry[] {
  return terms.map((term, position) => ({
    term: term as Term,
    index: at(after + position + 1),
    kind: 'command',
    command: Buffer.from(`${term}`),
  }))
}

const termsArbitrary = fc
  .array(fc.integer({ min: 1, max: 5 }), { maxLength: 12 })
  .map((terms) => terms.toSorted((one, other) => one - other))

test('entries follow each other without a gap', () => {
  const log = logOf([1, 1, 3])
  const [gap] = entriesOf([3], 4)
  expect(() => push(log, gap as Entry)).toThrow(InvariantError)
})

test('logs are compared by their last term first, and by length only within a term', () => {
  const log = logOf([1, 1, 3])
  const ends = [
    [9, 2],
    [2, 3],
    [3, 3],
    [1, 4],
  ] as const
  expect(ends.map(([index, term]) => isUpToDate(log, at(index), term as Term))).toEqual([false, false, true, true])
})

test('truncation removes an entry and all that follow, and forgets that they were on disk', async () => {
  await fc.assert(
    fc.property(termsArbitrary, fc.nat(), (terms, choice) => {
      fc.pre(terms.length > 0)
      const log = logOf(terms)
      const cut = at((choice % terms.length) + 1)
      truncateFrom(log, cut)
      expect(log.entries.map(({ term }) => term)).toEqual(terms.slice(0, cut - 1))
      expect(log.durableIndex).toBe(cut - 1)
      expect(log.handedIndex).toBe(cut - 1)
      expect(log.bytes).toBe(log.entries.reduce((bytes, entry) => bytes + entryBytes(entry), 0))
    }),
  )
})

test('entries that were not handed to the store wait to be written', () => {
  const log = logOf([1, 1])
  const more = entriesOf([2, 2], 2)
  for (const entry of more) push(log, entry)
  expect(unwritten(log, lastIndexOf(log))).toEqual(more)
})

test('the hints of both sides never skip the last position where two logs agree', async () => {
  await fc.assert(
    fc.property(termsArbitrary, termsArbitrary, (leaderTerms, followerTerms) => {
      const leader = logOf(leaderTerms)
      const follower = logOf(followerTerms)
      let agreed = 0
      while (agreed < leaderTerms.length && leaderTerms[agreed] === followerTerms[agreed]) agreed++
      let prevIndex = lastIndexOf(leader)
      for (let rounds = 0; termAt(follower, prevIndex) !== termAt(leader, prevIndex); rounds++) {
        expect(rounds).toBeLessThanOrEqual(5) // one for each term, not one for each entry
        const hint = lastPossibleMatch(follower, plus(prevIndex, -1), termAt(leader, prevIndex) as Term)
        const next = lastPossibleMatch(leader, hint, termAt(follower, hint) as Term)
        expect(next).toBeLessThan(prevIndex)
        prevIndex = next
      }
      expect(prevIndex).toBeGreaterThanOrEqual(agreed)
    }),
  )
})

test('trimming keeps the requested entries and those that are not on disk, and the rest stays readable', async () => {
  await fc.assert(
    fc.property(fc.integer({ min: 0, max: 40 }), fc.integer({ min: 0, max: 40 }), (length, upTo) => {
      const log = createLog(at(0), 0 as Term, entriesOf(Array.from({ length }, () => 1)))
      const durable = Math.floor(length / 2)
      log.durableIndex = at(durable)
      trim(log, at(upTo), 5, Number.POSITIVE_INFINITY)
      expect(log.baseIndex).toBeLessThanOrEqual(Math.min(upTo, durable))
      expect(lastIndexOf(log)).toBe(length)
      expect(log.entries.length).toBeGreaterThanOrEqual(Math.min(5, length))
      expect(lastTermOf(log)).toBe(length === 0 ? 0 : 1)
      expect(termAt(log, at(log.baseIndex - 1))).toBeUndefined()
    }),
  )
})

test('a slice has as many entries as both limits allow, and at least one', () => {
  const log = logOf([1, 1, 1, 1, 1])
  expect(slice(log, at(2), 3, 10_000).map(({ index }) => index)).toEqual([2, 3, 4])
  const [first] = log.entries
  expect(within(log.entries, 2 * entryBytes(first as Entry))).toHaveLength(2)
  expect(within(log.entries, 1)).toHaveLength(1)
})
