import { expect, test } from 'vitest'
import type { ServiceContract } from './service.ts'
import { Stage } from './stage.ts'

/**
 * Longer than a participant waits until it retries a silent service, and polls for calls that other instances have
 * left.
 */
const longestPauseMs = 60_000

/** Takes 10 from alpha for each of these, by an operation that defers the calls which give them. */
async function give(stage: Stage, ...to: string[]): Promise<void> {
  const run = stage.client.begin((verdict) =>
    verdict.transaction((tx) => tx.on<ServiceContract>('alpha').give({ key: 'a', amount: 10, to })),
  )
  await stage.until(() => run.done)
  expect(run.result).toBe('committed')
}

const called = (stage: Stage): number => stage.beta.executed.filter((what) => what.endsWith(' add')).length

test('R31: a call is passed on once, though it is done there before its row is deleted here', async () => {
  const stage = await Stage.set({ services: { alpha: { instances: 2 }, beta: {} } })
  const outcome = stage.wire.hold('outcome to alpha')
  const answers = stage.wire.hold('inquiryAnswer to alpha')
  await give(stage, 'beta')
  await stage.until(() => stage.balances()['beta'] === 110)
  expect(stage.alpha.database.prepared()).toHaveLength(1)
  // Both instances of alpha find the row meanwhile.
  await stage.pass(2 * longestPauseMs)
  outcome.release()
  answers.release()
  await stage.rest()
  await stage.pass(2 * longestPauseMs)
  expect([stage.balances(), called(stage)]).toEqual([{ alpha: 90, beta: 110 }, 1])
})

test.each([1, 2, 3, 4, 5, 6])(
  'R31: a process that dies while it passes a call on loses none, seed %i',
  async (seed) => {
    const stage = await Stage.set({ seed })
    await give(stage, 'beta')
    // After another part of the way each time.
    await stage.pass(seed * 2)
    stage.alpha.restart()
    await stage.until(() => stage.balances()['beta'] === 110)
    await stage.rest()
    await stage.pass(2 * longestPauseMs)
    expect([stage.balances(), called(stage)]).toEqual([{ alpha: 90, beta: 110 }, 1])
  },
)

test('R31: a service that is gone costs one message every 30 s, however many calls wait, and delays no other', async () => {
  const stage = await Stage.set({ services: { alpha: {}, beta: {}, gamma: {} } })
  stage.beta.crash()
  await give(stage, 'beta', 'gamma')
  await stage.until(() => stage.balances()['gamma'] === 110)
  for (let more = 0; more < 5; more += 1) await give(stage, 'beta')
  const before = { calls: stage.wire.all('call to beta').length, commits: stage.wire.all('commit').length }
  await stage.pass(10 * 30_000)
  const calls = stage.wire.all('call to beta').length - before.calls
  expect(calls).toBeGreaterThanOrEqual(9)
  expect(calls).toBeLessThanOrEqual(11)
  expect(stage.wire.all('commit').length).toBe(before.commits)
  stage.beta.restart()
  await stage.until(() => stage.balances()['beta'] === 160)
  await stage.rest()
  expect(stage.balances()).toEqual({ alpha: 30, beta: 160, gamma: 110 })
})

const unpreparedBeta = { alpha: {}, beta: { prepares: false } }

test('R31: a service that cannot prepare runs a call once, although the storing participant dies and relays the call again', async () => {
  const stage = await Stage.set({ services: unpreparedBeta })
  const replies = stage.wire.hold('finished from beta')
  await give(stage, 'beta')
  await stage.until(() => stage.balances()['beta'] === 110)
  expect(stage.alpha.database.deferredCalls()).toHaveLength(1)
  stage.alpha.restart()
  replies.release()
  await stage.until(() => stage.alpha.database.deferredCalls().length === 0)
  await stage.pass(2 * longestPauseMs)
  expect([stage.balances(), called(stage)]).toEqual([{ alpha: 90, beta: 110 }, 1])
})

test.each([1, 2, 3, 4, 5, 6])(
  'R31: a service that cannot prepare loses no call if it dies while it receives one, seed %i',
  async (seed) => {
    const stage = await Stage.set({ seed, services: unpreparedBeta })
    await give(stage, 'beta')
    await stage.pass(seed * 2)
    stage.beta.restart()
    await stage.until(() => stage.balances()['beta'] === 110 && stage.alpha.database.deferredCalls().length === 0)
    await stage.pass(2 * longestPauseMs)
    expect(stage.balances()).toEqual({ alpha: 90, beta: 110 })
  },
)
