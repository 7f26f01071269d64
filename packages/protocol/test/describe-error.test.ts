import { runInNewContext } from 'node:vm'
import { expect, test } from 'vitest'
import { describeError, errorsWithin } from '../src/model/describe-error.ts'

test.each([
  ['out of stock', 'out of stock'],
  [undefined, 'it threw undefined, expected an Error'],
  [{ message: 'No room' }, 'No room'],
  [
    { status: 500, body: 'secret' },
    'it threw an object with the fields status, body, expected an Error with a message',
  ],
  [
    new AggregateError([new Error('no'), new Error('so')]),
    'AggregateError, because of Error: no, because of Error: so',
  ],
])('%j is described in words', (thrown, expected) => {
  expect(describeError(thrown)).toBe(expected)
})

test('the cause of an error from another realm is found too', () => {
  const error: unknown = runInNewContext("new AggregateError([new Error('outer', { cause: new Error('inner') })])")
  expect(errorsWithin(error)).toHaveLength(3)
})
