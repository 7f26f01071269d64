import { describe, expect, test } from 'vitest'
import type { Run } from './client.ts'
import type { ServiceContract } from './service.ts'
import { Stage } from './stage.ts'

type Add = (stage: Stage, how?: { ms?: number; sick?: string }) => Run<unknown>

/** Begins to add 1 in one shot. The operation may be slow, or may hang at one of alpha's instances. */
function oneShot(...others: string[]): Add {
  return (stage, { ms, sick } = {}) =>
    stage.client.begin((verdict) => {
      const alpha = verdict.call<ServiceContract>('alpha')
      const what = { key: 'a', amount: 1 }
      return verdict.submit([
        ms === undefined ? alpha.addUnlessAt({ ...what, sick: sick ?? '' }) : alpha.addSlowly({ ...what, ms }),
        ...others.map((name) => verdict.call<ServiceContract>(name).add(what)),
      ])
    })
}

const oneShots: [string, Add][] = [
  ['one-shots', oneShot('beta')],
  ['lone one-shots', oneShot()],
]

/** Runs so many transactions one after another, expects each to commit, and returns how long each took. */
async function times(stage: Stage, count: number, begin: (stage: Stage) => Run<unknown>): Promise<number[]> {
  const tookMs: number[] = []
  for (let nth = 0; nth < count; nth += 1) {
    const begunMs = stage.simulation.nowMs
    const run = begin(stage)
    await stage.until(() => run.done)
    expect(run.result).toBe('committed')
    tookMs.push(Math.round(stage.simulation.nowMs - begunMs))
  }
  return tookMs
}

/** The number of the instance of alpha that ran the first operation. */
function firstExecutor(stage: Stage): number {
  return Number(stage.alpha.executed[0]?.split(' ')[0]?.at(-1))
}

test.each([
  ['calls', (stage: Stage) => stage.client.add('alpha', 1)],
  ['transfers', (stage: Stage) => stage.client.transfer('alpha', 'beta', { amount: 1 })],
  ...oneShots,
])('R5: an instance that stands still costs %s a moment, and never their budget', async (_, begin) => {
  const stage = await Stage.set({ services: { alpha: { instances: 2 }, beta: {} } })
  stage.alpha.instance(1).pause()
  const tookMs = await times(stage, 30, (on) => begin(on))
  expect(Math.max(...tookMs)).toBeLessThan(1_500)
  expect(Math.max(...tookMs)).toBeGreaterThan(400) // some requests had reached the paused instance
  stage.alpha.instance(1).resume()
  await stage.rest()
})

describe.each(oneShots)('R5: of several instances that may take %s', (_, begin) => {
  test('only one runs it, although it is slow', async () => {
    const stage = await Stage.set({ services: { alpha: { instances: 3 }, beta: {} } })
    await times(stage, 1, () => begin(stage, { ms: 4_000 }))
    expect(stage.alpha.executed).toHaveLength(1)
    await stage.rest()
    expect(stage.balances().alpha).toBe(101)
  })

  test('another one takes over if one gets no reply from its database', async () => {
    const stage = await Stage.set({ services: { alpha: { instances: 2, silentStore: 1 }, beta: {} } })
    expect(Math.max(...(await times(stage, 8, () => begin(stage))))).toBeLessThan(1_500)
  })

  test('another one is tried in time if one hangs', async () => {
    const stage = await Stage.set({ services: { alpha: { instances: 2 }, beta: {} } })
    const tookMs = await times(stage, 8, () => begin(stage, { sick: 'alpha-1' }))
    expect(Math.max(...tookMs)).toBeGreaterThan(5_000) // half of the budget
    expect(Math.max(...tookMs)).toBeLessThan(8_000)
  })

  test('another one begins soon if one dies while it runs the operation', async () => {
    const stage = await Stage.set({ services: { alpha: { instances: 2 }, beta: {} } })
    const run = begin(stage, { ms: 2_000 })
    await stage.until(() => stage.alpha.executed.length === 1)
    await stage.pass(1_800)
    stage.alpha.crash(firstExecutor(stage))
    await stage.until(() => run.done, 4_000)
    expect(run.result).toBe('committed')
    await stage.rest()
    expect(stage.balances().alpha).toBe(101)
  })

  test.each([1, 2, 3, 4])(
    'one may resume while another one runs the operation, and wait for its lock in vain (seed %i)',
    async (seed) => {
      const stage = await Stage.set({ seed, services: { alpha: { instances: 2 }, beta: {} } })
      stage.alpha.instance(1).pause()
      const run = begin(stage, { ms: 3_000 })
      await stage.pass(1_800)
      stage.alpha.instance(1).resume()
      await stage.until(() => run.done)
      expect(run.result).toBe('committed')
      await stage.rest()
      expect(stage.balances().alpha).toBe(101)
    },
  )
})

