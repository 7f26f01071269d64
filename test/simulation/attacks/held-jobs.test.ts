import type { Transaction } from '@verdict/client'
import { describe, expect, test } from 'vitest'
import type { Service, ServiceContract, ServiceOptions } from './service.ts'
import { Stage } from './stage.ts'

type Defer = (tx: Transaction) => unknown

async function commit(stage: Stage, work: Defer): Promise<void> {
  const run = stage.client.begin((verdict) => verdict.transaction(work, { wait: 'decided' }))
  await stage.until(() => run.done)
  expect(run.result).toBe('committed')
}

/** Commits writes in alpha and beta. Beta learns the outcome only when the returned function is called. */
async function commitWithLateBeta(stage: Stage, defer: Defer): Promise<() => void> {
  let id: string | undefined
  const outcomes = stage.wire.hold('outcome to beta', ({ message }) => 'id' in message && message.id === id)
  const answers = stage.wire.hold('inquiryAnswer to beta')
  await commit(stage, async (tx) => {
    id = tx.id
    for (const name of ['alpha', 'beta']) await tx.on<ServiceContract>(name).add({ key: 'd', amount: 1 })
    await defer(tx)
  })
  return () => {
    outcomes.release()
    answers.release()
  }
}

/** The mails that a service has sent, each with the number of its attempt. */
const mails = ({ executed }: Service): string[] => executed.flatMap((what) => what.split(' mail ').slice(1))

const unconfirmed = ({ failures }: Service): number =>
  failures.filter(({ what }) => what.startsWith('the wait of a deferred call')).length

/** Makes a store retry its jobs at once. */
const skipPauses: NonNullable<ServiceOptions['adapt']> = (resource) => {
  const start = resource.start.bind(resource)
  resource.start = async (context) => {
    const { calls, ...facts } = await start(context)
    if (calls === undefined) return facts
    const settle: typeof calls.settle = (of, to) => calls.settle(of, 'pauseMs' in to ? { ...to, pauseMs: 0 } : to)
    return { ...facts, calls: { ...calls, settle } }
  }
}

describe.each([
  ['a new job', {}, 'mail'],
  ['a new job with one attempt', {}, 'mailOnce'],
  ['a polled job', { delayMs: 1 }, 'mail'],
  ['a polled job with one attempt', { delayMs: 1 }, 'mailOnce'],
] as const)('R39: %s', (_, options, operation) => {
  const mail = (text: string) => (tx: Transaction) => tx.after<ServiceContract>('alpha', options)[operation](text)

  test('waits for another service, and then has its first attempt', async () => {
    const stage = await Stage.set()
    const release = await commitWithLateBeta(stage, mail('held'))
    await stage.pass(4_700)
    expect(mails(stage.alpha)).toEqual([])
    release()
    await stage.pass(1_000)
    expect([mails(stage.alpha), stage.alpha.failures]).toEqual([['held 1'], []])
  })

  test('delays no other job, and is counted when it starts unconfirmed after 5 s', async () => {
    const stage = await Stage.set({ services: { alpha: { settings: { callsAtOnce: 1 } }, beta: {} } })
    await commitWithLateBeta(stage, (tx) => ['a', 'b', 'c'].map((text) => mail(text)(tx)))
    await stage.pass(500)
    await commit(stage, mail('other'))
    await stage.pass(300)
    expect(mails(stage.alpha)).toEqual(['other 1'])
    await stage.until(() => mails(stage.alpha).length === 4, 7_000) // a poll may add 2 s
    expect(unconfirmed(stage.alpha)).toBe(3)
  })

  test('survives a crash during its wait', async () => {
    const stage = await Stage.set()
    await commitWithLateBeta(stage, mail('held'))
    await stage.pass(1_000)
    stage.alpha.restart()
    await stage.until(() => stage.alpha.serving.size === 1)
    // This transaction makes the group known to the new instance (R32).
    await commit(stage, (tx) => tx.on<ServiceContract>('alpha').give({ key: 'a', amount: 1, to: ['alpha'] }))
    await stage.until(() => mails(stage.alpha).length === 1)
    expect(unconfirmed(stage.alpha)).toBe(1)
  })

  test('delays a shutdown by less than a second, and is not lost', async () => {
    const stage = await Stage.set()
    await commitWithLateBeta(stage, mail('held'))
    await stage.pass(1_000)
    let isStopped = false
    void stage.alpha.serving
      .get('alpha-1')
      ?.stop()
      .then(() => {
        isStopped = true
      })
    await stage.until(() => isStopped, 1_000)
    const left = stage.alpha.database.deferredCalls().map(({ state }) => state)
    const isInRow = 'delayMs' in options && operation === 'mailOnce'
    expect([mails(stage.alpha), left]).toEqual(isInRow ? [[], ['waiting']] : [['held 1'], []])
  })
})

