import { AlwaysOffSampler, AlwaysOnSampler, ParentBasedSampler } from '@opentelemetry/sdk-trace'
import type { TraceContext } from '@verdict/protocol'
import { version } from '@verdict/protocol/internal'
import { afterEach, beforeEach, describe, expect, test } from 'vitest'
import { id, idOf, me, nonceOf, payloadOf, tokenOf } from './names.ts'
import { Recorded } from './recorded.ts'
import { TestEnvironment } from './test-environment.ts'
import {
  client,
  eventsOf,
  later,
  type PreparedStage,
  parentOf,
  preparedStage,
  senderOf,
  spanOf,
  traceId,
} from './traces.ts'

let recorded: Recorded

beforeEach(() => {
  recorded = new Recorded()
})

afterEach(() => recorded[Symbol.dispose]())

const set = (settings = {}, instances = 1): Promise<TestEnvironment> =>
  TestEnvironment.set(settings, instances, recorded)
const prepared = (settings = {}, opening?: { readonly trace?: TraceContext }): Promise<PreparedStage> =>
  preparedStage(recorded, settings, opening)

describe('a call', () => {
  test('is one span, active while the operation runs, below that of its client', async () => {
    const env = await set()
    env.call({ operation: 'traced', trace: client }, { gate: 'g' })
    await env.advance()
    env.gates.open('g')
    await env.advance()
    expect(recorded.tree).toEqual([
      'SERVER payments/traced',
      '  INTERNAL open',
      '    INTERNAL store open',
      '  INTERNAL user',
    ])
    const span = recorded.named('payments/traced')
    expect(parentOf(span)).toBe(spanOf(client))
    expect(span.attributes).toEqual({
      'rpc.system.name': 'verdict',
      'rpc.method': 'payments/traced',
      'verdict.transaction.id': id,
      'verdict.participant': me,
      'verdict.instance': env.instance(),
    })
    expect(span.instrumentationScope).toMatchObject({ name: '@verdict/participant', version })
    expect(env.results).toEqual([{ kind: 'value', value: payloadOf(traceId) }])
  })

  test('after the first has a separate span, also when it waits for the call before it', async () => {
    const env = await set()
    const token = await env.opened('a', { trace: client })
    const to = env.instance()
    env.call({ operation: 'traced', n: 2, token, trace: senderOf(8) }, { gate: 'g' }, to)
    env.call({ operation: 'traced', n: 3, token, trace: senderOf(9) }, { gate: 'g' }, to)
    await env.advance()
    env.gates.open('g')
    await env.advance()
    expect(recorded.tree.slice(-4)).toEqual([
      'SERVER payments/traced',
      '  INTERNAL user',
      'SERVER payments/traced',
      '  INTERNAL user',
    ])
    expect([0, 1].map((n) => parentOf(recorded.named('payments/traced', n)))).toEqual([
      spanOf(senderOf(8)),
      spanOf(senderOf(9)),
    ])
  })

  test('that is repeated while it runs is joined: the work stays in the first span', async () => {
    const env = await set()
    for (const trace of [client, later]) {
      env.call({ operation: 'traced', trace }, { gate: 'g' })
      await env.advance()
    }
    env.gates.open('g')
    await env.advance()
    expect(recorded.tree).toEqual([
      'SERVER payments/traced',
      'SERVER payments/traced',
      '  INTERNAL open',
      '    INTERNAL store open',
      '  INTERNAL user',
    ])
    const first = recorded.named('payments/traced', 1)
    expect(parentOf(first)).toBe(spanOf(client))
    expect(eventsOf(first)).toEqual(['repeated'])
  })

  test('that is repeated after its reply is a short span', async () => {
    const env = await set()
    await env.opened('a', { trace: client })
    env.call({ operation: 'write', trace: later }, { value: 'a' })
    await env.advance()
    expect(parentOf(recorded.named('payments/write', 1))).toBe(spanOf(later))
  })

  test('that gets no second reply, because its value was too large to cache, marks its span as failed', async () => {
    const env = await set({ maxKeptBytes: 1 })
    await env.opened('a', { trace: client })
    env.call({ operation: 'write', trace: later }, { value: 'a' })
    await env.advance()
    expect(recorded.tree.at(-1)).toBe('SERVER payments/write !maxKeptBytes')
    expect(env.answers).toHaveLength(1)
  })

  test.each([
    ['refuse', { code: 'sold-out' }, 'sold-out', 'sold-out {"account":"a"}'],
    ['fail', { message: 'lock' }, 'lock-timeout', expect.stringContaining('It waited too long for a lock.')],
    ['write', { value: 3 }, 'invalid-input', expect.stringContaining('value: ')],
  ])('%s of %j that is refused records the code and the reason', async (operation, input, code, message) => {
    const env = await set()
    env.call({ operation }, input)
    await env.advance()
    expect(recorded.tree[0]).toBe(`SERVER payments/${operation} !${code}`)
    const span = recorded.named(`payments/${operation}`)
    expect(span.attributes).toMatchObject({ 'verdict.reason.code': code, 'verdict.reason.message': message })
    expect(span.events).toEqual([])
  })

  test('that throws records the error', async () => {
    const env = await set()
    env.call({ operation: 'fail' }, { message: 'oops' })
    await env.advance()
    const span = recorded.named('payments/fail')
    expect(span.attributes['error.type']).toBe('operation-failed')
    expect(span.events).toMatchObject([
      { name: 'exception', attributes: { 'exception.type': 'Error', 'exception.message': 'oops' } },
    ])
  })

  test("of an unknown operation has a fixed name, not the caller's", async () => {
    const env = await set()
    env.call({ operation: 'no-such-operation' }, {})
    await env.advance()
    const span = recorded.named('payments/_OTHER')
    expect(span.attributes).toMatchObject({ 'rpc.method': '_OTHER', 'error.type': 'unknown-operation' })
  })

  test('that finds another run of its id, or no branch, records the cause', async () => {
    const env = await set()
    await env.opened('a')
    env.call({ operation: 'write', nonce: nonceOf(2) }, { value: 'b' })
    env.call({ operation: 'write', id: idOf(2), n: 2, token: tokenOf(1) }, { value: 'b' }, env.instance())
    await env.advance()
    expect(recorded.tree.slice(-2)).toEqual(['SERVER payments/write !busy', 'SERVER payments/write !unknown-branch'])
  })

  test('that times out waiting for a slot shows the wait in a child span', async () => {
    const env = await set({ lockTimeoutMs: 500 })
    await env.filled()
    recorded.reset()
    env.call({ operation: 'write', id: idOf(100) }, { value: 'b' })
    await env.advance(600)
    expect(recorded.tree).toEqual(['SERVER payments/write !overloaded', '  INTERNAL open !overloaded'])
  })
})

