import { digestOf, type InstanceId, type Operation, type Token } from '@verdict/protocol'
import { describe, expect, test } from 'vitest'
import { calledList, id, idOf, instanceOf, oneShotList, payloadOf, tokenOf } from './names.ts'
import { declared, TestEnvironment, writing } from './test-environment.ts'

const refusedAs = (code: string) =>
  expect.objectContaining({ kind: 'refused', reason: expect.objectContaining({ code }) })
const busy = (found: 'nothing' | 'underway') => expect.objectContaining({ kind: 'busy', found })

/** Votes so far, in order. */
const votes = (env: TestEnvironment) => env.sent('vote').map(({ vote }) => vote)

/** The instance that holds the branch opened last. */
function holder(env: TestEnvironment): InstanceId {
  const instance = env.answers.flatMap(({ message }) => (message.type === 'result' ? [message.instance] : [])).at(-1)
  if (instance === undefined) throw new Error('no branch was opened')
  return instance
}

function otherThan(env: TestEnvironment, instance: InstanceId): InstanceId {
  return env.instance(1) === instance ? env.instance(2) : env.instance(1)
}

async function prepared(env: TestEnvironment): Promise<{ at: InstanceId; token: Token }> {
  const token = await env.opened()
  const at = holder(env)
  env.prepare(calledList(at, token, 1), { to: at })
  await env.advance()
  return { at, token }
}

describe('a called branch', () => {
  test('votes prepared, with instance, token and durability, only once the row is durable', async () => {
    const env = await TestEnvironment.set()
    const token = await env.opened()
    const list = calledList(env.instance(), token, 1)
    const release = env.store.hold('prepare')
    env.prepare(list, { to: env.instance() })
    await env.advance()
    expect(env.groupMessages).toEqual([])
    release()
    await env.advance()
    const vote = { kind: 'prepared', instance: env.instance(), token, durability: 'full' }
    expect(env.groupMessages).toEqual([{ type: 'vote', id, digest: digestOf(id, list), vote }])
    expect(env.store.prepared.get(id)).toMatchObject({ digest: digestOf(id, list), token })
  })

  test('reports weak durability when the resource does', async () => {
    const env = await TestEnvironment.set({}, 0)
    env.store.durability = 'weak'
    await env.start('payments-1')
    await prepared(env)
    expect(votes(env)).toMatchObject([{ kind: 'prepared', durability: 'weak' }])
  })

  test.each([1, 3])('with %i calls in the list and 2 executed is refused and gone', async (calls) => {
    const env = await TestEnvironment.set()
    const token = await env.opened()
    env.call({ operation: 'write', n: 2, token }, { value: 'b' }, env.instance())
    await env.advance()
    env.prepare(calledList(env.instance(), token, calls), { to: env.instance() })
    await env.advance()
    expect(votes(env)).toEqual([refusedAs('unknown-branch')])
    expect(env.store.prepared.size + env.store.open.size).toBe(0)
  })

  test('with a call that still runs is refused', async () => {
    const env = await TestEnvironment.set()
    const token = await env.opened()
    env.call({ operation: 'gated', n: 2, token }, { gate: 'g' }, env.instance())
    await env.advance()
    env.prepare(calledList(env.instance(), token, 2), { to: env.instance() })
    await env.advance()
    expect(votes(env)).toEqual([refusedAs('unknown-branch')])
    env.gates.open('g')
    await env.advance()
    expect(env.store.prepared.size).toBe(0)
  })

  test('under another list is a conflict, and the prepared branch stays', async () => {
    const env = await TestEnvironment.set()
    const { at, token } = await prepared(env)
    env.prepare(calledList(at, token, 2), { to: at })
    await env.advance()
    expect(votes(env)).toEqual([expect.objectContaining({ kind: 'prepared' }), refusedAs('conflict')])
    expect(env.store.prepared.size).toBe(1)
  })

  test('repeats its vote for a repeated request', async () => {
    const env = await TestEnvironment.set()
    const { at, token } = await prepared(env)
    env.prepare(calledList(at, token, 1), { to: at })
    await env.advance()
    expect(votes(env)[1]).toEqual(votes(env)[0])
    expect(env.store.log.filter((method) => method === 'prepare')).toHaveLength(1)
  })

  test.each(['a failover', 'a replaced row'] as const)(
    'that was lost to %s is not voted for again, and is forgotten',
    async (what) => {
      const env = await TestEnvironment.set()
      const { at, token } = await prepared(env)
      env.store.prepared.delete(id)
      if (what !== 'a failover') env.store.rows.set(id, { state: 'aborted' })
      env.prepare(calledList(at, token, 1), { to: at })
      await env.advance()
      expect(votes(env)).toEqual([expect.objectContaining({ kind: 'prepared' }), refusedAs('unknown-branch')])
      await env.advance(10_000)
      expect(env.sent('inquiry')).toEqual([])
    },
  )

  test('does not repeat its vote while the resource cannot be read', async () => {
    const env = await TestEnvironment.set()
    const { at, token } = await prepared(env)
    env.store.script('look', new Error('the database is away'))
    for (let n = 0; n < 2; n += 1) {
      env.prepare(calledList(at, token, 1), { to: at })
      await env.advance()
    }
    const yes = expect.objectContaining({ kind: 'prepared' })
    expect(votes(env)).toEqual([yes, busy('underway'), yes])
  })

  test('that only read ends with its vote, which is repeated', async () => {
    const env = await TestEnvironment.set()
    env.call({ operation: 'read' }, {})
    await env.advance()
    const [answer] = env.answers
    if (answer?.message.type !== 'result' || answer.message.token === undefined) throw new Error('not opened')
    const { token } = answer.message
    for (let n = 0; n < 2; n += 1) {
      env.prepare(calledList(env.instance(), token, 1), { to: env.instance() })
      await env.advance()
    }
    const vote = { kind: 'read-only', instance: env.instance(), token }
    expect(votes(env)).toEqual([vote, vote])
    expect(env.store.open.size).toBe(0)
  })

  test('that does not exist is refused by the instance that the list names', async () => {
    const env = await TestEnvironment.set()
    env.prepare(calledList(env.instance(), tokenOf(1), 1), { to: env.instance() })
    await env.advance()
    expect(votes(env)).toEqual([refusedAs('unknown-branch')])
  })
})

