import { expect, test } from 'vitest'
import { estimate, formatEstimate } from './confidence.ts'

test("the interval is that of Student's t on the logarithms", () => {
  // The logarithms have the mean 0 and the standard error 0.1 / √3, which 4.3 widens to 0.248.
  expect(formatEstimate(estimate([-0.1, 0, 0.1].map(Math.exp)))).toBe('1.00 (95%: 0.78 to 1.28)')
})

test('many equal rounds do not hide that the starts disagree', () => {
  const ratios = [-0.1, 0, 0.1].flatMap((log) => Array.from({ length: 50 }, () => Math.exp(log)))
  expect(formatEstimate(estimate(ratios, 3))).toBe('1.00 (95%: 0.78 to 1.28)')
})

test('a single round has no interval', () => {
  expect(formatEstimate(estimate([0.8]))).toBe('0.80')
})
