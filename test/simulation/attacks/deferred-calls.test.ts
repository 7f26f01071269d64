import { expect, test } from 'vitest'
import type { ServiceContract } from './service.ts'
import { Stage } from './stage.ts'

/** Longer than an attempt may take, including the lease of a call whose attempt never ends. */
const longestTryMs = 60_000

/** Takes 10 from alpha, and defers a call that gives them to beta. */
async function give(stage: Stage, options?: { readonly delayMs: number }): Promise<void> {
  const run = stage.client.begin((verdict) =>
    verdict.transaction(async (tx) => {
      await tx.on<ServiceContract>('alpha').add({ key: 'a', amount: -10 })
      tx.after<ServiceContract>('beta', options).add({ key: 'a', amount: 10 })
    }),
  )
  await stage.until(() => run.done || stage.wire.has('outcome to beta'))
}

const called = (stage: Stage): number => stage.beta.executed.filter((what) => what.endsWith(' add')).length

test('R29: a participant that dies before it receives the commit runs its deferred calls afterwards', async () => {
  const stage = await Stage.set()
  const found = stage.wire.lose('outcome to beta')
  await give(stage)
  stage.beta.crash()
  await stage.until(() => stage.balances()['alpha'] === 90)
  found()
  await stage.rest()
  await stage.until(() => called(stage) > 0)
  await stage.pass(longestTryMs)
  expect([stage.balances(), called(stage)]).toEqual([{ alpha: 90, beta: 110 }, 1])
  await stage.rest()
})

test('R29: nothing is left of a call that a participant had written when the transaction aborted', async () => {
  const stage = await Stage.set()
  const lost = stage.wire.lose('prepare to alpha')
  const run = stage.client.begin((verdict) =>
    verdict.transaction(async (tx) => {
      await tx.on<ServiceContract>('alpha').add({ key: 'a', amount: -10 })
      tx.after<ServiceContract>('beta').add({ key: 'a', amount: 10 })
    }),
  )
  await stage.until(() => stage.beta.database.prepared().length > 0)
  stage.alpha.crash()
  lost()
  await stage.until(() => run.done)
  expect(run.result).toBe('aborted')
  await stage.rest()
  await stage.pass(longestTryMs)
  expect([stage.balances(), called(stage)]).toEqual([{ alpha: 100, beta: 100 }, 0])
})

// The reply to the call's COMMIT is lost, whether or not the COMMIT took effect. The row of the call shows which.
test.each([1, 2, 3, 4, 5, 6])('R30: a call whose COMMIT has no reply takes effect once, seed %i', async (seed) => {
  const stage = await Stage.set({ seed })
  await give(stage, { delayMs: 5_000 })
  await stage.pass(2_000)
  stage.beta.database.setFaults({ uncertainCommit: 1 })
  await stage.until(() => called(stage) > 0)
  await stage.pass(1_000)
  stage.beta.database.setFaults({ uncertainCommit: 0 })
  await stage.until(() => stage.balances()['beta'] !== 100)
  await stage.pass(2 * longestTryMs)
  expect(stage.balances()).toEqual({ alpha: 90, beta: 110 })
  await stage.rest()
})

// The database crashes while the COMMIT is on its way. The call is still in its row, and must not count as refused.
test.each([1, 2, 3, 4, 5, 6])('R30: a call whose COMMIT is lost is made again, seed %i', async (seed) => {
  const stage = await Stage.set({ seed })
  const { database } = stage.beta
  await give(stage, { delayMs: 5_000 })
  await stage.pass(2_000)
  database.setFaults({ flushMs: [300, 300] })
  await stage.until(() => called(stage) > 0)
  await stage.pass(20)
  database.crash()
  database.setFaults({ flushMs: [1, 1] })
  database.restart()
  await stage.until(() => stage.balances()['beta'] !== 100)
  await stage.pass(2 * longestTryMs)
  expect(stage.balances()).toEqual({ alpha: 90, beta: 110 })
  await stage.rest()
})

// As in the tests before, but of the COMMIT that replaces the refused call by its undo. That is made at another
// service.
test.each([1, 2, 3, 4, 5, 6])(
  'R30: a refused call is undone once, whatever becomes of the COMMIT, seed %i',
  async (seed) => {
    const stage = await Stage.set({ seed })
    const run = stage.client.begin((verdict) =>
      verdict.transaction(async (tx) => {
        await tx.on<ServiceContract>('alpha').add({ key: 'a', amount: -10 })
        const otherwise = verdict.call<ServiceContract>('alpha').add({ key: 'a', amount: 10 })
        tx.after<ServiceContract>('beta', { delayMs: 5_000, otherwise }).refuseAll({})
      }),
    )
    await stage.until(() => run.done)
    expect(stage.balances()['alpha']).toBe(90)
    await stage.pass(2_000)
    stage.beta.database.setFaults({ uncertainCommit: 1 })
    await stage.pass(6_000)
    stage.beta.restart()
    stage.beta.database.setFaults({ uncertainCommit: 0 })
    await stage.until(() => stage.balances()['alpha'] !== 90)
    await stage.pass(2 * longestTryMs)
    expect(stage.balances()).toEqual({ alpha: 100, beta: 100 })
    await stage.rest()
  },
)

test('R30, R32: an instance that dies in the middle of a call leaves it to another one', async () => {
  const stage = await Stage.set({ services: { alpha: {}, beta: { instances: 2 } } })
  const run = stage.client.begin((verdict) =>
    verdict.transaction((tx) =>
      tx.after<ServiceContract>('beta').addUnlessAt({ key: 'a', amount: 10, sick: stage.beta.instance(1).name }),
    ),
  )
  await stage.until(() => run.done)
  await stage.until(() => stage.beta.executed.length > 0)
  for (const number of [1, 2]) if (stage.beta.executed[0]?.startsWith(`beta-${number}`)) stage.beta.restart(number)
  await stage.until(() => stage.balances()['beta'] === 110)
  await stage.pass(longestTryMs)
  expect(stage.balances()['beta']).toBe(110)
  await stage.rest()
})
