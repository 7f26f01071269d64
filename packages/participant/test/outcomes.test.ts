import { type BranchList, digestOf, type Operation, type Token } from '@verdict/protocol'
import { describe, expect, test } from 'vitest'
import { calledList, id, idOf, instanceOf, oneShotList, otherGroup, payloadOf, tokenOf } from './names.ts'
import { TestEnvironment, writing } from './test-environment.ts'

interface Prepared {
  readonly env: TestEnvironment
  readonly list: BranchList
  readonly token: Token
}

async function prepared(instances = 1, settings = {}): Promise<Prepared> {
  const env = await TestEnvironment.set(settings, instances)
  const token = await env.opened()
  const at =
    env.answers.flatMap(({ message }) => (message.type === 'result' ? [message.instance] : []))[0] ?? instanceOf(1)
  const list = calledList(at, token, 1)
  env.prepare(list, { to: at })
  await env.advance()
  return { env, list, token }
}

const list = calledList(instanceOf(5), tokenOf(5), 1)

describe('the outcome committed', () => {
  test('makes the effects final, and is acknowledged once that is durable', async () => {
    const { env, list, token } = await prepared()
    const release = env.store.hold('finish')
    env.outcome('committed', list, token)
    await env.advance()
    expect(env.sent('ack')).toEqual([])
    release()
    await env.advance()
    expect(env.store.effects).toEqual(['a'])
    expect(env.sent('ack')).toEqual([
      { type: 'ack', id, digest: digestOf(id, list), instance: env.instance(), applied: 'committed' },
    ])
    expect(env.store.log).not.toContain('look')
  })

  test('sent twice is applied once and acknowledged twice', async () => {
    const { env, list, token } = await prepared()
    for (let n = 0; n < 2; n += 1) {
      env.outcome('committed', list, token)
      await env.advance()
    }
    expect(env.store.effects).toEqual(['a'])
    expect(env.sent('ack')).toHaveLength(2)
  })

  test('sent to another instance is applied there', async () => {
    const { env, list, token } = await prepared(2)
    const [named] = list
    const other = named?.kind === 'called' && named.instance === env.instance(1) ? env.instance(2) : env.instance(1)
    env.outcome('committed', list, token, { to: other })
    await env.advance()
    expect(env.store.effects).toEqual(['a'])
    expect(env.sent('ack')).toMatchObject([{ instance: other }])
  })

  test('carries the values of a one-shot', async () => {
    const operations: readonly Operation[] = [writing('a')]
    const oneShot = oneShotList(operations)
    const env = await TestEnvironment.set()
    env.prepare(oneShot, { operations })
    await env.advance()
    const token = env.store.prepared.get(id)?.token
    for (let n = 0; n < 2; n += 1) {
      env.outcome('committed', oneShot, token)
      await env.advance()
    }
    const results = [payloadOf({ wrote: 'a' })]
    expect(env.sent('ack')).toMatchObject([{ results }, { results }])
  })

  test('without a row is a hazard: no tombstone, no acknowledgement', async () => {
    const env = await TestEnvironment.set()
    env.outcome('committed', list, tokenOf(5))
    await env.advance()
    expect(env.sent('hazard')).toMatchObject([{ id, digest: digestOf(id, list), kind: 'effects-lost' }])
    expect(env.sent('ack')).toEqual([])
    expect(env.store.rows.size).toBe(0)
  })

  test('for an open branch is a hazard, and the branch is left to its client', async () => {
    const env = await TestEnvironment.set()
    await env.opened()
    env.outcome('committed', list, tokenOf(5))
    await env.advance()
    expect(env.sent('hazard')).toMatchObject([{ kind: 'effects-lost' }])
    expect(env.store.open.size).toBe(1)
  })

  test.each([
    ['another token', list, () => tokenOf(9)],
    ['another digest', calledList(instanceOf(9), tokenOf(9), 1), (token: Token) => token],
  ])('under %s is a hazard, and the prepared branch is kept', async (_, outcomeList, tokenFor) => {
    const { env, list: own, token } = await prepared()
    env.outcome('committed', outcomeList === list ? own : outcomeList, tokenFor(token))
    await env.advance()
    expect(env.sent('hazard')).toMatchObject([{ kind: 'other-branch-prepared' }])
    expect(env.sent('ack')).toEqual([])
    expect(env.store.prepared.size).toBe(1)
  })

  test('for a branch that another instance has run again and committed is no hazard, whatever this one remembers', async () => {
    const operations: readonly Operation[] = [writing('a')]
    const oneShot = oneShotList(operations)
    const env = await TestEnvironment.set()
    env.prepare(oneShot, { operations })
    await env.advance()
    env.store.prepared.delete(id)
    const results = [payloadOf('of the other run')]
    const digest = digestOf(id, oneShot)
    env.store.rows.set(id, { state: 'committed', mode: 'logged', digest, token: tokenOf(7), results })
    env.outcome('committed', oneShot, tokenOf(7))
    await env.advance()
    expect(env.sent('hazard')).toEqual([])
    expect(env.sent('ack')).toMatchObject([{ applied: 'committed', results }])
  })

  test('for an aborted branch is a hazard', async () => {
    const env = await TestEnvironment.set()
    env.store.rows.set(id, { state: 'aborted' })
    env.outcome('committed', list, tokenOf(5))
    await env.advance()
    expect(env.sent('hazard')).toMatchObject([{ kind: 'committed-met-aborted' }])
    expect(env.sent('ack')).toEqual([])
  })
})