describe('where nothing is recorded', () => {
  test('an unsampled trace works the same', async () => {
    recorded[Symbol.dispose]()
    recorded = new Recorded(new ParentBasedSampler({ root: new AlwaysOnSampler() }))
    const env = await set()
    env.gates.open('g')
    env.call({ operation: 'traced', trace: senderOf(1, '00') }, { gate: 'g' })
    await env.advance()
    expect(recorded.spans).toEqual([])
    expect(env.results).toEqual([{ kind: 'value', value: payloadOf(traceId) }])
  })

  test('no span is active without tracing', async () => {
    recorded[Symbol.dispose]()
    const env = await set()
    env.gates.open('g')
    env.call({ operation: 'traced' }, { gate: 'g' })
    await env.advance()
    expect(env.results).toEqual([{ kind: 'value', value: payloadOf('none') }])
  })

  test('a branch, its vote and its outcome are the same', async () => {
    recorded[Symbol.dispose]()
    recorded = new Recorded(new AlwaysOffSampler())
    const { env, list, token } = await prepared()
    env.outcome('committed', list, token, { trace: later })
    await env.advance()
    expect(env.store.effects).toEqual(['a'])
    expect(env.sent('ack')).toHaveLength(1)
    expect(recorded.spans).toEqual([])
  })
})
