import type { Histogram } from '@opentelemetry/sdk-metrics'
import { type BranchList, digestOf, maxPayloadBytes, type Token } from '@verdict/protocol'
import { afterEach, beforeEach, describe, expect, test } from 'vitest'
import { calledList, id, idOf, instanceOf, me, nonceOf, oneShotList, tokenOf } from './names.ts'
import { type Point, Recorded } from './recorded.ts'
import { TestEnvironment, writing } from './test-environment.ts'

let recorded: Recorded

beforeEach(() => {
  recorded = new Recorded()
})

afterEach(() => recorded[Symbol.dispose]())

const set = (settings = {}, instances = 1): Promise<TestEnvironment> =>
  TestEnvironment.set(settings, instances, recorded)

interface Prepared {
  readonly env: TestEnvironment
  readonly list: BranchList
  readonly token: Token
}

async function prepared(settings = {}): Promise<Prepared> {
  const env = await set(settings)
  const token = await env.opened('a')
  const list = calledList(env.instance(), token, 1)
  env.prepare(list, { to: env.instance() })
  await env.advance()
  return { env, list, token }
}

const here = { 'verdict.participant': me }
const operations = { 'rpc.system.name': 'verdict' }

/** Attributes and number of each series of a counter. */
async function counted(name: string): Promise<readonly (readonly [object, unknown])[]> {
  return (await recorded.points(name)).map(({ attributes, value }) => [attributes, value])
}

const secondsOf = ({ value }: Point): number | undefined => (value as Histogram).sum

test('a call is measured from its arrival to its reply, by operation and error', async () => {
  const env = await set()
  env.call({ operation: 'gated' }, { gate: 'g' })
  await env.advance(200)
  env.gates.open('g')
  await env.advance()
  for (const [n, operation] of ['refuse', 'no-such-operation'].entries()) {
    env.call({ operation, id: idOf(10 + n) }, { code: 'sold-out' })
    await env.advance()
  }
  env.call({ operation: 'gated', nonce: nonceOf(2) }, { gate: 'g' })
  await env.advance()
  const points = await recorded.points('rpc.server.call.duration')
  expect(points.map(({ attributes }) => attributes)).toEqual([
    { ...operations, 'rpc.method': 'payments/gated' },
    { ...operations, 'rpc.method': 'payments/refuse', 'error.type': '_OTHER' },
    { ...operations, 'rpc.method': '_OTHER', 'error.type': 'unknown-operation' },
    { ...operations, 'rpc.method': 'payments/gated', 'error.type': 'busy' },
  ])
  expect(points[0] && secondsOf(points[0])).toBeCloseTo(0.2, 2)
})

test('votes are counted by kind, and preparing is measured', async () => {
  const env = await set()
  env.prepare(oneShotList([{ name: 'read', args: writing('a').args }]), {
    id: idOf(4),
    operations: [{ name: 'read', args: writing('a').args }],
  })
  await env.advance()
  const token = await env.opened('a')
  const release = env.store.hold('prepare')
  env.prepare(calledList(env.instance(), token, 1), { to: env.instance() })
  await env.advance(300)
  release()
  await env.advance()
  env.prepare(calledList(env.instance(), token, 2), { to: env.instance(), id: idOf(2) })
  env.prepare(calledList(instanceOf(9), token, 2), { id: idOf(3) })
  await env.advance()
  expect(await counted('verdict.participant.votes')).toEqual(
    expect.arrayContaining(
      ['prepared', 'refused', 'busy', 'read-only'].map((vote) => [{ ...here, 'verdict.vote': vote }, 1]),
    ),
  )
  const [preparing] = await recorded.points('verdict.participant.prepare.duration')
  expect(preparing && secondsOf(preparing)).toBeCloseTo(0.3, 2)
})

test('endings are counted, and measured from the arrival of the outcome', async () => {
  const { env, list, token } = await prepared({ retryMs: 500 })
  env.store.script('finish', 'busy')
  env.outcome('committed', list, token)
  env.outcome('committed', calledList(instanceOf(5), tokenOf(5), 1), tokenOf(5), { id: idOf(2) })
  env.outcome('aborted', calledList(instanceOf(5), tokenOf(5), 1), undefined, { id: idOf(3) })
  await env.advance(600)
  expect(await counted('verdict.participant.endings')).toEqual(
    expect.arrayContaining(['committed', 'hazard'].map((ending) => [{ ...here, 'verdict.ending': ending }, 1])),
  )
  expect(await recorded.points('verdict.participant.endings')).toHaveLength(2)
  const applied = await recorded.points('verdict.participant.apply.duration')
  const committed = applied.find(({ attributes }) => attributes['verdict.outcome'] === 'committed')
  expect(committed && secondsOf(committed)).toBeCloseTo(0.5, 2)
  expect(applied.map(({ attributes }) => attributes)).toContainEqual({ ...here, 'verdict.outcome': 'aborted' })
})

