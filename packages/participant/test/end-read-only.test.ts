import type { Token } from '@verdict/protocol'
import { describe, expect, test } from 'vitest'
import { loneList, tokenOf } from './names.ts'
import { TestEnvironment } from './test-environment.ts'

const refused = (code: string) => ({ kind: 'refused', reason: expect.objectContaining({ code }) })

/** An instance on a store that can end a branch that has only read. */
async function environment(instances = 1): Promise<TestEnvironment> {
  const env = await TestEnvironment.set({}, instances)
  env.store.endsReadOnly = true
  return env
}

/** Opens a branch with one call that only reads. */
async function hasRead(env: TestEnvironment): Promise<Token> {
  env.call({ operation: 'read' }, {})
  await env.advance()
  const answer = env.answers.at(-1)?.message
  if (answer?.type !== 'result' || answer.token === undefined) throw new Error('no branch was opened')
  return answer.token
}

/** The instance that holds the only branch. */
function holderOf(env: TestEnvironment): number {
  return env.servings.findIndex(({ counters }) => counters.opened === 1) + 1
}

describe('the reply to a call', () => {
  test('reports whether the branch has written so far', async () => {
    const env = await environment()
    const token = await hasRead(env)
    env.call({ operation: 'write', n: 2, token }, { value: 'a' }, env.instance())
    await env.advance()
    expect(env.results).toMatchObject([{ written: false }, { written: true }])
  })

  test('does not report writes if the store cannot end a read-only branch', async () => {
    const env = await TestEnvironment.set()
    const token = await hasRead(env)
    expect(env.results[0]).not.toHaveProperty('written')
    env.endReadOnly(token)
    await env.advance()
    expect(env.endReadOnlyAnswers).toEqual([{ kind: 'written' }])
    expect(env.store.open.size).toBe(1)
  })
})

describe('a branch that receives a request to end if it has only read', () => {
  test('ends without a row and without a message to a group, and replies so to each request', async () => {
    const env = await environment()
    const token = await hasRead(env)
    for (let times = 0; times < 2; times += 1) {
      env.endReadOnly(token)
      await env.advance()
    }
    expect(env.endReadOnlyAnswers).toEqual([{ kind: 'read-only' }, { kind: 'read-only' }])
    expect(env.store.log).toEqual(['inDoubt', 'inDoubt', 'open', 'endReadOnly'])
    expect([env.store.open.size, env.store.rows.size, env.groupMessages.length]).toEqual([0, 0, 0])
  })

  test('stays open if it has written, regardless of its earlier replies, and is committed afterwards', async () => {
    const env = await environment()
    const token = await env.opened('a')
    for (let times = 0; times < 2; times += 1) {
      env.endReadOnly(token)
      await env.advance()
    }
    expect(env.endReadOnlyAnswers).toEqual([{ kind: 'written' }, { kind: 'written' }])
    env.commitOnePhase(loneList(env.instance(), token, 1), { to: env.instance() })
    await env.advance()
    expect(env.decided).toEqual([{ kind: 'committed' }])
    expect(env.store.effects).toEqual(['a'])
  })

  test('runs no call any more', async () => {
    const env = await environment()
    const token = await env.opened('a')
    env.endReadOnly(token)
    env.call({ operation: 'write', n: 2, token }, { value: 'late' }, env.instance())
    await env.advance()
    expect(env.results.at(-1)).toMatchObject(refused('unknown-branch'))
    env.commitOnePhase(loneList(env.instance(), token, 1), { to: env.instance() })
    await env.advance()
    expect(env.store.effects).toEqual(['a'])
  })

  // Others may have changed what the client read: "nothing is there" must not pass for "it had only read".
  test('is refused under another token, with other calls, and at an instance that does not have it', async () => {
    const env = await environment(2)
    const token = await hasRead(env)
    const holder = holderOf(env)
    env.endReadOnly(tokenOf(9), 1, env.instance(holder))
    env.endReadOnly(token, 2, env.instance(holder))
    env.endReadOnly(token, 1, env.instance(3 - holder))
    await env.advance()
    expect(env.endReadOnlyAnswers).toEqual([
      refused('unknown-branch'),
      refused('unknown-branch'),
      refused('unknown-branch'),
    ])
    expect(env.store.open.size).toBe(1)
  })

  test('is refused after its time limit, because its locks have been released', async () => {
    const env = await environment()
    const token = await hasRead(env)
    await env.advance(40_000)
    env.endReadOnly(token)
    await env.advance()
    expect(env.endReadOnlyAnswers).toEqual([refused('budget-spent')])
  })

  test('is rolled back if it is released while the store checks it, and replies with a refusal', async () => {
    const env = await environment()
    const token = await env.opened('a')
    const look = env.store.hold('endReadOnly')
    env.endReadOnly(token)
    await env.advance()
    env.release(env.answers[0]?.message.type === 'result' ? env.answers[0].message.id : expect.fail(), token)
    await env.advance()
    look()
    await env.advance()
    expect(env.endReadOnlyAnswers).toEqual([refused('client-aborted')])
    expect([env.store.open.size, env.store.effects.length]).toEqual([0, 0])
  })

  test('is refused and rolled back if the store throws', async () => {
    const env = await environment()
    const token = await hasRead(env)
    env.store.script('endReadOnly', new Error('the connection broke'))
    env.endReadOnly(token)
    await env.advance()
    expect(env.endReadOnlyAnswers).toEqual([refused('resource-refused')])
    expect(env.store.open.size).toBe(0)
  })
})
