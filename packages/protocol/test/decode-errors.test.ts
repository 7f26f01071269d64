import { DecodeErrors, WireError } from '@verdict/protocol'
import { expect, test } from 'vitest'

const damaged = new WireError('malformed-message', 'Its checksum is wrong.', undefined)
const later = new WireError('unsupported-version', 'It is of version 2.', 7)
const all = () => true

test('the reason names the sender of an unreadable reply, and whether a retry may help', () => {
  const errors = new DecodeErrors<string>()
  errors.note('p', 'payments', later, 10)
  expect(errors.since(10, all)).toEqual({
    code: 'unsupported-version',
    message: 'payments answered, and the answer cannot be read: It is of version 2.',
    retryable: false,
    participant: 'payments',
  })
  errors.note('p', 'payments', damaged, 20)
  expect(errors.since(20, all)).toMatchObject({ code: 'malformed-message', retryable: true })
})

test('messages from before the request or from other senders give no reason', () => {
  const errors = new DecodeErrors<string>()
  errors.note('p', 'payments', later, 10)
  expect(errors.since(11, all)).toBeUndefined()
  expect(errors.since(0, (sender) => sender === 'o')).toBeUndefined()
})

test('the last hundred senders are remembered', () => {
  const errors = new DecodeErrors<number>()
  for (let n = 0; n <= 100; n += 1) errors.note(n, `p${n}`, later, n)
  expect(errors.since(0, (sender) => sender === 0)).toBeUndefined()
  expect(errors.since(0, (sender) => sender === 1)).toBeDefined()
})
