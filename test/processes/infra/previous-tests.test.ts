import { expect, test } from 'vitest'
import { checkResults } from '../../../infra/release/previous/check-results.ts'
import { isRewording } from '../../../infra/release/previous/rewording.ts'

const message = 'The lock was not granted in time'

test.each([
  [message, 'no lock in time', true],
  [`lock-timeout: ${message}`, /lock-timeout: no lock/, true],
  [`deadlock: ${message}`, 'lock-timeout: no lock', false],
  [`500 ${message}`, '503 no lock', false],
  [message, 'committed', false],
  [message, TypeError, false],
  ['a text of the application itself', 'another text', false],
  [undefined, 'no lock in time', false],
])('%s counts as a rewording of %s: %s', (received, expected, result) => {
  expect(isRewording(received, expected, `throw new Error('${message}')`, '')).toBe(result)
})

test('a message that the previous release had too is another error, and not a rewording', () => {
  expect(isRewording(message, 'no such table', message, message)).toBe(false)
})

test('a test of the previous release may fail only if it is listed, and must fail then', () => {
  const listed = [{ file: 'a', titles: ['one'], reason: 'corrected' }]
  const failed = { file: 'a', title: 'one', state: 'failed' }
  expect(checkResults([failed], listed)).toEqual({ passed: 0, skipped: 1, problems: [] })
  expect(checkResults([{ ...failed, state: 'passed' }], listed).problems).toHaveLength(1)
  expect(checkResults([{ ...failed, state: 'pending' }], []).problems).toHaveLength(1)
  expect(checkResults([failed, { ...failed, file: 'b' }, { ...failed, title: 'two' }], listed).problems).toHaveLength(2)
})

test('a message that has only gained a link counts as reworded, but a different one with a link does not', () => {
  const received = 'It is closed. (See docs/reference/errors.md#closed)'
  const expected = ['It is closed.', /is closed\.$/, 'It is open.', /is open\.$/]
  expect(expected.map((one) => isRewording(received, one, '', ''))).toEqual([true, true, false, false])
})