test.each([9_000, 20_000])('R39: a relayed job waits %i ms for its own database, while others pass it', async (ms) => {
  const stage = await Stage.set()
  const give = (key: string) => (tx: Transaction) =>
    tx.on<ServiceContract>('alpha').give({ key, amount: 10, to: ['beta'] })
  const apply = await commitWithLateBeta(stage, give('a'))
  await commit(stage, give('b'))
  await stage.until(() => stage.beta.balance('b') === 110, 200)
  await stage.pass(ms)
  expect(stage.beta.balance('a')).toBe(100)
  expect(stage.beta.failures.some(({ call }) => call !== undefined)).toBe(ms > 12_000)
  apply()
  await stage.until(() => stage.beta.balance('a') === 110)
  expect([stage.wire.has('awaitVisible'), unconfirmed(stage.beta)]).toEqual([true, 0])
})

test('R39: the job of a one-phase commit does not ask the group', async () => {
  const stage = await Stage.set()
  await commit(stage, (tx) => tx.after<ServiceContract>('alpha').mail('alone'))
  await stage.until(() => mails(stage.alpha).length === 1, 100)
  expect(stage.wire.has('awaitVisible')).toBe(false)
})

test('R39: the next leader confirms a commit only when it is applied', async () => {
  const stage = await Stage.set()
  const release = await commitWithLateBeta(stage, (tx) => tx.after<ServiceContract>('alpha').mail('held'))
  const { leader } = stage.group
  leader.crash()
  await stage.newLeader(leader)
  await stage.pass(1_000)
  expect(mails(stage.alpha)).toEqual([])
  release()
  await stage.until(() => mails(stage.alpha).length === 1, 100)
  expect(unconfirmed(stage.alpha)).toBe(0)
})

test('R39: the waits of a backlog do not add up while the group is silent', async () => {
  const stage = await Stage.set()
  for (let count = 0; count < 40; count += 1)
    await commit(stage, async (tx) => {
      await tx.on<ServiceContract>('beta').add({ key: 'a', amount: 1 })
      for (let n = 0; n < 10; n += 1) tx.after<ServiceContract>('alpha', { delayMs: 5_000 }).mail('late')
    })
  stage.wire.lose('awaitVisible')
  // Only 100 jobs are held after the first timeout.
  await stage.until(() => stage.alpha.executed.length >= 290, 15_000)
  await stage.until(() => stage.alpha.executed.length === 400, 6_000)
  expect(unconfirmed(stage.alpha)).toBe(400)
})

test("R39: with waitForCommits: 'always', a job with one attempt outlasts an unrelated stuck branch", async () => {
  const settings = { lockTimeoutMs: 100, callLookMs: 200 }
  const beta = { waitForCommits: 'always', settings, adapt: skipPauses } as const
  const stage = await Stage.set({ services: { alpha: {}, beta } })
  const release = await commitWithLateBeta(stage, () => undefined)
  await commit(stage, (tx) => tx.after<ServiceContract>('beta').mailOnce('strict'))
  await stage.until(() => stage.beta.failures.some(({ attempt }) => attempt === 30), 30_000)
  expect(mails(stage.beta)).toEqual([])
  release()
  await stage.until(() => mails(stage.beta).length === 1)
})
