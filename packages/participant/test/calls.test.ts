import { forbidNested } from '@verdict/context'
import { decodePayload, maxPayloadBytes, ownerName } from '@verdict/protocol'
import { describe, expect, test } from 'vitest'
import { calledList, id, idOf, me, nonceOf, payloadOf, tokenOf } from './names.ts'
import { inbox, of, TestEnvironment } from './test-environment.ts'

const refusedAs = (code: string) =>
  expect.objectContaining({ kind: 'refused', reason: expect.objectContaining({ code }) })
const busy = { kind: 'busy' }
const value = (of: unknown) => ({ kind: 'value', value: payloadOf(of) })

describe('a first call', () => {
  test('opens a branch, and its reply has value, instance and token', async () => {
    const env = await TestEnvironment.set()
    env.call({ operation: 'write' }, { value: 'a' })
    await env.advance()
    expect(env.answers).toMatchObject([
      { message: { type: 'result', id, n: 1, instance: env.instance(), result: value({ wrote: 'a' }) } },
    ])
    expect(env.store.open.size).toBe(1)
  })

  test('that is repeated runs once, and gets a reply each time', async () => {
    const env = await TestEnvironment.set()
    const token = await env.opened()
    env.call({ operation: 'write' }, { value: 'a' })
    await env.advance()
    expect(env.results).toEqual([value({ wrote: 'a' }), value({ wrote: 'a' })])
    expect(env.answers.map(({ message }) => 'token' in message && message.token)).toEqual([token, token])
    expect(env.store.log.filter((method) => method === 'open')).toHaveLength(1)
  })

  test('that is repeated while it runs is joined: one run', async () => {
    const env = await TestEnvironment.set()
    env.call({ operation: 'gated' }, { gate: 'g' })
    env.call({ operation: 'gated' }, { gate: 'g' })
    await env.advance()
    env.gates.open('g')
    await env.advance()
    expect(env.gates.entered).toEqual(['g'])
    expect(env.results).toEqual([value('g')])
  })

  test('that is sent to all instances is answered by the one that runs it, and run by no other', async () => {
    const env = await TestEnvironment.set()
    await env.start('payments-2')
    env.call({ operation: 'gated' }, { gate: 'g' })
    await env.advance()
    const locate = async (nonce = nonceOf(1)): Promise<void> => {
      env.call({ operation: 'gated', nonce }, { gate: 'g' }, 'all')
      await env.advance()
    }
    await locate()
    const free = { kind: 'free' } as const // the other instance would take it
    expect(env.results).toEqual(expect.arrayContaining([{ kind: 'underway' }, free]))
    env.gates.open('g')
    await env.advance()
    await locate(nonceOf(2))
    await locate()
    expect(env.results.filter(({ kind }) => kind !== 'free')).toEqual([{ kind: 'underway' }, value('g'), value('g')])
    expect(env.results.filter(({ kind }) => kind === 'free')).toEqual([free, free, free])
    expect(env.gates.entered).toEqual(['g'])
    expect(env.store.log.filter((method) => method === 'open')).toHaveLength(1)
  })

  test('of another run of the same id gets busy while the branch is open, prepared and ended', async () => {
    const env = await TestEnvironment.set()
    const token = await env.opened()
    const list = calledList(env.instance(), token, 1)
    const another = async (): Promise<void> => {
      env.call({ operation: 'write', nonce: nonceOf(2) }, { value: 'b' })
      await env.advance()
    }
    await another()
    env.prepare(list)
    await env.advance()
    await another()
    env.outcome('committed', list, token)
    await env.advance()
    await another()
    expect(env.results.slice(1)).toEqual([busy, busy, busy])
    expect(env.store.effects).toEqual(['a'])
  })

  test('a second opening is separate: it has its own token and calls', async () => {
    const env = await TestEnvironment.set({ idleMs: 100 })
    const first = await env.opened('a')
    await env.advance(200)
    const second = await env.opened('b', { nonce: nonceOf(2) })
    expect(second).not.toBe(first)
    env.prepare(calledList(env.instance(), first, 1), { to: env.instance() })
    await env.advance()
    expect(env.sent('vote').map(({ vote }) => vote)).toEqual([refusedAs('unknown-branch')])
    expect(env.store.open.size).toBe(1)
  })

  test('beyond the capacity times out, is refused as retryable, and opens nothing', async () => {
    const env = await TestEnvironment.set({ lockTimeoutMs: 500 })
    await env.filled()
    env.call({ operation: 'write', id: idOf(100) }, { value: 'b' })
    await env.advance()
    expect(env.store.open.size).toBe(env.store.capacity)
    await env.advance(500)
    expect(env.results.at(-1)).toMatchObject({ kind: 'refused', reason: { code: 'overloaded', retryable: true } })
    expect(env.store.open.size).toBe(env.store.capacity)
  })

  test("that the resource has no room for is refused with the resource's reason", async () => {
    const env = await TestEnvironment.set()
    env.store.script('open', new Error('no connection'))
    env.call({ operation: 'write' }, { value: 'b' })
    await env.advance()
    expect(env.results).toEqual([refusedAs('resource-refused')])
    await env.opened('b', { nonce: nonceOf(2) })
  })
})

