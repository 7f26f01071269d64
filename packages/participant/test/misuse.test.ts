import { expect, test } from 'vitest'
import { isMisuse, isRefusedForMisuse } from '../src/context/misuse.ts'
import { NoSessionError } from '../src/index.ts'

test('an error of misuse is recognized behind the error of a library, unless it is retryable', () => {
  const wrapped = (cause: Error): Error => new Error('The query failed.', { cause })
  expect(isMisuse(wrapped(new NoSessionError('a second pool')))).toBe(true)
  expect(isMisuse(wrapped(Object.assign(new NoSessionError('a wait ran out'), { retryable: true })))).toBe(false)
  expect(isMisuse(wrapped(new Error('The mail server is down.')))).toBe(false)
})

const reason = (code: string, retryable = false) => ({ code, message: code, retryable })

test.each([
  ['a guard has refused the branch', reason('operation-failed'), [], true],
  ['a wait ran out', reason('operation-failed', true), [], false],
  ['a deferred constraint is violated', reason('resource-refused'), [], false],
  ['a duplicate key was caught', reason('resource-refused'), [reason('resource-refused')], false],
  [
    'a guard has refused the handling of a duplicate key',
    reason('operation-failed'),
    [reason('resource-refused')],
    false,
  ],
  ['the error of a guard was caught', reason('operation-failed'), [reason('operation-failed')], true],
  ['a lock timeout was caught', reason('lock-timeout'), [reason('lock-timeout', true)], false],
])('a refused commit ends a job only if its code is at fault: %s', (_, refusal, caught, expected) => {
  expect(isRefusedForMisuse(refusal, caught)).toBe(expected)
})
