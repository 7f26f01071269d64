// Gives the oracle of the differential test invented results, in each case in which it accepts an abort or a commit.
import { maxHttpBytes } from '@verdict/protocol/internal'
import { describe, expect, test } from 'vitest'
import { checkRun, type Exchange, type TransactionRun, type Visit } from './differential-check.ts'

const large = { bodyBytes: maxHttpBytes + 1, replyBytes: maxHttpBytes + 1 }

/** `first` redirects the request to `second`, which ends with this status. */
function exchangeWith(status: Visit['status']): Exchange {
  const visit = { isFromNetwork: false, saw: { method: 'POST' } }
  return {
    response: status === 'destroyed' ? 'failed' : { status, headers: {}, body: '' },
    visits: [
      { ...visit, service: 'first', status: 307 },
      { ...visit, service: 'second', status },
    ],
  }
}

const writesOf = (first: number, second: number): TransactionRun['writes'] => new Map(Object.entries({ first, second }))

const hang = { code: 'budget-spent', message: 'The budget is spent.' }
const unexpectedError = { code: 'operation-failed', message: 'TypeError: x is not a function' }
const tooLarge = (what: string): TransactionRun['reason'] => ({
  code: 'payload-too-large',
  message: `The ${what} to second has more than ${maxHttpBytes} bytes.`,
})

describe('a request that succeeds on the network', () => {
  const exchange = exchangeWith(200)
  const check = (run: Partial<TransactionRun>): string =>
    checkRun(large, exchange, { exchange, reason: undefined, writes: writesOf(1, 1), ...run }, 'invented')

  test('passes if it commits once in each service', () => {
    expect(check({})).toBe('committed after a redirect')
  })

  test.for<readonly [string, Partial<TransactionRun>]>([
    ['half a commit', { writes: writesOf(1, 0) }],
    ['a write that took effect twice', { writes: writesOf(1, 2) }],
    ['a commit that left nothing', { writes: writesOf(0, 0) }],
    ['a commit without a request', { exchange: undefined, writes: writesOf(0, 0) }],
    ['a hang', { reason: hang, writes: writesOf(0, 0) }],
    ['an unexpected error', { reason: unexpectedError, writes: writesOf(0, 0) }],
  ])('fails for %s', ([, run]) => {
    expect(() => check(run)).toThrow('invented')
  })

  test('fails if it is refused as too large although it is small', () => {
    const run = { exchange: exchangeWith('destroyed'), reason: tooLarge('request'), writes: writesOf(0, 0) }
    expect(() => checkRun({ ...large, bodyBytes: 1 }, exchange, run, 'invented')).toThrow('invented')
  })
})

describe('a write that is redirected to an undeclared origin', () => {
  const visit = { isFromNetwork: false, saw: { method: 'POST' } }
  const first: Visit = { ...visit, service: 'first', status: 307 }
  const sent: Exchange = { ...exchangeWith(200), visits: [first, { ...visit, service: 'undeclared', status: 200 }] }
  const refused: TransactionRun = {
    exchange: { response: 'failed', visits: [first] },
    reason: { code: 'client-aborted', message: 'It would commit independently, because its origin is not declared.' },
    writes: writesOf(0, 0),
  }
  const check = (run: Partial<TransactionRun>): string => checkRun(large, sent, { ...refused, ...run }, 'invented')

  test('passes if it is refused', () => {
    expect(check({})).toBe('write to an undeclared origin')
  })

  test.for<readonly [string, Partial<TransactionRun>]>([
    ['a request that was sent', { exchange: sent }],
    ['a commit', { reason: undefined, writes: writesOf(1, 0) }],
    ['a hang', { reason: hang }],
  ])('fails for %s', ([, run]) => {
    expect(() => check(run)).toThrow('invented')
  })
})

describe.for([
  ['error status', 409, { code: 'http-409', message: 'with 409, so the transaction was rolled back.' }],
  ['error status', 500, { code: 'operation-failed', message: 'error 500, so the transaction was rolled back.' }],
  ['no response', 'destroyed', { code: 'operation-failed', message: 'second closed the connection' }],
  ['request too large', 200, tooLarge('request')],
  ['response too large', 200, tooLarge('response')],
] as const)('an abort of the kind "%s", after %s on the network', ([kind, status, reason]) => {
  const exchange = exchangeWith(status === 200 ? 'destroyed' : status)
  const check = (run: Partial<TransactionRun>): string =>
    checkRun(large, exchangeWith(status), { exchange, reason, writes: writesOf(0, 0), ...run }, 'invented')

  test('passes if it leaves nothing', () => {
    expect(check({})).toBe(kind)
  })

  test.for<readonly [string, Partial<TransactionRun>]>([
    ['a trace in one service', { writes: writesOf(1, 0) }],
    ['a trace in both services', { writes: writesOf(1, 1) }],
    ['a commit', { reason: undefined, writes: writesOf(1, 1) }],
    ['a commit that left nothing', { reason: undefined }],
    ['a hang', { reason: hang }],
    ['an unexpected error', { reason: unexpectedError }],
  ])('fails for %s', ([, run]) => {
    expect(() => check(run)).toThrow('invented')
  })
})