describe('the outcome aborted', () => {
  test('rolls the effects back, and is acknowledged once that is durable', async () => {
    const { env, list, token } = await prepared()
    env.outcome('aborted', list, token)
    await env.advance()
    expect(env.store.effects).toEqual([])
    expect(env.store.rows.get(id)).toEqual({ state: 'aborted' })
    expect(env.sent('ack')).toMatchObject([{ applied: 'aborted' }])
  })

  test('without a row leaves a tombstone, and is acknowledged after it', async () => {
    const env = await TestEnvironment.set()
    const release = env.store.hold('tombstone')
    env.outcome('aborted', list, undefined)
    await env.advance()
    expect(env.sent('ack')).toEqual([])
    release()
    await env.advance()
    expect(env.store.rows.get(id)).toEqual({ state: 'aborted' })
    expect(env.sent('ack')).toMatchObject([{ applied: 'aborted' }])
  })

  test('rolls an open branch back before the tombstone is there', async () => {
    const env = await TestEnvironment.set()
    const token = await env.opened()
    env.store.hold('tombstone')
    env.outcome('aborted', calledList(env.instance(), token, 1), token)
    await env.advance()
    expect(env.store.open.size).toBe(0)
    expect(env.sent('ack')).toEqual([])
  })

  test('rolls an open branch back, and nothing of the id is opened again', async () => {
    const env = await TestEnvironment.set()
    const token = await env.opened()
    env.outcome('aborted', calledList(env.instance(), token, 1), token)
    await env.advance()
    expect(env.store.open.size).toBe(0)
    expect(env.sent('ack')).toMatchObject([{ applied: 'aborted' }])
    env.call({ operation: 'write' }, { value: 'late' })
    await env.advance()
    expect(env.results.at(-1)).toEqual({ kind: 'busy' })
  })

  test('while the branch is being prepared waits for that, then ends it', async () => {
    const env = await TestEnvironment.set()
    const token = await env.opened()
    const own = calledList(env.instance(), token, 1)
    const release = env.store.hold('prepare')
    env.prepare(own, { to: env.instance() })
    await env.advance()
    env.outcome('aborted', own, token)
    await env.advance()
    expect(env.sent('ack')).toEqual([])
    expect(env.store.rows.size).toBe(0)
    release()
    await env.advance(1_000)
    expect(env.store.rows.get(id)).toEqual({ state: 'aborted' })
    expect(env.sent('ack')).toHaveLength(1)
  })

  test('for a committed branch is a hazard, and is not acknowledged', async () => {
    const env = await TestEnvironment.set()
    env.store.rows.set(id, { state: 'committed', mode: 'logged', digest: digestOf(id, list), token: tokenOf(5) })
    env.outcome('aborted', list, undefined)
    await env.advance()
    expect(env.sent('hazard')).toMatchObject([{ kind: 'aborted-met-committed' }])
    expect(env.sent('ack')).toEqual([])
  })

  test('of another list does not touch the prepared branch', async () => {
    const { env } = await prepared()
    env.outcome('aborted', list, undefined)
    await env.advance()
    expect(env.store.prepared.size).toBe(1)
    expect(env.sent('ack')).toEqual([])
    expect(env.count('ignored')).toBe(1)
  })
})

