import type { Transaction } from '@verdict/client'
import { describe, expect, test } from 'vitest'
import { post } from '../chains/http-route.ts'
import type { Run } from './client.ts'
import type { ServiceContract, ServiceOptions } from './service.ts'
import { gate, Stage } from './stage.ts'
import type { Sent } from './wire.ts'

/** Time for a few messages. It is shorter than any pause before a resend. */
const atOnceMs = 100

const budgetMs = 30_000

type Work = (tx: Transaction) => Promise<unknown>

/** First calls that lock a row of alpha, and keep it for this long before they return. */
const firstCalls: Record<string, (ms: number) => Work> = {
  operation: (ms) => (tx) => tx.on<ServiceContract>('alpha').addSlowly({ key: 'a', amount: 1, ms }),
  'HTTP request': (ms) => () => post('alpha', { key: 'a', amount: 1, ms }),
}

function setStage(alpha: ServiceOptions = {}): Promise<Stage> {
  return Stage.set({
    services: { alpha: { instances: 2, hasRoute: true, ...alpha }, beta: { callers: ['teller', 'alpha'] } },
  })
}

/** Begins a transaction, and returns the controller of its signal with it. */
function begin(stage: Stage, work: Work): { readonly run: Run<unknown>; readonly stop: AbortController } {
  const stop = new AbortController()
  return { run: stage.client.begin((verdict) => verdict.transaction(work, { budgetMs, signal: stop.signal })), stop }
}

const isLocked = ({ alpha }: Stage): boolean => alpha.database.locks().length > 0

const isGivingUp = ({ message }: Sent): boolean => message.type === 'call' && message.leftMs === 0

async function expectRelease(stage: Stage, run: Run<unknown>, withinMs = atOnceMs): Promise<void> {
  expect(isLocked(stage)).toBe(true)
  await stage.until(() => run.done && !isLocked(stage), withinMs)
  expect([run.result, stage.balances()]).toEqual(['given up', { alpha: 100, beta: 100 }])
}

describe.each(Object.entries(firstCalls))('R5: a first %s', (_, slowCall) => {
  const hangingCall = slowCall(2 * budgetMs)

  test('releases its locks at once if its signal aborts', async () => {
    const stage = await setStage()
    const { run, stop } = begin(stage, hangingCall)
    await stage.until(() => isLocked(stage))
    stop.abort()
    await expectRelease(stage, run)
  })

  test('releases its locks at once if the callback stops waiting after a timeout', async () => {
    const stage = await setStage()
    const timeout = gate()
    const timedOut = timeout.passed.then(() => Promise.reject(new Error('timeout')))
    const { run } = begin(stage, (tx) => Promise.race([hangingCall(tx), timedOut]))
    await stage.pass(3_000)
    timeout.open()
    await expectRelease(stage, run)
  })

  test('releases its locks at once if another part of Promise.all fails', async () => {
    const stage = await setStage()
    const refusal = stage.wire.hold('result from beta')
    const { run } = begin(stage, (tx) => Promise.all([hangingCall(tx), tx.on<ServiceContract>('beta').refuseAll({})]))
    await stage.until(() => isLocked(stage) && refusal.messages.length > 0)
    refusal.release()
    await expectRelease(stage, run)
  })

  test('releases its locks at once if it is given up after its reply was lost', async () => {
    const stage = await setStage()
    const replies = stage.wire.hold('result', ({ message }) => Object(message).result.kind === 'value')
    const { run, stop } = begin(stage, slowCall(0))
    await stage.until(() => replies.messages.length > 0)
    replies.drop()
    stop.abort()
    await expectRelease(stage, run)
  })

  test('never starts if it was waiting for a slot', async () => {
    const stage = await setStage({ instances: 1, capacity: 1 })
    const earlier = begin(stage, slowCall(1_000))
    await stage.until(() => isLocked(stage))
    const { stop } = begin(stage, hangingCall)
    await stage.pass(atOnceMs)
    stop.abort()
    await stage.pass(2_000)
    expect([earlier.run.result, isLocked(stage), stage.alpha.executed.length]).toEqual(['committed', false, 1])
  })

  test('does not end the next run of its id if it is given up and the question arrives late', async () => {
    const stage = await setStage()
    const id = stage.client.verdict.newId()
    const stop = new AbortController()
    const first = stage.client.begin((verdict) => verdict.transaction(hangingCall, { id, signal: stop.signal }))
    await stage.until(() => isLocked(stage))
    stop.abort()
    await expectRelease(stage, first)
    const second = stage.client.begin((verdict) => verdict.transaction(slowCall(1_000), { id }))
    await stage.until(() => isLocked(stage))
    const questions = stage.wire.sent.filter(isGivingUp)
    for (const question of questions) stage.wire.again(question)
    await stage.until(() => second.done)
    expect([questions.length, second.result]).toEqual([1, 'committed'])
  })

  test.each([0, 8_000])('commits without a question or a release if it is wanted and takes %i ms', async (ms) => {
    const stage = await setStage()
    const { run } = begin(stage, slowCall(ms))
    await stage.until(() => run.done)
    await stage.rest()
    expect([run.result, stage.balances()['alpha']]).toEqual(['committed', 101])
    expect([...stage.wire.sent.filter(isGivingUp), ...stage.wire.all('release')]).toEqual([])
  })
})

describe('a slow first call in a call chain', () => {
  const chain: Work = (tx) => tx.on<ServiceContract>('alpha').addAt({ key: 'a', amount: 1, to: 'beta', ms: 1_000 })

  test('is still resent, so that its lost delegation is repeated (C3)', async () => {
    const stage = await setStage()
    const delegations = stage.wire.hold('result', ({ message }) => Object(message).result.kind === 'relay')
    const { run } = begin(stage, chain)
    await stage.until(() => delegations.messages.length > 0)
    delegations.drop()
    await stage.until(() => run.done, 2_000)
    await stage.rest()
    expect([run.result, stage.balances()['beta']]).toEqual(['committed', 101])
  })

  test('releases the locks of a delegated call that is given up with it (R5)', async () => {
    const stage = await setStage()
    const replies = stage.wire.hold('result from beta')
    const { run, stop } = begin(stage, chain)
    await stage.until(() => replies.messages.length > 0)
    replies.drop()
    expect(stage.beta.database.locks()).toHaveLength(1)
    stop.abort()
    await stage.until(() => run.done && stage.leftovers().length === 0, atOnceMs)
    expect(stage.balances()).toEqual({ alpha: 100, beta: 100 })
  })
})
