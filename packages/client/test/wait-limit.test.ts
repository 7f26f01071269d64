import { TransactionAborted } from '@verdict/client'
import { describe, expect, test } from 'vitest'
import { maxWaitingForSilent, silentMs, WaitLimit } from '../src/requests/wait-limit.ts'
import { type Payments, ScriptedPeers } from './scripted-peers.ts'

/** A wait limit, and a clock that the test sets. */
function crowdAt(): { readonly waitLimit: WaitLimit; readonly clock: { ms: number } } {
  const clock = { ms: 0 }
  return { waitLimit: new WaitLimit({ nowMs: () => clock.ms }), clock }
}

/** How many more requests may wait. Infinity if there is no limit. */
function freeSlots(waitLimit: WaitLimit, target: string): number {
  for (let joined = 0; joined < 5_000; joined += 1) {
    try {
      waitLimit.acquire(target)
    } catch (error) {
      expect(error).toMatchObject({ code: 'overloaded', retryable: true })
      return joined
    }
  }
  return Infinity
}

describe('requests that wait for one participant', () => {
  test('are limited once it is silent, and leave room for those of other participants', () => {
    const { waitLimit, clock } = crowdAt()
    expect(freeSlots(waitLimit, 'a')).toBe(Infinity)
    clock.ms = silentMs + 1
    expect([freeSlots(waitLimit, 'a'), freeSlots(waitLimit, 'b')]).toEqual([0, Infinity])
  })

  test('are few while it does not reply', () => {
    const { waitLimit, clock } = crowdAt()
    const leave = Array.from({ length: maxWaitingForSilent }, () => waitLimit.acquire('a'))
    clock.ms = silentMs
    leave.push(waitLimit.acquire('a'))
    clock.ms = silentMs + 1
    expect(() => waitLimit.acquire('a')).toThrow('33 transactions of this client are already waiting for a,')
    for (const one of leave.splice(0, 2)) one(false)
    expect(freeSlots(waitLimit, 'a')).toBe(1)
    leave.shift()?.(true)
    expect(freeSlots(waitLimit, 'a')).toBe(Infinity)
  })

  test('are forgotten when the last one ends', () => {
    const { waitLimit, clock } = crowdAt()
    const leave = waitLimit.acquire('a')
    clock.ms = 2 * silentMs
    leave(false)
    expect(freeSlots(waitLimit, 'a')).toBe(Infinity)
  })
})

test('a participant without replies leaves room in the client for transactions with others', async () => {
  const peers = new ScriptedPeers()
  peers.participant('silent', () => 'silence')
  peers.participant('payments')
  const outcomes = await peers.run(async (verdict) => {
    const call = (name: string): Promise<string> =>
      verdict
        .transaction((tx) => tx.on<Payments>(name as 'payments').debit({ account: 'ada', cents: 5 }), {
          budgetMs: 2_000,
        })
        .then(
          () => 'committed',
          (error: unknown) => (error instanceof TransactionAborted ? error.message.replace(/.*\): /, '') : 'other'),
        )
    const silent = Array.from({ length: 1_034 }, () => call('silent'))
    return [await call('payments'), ...new Set(await Promise.all(silent))]
  })
  expect(outcomes[0]).toBe('committed')
  expect(outcomes.join()).toContain('for earlier calls to silent,')
})

test('a transaction that waits in vain reports overload, and answers with 503', async () => {
  const peers = new ScriptedPeers()
  peers.participant('payments', () => 'silence')
  const errors = await peers.run((verdict) => {
    const order = (): Promise<unknown> =>
      verdict
        .transaction((tx) => tx.on<Payments>('payments').debit({ account: 'ada', cents: 5 }), { budgetMs: 100 })
        .catch((error: unknown) => error)
    return Promise.all(Array.from({ length: 1_025 }, order))
  })
  const answer = { status: 503, retryable: true, answer: { code: 'unavailable' } }
  const reason = { code: 'overloaded', message: expect.stringMatching(/^This service is overloaded\./) }
  expect(errors.at(-1)).toMatchObject({ ...answer, reason })
})
