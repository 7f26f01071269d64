import { defineParticipant } from '@verdict/participant'
import { afterAll, beforeEach, expect, test } from 'vitest'
import { memoryResource, startInProcess } from '../src/index.ts'

const closed: (Date | undefined)[] = []
const reported: string[] = []
beforeEach(() => {
  closed.length = 0
  reported.length = 0
})

const books = defineParticipant({
  name: 'books',
  resource: memoryResource(),
  operations: {
    close(_: undefined, { dueAt, caller, after }): void {
      closed.push(dueAt)
      after('books')['report']?.(caller)
    },
    report: (caller: string) => void reported.push(caller),
  },
  schedules: { close: '0 3 29 2 *' },
})
const verdict = await startInProcess({ participants: { books } })
afterAll(() => verdict.stop())

test('runSchedule runs the operation and its deferred calls, for times in any order', async () => {
  const times = ['2099-01-01T03:00:00Z', '2001-05-06T07:08:09.123Z', '2099-01-01T03:00:00Z'].map((at) => new Date(at))
  for (const dueAt of times) await verdict.runSchedule('books', 'close', dueAt)
  expect([closed, reported]).toEqual([times, ['books', 'books', 'books']])
})

test('runSchedule can add several runs at once', async () => {
  const times = [1, 2, 3].map((day) => new Date(Date.UTC(2026, 0, day)))
  await Promise.all(times.map((dueAt) => verdict.runSchedule('books', 'close', dueAt)))
  expect(closed.toSorted((one, other) => Number(one) - Number(other))).toEqual(times)
})

test.each<[string, string, unknown, string]>([
  ['book', 'close', new Date(0), 'No service book with a database is running'],
  ['books', 'report', new Date(0), 'books has no schedule for report'],
  ['books', 'close', new Date(Number.NaN), 'expected a valid Date'],
  ['books', 'close', '2026-01-01', 'expected a valid Date'],
])('runSchedule rejects %s.%s at %s', async (service, operation, dueAt, message) => {
  await expect(verdict.runSchedule(service, operation, dueAt as Date)).rejects.toThrow(message)
  expect([closed, reported]).toEqual([[], []])
})