describe('an instance that the list does not name', () => {
  test('finds no row and votes busy, never refused', async () => {
    const env = await TestEnvironment.set({}, 2)
    const token = await env.opened()
    const at = holder(env)
    env.prepare(calledList(at, token, 1), { to: otherThan(env, at) })
    await env.advance()
    expect(votes(env)).toEqual([busy('nothing')])
    expect(env.store.open.size).toBe(1)
  })

  test('finds the prepared branch and votes for it with its token', async () => {
    const env = await TestEnvironment.set({}, 2)
    const { at, token } = await prepared(env)
    const instance = otherThan(env, at)
    env.prepare(calledList(at, token, 1), { to: instance })
    await env.advance()
    expect(votes(env)[1]).toEqual({ kind: 'prepared', instance, token, durability: 'full' })
  })

  test('finds it prepared under another list: a conflict', async () => {
    const env = await TestEnvironment.set({}, 2)
    const { at, token } = await prepared(env)
    env.prepare(calledList(at, token, 2), { to: otherThan(env, at) })
    await env.advance()
    expect(votes(env)[1]).toEqual(refusedAs('conflict'))
  })

  test.each([
    [{ state: 'underway' }, busy('underway')],
    [
      { state: 'committed', digest: digestOf(id, calledList(instanceOf(5), tokenOf(5), 1)), token: tokenOf(5) },
      expect.objectContaining({ kind: 'prepared', token: tokenOf(5) }),
    ],
    [{ state: 'aborted' }, expect.objectContaining({ kind: 'refused' })],
    [new Error('the database is away'), busy('underway')],
  ])('finds %j', async (row, vote) => {
    const env = await TestEnvironment.set()
    env.store.script('look', row)
    env.prepare(calledList(instanceOf(5), tokenOf(5), 1))
    await env.advance()
    expect(votes(env)).toEqual([vote])
  })

  test('looks up a limited number at a time, and votes busy to the rest', async () => {
    const env = await TestEnvironment.set({ maxLooks: 2 })
    const release = env.store.hold('look')
    for (let n = 1; n <= 3; n += 1) env.prepare(calledList(instanceOf(5), tokenOf(5), 1), { id: idOf(n) })
    await env.advance()
    expect(votes(env)).toEqual([busy('underway')])
    expect(env.servings[0]?.counters.dropped).toBe(1)
    release()
    await env.advance()
    expect(votes(env)).toHaveLength(3)
  })
})

