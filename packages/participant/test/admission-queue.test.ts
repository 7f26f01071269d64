import { describe, expect, test } from 'vitest'
import { calledList, idOf, oneShotList, payloadOf } from './names.ts'
import { TestEnvironment, writing } from './test-environment.ts'

const refusedAs = (code: string) => ({ kind: 'refused', reason: { code, retryable: true } })
const wrote = (value: string) => ({ kind: 'value', value: payloadOf({ wrote: value }) })

/** First calls beyond the capacity. */
async function inLine(env: TestEnvironment, ...numbers: readonly number[]): Promise<void> {
  for (const n of numbers) env.call({ operation: 'write', id: idOf(n) }, { value: `${n}` })
  await env.advance()
}

/** The replies to calls beyond the capacity. */
const later = (env: TestEnvironment) => env.results.slice(env.store.capacity)
const opens = (env: TestEnvironment): number => env.store.log.filter((method) => method === 'open').length

describe('a first call beyond the capacity', () => {
  test('waits in its queue, and is served in order as branches end, never more at a time than the capacity', async () => {
    const env = await TestEnvironment.set()
    const tokens = await env.filled()
    await inLine(env, 101, 102, 103)
    for (const [ended, token] of tokens.slice(0, 3).entries()) {
      expect(later(env)).toEqual(['101', '102', '103'].slice(0, ended).map(wrote))
      expect(env.store.open.size).toBe(env.store.capacity)
      env.release(idOf(ended + 1), token)
      await env.advance()
    }
    await inLine(env, 104)
    expect(later(env)).toEqual(['101', '102', '103'].map(wrote))
    expect(env.store.open.size).toBe(env.store.capacity)
  })

  test('waits until the resource has rolled back an open branch', async () => {
    const env = await TestEnvironment.set()
    const [token] = await env.filled()
    await inLine(env, 101)
    const rollback = env.store.hold('rollback')
    env.release(idOf(1), token)
    await env.advance()
    expect(later(env)).toEqual([])
    rollback()
    await env.advance()
    expect(later(env)).toEqual([wrote('101')])
  })

  test('waits until the resource has ended a prepared branch, which itself needs no slot', async () => {
    const env = await TestEnvironment.set()
    const [token] = await env.filled()
    const list = calledList(env.instance(), token, 1)
    env.prepare(list, { to: env.instance() })
    await inLine(env, 101)
    const finish = env.store.hold('finish')
    env.outcome('committed', list, token, { to: env.instance() })
    await env.advance()
    expect(later(env)).toEqual([])
    finish()
    await env.advance()
    expect(later(env)).toEqual([wrote('101')])
  })

  test('waits up to the lock timeout, is then refused as overloaded, and takes no slot later', async () => {
    const env = await TestEnvironment.set({ lockTimeoutMs: 1_000 })
    const [token] = await env.filled()
    await inLine(env, 101)
    await env.advance(700)
    expect(later(env)).toEqual([])
    await env.advance(300)
    expect(later(env)).toMatchObject([refusedAs('overloaded')])
    env.release(idOf(1), token)
    await env.advance()
    expect(opens(env)).toBe(env.store.capacity)
  })

  test('waits no longer than half of its budget', async () => {
    const env = await TestEnvironment.set()
    await env.filled()
    env.call({ operation: 'write', id: idOf(101), leftMs: 400 }, { value: 'b' })
    await env.advance(210)
    expect(later(env)).toMatchObject([refusedAs('overloaded')])
  })

  test('that has waited limits its lock timeout to the rest of its budget', async () => {
    const env = await TestEnvironment.set()
    const [token] = await env.filled()
    env.call({ operation: 'write', id: idOf(101), leftMs: 1_000 }, { value: 'b' })
    await env.advance(300)
    env.release(idOf(1), token)
    await env.advance()
    expect(later(env)).toEqual([wrote('b')])
    expect(env.store.lockTimeoutsMs.at(-1)).toBeLessThanOrEqual(350)
  })

  test('of a transaction that is aborted meanwhile leaves the queue, and the next one gets its slot', async () => {
    const env = await TestEnvironment.set({ maxWaitingForRoom: 1 })
    const [token] = await env.filled()
    await inLine(env, 101)
    env.outcome('aborted', calledList(env.instance(), token, 1), undefined, { id: idOf(101) })
    await env.advance()
    await inLine(env, 102)
    expect(later(env)).toMatchObject([refusedAs('client-aborted')])
    env.release(idOf(1), token)
    await env.advance()
    expect(later(env)).toMatchObject([refusedAs('client-aborted'), wrote('102')])
    expect(opens(env)).toBe(env.store.capacity + 1)
  })

  test('is refused at once when the queue is full, and the queue stays as it was', async () => {
    const env = await TestEnvironment.set({ maxWaitingForRoom: 2 })
    const tokens = await env.filled()
    await inLine(env, 101, 102, 103)
    expect(later(env)).toMatchObject([refusedAs('overloaded')])
    for (const [ended, token] of tokens.slice(0, 2).entries()) env.release(idOf(ended + 1), token)
    await env.advance()
    expect(later(env)).toMatchObject([refusedAs('overloaded'), wrote('101'), wrote('102')])
  })

  test('that is repeated while it waits opens one branch and runs once', async () => {
    const env = await TestEnvironment.set()
    const [token] = await env.filled()
    await inLine(env, 101, 101)
    env.release(idOf(1), token)
    await env.advance()
    expect(later(env)).toEqual([wrote('101')])
    expect(opens(env)).toBe(env.store.capacity + 1)
  })
})

test('a one-shot beyond the capacity waits, runs once however often it is repeated, and then votes', async () => {
  const env = await TestEnvironment.set()
  const [token] = await env.filled()
  const operations = [writing('b')]
  for (let n = 0; n < 2; n += 1) env.prepare(oneShotList(operations), { operations, id: idOf(101) })
  await env.advance()
  expect(env.sent('vote')).toEqual([])
  env.release(idOf(1), token)
  await env.advance()
  expect(env.sent('vote')).toMatchObject([{ vote: { kind: 'prepared' } }])
  expect(opens(env)).toBe(env.store.capacity + 1)
})

test('an instance that stops admits waiting branches as others end, and stops when all have ended', async () => {
  const env = await TestEnvironment.set({ drainMs: 2_000 })
  const tokens = await env.filled()
  await inLine(env, 101)
  const operations = [writing('b')]
  env.prepare(oneShotList(operations), { operations, id: idOf(102) })
  await env.advance()
  let isStopped = false
  void env.servings[0]?.stop().then(() => {
    isStopped = true
  })
  await env.advance()
  expect(later(env)).toEqual([])
  for (const [position, token] of tokens.entries()) env.release(idOf(position + 1), token)
  await env.advance()
  expect(later(env)).toMatchObject([{ kind: 'value' }])
  expect(env.sent('vote')).toMatchObject([{ vote: { kind: 'prepared' } }])
  expect(isStopped).toBe(false)
  expect(opens(env)).toBe(env.store.capacity + 2)
})
