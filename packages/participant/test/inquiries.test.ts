import { type BranchList, digestOf, type InquiryAnswer, type Token } from '@verdict/protocol'
import { describe, expect, test } from 'vitest'
import { calledList, group, id, idOf, instanceOf, otherGroup, tokenOf } from './names.ts'
import { of, TestEnvironment } from './test-environment.ts'

const settings = {
  inquireAfterMs: 1_000,
  inquiryPauseMs: 500,
  maxInquiryPauseMs: 2_000,
  inquirySpreadMs: 200,
  sweepMs: 1_000,
}
const traceparent = '00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01'

interface Prepared {
  readonly env: TestEnvironment
  readonly list: BranchList
  readonly token: Token
}

async function prepared(): Promise<Prepared> {
  const env = await TestEnvironment.set(settings)
  const token = await env.opened('a', { trace: { traceparent } })
  const list = calledList(env.instance(), token, 1)
  env.prepare(list, { to: env.instance() })
  await env.advance()
  return { env, list, token }
}

function answer(
  env: TestEnvironment,
  list: BranchList,
  how: InquiryAnswer['answers'][number]['answer'],
  token?: Token,
): void {
  const named = token === undefined ? {} : { token }
  const answers = [{ id, digest: digestOf(id, list), answer: how, ...named }]
  env.control({ type: 'inquiryAnswer', answers, horizon: 0 as never }, env.instance())
}

test('an instance inquires about a missed outcome once the bus has reconnected', async () => {
  const env = await TestEnvironment.set(settings, 0)
  let regain = (): void => {}
  const whenRegained = (listener: () => void) => {
    regain = listener
    return { unsubscribe: () => {} }
  }
  await env.start('payments-1', (world) => Object.assign(world.bus, { whenRegained }))
  const list = calledList(env.instance(), await env.opened(), 1)
  env.prepare(list, { to: env.instance() })
  await env.advance()
  expect(env.sent('inquiry')).toEqual([])
  regain()
  await env.advance(100)
  expect(env.sent('inquiry')).toMatchObject([{ branches: [{ id }] }])
})

/** Leaves a prepared branch in the store that is in no instance's memory. */
function left(env: TestEnvironment, history: 'same' | 'changed' = 'same'): BranchList {
  const list = calledList(instanceOf(9), tokenOf(9), 1)
  env.store.prepared.set(id, { id, digest: digestOf(id, list), token: tokenOf(9), writes: ['a'], history })
  return list
}

describe('a prepared branch that disappeared without an outcome', () => {
  test('is found by the sweep, which revokes its vote and sends no inquiry', async () => {
    const { env, list } = await prepared()
    env.store.prepared.delete(id)
    await env.advance(2_100)
    const digest = digestOf(id, list)
    expect(env.sent('vote')).toMatchObject([
      { digest, vote: { kind: 'prepared' } },
      { digest, vote: { kind: 'refused', reason: { code: 'unknown-branch' } } },
    ])
    const inquiryCount = env.sent('inquiry').length
    await env.advance(10_000)
    expect(env.sent('inquiry')).toHaveLength(inquiryCount)
  })

  test('is still inquired about if an operator committed it: the outcome may be another', async () => {
    const { env, list, token } = await prepared()
    env.store.prepared.delete(id)
    env.store.rows.set(id, { state: 'committed', mode: 'logged', digest: digestOf(id, list), token })
    env.prepare(list, { to: env.instance() })
    await env.advance(5_000)
    expect(env.sent('inquiry').length).toBeGreaterThan(1)
    answer(env, list, 'aborted')
    await env.advance()
    expect(env.sent('hazard')).toMatchObject([{ kind: 'aborted-met-committed' }])
  })

  test.each([{ state: 'aborted' }, new Error('away')])(
    'does not have its vote revoked if reading its row gives %j',
    async (row) => {
      const { env } = await prepared()
      env.store.script('inDoubt', [])
      env.store.script('look', row)
      await env.advance(1_900)
      expect(env.sent('vote')).toHaveLength(1)
    },
  )
})

