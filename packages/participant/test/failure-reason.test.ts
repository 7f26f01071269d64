import type { LockHolder, Reason, TransactionId } from '@verdict/protocol'
import { describe, expect, test, vi } from 'vitest'
import { Refusal } from '../src/contract/refusal.ts'
import { ResourceRefusal } from '../src/contract/resource.ts'
import { failureReason } from '../src/instance/failure-reason.ts'

const id = 'main_1' as TransactionId
const lock = (transaction: string): Reason => {
  const heldBy: readonly LockHolder[] = [{ what: 'account', transaction: transaction as TransactionId }]
  return { code: 'lock-timeout', message: 'Waited too long.', retryable: true, heldBy }
}

const patience = { outOfTime: false, leftMs: 900, lockTimeoutMs: 3_000 }
const failing = { participant: 'payments', operation: 'charge', id, ...patience }

function reasonFor(error: unknown, explain: (thrown: unknown) => Reason | undefined = () => undefined): Reason {
  return failureReason(error, { ...failing, explain })
}

describe('the reason of an operation that failed', () => {
  test('names the class of an exception of NestJS, and of no other error', () => {
    const error = Object.assign(new Error('down'), { name: 'BadGatewayException', status: 502 })
    expect(reasonFor(error).exception).toBeUndefined()
    expect(reasonFor(Object.assign(error, { getStatus: () => 502 })).exception).toBe('BadGatewayException')
  })

  test('is a permanent lock timeout only if the transaction itself holds the lock', () => {
    expect(reasonFor(new Error('lock'), () => lock('main_1'))).toMatchObject({
      code: 'lock-timeout',
      retryable: false,
      message: expect.stringContaining('waiting for its own lock'),
    })
    expect(reasonFor(new Error('lock'), () => lock('main_2'))).toMatchObject({ retryable: true })
  })

  test("is the resource's explanation of any error within it", () => {
    const inner = new ResourceRefusal(lock('main_2'))
    for (const error of [
      new Error('Failed query', { cause: inner }),
      new AggregateError([new Error('other'), inner]),
      new Error('outer', { cause: new AggregateError([inner]) }),
    ])
      expect(reasonFor(error)).toMatchObject({ code: 'lock-timeout' })
  })

  test('is that of an error class of the service, where it extends Refusal', () => {
    class SoldOut extends Refusal {
      constructor(sku: string) {
        super('sold-out', `No ${sku} is left.`)
      }
    }
    expect(reasonFor(new SoldOut('mug'))).toMatchObject({
      code: 'sold-out',
      message: 'No mug is left.',
      retryable: false,
    })
  })

  test('is that of a refusal made by another copy of the package', async () => {
    vi.resetModules()
    const { refuse } = await import('../src/contract/refusal.ts')
    const refusal = refuse('sold-out', 'No mug is left.')
    expect(refusal).not.toBeInstanceOf(Refusal)
    expect(reasonFor(refusal)).toMatchObject({ code: 'sold-out', message: 'No mug is left.' })
  })

  test('includes the cause of the thrown error', () => {
    const refused = new AggregateError([new Error('connect ECONNREFUSED ::1:80')])
    const { message } = reasonFor(new TypeError('fetch failed', { cause: refused }))
    expect(message).toBe(
      'payments.charge failed: TypeError: fetch failed, because of AggregateError, because of Error: connect ECONNREFUSED ::1:80',
    )
  })

  test('is computed even if the causes of the error form a cycle', () => {
    const error = new Error('a')
    error.cause = new Error('b', { cause: error })
    expect(reasonFor(error).message).toBe('payments.charge failed: Error: a, because of Error: b')
  })
})