describe('when it is unknown whether preparing succeeded', () => {
  test.each([{ kind: 'busy' }, new Error('connection lost')])(
    'after %j the branch votes busy, and never refuses',
    async (answer) => {
      const env = await TestEnvironment.set()
      const token = await env.opened()
      const list = calledList(env.instance(), token, 1)
      env.store.script('prepare', answer)
      for (let n = 0; n < 2; n += 1) {
        env.prepare(list, { to: env.instance() })
        await env.advance()
      }
      expect(votes(env)).toEqual([busy('underway'), busy('underway')])
      expect(env.store.log).not.toContain('rollback')
    },
  )

  test('the vote is prepared once the resource shows the row', async () => {
    const env = await TestEnvironment.set()
    const token = await env.opened()
    const list = calledList(env.instance(), token, 1)
    env.store.script('prepare', { kind: 'busy' })
    env.prepare(list, { to: env.instance() })
    await env.advance()
    env.store.prepared.set(id, { id, digest: digestOf(id, list), token, writes: ['a'], history: 'same' })
    env.prepare(list, { to: env.instance() })
    await env.advance()
    expect(votes(env)[1]).toMatchObject({ kind: 'prepared', token })
  })

  test('the row of another opening counts', async () => {
    const env = await TestEnvironment.set()
    const token = await env.opened()
    const list = calledList(env.instance(), token, 1)
    env.store.script('prepare', { kind: 'exists' })
    env.store.prepared.set(id, { id, digest: digestOf(id, list), token: tokenOf(7), writes: ['z'], history: 'same' })
    env.prepare(list, { to: env.instance() })
    await env.advance()
    expect(votes(env)).toMatchObject([{ kind: 'prepared', token: tokenOf(7) }])
  })
})

