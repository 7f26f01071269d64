import { digestOf } from '@verdict/protocol'
import { describe, expect, test } from 'vitest'
import { calledList, id, idOf, loneList, oneShotList, payloadOf, tokenOf } from './names.ts'
import { TestEnvironment, writing } from './test-environment.ts'

const settings = { drainMs: 2_000, idleMs: 60_000 }

describe('an instance that stops', () => {
  test('without work stops at once, and closes its resource', async () => {
    const env = await TestEnvironment.set(settings)
    const stopped = track(env.servings[0]?.stop())
    await env.advance()
    expect(stopped.done).toBe(true)
    expect(env.store.log.at(-1)).toBe('stop')
  })

  test('lets an open branch be called, prepared and committed, then stops', async () => {
    const env = await TestEnvironment.set(settings)
    const token = await env.opened('a')
    const stopped = track(env.servings[0]?.stop())
    const list = calledList(env.instance(), token, 2)
    env.call({ operation: 'write', n: 2, token }, { value: 'b' }, env.instance())
    await env.advance()
    env.prepare(list, { to: env.instance() })
    await env.advance()
    expect(stopped.done).toBe(false)
    env.outcome('committed', list, token, { to: env.instance() })
    await env.advance()
    expect(env.store.effects).toEqual(['a', 'b'])
    expect(env.sent('ack')).toHaveLength(1)
    expect(stopped.done).toBe(true)
  })

  test.each(['two phases', 'one phase', 'one phase whose reply is lost'])(
    'waits for the callbacks of its last commit, in %s',
    async (kind) => {
      const env = await TestEnvironment.set(settings)
      const token = await env.opened('mail', { operation: 'notifySlowly' })
      const stopped = track(env.servings[0]?.stop())
      const to = env.instance()
      const list = kind === 'two phases' ? calledList(to, token, 1) : loneList(to, token, 1)
      if (kind.endsWith('lost')) {
        env.store.script('commit', new Error('the connection broke'))
        env.store.rows.set(id, { state: 'committed', mode: 'lone', digest: digestOf(id, list), token })
      }
      if (kind === 'two phases') {
        env.prepare(list, { to })
        await env.advance()
        env.outcome('committed', list, token, { to })
      } else env.commitOnePhase(list, { to })
      await env.advance()
      expect([env.gates.entered, stopped.done]).toEqual([['mail'], false])
      env.gates.open('mail')
      await env.advance()
      expect(stopped.done).toBe(true)
    },
  )

  test('waits no longer than its time limit for a callback', async () => {
    const env = await TestEnvironment.set(settings)
    const token = await env.opened('mail', { operation: 'notifySlowly' })
    const stopped = track(env.servings[0]?.stop())
    await env.advance(settings.drainMs / 2)
    env.commitOnePhase(loneList(env.instance(), token, 1), { to: env.instance() })
    await env.advance(settings.drainMs / 2 + 20)
    expect([env.gates.entered, stopped.done]).toEqual([['mail'], true])
  })

  test('takes no new calls: another instance does', async () => {
    const env = await TestEnvironment.set(settings)
    await env.opened('a')
    await env.start('payments-2')
    const stopped = track(env.servings[0]?.stop())
    for (let n = 2; n <= 5; n += 1) await env.opened('b', { id: idOf(n) })
    const instances = env.answers.slice(1).map(({ message }) => 'instance' in message && message.instance)
    expect(new Set(instances)).toEqual(new Set([env.instance(2)]))
    expect(stopped.done).toBe(false)
  })

  test('rolls back open branches after a time limit, and leaves prepared ones', async () => {
    const env = await TestEnvironment.set(settings)
    const token = await env.opened('a')
    const list = calledList(env.instance(), token, 1)
    env.prepare(list, { to: env.instance() })
    await env.advance()
    env.call({ operation: 'gated', id: idOf(2), leftMs: 60_000 }, { gate: 'never' })
    await env.advance()
    const stopped = track(env.servings[0]?.stop())
    await env.advance(1_900)
    expect(stopped.done).toBe(false)
    await env.advance(200)
    expect(stopped.done).toBe(true)
    expect(env.store.open.size).toBe(0)
    expect(env.store.prepared.size).toBe(1)
    expect(env.results.at(-1)).toMatchObject({ kind: 'refused', reason: { code: 'draining', retryable: true } })
  })

  test('leaves a one-shot that it cannot wait for to another instance, and does not refuse it', async () => {
    const env = await TestEnvironment.set(settings)
    const operations = [{ name: 'gated', args: payloadOf({ gate: 'never' }) }]
    const list = oneShotList(operations)
    env.prepare(list, { operations })
    await env.advance()
    const stopped = track(env.servings[0]?.stop())
    await env.advance(2_100)
    expect(stopped.done).toBe(true)
    expect(env.sent('vote')).toMatchObject([{ vote: { kind: 'busy', found: 'nothing' } }])
    expect(env.store.open.size).toBe(0)
    await env.start('payments-2')
    env.prepare(oneShotList([writing('b')]), { operations: [writing('b')] })
    await env.advance()
    expect(env.sent('vote').at(-1)).toMatchObject({ vote: { kind: 'prepared' } })
  })

  test('waits for a branch that was cancelled while it was opened, and rolls it back first', async () => {
    const env = await TestEnvironment.set(settings)
    const open = env.store.hold('open')
    env.call({ operation: 'write' }, { value: 'a' })
    await env.advance()
    env.outcome('aborted', calledList(env.instance(), tokenOf(1), 1), undefined)
    await env.advance()
    const stopped = track(env.servings[0]?.stop())
    await env.advance()
    expect(stopped.done).toBe(false)
    open()
    await env.advance()
    expect(stopped.done).toBe(true)
    expect(env.store.log.slice(-2)).toEqual(['rollback', 'stop'])
  })

  test('sends nothing afterwards: all its timers are cancelled', async () => {
    const env = await TestEnvironment.set(settings)
    const token = await env.opened('a')
    env.prepare(calledList(env.instance(), token, 1), { to: env.instance() })
    await env.advance()
    const stopped = track(env.servings[0]?.stop())
    await env.advance(2_100)
    expect(stopped.done).toBe(true)
    const { length } = env.store.log
    const sentBefore = env.groupMessages.length
    await env.advance(60_000)
    expect(env.store.log).toHaveLength(length)
    expect(env.groupMessages).toHaveLength(sentBefore)
  })

  test('stops only once, however often stop is called', async () => {
    const env = await TestEnvironment.set(settings)
    const all = [track(env.servings[0]?.stop()), track(env.servings[0]?.[Symbol.asyncDispose]())]
    await env.advance()
    expect(all.map(({ done }) => done)).toEqual([true, true])
    expect(env.store.log.filter((method) => method === 'stop')).toHaveLength(1)
  })
})

test('a one-shot that still reaches it is refused as draining, retryable, unless it is prepared here already', async () => {
  const env = await TestEnvironment.set(settings)
  await env.opened('a')
  const stopped = track(env.servings[0]?.stop())
  const operations = [writing('b')]
  const list = oneShotList(operations)
  env.prepare(list, { operations, id: idOf(2), to: env.instance() })
  await env.advance()
  const shown = {
    id: idOf(3),
    digest: digestOf(idOf(3), list),
    token: tokenOf(7),
    writes: ['b'],
    history: 'same',
  } as const
  env.store.prepared.set(idOf(3), shown)
  env.prepare(list, { operations, id: idOf(3), to: env.instance() })
  await env.advance()
  expect(env.sent('vote').map(({ vote }) => vote)).toMatchObject([
    { kind: 'refused', reason: { code: 'draining', retryable: true } },
    { kind: 'prepared', token: tokenOf(7) },
  ])
  expect(env.store.open.size).toBe(1)
  expect(stopped.done).toBe(false)
})

function track(promise: PromiseLike<void> | undefined): { done: boolean } {
  const state = { done: false }
  void promise?.then(() => {
    state.done = true
  })
  return state
}