describe('an outcome that cannot be applied now', () => {
  test('is retried without limit, with growing pauses, and acknowledged in the end', async () => {
    const { env, list, token } = await prepared(1, { retryMs: 50, maxRetryMs: 1_000 })
    env.store.script('finish', ...Array.from({ length: 30 }, (_, n) => (n % 2 === 0 ? 'busy' : new Error('away'))))
    env.outcome('committed', list, token)
    await env.advance(20_000)
    expect(env.sent('ack')).toEqual([])
    const tried = env.store.log.filter((method) => method === 'finish').length
    expect(tried).toBeGreaterThan(10)
    expect(tried).toBeLessThan(30)
    await env.advance(20_000)
    expect(env.store.effects).toEqual(['a'])
    expect(env.sent('ack')).toHaveLength(1)
    expect(env.count('retrying')).toBe(15)
  })

  test('is not applied twice at a time, and later answers do not replace it', async () => {
    const { env, list, token } = await prepared()
    const release = env.store.hold('finish')
    env.outcome('committed', list, token)
    env.outcome('committed', list, token)
    const answers = [{ id, digest: digestOf(id, list), answer: 'discard' as const }]
    env.control({ type: 'inquiryAnswer', answers, horizon: 0 as never }, env.instance())
    await env.advance()
    release()
    await env.advance(1_000)
    expect(env.store.log.filter((method) => method === 'finish')).toHaveLength(1)
    expect(env.store.effects).toEqual(['a'])
    expect(env.sent('ack')).toHaveLength(1)
  })

  test('replaces an answer without an outcome', async () => {
    const { env, list, token } = await prepared()
    env.store.script('finish', 'busy')
    const answers = [{ id, digest: digestOf(id, list), answer: 'discard' as const }]
    env.control({ type: 'inquiryAnswer', answers, horizon: 0 as never }, env.instance())
    await env.advance(0)
    env.outcome('committed', list, token)
    await env.advance(1_000)
    expect(env.store.effects).toEqual(['a'])
  })

  test('is not replaced by a later answer without an outcome', async () => {
    const { env, list, token } = await prepared()
    env.store.script('finish', 'busy')
    env.outcome('committed', list, token)
    const answers = [{ id, digest: digestOf(id, list), answer: 'expired' as const }]
    env.control({ type: 'inquiryAnswer', answers, horizon: 0 as never }, env.instance())
    await env.advance(1_000)
    expect(env.store.effects).toEqual(['a'])
  })

  test('is limited in number: further ones are dropped, since the group resends them', async () => {
    const { env, list, token } = await prepared(1, { maxEndings: 1 })
    const release = env.store.hold('finish')
    env.outcome('committed', list, token)
    env.outcome('aborted', list, undefined, { id: idOf(2) })
    await env.advance()
    release()
    await env.advance()
    expect(env.sent('ack').map((ack) => ack.id)).toEqual([id])
    expect(env.servings[0]?.counters.dropped).toBe(1)
    env.outcome('aborted', list, undefined, { id: idOf(2) })
    await env.advance()
    expect(env.sent('ack')).toHaveLength(2)
  })

  test('is looked up when another instance was quicker', async () => {
    const { env, list, token } = await prepared()
    env.store.prepared.delete(id)
    env.store.rows.set(id, { state: 'committed', mode: 'logged', digest: digestOf(id, list), token })
    env.outcome('committed', list, token)
    await env.advance(1_000)
    expect(env.sent('ack')).toMatchObject([{ applied: 'committed' }])
    expect(env.sent('hazard')).toEqual([])
  })

  test('that another instance has applied runs the callbacks of the branch', async () => {
    const env = await TestEnvironment.set()
    const token = await env.opened('mail', { operation: 'notify' })
    const called = calledList(env.instance(), token, 1)
    env.prepare(called, { to: env.instance() })
    await env.advance()
    env.store.prepared.delete(id)
    env.store.rows.set(id, { state: 'committed', mode: 'logged', digest: digestOf(id, called), token })
    expect(env.gates.entered).toEqual([])
    await env.advance(20_000)
    expect(env.gates.entered).toEqual(['mail'])
  })

  test('a tombstone that finds a branch prepared meanwhile ends that one', async () => {
    const env = await TestEnvironment.set()
    env.store.script('look', { state: 'nothing' })
    env.store.prepared.set(id, { id, digest: digestOf(id, list), token: tokenOf(5), writes: ['a'], history: 'same' })
    env.outcome('aborted', list, undefined)
    await env.advance(1_000)
    expect(env.store.prepared.size).toBe(0)
    expect(env.store.rows.get(id)).toEqual({ state: 'aborted' })
    expect(env.sent('ack')).toHaveLength(1)
  })
})

