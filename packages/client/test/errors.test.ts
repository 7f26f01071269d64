import {
  CommittedWithHazards,
  InDoubt,
  isCommittedWithHazards,
  isInDoubt,
  isTransactionAborted,
  TransactionAborted,
} from '@verdict/client'
import type { TransactionId } from '@verdict/protocol'
import { expect, test } from 'vitest'

const id = 'main_x' as TransactionId
const reason = { code: 'insufficient-funds', message: 'Ada has nothing.', retryable: false, participant: 'payments' }
const errors = [
  new TransactionAborted(id, reason, true),
  new InDoubt(id, 'there was no reply', { kept: true }),
  new CommittedWithHazards(id, [{ participant: 'payments' as never, kind: 'effects-lost', note: 'restored' }]),
]

test('each error of a transaction is recognised by its code, whichever copy of the package made it', () => {
  const guards = [isTransactionAborted, isInDoubt, isCommittedWithHazards]
  errors.forEach((error, index) => {
    const foreign = Object.assign(new Error(error.message), { code: error.code })
    expect(guards.map((guard) => guard(error))).toEqual(guards.map((_, other) => other === index))
    expect(guards.map((guard) => guard(foreign))).toEqual(guards.map((_, other) => other === index))
  })
  expect(guards.map((guard) => guard({ code: 'in-doubt' }))).toEqual([false, false, false])
})

test.each([
  [{}, 409],
  [{ retryable: true }, 503],
  [{ status: 402 }, 402],
  [{ code: 'lock-timeout', retryable: true }, 503],
  [{ code: 'operation-failed' }, 500],
  [{ code: 'resource-refused' }, 500],
])('an abort with %j has the HTTP status %i', (given, status) => {
  expect(new TransactionAborted(id, { ...reason, ...given }, true).status).toBe(status)
})

/** An exception as NestJS makes it. */
const notFound = (message: string) => ({ status: 404, message, getStatus: () => 404, getResponse: () => message })

test.each([
  [{ status: 402 }, undefined, 402, { code: 'insufficient-funds', message: 'Ada has nothing.' }],
  [{ code: 'conflict', status: 409 }, undefined, 409, { code: 'conflict', message: 'Ada has nothing.' }],
  [{ code: 'not-allowed' }, undefined, 409, { code: 'not-allowed', message: 'Ada has nothing.' }],
  [{ code: 'call-not-allowed', message: 'add secret to callers' }, undefined, 500, { code: 'internal' }],
  [
    { code: 'http-402', status: 402, operation: '(http)', message: 'POST /secret' },
    undefined,
    402,
    { code: 'http-402' },
  ],
  [{ code: 'bad-payload' }, undefined, 500, { code: 'internal' }],
  [{ code: 'client-aborted' }, { status: 404, expose: true, message: 'No tea.' }, 404, { message: 'No tea.' }],
  [{ code: 'client-aborted' }, notFound('No tea.'), 404, { message: 'No tea.' }],
  [{ code: 'client-aborted' }, { statusCode: 401, message: 'bad key secret' }, 401, { code: 'refused' }],
  [{ code: 'client-aborted' }, { status: 500, message: 'select secret' }, 500, { code: 'internal' }],
  [{ code: 'lock-timeout', retryable: true }, undefined, 503, { code: 'unavailable' }],
])('the HTTP reply to %j, caused by %j, contains only %i and %j', (given, cause, status, answer) => {
  const error = new TransactionAborted(id, { ...reason, ...given }, true, { cause })
  expect(error).toMatchObject({ status, answer })
  expect(JSON.stringify(error.answer)).not.toContain('secret')
})

test('the HTTP reply to a request in doubt advises to look first, and names no server', () => {
  const { status, answer } = new InDoubt(id, 'there was no reply at 10.0.0.1', { kept: false })
  expect(status).toBe(500)
  expect(answer).toEqual({
    code: 'in-doubt',
    message: expect.stringContaining('Please check before you send it again'),
  })
})

test('the error explains how to show a text that is hidden from customers', () => {
  const thrownBy = (cause: object, message = reason.message) =>
    new TransactionAborted(id, { ...reason, message, code: 'client-aborted' }, false, { cause }).message
  expect(thrownBy({ status: 404 })).toMatch(/ has nothing\. This text is hidden .*set expose = true/)
  expect(thrownBy({ status: 404 }, 'Error: too late')).toContain(' too late. This text is hidden ')
  for (const cause of [{ status: 404, expose: true, message: 'No tea.' }, notFound('No tea.'), new Error('a fault')])
    expect(thrownBy(cause)).not.toContain('expose')
})

test('messages say what happened and what to do', () => {
  expect(errors.map(({ message }) => message)).toEqual([
    'The transaction failed at payments and was rolled back: Ada has nothing. [aborted (insufficient-funds), transaction main_x]',
    'It is not known whether the transaction has committed: there was no reply. Run it again with the same id: it takes effect at most once. (See docs/reference/errors.md#in-doubt) [transaction main_x]',
    'The transaction is committed, but some participants could not apply it: payments: effects-lost (restored). Do not run it again. Inspect it with `verdict txn show` and repair the data manually. (See docs/reference/errors.md#committed-with-hazards) [transaction main_x]',
  ])
  expect(new InDoubt(id, 'there was no reply', { kept: false }).message).toContain('verdict.outcome(error.doubt)')
  expect(new InDoubt(id, 'there was no reply', { kept: true, expired: true }).message).toContain('No record is left')
})

test('an abort links to its reason in the manual, unless the reason comes from the application', () => {
  const messageFor = (code: string): string => new TransactionAborted(id, { ...reason, code }, true).message
  expect(messageFor('lock-timeout')).toContain('docs/reference/errors.md#lock-timeout')
  expect(messageFor('sold-out')).not.toContain('docs/')
  expect(messageFor('client-aborted')).not.toContain('docs/')
})