describe('a one-shot', () => {
  const operations: readonly Operation[] = [writing('a'), writing('b')]
  const list = oneShotList(operations)
  const results = [payloadOf({ wrote: 'a' }), payloadOf({ wrote: 'b' })]

  test('runs, prepares and votes with its values', async () => {
    const env = await TestEnvironment.set()
    env.prepare(list, { operations })
    await env.advance()
    expect(votes(env)).toMatchObject([{ kind: 'prepared', results }])
    expect(env.store.prepared.get(id)).toMatchObject({ results, writes: ['a', 'b'] })
  })

  test('that is declared read-only is prepared when it is to be serializable', async () => {
    const env = await TestEnvironment.set()
    env.prepare(oneShotList([declared]), { operations: [declared], isolation: 'serializable' })
    await env.advance()
    expect(votes(env)).toMatchObject([{ kind: 'prepared' }])
  })

  test('repeated while it runs is joined; repeated afterwards, it votes again with its values', async () => {
    const env = await TestEnvironment.set()
    const release = env.store.hold('open')
    env.prepare(list, { operations })
    env.prepare(list, { operations })
    await env.advance()
    release()
    await env.advance()
    env.prepare(list, { operations })
    await env.advance()
    expect(votes(env)).toMatchObject([{ results }, { results }])
    expect(env.store.log.filter((method) => method === 'open')).toHaveLength(1)
  })

  test('whose prepared branch is lost runs again, and votes with the values of that run', async () => {
    const env = await TestEnvironment.set()
    env.prepare(list, { operations })
    await env.advance()
    const lost = env.store.prepared.get(id)?.token
    env.store.prepared.delete(id)
    for (let n = 0; n < 2; n += 1) {
      env.prepare(list, { operations })
      await env.advance()
    }
    const { token } = env.store.prepared.get(id) ?? {}
    expect(token).not.toBe(lost)
    expect(votes(env)).toMatchObject([{ token: lost }, busy('nothing'), { kind: 'prepared', token, results }])
  })

  test('without its operations votes from the journal', async () => {
    const env = await TestEnvironment.set()
    env.prepare(list)
    await env.advance()
    expect(votes(env)).toEqual([busy('nothing')])
  })

  test('run a second time by another instance finds the row, and the first one counts', async () => {
    const env = await TestEnvironment.set({}, 2)
    env.prepare(list, { operations, to: env.instance(1) })
    await env.advance()
    env.prepare(list, { operations, to: env.instance(2) })
    await env.advance()
    const token = env.store.prepared.get(id)?.token
    expect(votes(env)).toMatchObject([{ token }, { token, instance: env.instance(2) }])
  })

  test('that fails is refused, unless another copy of it is prepared', async () => {
    const failing: readonly Operation[] = [writing('a'), { name: 'fail', args: payloadOf({ message: 'lock' }) }]
    const failingList = oneShotList(failing)
    const env = await TestEnvironment.set()
    env.prepare(failingList, { operations: failing })
    await env.advance()
    const digest = digestOf(idOf(2), failingList)
    env.store.prepared.set(idOf(2), { id: idOf(2), digest, token: tokenOf(7), writes: ['a'], history: 'same' })
    env.prepare(failingList, { operations: failing, id: idOf(2) })
    await env.advance()
    expect(votes(env)).toEqual([
      refusedAs('lock-timeout'),
      expect.objectContaining({ kind: 'prepared', token: tokenOf(7) }),
    ])
    expect(env.store.open.size).toBe(0)
  })

  test.each([
    ['that failed is not run again for the same list: it is refused again', 'no', 'operation-failed', 1],
    ['that waited in vain for a lock is run again: it may be free by now', 'lock', 'lock-timeout', 2],
  ])('%s', async (_, message, code, runs) => {
    const failing: readonly Operation[] = [writing('a'), { name: 'fail', args: payloadOf({ message }) }]
    const env = await TestEnvironment.set()
    for (let n = 0; n < 2; n += 1) {
      env.prepare(oneShotList(failing), { operations: failing })
      await env.advance()
    }
    expect(votes(env)).toEqual([refusedAs(code), refusedAs(code)])
    expect(env.store.log.filter((method) => method === 'open')).toHaveLength(runs)
    env.prepare(list, { operations })
    await env.advance()
    expect(votes(env)[2]).toMatchObject({ kind: 'prepared' })
  })

  test('beyond the capacity times out and is refused as retryable, unless it is already prepared here', async () => {
    const env = await TestEnvironment.set({ lockTimeoutMs: 500 })
    await env.filled()
    env.prepare(list, { operations, id: idOf(100) })
    await env.advance(520)
    const shown = {
      id: idOf(101),
      digest: digestOf(idOf(101), list),
      token: tokenOf(7),
      writes: ['a'],
      history: 'same',
    } as const
    env.store.prepared.set(idOf(101), shown)
    env.prepare(list, { operations, id: idOf(101) })
    await env.advance(520)
    expect(votes(env)).toMatchObject([
      { kind: 'refused', reason: { code: 'overloaded', retryable: true } },
      { kind: 'prepared' },
    ])
    expect(env.store.open.size).toBe(env.store.capacity)
  })

  test('beyond its time limit is rolled back and refused', async () => {
    const operations = [{ name: 'gated', args: payloadOf({ gate: 'never' }) }]
    const env = await TestEnvironment.set()
    env.prepare(oneShotList(operations), { operations })
    await env.advance(5_100)
    expect(votes(env)).toEqual([refusedAs('budget-spent')])
    expect(env.store.open.size).toBe(0)
  })

  test('with values too large for a vote votes without them', async () => {
    const operations = Array.from({ length: 10 }, () => ({ name: 'large', args: payloadOf({ bytes: 60_000 }) }))
    const env = await TestEnvironment.set()
    const all = [writing('a'), ...operations]
    env.prepare(oneShotList(all), { operations: all })
    await env.advance()
    expect(votes(env)).toMatchObject([{ kind: 'prepared' }])
    expect(votes(env)[0]).not.toHaveProperty('results')
    expect(env.store.prepared.get(id)).not.toHaveProperty('results')
  })
})