describe('a later call', () => {
  test('runs at its instance, in order; a repeated call gets the cached result; gaps and wrong tokens are refused', async () => {
    const env = await TestEnvironment.set({}, 2)
    const token = await env.opened('a')
    const at =
      env.answers.flatMap(({ message }) => (message.type === 'result' ? [message.instance] : []))[0] ?? env.instance()
    env.call({ operation: 'write', n: 2, token }, { value: 'b' }, at)
    env.call({ operation: 'write', n: 2, token }, { value: 'b' }, at)
    env.call({ operation: 'write', n: 4, token }, { value: 'd' }, at)
    env.call({ operation: 'write', n: 3, token: tokenOf(9) }, { value: 'c' }, at)
    await env.advance()
    const b = value({ wrote: 'b' })
    expect(env.results.slice(1)).toEqual(
      expect.arrayContaining([b, refusedAs('unknown-branch'), refusedAs('unknown-branch')]),
    )
    env.prepare(calledList(at, token, 2), { to: at })
    await env.advance()
    env.outcome('committed', calledList(at, token, 2), token, { to: at })
    await env.advance()
    expect(env.store.effects).toEqual(['a', 'b'])
  })

  test('at an instance that does not have the branch is refused', async () => {
    const env = await TestEnvironment.set()
    env.call({ operation: 'write', n: 2, token: tokenOf(1) }, { value: 'b' }, env.instance())
    await env.advance()
    expect(env.results).toEqual([refusedAs('unknown-branch')])
  })
})

test('the store keeps a branch for as long as its participant may still prepare it', async () => {
  const env = await TestEnvironment.set({ graceMs: 5_000 })
  await env.opened('a', { leftMs: 1_000 })
  expect(env.store.budgetsMs).toEqual([6_000])
})

describe('a call that fails', () => {
  test.each([
    [
      'refuse',
      { code: 'insufficient-funds' },
      { code: 'insufficient-funds', message: 'insufficient-funds {"account":"a"}', retryable: false },
    ],
    ['refuse', { code: 'again' }, { code: 'again', retryable: true }],
    [
      'fail',
      { message: 'oops' },
      { code: 'operation-failed', message: 'payments.fail failed: Error: oops', retryable: false },
    ],
    ['fail', { message: 'lock' }, { code: 'lock-timeout', retryable: true }],
    ['write', { value: 3 }, { code: 'invalid-input', message: expect.stringContaining('value: ') }],
    ['large', { bytes: maxPayloadBytes + 1 }, { code: 'payload-too-large' }],
    ['no-such-operation', {}, { code: 'unknown-operation', message: expect.stringContaining('write, read') }],
    ['toString', {}, { code: 'unknown-operation' }],
  ])('%s of %j is refused, and the branch is rolled back at once', async (operation, input, reason) => {
    const env = await TestEnvironment.set()
    env.call({ operation }, input)
    await env.advance()
    expect(env.results).toMatchObject([{ kind: 'refused', reason: { ...reason, participant: me } }])
    expect(env.store.open.size).toBe(0)
  })

  test('and is repeated gets the same reply, and does not run again', async () => {
    const env = await TestEnvironment.set()
    for (let n = 0; n < 2; n += 1) {
      env.call({ operation: 'refuse' }, { code: 'sold-out' })
      await env.advance()
    }
    expect(env.results).toEqual([refusedAs('sold-out'), refusedAs('sold-out')])
    expect(env.store.log.filter((method) => method === 'open')).toHaveLength(1)
  })

  test('in an open branch rolls back what was written before it', async () => {
    const env = await TestEnvironment.set()
    const token = await env.opened()
    env.call({ operation: 'fail', n: 2, token }, { message: 'oops' }, env.instance())
    await env.advance()
    expect(env.store.open.size).toBe(0)
    env.prepare(calledList(env.instance(), token, 1), { to: env.instance() })
    await env.advance()
    expect(env.sent('vote')).toMatchObject([{ vote: { kind: 'refused' } }])
  })
})

describe('a time limit', () => {
  test('of a call aborts its signal, and a while later its branch, though it never returns', async () => {
    const env = await TestEnvironment.set({ graceMs: 500 })
    env.call({ operation: 'gated', leftMs: 100 }, { gate: 'never' })
    await env.advance(110)
    expect(env.gates.signals.map(({ aborted }) => aborted)).toEqual([true])
    expect(env.store.open.size).toBe(1)
    await env.advance(500)
    expect(env.store.open.size).toBe(0)
    expect(env.results).toEqual([refusedAs('budget-spent')])
    env.gates.open('never')
    await env.advance()
    expect(env.count('failed')).toBe(0)
  })

  test('without a call ends an open branch', async () => {
    const env = await TestEnvironment.set({ idleMs: 1_000 })
    await env.opened()
    await env.advance(900)
    expect(env.store.open.size).toBe(1)
    await env.advance(200)
    expect(env.store.open.size).toBe(0)
  })

  test('is not awaited after a release, which ends the branch at once and aborts the running call', async () => {
    const env = await TestEnvironment.set()
    const token = await env.opened()
    env.call({ operation: 'gated', n: 2, token }, { gate: 'never' }, env.instance())
    await env.advance()
    expect(env.gates.signals.map(({ aborted }) => aborted)).toEqual([false])
    env.send(of.call(me, env.instance(), ownerName('checkout')), { type: 'release', id, token })
    await env.advance()
    expect(env.store.open.size).toBe(0)
    expect(env.gates.signals.map(({ aborted }) => aborted)).toEqual([true])
  })
})

describe('inside an operation', () => {
  test('a transaction cannot begin: the call is refused as nested', async () => {
    const env = await TestEnvironment.set()
    env.gates.wait = async () => forbidNested('a call to inventory.reserve')
    env.call({ operation: 'gated' }, { gate: 'g' })
    await env.advance()
    expect(env.results).toEqual([refusedAs('nested-call')])
    expect(() => forbidNested('a call')).not.toThrow()
  })
})

test('values arrive as they were returned', async () => {
  const env = await TestEnvironment.set()
  await env.opened('a')
  const [result] = env.results
  expect(result?.kind === 'value' && decodePayload(result.value, 'the value')).toEqual({ wrote: 'a' })
  expect(inbox).toContain('checkout')
})
