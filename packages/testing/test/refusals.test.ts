/** Application code that would commit a wrong result is refused, and the correct code beside it is not. */

import { AsyncLocalStorage } from 'node:async_hooks'
import { inspect } from 'node:util'
import { afterCommit, connect, outside, type Transaction } from '@verdict/client'
import { leftBehindMs } from '@verdict/context'
import { defineParticipant } from '@verdict/participant'
import { systemClock } from '@verdict/runtime'
import { memoryResource, startInProcess } from '@verdict/testing'
import { afterAll, beforeEach, describe, expect, test, vi } from 'vitest'
import { z } from 'zod'
import { collectWarnings } from '../../../infra/test-runner/warnings.ts'

const cleanup = new AsyncDisposableStack()
afterAll(() => cleanup.disposeAsync())
const inProcess = cleanup.use(await startInProcess())

/** Each test books in its own row. */
let row = 0
beforeEach(() => {
  row += 1
})
const resource = memoryResource()
const ledger = defineParticipant({
  name: 'ledger',
  resource,
  operations: { book: (cents: number, { table }) => table.add(`${row}`, cents) },
})
type Services = { ledger: typeof ledger }
cleanup.use(await ledger.serve({ onEvent: () => undefined }))
const verdict = cleanup.use(await connect<Services>({ owner: 'ledger' }))

const book = (tx: Pick<Transaction<Services>, 'on'>): Promise<number> => tx.on('ledger').book(30)
const booked = (): Promise<unknown> => inProcess.idle().then(() => resource.value(`${row}`) ?? 0)

describe('options', () => {
  test.each<[object, string]>([
    [{ idempotency_key: 'one' }, 'Did you mean idempotencyKey?'],
    [{ isolation: 'serializable' }, 'Did you mean isolationLevel?'],
    [{ timeout: 5_000 }, 'The valid options are'],
    [{ dedupeKey: 'one', logger: {} }, 'has no option dedupeKey'],
    [{ isolationLevel: 'REPEATABLE READ' }, "expected 'serializable'"],
    [{ queue: 'orders' }, 'queue takes its options in an object'],
  ])('a transaction is refused with %j', async (options, remedy) => {
    const refusal = { code: 'bad-option', message: expect.stringContaining(remedy) }
    await expect(verdict.transaction(book, options)).rejects.toMatchObject(refusal)
    expect(await booked()).toBe(0)
  })

  test('join refuses an unknown option inside a transaction too', async () => {
    const joining = verdict.transaction(() => verdict.join(book, { idempotency_key: 'one' } as object))
    await expect(joining).rejects.toThrow('Did you mean idempotencyKey?')
    expect(await booked()).toBe(0)
  })

  test.each<object>([
    { timeout: undefined },
    { signal: undefined, path: '/orders', headers: {} },
    { queue: null },
    { queue: false },
    { isolationLevel: null },
    { isolationLevel: false },
    { isolationLevel: '' },
    { isolationLevel: 'READ COMMITTED' },
    { isolationLevel: 'ReadCommitted' },
  ])('a transaction commits with %o', async (options) => {
    await verdict.transaction(book, options)
    expect(await booked()).toBe(30)
  })

  test('a client and a participant refuse a level that they would ignore', async () => {
    const options: object = { isolationLevel: 'RepeatableRead' }
    const other = defineParticipant({ name: 'other', resource: memoryResource() })
    await expect(connect({ owner: 'other', ...options })).rejects.toThrow("expected 'serializable'")
    await expect(other.serve(options)).rejects.toThrow("expected 'serializable'")
  })

  test.each<[string, object, string]>([
    ['a misspelled option', { caller: ['orders'] }, 'Did you mean callers?'],
    [
      'an option beside run',
      { operations: { send: { input: z.unknown(), run: () => undefined, attempts: 1 } } },
      'outbox: { send: { attempts } }',
    ],
  ])('a definition is refused with %s', (_, options, remedy) => {
    expect(() => defineParticipant({ name: 'other', resource: memoryResource(), ...options })).toThrow(remedy)
  })
})

