import { expect, test } from 'vitest'
import { isBug } from './interpreter.ts'

test.each([
  ['Broken invariant: a row', true],
  ['broken invariant: a row', true],
  ['Code asks for another level.', false],
])('an abort that "%s" has caused counts as a bug: %s', (message, expected) => {
  expect(isBug(new Error('The transaction was rolled back.', { cause: new Error(message) }))).toBe(expected)
})