test('a discarded branch has ended too', async () => {
  const { env, list } = await prepared()
  const answers = [{ id, digest: digestOf(id, list), answer: 'discard' as const }]
  env.control({ type: 'inquiryAnswer', answers, horizon: 0 as never }, env.instance())
  await env.advance()
  expect(await counted('verdict.participant.endings')).toEqual([[{ ...here, 'verdict.ending': 'discarded' }, 1]])
})

describe('the branches of an instance', () => {
  const branches = async (): Promise<object> =>
    Object.fromEntries(
      (await recorded.points('verdict.participant.branches')).map(({ attributes, value }) => [
        String(attributes['verdict.branch.state']),
        value,
      ]),
    )
  const inDoubt = async (): Promise<readonly unknown[]> => [
    (await recorded.points('verdict.participant.in_doubt'))[0]?.value,
    (await recorded.points('verdict.participant.in_doubt.age'))[0]?.value,
  ]

  test('are counted by state when metrics are collected: waiting, open and prepared', async () => {
    const env = await set({ lockTimeoutMs: 10_000 })
    const [token] = await env.filled()
    env.prepare(calledList(env.instance(), token, 1), { to: env.instance() })
    env.call({ operation: 'write', id: idOf(100) }, { value: 'b' })
    await env.advance()
    expect(await branches()).toEqual({ waiting: 1, open: env.store.capacity - 1, prepared: 1 })
  })

  test('that are in doubt are reported with the age of the oldest, until the outcome is applied', async () => {
    const { env, list, token } = await prepared()
    expect(await inDoubt()).toEqual([1, expect.closeTo(0.02, 2)])
    await env.advance(30_000)
    expect(await inDoubt()).toEqual([1, expect.closeTo(30, 1)])
    env.outcome('committed', list, token)
    await env.advance()
    expect(await inDoubt()).toEqual([0, 0])
  })

  test('that an earlier run left in doubt are at least as old as the minimum age of the sweep', async () => {
    const env = await set({ inquireAfterMs: 5_000 }, 0)
    const list = calledList(instanceOf(9), tokenOf(9), 1)
    const row = { id, digest: digestOf(id, list), token: tokenOf(9), writes: [], history: 'same' as const }
    env.store.prepared.set(id, row)
    await env.start('payments-1')
    await env.advance(10_000)
    expect(await inDoubt()).toEqual([1, expect.closeTo(15, 1)])
  })

  test('are not read any more once the instance has stopped: the last values stay', async () => {
    const { env } = await prepared()
    const last = await inDoubt()
    const stopping = env.servings[0]?.stop()
    await env.advance(60_000)
    await stopping
    expect(await inDoubt()).toEqual(last)
  })
})

describe('a refusal is counted by the limit that was reached', () => {
  const list = calledList(instanceOf(5), tokenOf(5), 1)
  test.each<readonly [string, object, (env: TestEnvironment) => Promise<void> | void]>([
    [
      'capacity',
      { lockTimeoutMs: 500 },
      async (env) => {
        await env.filled()
        env.call({ operation: 'write', id: idOf(100) }, { value: 'b' })
        await env.advance(600)
      },
    ],
    [
      'maxWaitingForRoom',
      { maxWaitingForRoom: 0 },
      async (env) => {
        await env.filled()
        env.call({ operation: 'write', id: idOf(100) }, { value: 'b' })
      },
    ],
    [
      'maxWaitingCalls',
      { maxWaitingCalls: 1 },
      async (env) => {
        const token = await env.opened('a')
        for (const n of [2, 3, 4]) {
          env.call({ operation: 'gated', n, token }, { gate: 'never' }, env.instance())
          await env.advance()
        }
      },
    ],
    [
      'maxKeptBytes',
      { maxKeptBytes: 0 },
      async (env) => {
        await env.opened('a')
        env.call({ operation: 'write' }, { value: 'a' })
      },
    ],
    [
      'maxPayloadBytes',
      {},
      (env) => {
        env.call({ operation: 'large' }, { bytes: maxPayloadBytes + 1 })
      },
    ],
    [
      'maxLooks',
      { maxLooks: 0 },
      (env) => {
        env.prepare(list)
      },
    ],
    [
      'maxEndings',
      { maxEndings: 0 },
      (env) => {
        env.outcome('aborted', list, undefined)
      },
    ],
    [
      'maxDoubts',
      { maxDoubts: 0, sweepMs: 60_000 },
      (env) => {
        env.store.prepared.set(id, {
          id,
          digest: digestOf(id, list),
          token: tokenOf(5),
          writes: [],
          history: 'same',
        })
        env.prepare(list)
      },
    ],
  ])('%s', async (limit, settings, reachLimit) => {
    const env = await set(settings)
    expect(await recorded.points('verdict.limit.refusals')).toEqual([])
    await reachLimit(env)
    await env.advance()
    expect(await counted('verdict.limit.refusals')).toEqual([[{ ...here, 'verdict.limit': limit }, 1]])
  })
})

