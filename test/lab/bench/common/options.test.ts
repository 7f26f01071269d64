import { parseArgs } from 'node:util'
import { expect, test } from 'vitest'
import { isUsageError, parseCount, parseCounts, parsePositive } from './options.ts'

test.each(['2k', '', '0', '-1', 'Infinity'])('a numeric option rejects "%s"', (text) => {
  for (const parse of [parseCount, parseCounts, parsePositive])
    expect(() => parse('--option', text)).toThrow(`--option has "${text}"`)
})

test('options accept lists, fractions of a second and a warm-up of 0', () => {
  expect(parseCounts('--in-flight', '1,8')).toEqual([1, 8])
  expect(parsePositive('--seconds', '0.2')).toBe(0.2)
  expect(parseCount('--warm-up', '0', 0)).toBe(0)
})

test('an unknown option is a usage error, but a failed run is not', () => {
  expect.assertions(2)
  expect(isUsageError(new Error('The books do not balance.'))).toBe(false)
  try {
    parseArgs({ args: ['--unknown'] })
  } catch (error) {
    expect(isUsageError(error)).toBe(true)
  }
})
