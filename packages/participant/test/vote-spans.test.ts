import { encodePayload, type Operation, type TraceContext } from '@verdict/protocol'
import { afterEach, beforeEach, describe, expect, test } from 'vitest'
import { lostBranch, unknownBranch } from '../src/core/unsigned-vote.ts'
import { calledList, id, idOf, instanceOf, oneShotList, tokenOf } from './names.ts'
import { Recorded } from './recorded.ts'
import { TestEnvironment, writing } from './test-environment.ts'
import { client, eventsOf, later, leader, type PreparedStage, parentOf, preparedStage, spanOf } from './traces.ts'

let recorded: Recorded

beforeEach(() => {
  recorded = new Recorded()
})

afterEach(() => recorded[Symbol.dispose]())

const set = (settings = {}, instances = 1): Promise<TestEnvironment> =>
  TestEnvironment.set(settings, instances, recorded)
const prepared = (settings = {}, opening?: { readonly trace?: TraceContext }): Promise<PreparedStage> =>
  preparedStage(recorded, settings, opening)

describe('a prepare', () => {
  test('is one span until its vote leaves, above what the resource does', async () => {
    await prepared()
    expect(recorded.tree.slice(-2)).toEqual(['SERVER payments/prepare', '  INTERNAL store prepare'])
    const span = recorded.named('payments/prepare')
    expect(parentOf(span)).toBe(spanOf(leader))
    expect(span.attributes).toMatchObject({ 'verdict.transaction.id': id, 'verdict.vote': 'prepared' })
  })

  test('lasts as long as the resource takes', async () => {
    const env = await set()
    const token = await env.opened('a')
    const release = env.store.hold('prepare')
    env.prepare(calledList(env.instance(), token, 1), { to: env.instance(), trace: leader })
    await env.advance()
    expect(recorded.spans.map(({ name }) => name)).not.toContain('payments/prepare')
    release()
    await env.advance()
    expect(recorded.named('payments/prepare').attributes['verdict.vote']).toBe('prepared')
  })

  test('of a one-shot has its opening and its operations in it', async () => {
    const env = await set()
    const operations: readonly Operation[] = [
      writing('a'),
      { name: 'traced', args: encodePayload({ gate: 'g' }, 'the input') },
    ]
    env.gates.open('g')
    env.prepare(oneShotList(operations), { operations, trace: leader })
    await env.advance()
    expect(recorded.tree).toEqual([
      'SERVER payments/prepare',
      '  INTERNAL open',
      '    INTERNAL store open',
      '  INTERNAL payments/write',
      '  INTERNAL payments/traced',
      '    INTERNAL user',
      '  INTERNAL store prepare',
    ])
    expect(recorded.named('payments/prepare').attributes['verdict.vote']).toBe('prepared')
  })

  test('of a one-shot that fails is refused with its reason, and the thrown error is recorded where it was thrown', async () => {
    const env = await set()
    const operations: readonly Operation[] = [{ name: 'fail', args: encodePayload({ message: 'oops' }, 'the input') }]
    env.prepare(oneShotList(operations), { operations, trace: leader })
    await env.advance()
    expect(recorded.tree).toEqual([
      'SERVER payments/prepare !operation-failed',
      '  INTERNAL open',
      '    INTERNAL store open',
      '  INTERNAL payments/fail !operation-failed',
      '  INTERNAL store look',
    ])
    expect(eventsOf(recorded.named('payments/fail'))).toEqual(['exception'])
    expect(eventsOf(recorded.named('payments/prepare'))).toEqual([])
    expect(recorded.named('payments/prepare').attributes).toMatchObject({ 'verdict.vote': 'refused' })
  })

  test('of a one-shot without a slot is refused', async () => {
    const env = await set({ lockTimeoutMs: 500 })
    await env.filled()
    recorded.reset()
    env.prepare(oneShotList([writing('b')]), { operations: [writing('b')], id: idOf(100) })
    await env.advance(600)
    expect(recorded.tree).toEqual([
      'SERVER payments/prepare !overloaded',
      '  INTERNAL open !overloaded',
      '  INTERNAL store look',
    ])
  })

  test('that the resource refuses records the reason', async () => {
    const env = await set()
    const token = await env.opened('a')
    env.store.script('prepare', {
      kind: 'refused',
      reason: { code: 'resource-refused', message: 'a constraint', retryable: false },
    })
    env.prepare(calledList(env.instance(), token, 1), { to: env.instance(), trace: leader })
    await env.advance()
    expect(recorded.tree.slice(-2)).toEqual(['SERVER payments/prepare !resource-refused', '  INTERNAL store prepare'])
    expect(recorded.named('payments/prepare').attributes['verdict.reason.message']).toBe('a constraint')
  })

  test('at which the resource throws is busy, and records the error', async () => {
    const env = await set()
    const token = await env.opened('a')
    env.store.script('prepare', new Error('away'))
    env.prepare(calledList(env.instance(), token, 1), { to: env.instance() })
    await env.advance()
    const span = recorded.named('payments/prepare')
    expect(span.attributes).toMatchObject({ 'verdict.vote': 'busy', 'error.type': 'busy' })
    expect(eventsOf(span)).toEqual(['exception'])
  })

  test('without a known branch reads the journal within the span', async () => {
    const env = await set()
    env.prepare(calledList(env.instance(), tokenOf(1), 1), { to: env.instance() })
    env.prepare(calledList(instanceOf(9), tokenOf(1), 1))
    await env.advance()
    expect(recorded.tree).toEqual([
      'SERVER payments/prepare !unknown-branch',
      '  INTERNAL store look',
      'SERVER payments/prepare !busy',
      '  INTERNAL store look',
    ])
  })

  test('that is repeated is a short span with the same vote', async () => {
    const { env, list } = await prepared()
    env.prepare(list, { to: env.instance(), trace: later })
    await env.advance()
    const repeated = recorded.named('payments/prepare', 1)
    expect(parentOf(repeated)).toBe(spanOf(later))
    expect(repeated.attributes['verdict.vote']).toBe('prepared')
    expect(env.sent('vote')).toHaveLength(2)
  })

  test('that is repeated before the vote is answered by that vote', async () => {
    const env = await set()
    const list = calledList(env.instance(), await env.opened('a'), 1)
    const release = env.store.hold('prepare')
    for (const trace of [leader, later]) env.prepare(list, { to: env.instance(), trace })
    await env.advance()
    expect(recorded.named('payments/prepare').attributes).not.toHaveProperty('verdict.vote')
    release()
    await env.advance()
    const first = recorded.named('payments/prepare', 1)
    expect(parentOf(first)).toBe(spanOf(leader))
    expect(first.attributes['verdict.vote']).toBe('prepared')
    expect(eventsOf(first)).toEqual(['repeated'])
    expect(env.sent('vote')).toHaveLength(1)
  })

  test('that arrives while a vote is revoked gets a separate vote', async () => {
    const { env, list } = await prepared()
    const release = env.store.hold('look')
    env.store.prepared.delete(id)
    await env.advance(10_000)
    env.prepare(list, { to: env.instance(), trace: later })
    await env.advance()
    release()
    await env.advance()
    const [, takenBack, answer] = env.sent('vote').map(({ vote }) => vote)
    expect([takenBack, answer]).toMatchObject([{ reason: lostBranch }, { reason: unknownBranch }])
    expect(recorded.named('payments/prepare', 1).attributes['verdict.reason.message']).toBe(unknownBranch.message)
  })

  test('gives the resource, and an inquiry, the trace that the branch was opened with', async () => {
    const { env } = await prepared()
    expect(env.store.prepared.get(id)?.trace).toEqual(client)
  })
})