describe('the afterCommit callbacks of a branch', () => {
  /** Prepares a branch that has a callback. `commitElsewhere` changes the store as another instance would. */
  async function withCallback({ isReplyLost = false } = {}) {
    const env = await TestEnvironment.set()
    const token = await env.opened('mail', { operation: 'notify' })
    const called = calledList(env.instance(), token, 1)
    const digest = digestOf(id, called)
    if (isReplyLost) env.store.script('prepare', { kind: 'busy' })
    env.prepare(called, { to: env.instance() })
    await env.advance()
    if (isReplyLost) env.store.prepared.set(id, { id, digest, token, writes: ['mail'], history: 'same' })
    const commitElsewhere = (committed = token) => {
      env.store.prepared.delete(id)
      env.store.rows.set(id, { state: 'committed', mode: 'logged', digest, token: committed })
    }
    return { env, commitElsewhere, sendOutcome: (committed = token) => env.outcome('committed', called, committed) }
  }

  test('run if the outcome arrives after another instance has committed the branch', async () => {
    const { env, commitElsewhere, sendOutcome } = await withCallback()
    commitElsewhere()
    sendOutcome()
    await env.advance(1_000)
    expect(env.gates.entered).toEqual(['mail'])
  })

  test('run if the database shows no row for some time after the reply to prepare was lost', async () => {
    const { env, commitElsewhere } = await withCallback({ isReplyLost: true })
    env.store.prepared.delete(id)
    await env.advance(20_000)
    commitElsewhere()
    await env.advance(20_000)
    expect(env.gates.entered).toEqual(['mail'])
  })

  test('run if the outcome arrives while another instance is committing the branch', async () => {
    const { env, commitElsewhere, sendOutcome } = await withCallback()
    commitElsewhere()
    env.store.script('look', { state: 'underway' })
    sendOutcome()
    await env.advance(1_000)
    expect(env.gates.entered).toEqual(['mail'])
  })

  test.each([
    ['this instance commits the branch', false, true],
    ['the outcome arrives after another instance has committed the branch', true, true],
    ['only another instance receives the outcome', true, false],
  ])('run if the reply to prepare was lost, and %s', async (_, isCommittedElsewhere, getsOutcome) => {
    const { env, commitElsewhere, sendOutcome } = await withCallback({ isReplyLost: true })
    if (isCommittedElsewhere) commitElsewhere()
    if (getsOutcome) sendOutcome()
    await env.advance(20_000)
    expect(env.gates.entered).toEqual(['mail'])
  })

  test.each([
    { isReplyLost: false, getsOutcome: true },
    { isReplyLost: false, getsOutcome: false },
    { isReplyLost: true, getsOutcome: true },
    { isReplyLost: true, getsOutcome: false },
  ])('do not run if another opening of the branch has committed (%o)', async ({ isReplyLost, getsOutcome }) => {
    const { env, commitElsewhere, sendOutcome } = await withCallback({ isReplyLost })
    commitElsewhere(tokenOf(7))
    if (getsOutcome) sendOutcome(tokenOf(7))
    await env.advance(20_000)
    expect(env.store.log).toContain('look')
    expect(env.gates.entered).toEqual([])
  })
})

test.each(['committed', 'aborted'] as const)('a one-shot that was %s here does not run again', async (outcome) => {
  const operations: readonly Operation[] = [writing('a')]
  const oneShot = oneShotList(operations)
  const env = await TestEnvironment.set()
  env.prepare(oneShot, { operations })
  await env.advance()
  env.outcome(outcome, oneShot, env.store.prepared.get(id)?.token)
  await env.advance()
  env.prepare(oneShot, { operations })
  await env.advance()
  expect(env.store.log.filter((method) => method === 'open')).toHaveLength(1)
  expect(env.sent('vote')).toHaveLength(2)
})

test('an outcome of another group, or of an earlier group of that name, is ignored', async () => {
  const { env, list, token } = await prepared()
  env.control(
    { type: 'outcome', id, digest: digestOf(id, list), token, outcome: 'aborted', horizon: 0 as never },
    'any',
    otherGroup,
  )
  await env.advance()
  expect(env.store.prepared.size).toBe(1)
  expect(env.servings[0]?.counters.rejected).toBe(1)
})