test('R5: an operation may refuse with the same code as an instance that is stopping', async () => {
  const stage = await Stage.set()
  const run = stage.client.begin((verdict) =>
    verdict.submit([
      verdict.call<ServiceContract>('alpha').add({ key: 'a', amount: 1 }),
      verdict.call<ServiceContract>('beta').refuseAll({ code: 'draining' }),
    ]),
  )
  await stage.until(() => run.done)
  expect([run.result, run.reason]).toEqual(['aborted', 'draining'])
  expect(stage.wire.all('prepare')).toHaveLength(2)
})

test.each([1, 2, 3, 4, 5, 6])(
  'R5, R17: an instance that holds a branch of an earlier run does not take a one-shot under the same id (seed %i)',
  async (seed) => {
    const stage = await Stage.set({ seed, services: { alpha: { instances: 2 }, beta: {} } })
    const next = await stage.anotherClient('next')
    const id = stage.client.verdict.newId()
    stage.client.begin((verdict) =>
      verdict.transaction(
        async (tx) => {
          await tx.on<ServiceContract>('alpha').add({ key: 'b', amount: -10 })
          await new Promise(() => {})
        },
        { id },
      ),
    )
    await stage.until(() => stage.wire.has('result from alpha'))
    stage.client.process.crash()
    const run = next.submit('alpha', 'beta', { id })
    await stage.until(() => run.done, 3_000)
    expect(run.result).toBe('committed')
  },
)

/** Begins a transaction that holds a lock and a branch slot at alpha for a while. */
function hold(stage: Stage, key: string, ms: number): Run<unknown> {
  return stage.client.begin((verdict) =>
    verdict.transaction(async (tx) => {
      await tx.on<ServiceContract>('alpha').add({ key, amount: 1 })
      await new Promise<void>((resolve) => stage.client.process.world.clock.after(ms, resolve))
    }),
  )
}

test('R5, R8: a late copy of a refused one-shot learns of the abort, and its lock blocks no other transaction', async () => {
  const stage = await Stage.set()
  const holder = hold(stage, 'a', 2_050)
  await stage.until(() => stage.wire.has('result from alpha'))
  const run = oneShot('beta')(stage)
  await stage.until(() => stage.alpha.executed.length === 2)
  await stage.pass(100)
  stage.alpha.instance(1).pause()
  await stage.pass(2_100)
  stage.alpha.instance(1).resume()
  await stage.until(() => run.done && holder.done)
  await stage.pass(300)
  expect(run.reason).toBe('lock-timeout')
  const next = oneShot()(stage)
  await stage.until(() => next.done)
  expect(next.result).toBe('committed')
})

test.each([1, 3, 4])(
  'R5: while one instance hangs the other one is full for a moment, and is tried again (seed %i)',
  async (seed) => {
    const stage = await Stage.set({ seed, services: { alpha: { instances: 2, capacity: 1 }, beta: {} } })
    const begin = (): Run<unknown> => oneShot('beta')(stage, { sick: 'alpha-1' })
    let run = begin()
    for (await stage.pass(300); run.done; await stage.pass(300)) run = begin()
    await stage.pass(3_000)
    hold(stage, 'b', 2_000)
    await stage.until(() => run.done)
    expect(run.result).toBe('committed')
  },
)

