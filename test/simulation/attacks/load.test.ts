import { expect, test } from 'vitest'
import type { ServiceContract } from './service.ts'
import { Stage } from './stage.ts'

const many = 40

/** Begins many transactions at once that are not in each other's way. */
function beginMany(stage: Stage) {
  return Array.from({ length: many }, (_, number) =>
    stage.client.begin((verdict) =>
      verdict.submit([
        verdict.call<ServiceContract>('alpha').add({ key: `k${number}`, amount: 1 }),
        verdict.call<ServiceContract>('beta').add({ key: `k${number}`, amount: 1 }),
      ]),
    ),
  )
}

test('R10: many transactions are settled by few entries, and a look at them writes none', async () => {
  const stage = await Stage.set()
  const before = stage.group.status().lastIndex
  const runs = beginMany(stage)
  await stage.until(() => runs.every(({ done }) => done))
  await stage.rest()
  const { lastIndex } = stage.group.status()
  expect(runs.every(({ result }) => result === 'committed')).toBe(true)
  expect(lastIndex - before).toBeLessThanOrEqual(many + 3)

  const looks = runs.map(({ id }) => stage.client.begin((verdict) => verdict.look(id)))
  await stage.until(() => looks.every(({ done }) => done))
  expect(looks.map(({ value }) => value)).toMatchObject(runs.map(() => ({ kind: 'recorded', settled: true })))
  expect(stage.group.status().lastIndex).toBe(lastIndex)
})

test('R6: participants inquire at a new leader about many branches in few messages', async () => {
  const stage = await Stage.set()
  const votes = stage.wire.hold('vote')
  beginMany(stage)
  await stage.until(() => votes.messages.length === 2 * many)
  stage.client.process.crash()
  for (const replica of stage.group.replicas) replica.crash()
  votes.drop()
  await stage.pass(20_000)
  const inquiryCount = () => stage.wire.all('inquiry').length
  const before = inquiryCount()
  for (const replica of stage.group.replicas) replica.start()
  await stage.rest()
  expect(inquiryCount() - before).toBeLessThanOrEqual(6)
  expect(stage.beta.balance('k0')).toBe(1)
})

test('R10, R11: a transaction that cannot be settled blocks no other transaction', async () => {
  const stage = await Stage.set({ services: { alpha: {}, beta: {}, gamma: {} } })
  const outcome = stage.wire.hold('outcome to beta')
  const stuck = stage.client.transfer('alpha', 'beta')
  await stage.until(() => stuck.done && outcome.messages.length > 0)
  stage.beta.crash()
  const before = Array.from({ length: 5 }, () => stage.client.transfer('alpha', 'gamma', { amount: 1 }))
  await stage.until(() => before.every(({ done }) => done))
  await stage.newLeader(stage.group.crashLeader())
  const after = Array.from({ length: 5 }, () => stage.client.transfer('alpha', 'gamma', { amount: 1 }))
  await stage.until(() => after.every(({ done }) => done))
  await stage.pass(1_000)

  const others = [...before, ...after]
  expect(others.map(({ result }) => result)).toEqual(others.map(() => 'committed'))
  expect(others.map(({ id }) => stage.group.record(id)?.settled)).toEqual(others.map(() => true))
  expect(stage.group.status()).toMatchObject({
    unsettled: 1,
    inDoubt: [{ id: stuck.id, waitingFor: ['beta'] }],
  })
  outcome.drop()
  await stage.rest()
  expect(stage.balances()).toEqual({ alpha: 80, beta: 110, gamma: 110 })
})

test('a burst of 400 transfers from one client, all on the same rows, commits without a retry', async () => {
  const stage = await Stage.set({ services: { alpha: { capacity: 64 }, beta: { capacity: 64 } } })
  const runs = Array.from({ length: 400 }, () => stage.client.transfer('alpha', 'beta', { amount: 0 }))
  await stage.until(() => runs.every(({ done }) => done))
  expect(new Set(runs.map(({ result, reason }) => reason ?? result))).toEqual(new Set(['committed']))
})

// Three transactions fill a service if its reserved slot is part of the capacity, and four if that slot is on top.
test.each([3, 4].flatMap((count) => ['submit', 'parallel calls'].map((kind) => [count, kind] as const)))(
  'two groups of %i transactions that fill two services in opposite orders by %s all commit',
  async (count, kind) => {
    const stage = await Stage.set({ services: { alpha: { capacity: 4 }, beta: { capacity: 4 } } })
    let late = ''
    stage.simulation.network.intercept(({ subject }) => (subject.split('.').includes(late) ? { delayMs: 100 } : 'pass'))
    const begin = (key: string) =>
      kind === 'submit'
        ? stage.client.submit('alpha', 'beta', { key, amount: 0 })
        : stage.client.begin((verdict) =>
            verdict.transaction((tx) =>
              Promise.all(['alpha', 'beta'].map((name) => tx.on<ServiceContract>(name).add({ key, amount: 0 }))),
            ),
          )
    const runs: ReturnType<typeof begin>[] = []
    for (late of ['alpha', 'beta']) {
      runs.push(...Array.from({ length: count }, (_, n) => begin(`${late} ${n}`)))
      await stage.pass(20)
    }
    late = ''
    await stage.until(() => runs.every(({ done }) => done), 2_000)
    expect(runs.map(({ result }) => result)).toEqual(Array(2 * count).fill('committed'))
  },
)
