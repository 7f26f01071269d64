import { expect, test } from 'vitest'
import { RecentResults } from '../src/core/recent-results.ts'
import { id, value } from './samples.ts'

const whole = [[value('first')], [value('second')]]

test('complete results are stored unchanged', () => {
  const recent = new RecentResults(10_000)
  recent.keep(id(1), whole)
  expect(recent.get(id(1))).toEqual(whole)
  expect(recent.get(id(2))).toBeUndefined()
})

test('incomplete results are not stored, because no reply could use them', () => {
  const recent = new RecentResults(10_000)
  recent.keep(id(1), [[value('first')], undefined])
  expect(recent.get(id(1))).toBeUndefined()
})

test('the oldest results are dropped when there are too many', () => {
  const recent = new RecentResults(10_000)
  for (let number = 1; number <= 100; number += 1) recent.keep(id(number), whole)
  const isRetained = Array.from({ length: 100 }, (_, position) => recent.get(id(position + 1)) !== undefined)
  expect(isRetained.indexOf(true)).toBeGreaterThan(50)
  expect(isRetained.lastIndexOf(false)).toBe(isRetained.indexOf(true) - 1)
})

test('stored results do not change with the message that carried them', () => {
  const recent = new RecentResults(10_000)
  const bytes = Uint8Array.from(value('first'))
  recent.keep(id(1), [[bytes as ReturnType<typeof value>]])
  bytes.fill(0)
  expect(recent.get(id(1))).toEqual([[value('first')]])
})

test('deleted results are gone, and free their memory', () => {
  const recent = new RecentResults(10_000)
  for (let round = 0; round < 100; round += 1) {
    recent.keep(id(1), whole)
    recent.drop(id(1))
    recent.drop(id(1))
  }
  expect(recent.get(id(1))).toBeUndefined()
  for (let number = 1; number <= 10; number += 1) recent.keep(id(number), whole)
  expect(recent.get(id(1))).toEqual(whole)
})
