import type { Operation } from '@verdict/protocol'
import { describe, expect, test } from 'vitest'
import { calledList, idOf, loneList, loneOneShotList, oneShotList, payloadOf } from './names.ts'
import { TestEnvironment, writing } from './test-environment.ts'

const gated: Operation = { name: 'gated', args: payloadOf({ gate: 'g' }) }
const executions = (env: TestEnvironment): number => env.store.log.filter((method) => method === 'open').length

describe('when a leader searches all instances for a one-shot (rule R5)', () => {
  const list = oneShotList([gated])
  const votes = (env: TestEnvironment): object[] =>
    env.sent('vote').map(({ vote }) => ({ ...vote, instance: undefined }))
  const nothing = { kind: 'busy', found: 'nothing' }

  test('the instance that runs it reports that, another offers to take it, and the search starts no run', async () => {
    const env = await TestEnvironment.set({}, 2)
    env.prepare(list, { operations: [gated] })
    await env.advance()
    env.prepare(list, { to: 'all' })
    await env.advance()
    expect(votes(env)).toHaveLength(2)
    expect(votes(env)).toEqual(expect.arrayContaining([nothing, { kind: 'busy', found: 'underway', atWork: true }]))
    env.gates.open('g')
    await env.advance()
    expect(votes(env).at(-1)).toMatchObject({ kind: 'prepared' })
    env.prepare(list, { to: 'all' })
    await env.advance()
    expect(votes(env).slice(3)).toEqual(expect.arrayContaining([nothing, votes(env)[2]]))
    expect(executions(env)).toBe(1)
  })

  test('a stopping instance does not reply', async () => {
    const env = await TestEnvironment.set({ drainMs: 60_000 }, 2)
    await env.opened('a', { id: idOf(7) })
    await env.opened('a', { id: idOf(8) })
    void env.servings[0]?.stop()
    await env.advance()
    env.prepare(list, { to: 'all' })
    await env.advance()
    expect(env.sent('vote').map(({ vote }) => vote.instance)).toEqual([env.instance(2)])
  })

  test('the search is rejected for a called branch', async () => {
    const env = await TestEnvironment.set()
    const token = await env.opened()
    env.prepare(calledList(env.instance(), token, 1), { to: 'all' })
    env.commitOnePhase(loneList(env.instance(), token, 1), { to: 'all' })
    await env.advance()
    expect([env.groupMessages, env.decided, env.count('rejected')]).toEqual([[], [], 2])
    expect(env.store.open.size).toBe(1)
  })
})

describe('when a client searches all instances for its one-phase commit', () => {
  const list = loneOneShotList([gated])

  test('the instance that runs it replies, and the search neither runs a branch nor writes a tombstone', async () => {
    const env = await TestEnvironment.set({}, 2)
    env.commitOnePhase(list, { operations: [gated] })
    await env.advance()
    env.commitOnePhase(list, { to: 'all', again: true })
    await env.advance()
    expect(env.decided).toHaveLength(2)
    expect(env.decided).toEqual(expect.arrayContaining([{ kind: 'underway' }, { kind: 'free' }]))
    env.gates.open('g')
    await env.advance()
    expect(env.decided.at(-1)).toMatchObject({ kind: 'committed' })
    expect(executions(env)).toBe(1)
    expect(env.store.effects).toEqual(['g'])
  })

  test('no instance replies for another list', async () => {
    const env = await TestEnvironment.set()
    env.commitOnePhase(list, { operations: [gated] })
    await env.advance()
    env.commitOnePhase(loneOneShotList([writing('b')]), { to: 'all', again: true })
    await env.advance()
    expect(env.decided).toEqual([])
  })

  test('a one-shot that still reaches a stopping instance is left to another one', async () => {
    const env = await TestEnvironment.set({ drainMs: 60_000 })
    await env.opened('a', { id: idOf(7) })
    void env.servings[0]?.stop()
    env.commitOnePhase(list, { operations: [gated], to: env.instance(), again: true })
    await env.advance()
    expect(env.decided).toEqual([{ kind: 'busy' }])
    expect(env.store.rows.size).toBe(0)
  })
})
