import {
  type CallEnd,
  type CallEnded,
  groupOf,
  namespace,
  ownerName,
  participantName,
  subjects,
} from '@verdict/protocol'
import { transactionOfCall } from '@verdict/protocol/internal'
import { expect, test } from 'vitest'
import type { ServiceContract, ServiceOptions } from './service.ts'
import { Stage } from './stage.ts'

// alpha lends 10 to beta with a deferred call, whose compensation returns the 10. The two services must always end with
// 200 together.

/**
 * Longer than a participant waits until it retries a silent service, and polls for calls that other instances have
 * left.
 */
const longestPauseMs = 60_000

const [lent, returned] = [
  { alpha: 90, beta: 110 },
  { alpha: 100, beta: 100 },
]

const setStage = (beta: ServiceOptions = {}, seed = 1): Promise<Stage> =>
  Stage.set({ seed, services: { alpha: {}, beta: { prepares: false, ...beta } } })

async function lend(stage: Stage): Promise<void> {
  const run = stage.client.begin((verdict) =>
    verdict.transaction((tx) => tx.on<ServiceContract>('alpha').lend({ key: 'a', amount: 10, to: 'beta' })),
  )
  await stage.until(() => run.done)
  expect(run.result).toBe('committed')
}

/**
 * Sends an operator's request for the call that alpha stores for beta. Returns undefined if there is no such call, or
 * no reply.
 */
async function decide(stage: Stage, end: Omit<CallEnd, 'by' | 'because'>): Promise<CallEnded | undefined> {
  const key = stage.alpha.database.deferredCalls().find(({ called }) => called === 'beta')?.key
  if (key === undefined) return undefined
  const subject = subjects(namespace()).operate(groupOf(transactionOfCall(key)), ownerName('ops'))
  const order = { participant: participantName('alpha'), key, end: { by: 'dora', because: 'it waits', ...end } }
  const answers = stage.wire.request('ops', subject, { type: 'endCall', ...order })
  for (let waitedMs = 0; answers.length === 0 && waitedMs < 5_000; waitedMs += 10) await stage.pass(10)
  return answers[0] as CallEnded | undefined
}

/** Stops the call as soon as no relay holds its row. */
async function stop(stage: Stage): Promise<void> {
  while (stage.alpha.database.deferredCalls().some(({ state }) => state === 'waiting')) {
    await decide(stage, { how: 'stopped' })
    await stage.pass(100)
  }
}

async function restart(stage: Stage, name: string): Promise<void> {
  stage.service(name).restart()
  await stage.until(() => stage.service(name).serving.size > 0)
}

const refusal = (text: string) => ({ refused: { message: expect.stringContaining(text) } })

test('R34: a call that its receiver has committed is not undone, whether the receiver is down or up', async () => {
  const stage = await setStage()
  const replies = stage.wire.hold('finished from beta')
  await lend(stage)
  await stage.until(() => stage.balances()['beta'] === 110)
  stage.beta.crash()
  replies.drop()
  await restart(stage, 'alpha')
  await stop(stage)
  expect(await decide(stage, { how: 'undone' })).toMatchObject(refusal('No instance of beta is connected'))
  await restart(stage, 'beta')
  for (const gone of [{}, { isReceiverGone: true as const }])
    expect(await decide(stage, { how: 'undone', ...gone })).toMatchObject(refusal('beta has already received it'))
  await stage.pass(longestPauseMs)
  expect(stage.balances()).toEqual(lent)
})

test('R34: a call that is still on its way when it is undone does not run', async () => {
  const gate = Promise.withResolvers<void>()
  let isReceiving = false
  const stage = await setStage({
    adapt(resource) {
      const start = resource.start.bind(resource)
      resource.start = async (context) => {
        const { calls, ...facts } = await start(context)
        if (calls?.receive === undefined) throw new Error('beta must receive calls separately')
        const receive = calls.receive.bind(calls)
        const slowly: typeof receive = async (...given) => {
          isReceiving = true
          await gate.promise
          return receive(...given)
        }
        return { ...facts, calls: { ...calls, receive: slowly } }
      }
    },
  })
  await lend(stage)
  await stage.until(() => isReceiving)
  await stop(stage)
  expect(await decide(stage, { how: 'undone' })).toMatchObject({ ended: true })
  gate.resolve()
  await stage.pass(longestPauseMs)
  expect(stage.balances()).toEqual(returned)
})

test('R34: a call is not undone if its receiver cannot refuse a late copy', async () => {
  const stage = await setStage({
    adapt(resource) {
      const start = resource.start.bind(resource)
      resource.start = async (context) => {
        const facts = await start(context)
        Reflect.deleteProperty(facts.calls ?? {}, 'withdraw')
        return facts
      }
    },
  })
  stage.beta.crash()
  await lend(stage)
  await stop(stage)
  await restart(stage, 'beta')
  expect(await decide(stage, { how: 'undone' })).toMatchObject(refusal('but not `withdraw`'))
})

test.each([true, false])(
  'R34: a call that never left is undone once its receiver confirms that, prepares: %s',
  async (prepares) => {
    const stage = await setStage({ prepares })
    stage.beta.crash()
    await lend(stage)
    await stop(stage)
    await restart(stage, 'beta')
    expect(await decide(stage, { how: 'undone' })).toMatchObject({ ended: true })
    await stage.pass(longestPauseMs)
    expect(stage.balances()).toEqual(returned)
  },
)

test.each([1, 2, 3, 4, 5, 6, 7, 8])(
  'R34: a call either runs or is undone, whenever its receiver dies during the relay, seed %i',
  async (seed) => {
    const stage = await setStage({}, seed)
    await lend(stage)
    await stage.pass(seed * 2)
    stage.beta.crash()
    await stop(stage)
    await decide(stage, { how: 'undone' })
    await restart(stage, 'beta')
    await decide(stage, { how: 'undone' })
    await stage.pass(longestPauseMs)
    expect([lent, returned]).toContainEqual(stage.balances())
  },
)