test('a gap in the calls is refused without counting toward any limit', async () => {
  const env = await set()
  const token = await env.opened('a')
  env.call({ operation: 'write', n: 9, token }, { value: 'b' }, env.instance())
  await env.advance()
  expect(await recorded.points('verdict.limit.refusals')).toEqual([])
})

test('a thousand ids, and hundreds of codes and unknown operations, make no new series', async () => {
  const env = await set()
  const round = async (n: number): Promise<void> => {
    env.call({ operation: `no-such-operation-${n}`, id: idOf(n) }, {})
    env.call({ operation: 'refuse', id: idOf(n + 1) }, { code: `code-${n}` })
    env.call({ operation: 'write', id: idOf(n + 2) }, { value: 'a' })
    env.prepare(calledList(instanceOf(9), tokenOf(9), 1), { id: idOf(n + 3) })
    env.outcome('committed', calledList(instanceOf(9), tokenOf(9), 1), tokenOf(9), { id: idOf(n + 4) })
    await env.advance(5)
    for (const { message } of env.answers.splice(0)) {
      if (message.type === 'result' && message.token) env.release(message.id, message.token)
    }
    await env.advance(5)
  }
  const series = async (): Promise<number> =>
    [...(await recorded.metrics()).values()].reduce((sum, points) => sum + points.length, 0)
  await round(1)
  const once = await series()
  for (let n = 1; n < 200; n += 1) await round(n * 5)
  expect(await series()).toBe(once)
  // The warnings are a fixed list, and belong to the process.
  expect(once - (await recorded.points('verdict.warnings')).length).toBeLessThan(20)
  const calls = (await recorded.points('rpc.server.call.duration')).map(({ value }) => (value as Histogram).count)
  expect(calls).toEqual([200, 200, 200])
})

test('collections check the store at most every 30 s, never wait for it, and show a fault until it is repaired', async () => {
  const env = await set()
  /** Collects twice, because the second collection has the result of the check that the first has started. */
  const failingAfter = async (ms: number): Promise<unknown> => {
    await env.advance(ms)
    await recorded.metrics()
    await env.advance(1_100)
    const points = await recorded.points('verdict.participant.check.failing')
    return Object.fromEntries(points.map(({ attributes, value }) => [attributes['verdict.check'], value]))
  }
  env.store.condition = { findings: [{ severity: 'error', what: 'It is read-only.', cure: 'Make it writable.' }] }
  expect(await failingAfter(0)).toEqual({ database: 0, nats: 0 })
  expect(await failingAfter(30_000)).toEqual({ database: 1, nats: 0 })
  env.store.condition = { findings: [{ severity: 'warning', what: 'It is slow.', cure: 'Tune it.' }] }
  expect(await failingAfter(30_000)).toEqual({ database: 0, nats: 0 })
  const release = env.store.hold('examine')
  expect(await failingAfter(30_000)).toEqual({ database: 1, nats: 0 })
  release()
  expect(env.store.log.filter((method) => method === 'examine')).toHaveLength(3)
})

test.each(['lacking', 'trouble'] as const)('the check of NATS fails while the bus reports `%s`', async (method) => {
  const env = await set({}, 0)
  let problem: string | undefined
  await env.start('payments-1', ({ bus }) => Object.assign(bus, { [method]: () => problem }))
  for (problem of ['NATS refuses the subject.', undefined]) {
    const series = [{ ...here, 'verdict.check': 'nats' }, Number(problem !== undefined)]
    expect(await counted('verdict.participant.check.failing')).toContainEqual(series)
  }
})