describe('work in a callback that would be independent of its transaction', () => {
  const lock = async (): Promise<void> => await (await verdict.lock('account')).release()

  describe.each<[string, () => Promise<unknown>, string]>([
    ['a transaction', () => verdict.transaction(() => undefined), 'Use the outer tx'],
    ['a submit', () => verdict.submit([verdict.call('ledger').book(0)]), 'Use the outer tx'],
    ['a lock', lock, 'lease.transaction'],
    ['a leadership', () => verdict.election('billing').lead(() => undefined), 'leadership.transaction'],
    ['a setting', () => verdict.setting('limit').set(5), 'tx.set'],
  ])('%s', (_, work, remedy) => {
    test('is refused, with nothing committed', async () => {
      await expect(verdict.transaction((tx) => book(tx).then(work))).rejects.toThrow(remedy)
      expect(await booked()).toBe(0)
    })

    test('is allowed in outside', async () => {
      await verdict.transaction((tx) => outside(work).then(() => book(tx)))
      expect(await booked()).toBe(30)
    })
  })

  test('a lock and a leadership may surround the transaction', async () => {
    await using lease = await verdict.lock('account')
    await lease.transaction(book)
    await verdict.election('billing').lead((leadership) => leadership.transaction(book))
    expect(await booked()).toBe(60)
  })

  test('lead is refused in an operation', async () => {
    const operations = { lead: () => verdict.election('billing').lead(() => undefined) }
    const billing = defineParticipant({ name: 'billing', resource: memoryResource(), operations })
    await using _serving = await billing.serve({ onEvent: () => undefined })
    await expect(verdict.submit([verdict.call<typeof billing>('billing').lead()])).rejects.toThrow('A leadership was')
  })
})

test('submit refuses an id that has committed with other calls, and replays the same calls', async () => {
  const id = verdict.newId()
  const submit = (cents: number) => verdict.submit([verdict.call('ledger').book(cents)], { id })
  await submit(30)
  await expect(submit(500)).rejects.toMatchObject({ code: 'idempotency-key-reused', status: 422 })
  expect([(await submit(30)).replayed, await booked()]).toEqual([true, 30])
})

test('of two concurrent submits with one id and other calls, only the one that is booked is confirmed', async () => {
  const id = verdict.newId()
  const submit = (cents: number) => verdict.submit([verdict.call('ledger').book(cents)], { id }).then(() => cents)
  const results = await Promise.allSettled([submit(30), submit(500)])
  expect(results.reduce((sum, one) => sum + (one.status === 'fulfilled' ? one.value : 0), 0)).toBe(await booked())
})

test('a deferred call that returns an Observable fails, and stays stored', async () => {
  const store = memoryResource()
  const observable = { subscribe: () => undefined, pipe: () => undefined }
  const mailer = defineParticipant({
    name: 'mailer',
    resource: store,
    operations: { send: (_: undefined, { table }) => table.add('sent', 1).then(() => observable) },
  })
  const events: unknown[] = []
  await using _serving = await mailer.serve({ onEvent: (event) => void events.push(event) })
  await verdict.transaction((tx) => tx.after<typeof mailer>('mailer').send())
  await expect.poll(() => inspect(events, { depth: 4 })).toMatch(/mailer\.send returned an Observable.*lastValueFrom/)
  expect(store.value('sent')).toBeUndefined()
})

describe('afterCommit in a timer that a callback has started, long after the transaction', () => {
  /** Returns whether the callback of `afterCommit` runs. */
  async function runsAfter(outcome: 'commit' | 'abort', start: <T>(work: () => T) => T): Promise<boolean> {
    let inTimer = AsyncLocalStorage.snapshot()
    const work = (tx: Transaction): void => {
      inTimer = start(() => AsyncLocalStorage.snapshot())
      if (outcome === 'abort') tx.abort()
    }
    await verdict.transaction(work, { budgetMs: 10_000 }).catch(() => undefined)
    using _clock = vi.spyOn(systemClock, 'nowMs').mockReturnValue(systemClock.nowMs() + 10_000 + leftBehindMs)
    const callback = vi.fn<() => void>()
    inTimer(() => afterCommit(callback))
    return callback.mock.calls.length > 0
  }

  test('is dropped and reported after an abort, without an exception', async () => {
    using warnings = collectWarnings('VERDICT_AFTER_COMMIT')
    expect(await runsAfter('abort', (work) => work())).toBe(false)
    expect(warnings.messages).toEqual([expect.stringContaining('will not run')])
  })

  test('runs after a commit, and if the timer was started in outside', async () => {
    expect([await runsAfter('commit', (work) => work()), await runsAfter('abort', outside)]).toEqual([true, true])
  })
})