test('R9: a one-phase COMMIT that gets no reply is aborted with a tombstone once its time is over', async () => {
  const stage = await Stage.set({ services: { alpha: { instances: 2 } } })
  const { database } = stage.alpha
  const connect = database.connect.bind(database)
  database.connect = async (instance, clock) => {
    const connection = await connect(instance, clock)
    const requestEnd = connection.requestEnd.bind(connection)
    connection.requestEnd = (fault, statement) => {
      if (fault !== 'uncertainCommit' || instance !== 'alpha-1') return requestEnd(fault, statement)
      stage.client.process.world.clock.after(10_000, () => connection.break()) // the store ends it with the budget
      return new Promise(() => {})
    }
    return connection
  }
  const results = new Set<unknown>()
  for (let nth = 0; nth < 8; nth += 1) {
    const run = oneShot()(stage)
    await stage.until(() => run.done)
    results.add(run.result)
  }
  expect(results).toEqual(new Set(['committed', 'aborted']))
})

/** A stage on which the leader has received votes from all instances of alpha. */
async function acquainted(seed: number, instances: number): Promise<Stage> {
  const stage = await Stage.set({ seed, services: { alpha: { instances }, beta: {} } })
  while (new Set(stage.wire.all('vote from alpha').map(({ from }) => from)).size < instances) {
    const before = stage.client.transfer('alpha', 'beta', { key: 'b', amount: 1 })
    await stage.until(() => before.done)
  }
  await stage.pass(500)
  return stage
}

test.each([2, 4, 6])(
  "R8: if a paused instance's vote was lost, another instance also receives the abort (seed %i)",
  async (seed) => {
    const stage = await acquainted(seed, 2)
    const { alpha, wire } = stage
    const beta = wire.hold('vote from beta')
    wire.lose('vote from alpha')
    stage.client.begin((verdict) =>
      verdict.submit([
        verdict.call<ServiceContract>('alpha').add({ key: 'a', amount: 1 }),
        verdict.call<ServiceContract>('beta').refuseAll({}),
      ]),
    )
    await stage.until(() => alpha.database.prepared().length > 0 && beta.messages.length > 0)
    alpha.instance(Number(alpha.executed.at(-1)?.split(' ')[0]?.at(-1))).pause()
    beta.release()
    await stage.until(() => alpha.database.prepared().length === 0, 4_000)
  },
)

test.each([1, 2, 3])(
  'R8: if the voter and the instance that last contacted the leader are paused, a third instance receives the commit (seed %i)',
  async (seed) => {
    const stage = await acquainted(seed, 3)
    const { alpha, wire } = stage
    const outcomes = wire.hold('outcome to alpha')
    stage.client.transfer('alpha', 'beta')
    await stage.until(() => outcomes.messages.length > 0)
    const voters = wire.all('vote from alpha').map(({ from }) => from)
    const other = voters.findLast((from) => from !== voters.at(-1))
    for (const name of [voters.at(-1), other]) alpha.instance(Number(name?.at(-1))).pause()
    outcomes.release()
    await stage.until(() => alpha.database.prepared().length === 0, 4_000)
  },
)

test.each([1, 2, 3, 4, 5, 6, 7, 8])(
  'R8: if the instance that prepared a branch is paused, another instance soon commits the branch (seed %i)',
  async (seed) => {
    const stage = await acquainted(seed, 2)
    const { alpha, wire } = stage
    const outcomes = wire.hold('outcome to alpha')
    stage.client.transfer('alpha', 'beta')
    await stage.until(() => outcomes.messages.length > 0)
    alpha.instance(Number(wire.all('vote from alpha').at(-1)?.from.at(-1))).pause()
    outcomes.release()
    await stage.until(() => alpha.database.prepared().length === 0, 600)
  },
)

test.each([1, 2, 3])('R9: a one-phase one-shot whose reply is lost is not run again (seed %i)', async (seed) => {
  const stage = await Stage.set({ seed, services: { alpha: { instances: 2 } } })
  let lost = 0
  stage.wire.lose('loneDecided from alpha', ({ message }) => {
    const isOutcome = message.type === 'loneDecided' && message.answer.kind === 'committed'
    lost += isOutcome ? 1 : 0
    return isOutcome && lost === 1
  })
  await times(stage, 1, () => oneShot()(stage, { ms: 2_000 }))
  expect(lost).toBeGreaterThan(1)
  expect(stage.alpha.executed).toHaveLength(1)
})