describe('a prepared branch without an outcome', () => {
  test('is left to its leader first, then inquired about, with the list and the trace', async () => {
    const { env, list, token } = await prepared()
    await env.advance(900)
    expect(env.sent('inquiry')).toEqual([])
    await env.advance(200)
    expect(env.sent('inquiry')).toEqual([
      {
        type: 'inquiry',
        instance: env.instance(),
        branches: [{ id, digest: digestOf(id, list), token, list, trace: { traceparent } }],
      },
    ])
  })

  test('is inquired about again while the answer is pending or lost, and no more once it has ended', async () => {
    const { env, list, token } = await prepared()
    await env.advance(1_100)
    answer(env, list, 'pending')
    await env.advance(5_000)
    const inquiryCount = env.sent('inquiry').length
    expect(inquiryCount).toBeGreaterThan(3)
    answer(env, list, 'committed', token)
    await env.advance()
    expect(env.store.effects).toEqual(['a'])
    expect(env.sent('ack')).toHaveLength(1)
    await env.advance(5_000)
    expect(env.sent('inquiry')).toHaveLength(inquiryCount)
  })

  test('is inquired about when a leader announces itself, after a random delay; a young one is not', async () => {
    const { env } = await prepared()
    const announce = { type: 'announce', term: 2, epoch: 7 as never, horizon: 0 as never } as const
    env.send(of.news(group), announce)
    await env.advance(900)
    expect(env.sent('inquiry')).toEqual([])
    await env.advance(6_000)
    const inquiryCount = env.sent('inquiry').length
    env.send(of.news(group), { ...announce, term: 3 })
    await env.advance(250)
    expect(env.sent('inquiry')).toHaveLength(inquiryCount + 1)
  })

  test.each(['discard', 'expired'] as const)(
    'of which the group has no record (%s) is rolled back, without a row',
    async (how) => {
      const { env, list } = await prepared()
      answer(env, list, how)
      await env.advance()
      expect(env.store.prepared.size).toBe(0)
      expect(env.store.rows.size).toBe(0)
      expect(env.sent('ack')).toEqual([])
      expect(env.store.log).toContain('look')
      await env.advance(5_000)
      expect(env.sent('inquiry')).toEqual([])
    },
  )

  test('is not rolled back by a discard that names another digest', async () => {
    const { env } = await prepared()
    answer(env, calledList(instanceOf(9), tokenOf(9), 1), 'discard')
    await env.advance()
    expect(env.store.prepared.size).toBe(1)
  })
})

describe('a branch that an earlier run left prepared', () => {
  test('is found at the start, inquired about and ended', async () => {
    const env = await TestEnvironment.set(settings, 0)
    const list = left(env)
    await env.start('payments-1')
    await env.advance(300)
    expect(env.sent('inquiry')).toMatchObject([{ branches: [{ id, digest: digestOf(id, list), token: tokenOf(9) }] }])
    answer(env, list, 'committed', tokenOf(9))
    await env.advance()
    expect(env.store.effects).toEqual(['a'])
  })

  test('is found by a later sweep, also after the store was unreachable', async () => {
    const env = await TestEnvironment.set(settings)
    env.store.script('inDoubt', new Error('away'), new Error('away'))
    left(env)
    await env.advance(2_900)
    expect(env.sent('inquiry')).toEqual([])
    await env.advance(1_500)
    expect(env.sent('inquiry').length).toBeGreaterThan(0)
  })

  test.each(['discard', 'expired'] as const)(
    'on a store of another history is not ended by %s (rule R13)',
    async (how) => {
      const env = await TestEnvironment.set(settings)
      const list = left(env, 'changed')
      answer(env, list, how)
      await env.advance()
      expect(env.store.prepared.size).toBe(1)
      expect(env.count('quarantined')).toBe(1)
      answer(env, list, 'aborted', tokenOf(9))
      await env.advance()
      expect(env.store.rows.get(id)).toEqual({ state: 'aborted' })
    },
  )
})

test('one inquiry covers many branches', async () => {
  const env = await TestEnvironment.set(settings, 0)
  for (let n = 1; n <= 100; n += 1) {
    const list = calledList(instanceOf(9), tokenOf(9), 1)
    env.store.prepared.set(idOf(n), {
      id: idOf(n),
      digest: digestOf(idOf(n), list),
      token: tokenOf(9),
      writes: ['a'],
      history: 'same',
    })
  }
  await env.start('payments-1')
  await env.simulation.runUntil(() => env.sent('inquiry').flatMap(({ branches }) => branches).length >= 100, {
    withinMs: 1_000,
  })
  expect(new Set(env.sent('inquiry').flatMap(({ branches }) => branches.map((branch) => branch.id))).size).toBe(100)
})

test('an answer about a transaction of another group is ignored', async () => {
  const { env, list } = await prepared()
  const answers = [{ id, digest: digestOf(id, list), answer: 'discard' as const }]
  env.control({ type: 'inquiryAnswer', answers, horizon: 0 as never }, env.instance(), otherGroup)
  await env.advance()
  expect(env.store.prepared.size).toBe(1)
})

test('another instance that voted from the journal includes the list in its inquiry, in case the first instance is gone', async () => {
  const env = await TestEnvironment.set(settings, 0)
  const first = await env.start('payments-1')
  const token = await env.opened()
  const list = calledList(env.instance(), token, 1)
  env.prepare(list, { to: env.instance() })
  await env.advance()
  first.crash()
  await env.start('payments-2')
  env.prepare(list)
  await env.advance(1_300)
  expect(env.sent('inquiry')[0]).toMatchObject({ instance: env.instance(2), branches: [{ id, list }] })
})

test('a branch that another instance has just prepared is left to its leader, although this one voted for it', async () => {
  const env = await TestEnvironment.set({ ...settings, sweepMs: 60_000 }, 2)
  const token = await env.opened()
  const [answer] = env.answers
  const at = answer?.message.type === 'result' ? answer.message.instance : env.instance()
  const list = calledList(at, token, 1)
  env.prepare(list, { to: at })
  await env.advance()
  env.prepare(list, { to: at === env.instance(1) ? env.instance(2) : env.instance(1) })
  await env.advance(900)
  expect(env.sent('vote')).toHaveLength(2)
  expect(env.sent('inquiry')).toEqual([])
  await env.advance(400)
  expect(new Set(env.sent('inquiry').map(({ instance }) => instance)).size).toBe(2)
})
