import type { Transaction } from '@verdict/client'
import { makeIncarnation, type TransactionId } from '@verdict/protocol'
import { transactionOfCall } from '@verdict/protocol/internal'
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

/** Makes each attempt hang after its operation has run. */
const neverCommitJobs: NonNullable<ServiceOptions['adapt']> = (resource) => {
  const start = resource.start.bind(resource)
  resource.start = async (context) => {
    const { calls, ...facts } = await start(context)
    if (calls === undefined) return facts
    const open: typeof calls.open = async (...args) => {
      const opened = await calls.open(...args)
      return opened && { ...opened, commit: () => new Promise(() => {}) }
    }
    return { ...facts, calls: { ...calls, open } }
  }
}

async function restartAlpha(stage: Stage): Promise<void> {
  stage.alpha.restart()
  await stage.until(() => stage.alpha.serving.size === 1)
  // This transaction makes the group known to the new instance (R32).
  await commit(stage, (tx) => tx.on<ServiceContract>('alpha').give({ key: 'a', amount: 1, to: ['alpha'] }))
}

describe.each([
  ['a new job', {}, 'mail'],
  ['a new job with one attempt', {}, 'mailOnce'],
  ['a polled job', { delayMs: 1 }, 'mail'],
  ['a polled job with one attempt', { delayMs: 1 }, 'mailOnce'],
] as const)('R39: %s', (_, options, operation) => {
  const mail = (text: string) => (tx: Transaction) => tx.after<ServiceContract>('alpha', options)[operation](text)

  test.each([
    [100, 700],
    [4_700, 5_000],
    [600_000, 6_000],
  ])('waits %i ms for another service, and then has its first attempt', async (ms, withinMs) => {
    const stage = await Stage.set()
    const release = await commitWithLateBeta(stage, mail('held'))
    await stage.pass(ms)
    expect(mails(stage.alpha)).toEqual([])
    release()
    await stage.pass(withinMs)
    expect([mails(stage.alpha), stage.alpha.failures]).toEqual([['held 1'], []])
  })

  test('delays no other job', async () => {
    const stage = await Stage.set({ services: { alpha: { settings: { callsAtOnce: 1 } }, beta: {} } })
    await commitWithLateBeta(stage, (tx) => ['a', 'b', 'c', 'd', 'e', 'f'].map((text) => mail(text)(tx)))
    for (let count = 1; count <= 20; count += 1) {
      await stage.pass(500)
      await commit(stage, mail('other'))
      await stage.until(() => mails(stage.alpha).length === count, 300)
    }
    expect(new Set(mails(stage.alpha))).toEqual(new Set(['other 1']))
  })

  test('survives a crash during its wait', async () => {
    const stage = await Stage.set()
    const release = await commitWithLateBeta(stage, mail('held'))
    await stage.pass(1_000)
    await restartAlpha(stage)
    await stage.pass(60_000)
    expect(mails(stage.alpha)).toEqual([])
    release()
    await stage.until(() => mails(stage.alpha).length === 1)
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
    expect(mails(stage.alpha)).toEqual([])
    expect(stage.alpha.database.deferredCalls()).toMatchObject([{ state: 'waiting' }])
  })
})

test.each([{}, { waitForCommits: 'never' }] as const)(
  'R39: a relayed job waits for its own database, with %o',
  async (beta) => {
    const stage = await Stage.set({ services: { alpha: {}, beta } })
    const give = (key: string) => (tx: Transaction) =>
      tx.on<ServiceContract>('alpha').give({ key, amount: 10, to: ['beta'] })
    const apply = await commitWithLateBeta(stage, give('a'))
    await commit(stage, give('b'))
    await stage.pass(20_000)
    expect([stage.beta.balance('a'), stage.beta.balance('b')]).toEqual([100, 'waitForCommits' in beta ? 110 : 100])
    expect(stage.alpha.database.deferredCalls()).toEqual([])
    apply()
    await stage.until(() => stage.beta.balance('a') === 110 && stage.beta.balance('b') === 110)
    expect(stage.beta.failures).toEqual([])
  },
)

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
})

test('R39: a backlog of held jobs does not delay the next polled job', async () => {
  const stage = await Stage.set()
  for (let count = 0; count < 300; count += 1)
    await commit(stage, (tx) => tx.after<ServiceContract>('alpha', { delayMs: 10_000 }).mail('late'))
  await commit(stage, (tx) => tx.after<ServiceContract>('alpha', { delayMs: 10_000 }).mail('other'))
  // A new instance does not know that these commits took one phase.
  const held = new Set(
    stage.alpha.database
      .deferredCalls()
      .slice(0, -1)
      .map(({ key }) => transactionOfCall(key)),
  )
  const answer = stage.wire.lose('awaitVisible', ({ message }) => 'id' in message && held.has(message.id))
  await restartAlpha(stage)
  await stage.until(() => mails(stage.alpha).length > 0, 12_000)
  expect(mails(stage.alpha)).toEqual(['other 1'])
  await stage.pass(30_000)
  answer()
  await stage.until(() => mails(stage.alpha).length === 301, 10_000)
  expect(new Set(mails(stage.alpha))).toEqual(new Set(['other 1', 'late 1']))
})

test('R38: a job with one attempt outlasts an unrelated stuck branch, and is not claimed meanwhile', async () => {
  const stage = await Stage.set()
  const release = await commitWithLateBeta(stage, () => undefined)
  await commit(stage, (tx) => tx.after<ServiceContract>('beta').mailOnce('strict'))
  await stage.pass(10_000)
  // A crash would fail the job while it is claimed.
  const before = stage.beta.database.deferredCalls()
  await stage.pass(60_000)
  expect(stage.beta.database.deferredCalls()).toEqual(before)
  expect(mails(stage.beta)).toEqual([])
  release()
  await stage.until(() => mails(stage.beta).length === 1)
  expect(stage.beta.failures).toEqual([])
})

test('R30, R39: a postponement does not make an interrupted job with one attempt run again', async () => {
  const stage = await Stage.set({ services: { alpha: { adapt: neverCommitJobs }, beta: {} } })
  await commit(stage, (tx) => tx.after<ServiceContract>('alpha').mailOnce('once'))
  await stage.until(() => mails(stage.alpha).length === 1)
  const answer = stage.wire.lose('awaitVisible')
  await restartAlpha(stage)
  await stage.pass(90_000)
  answer()
  await stage.pass(10_000)
  expect(mails(stage.alpha)).toEqual(['once 1'])
  expect(stage.alpha.database.deferredCalls()).toContainEqual(
    expect.objectContaining({ operation: 'mailOnce', state: 'failed' }),
  )
})

test('R39: a job of a group that was replaced starts once its own database shows the commit', async () => {
  const stage = await Stage.set({ services: { alpha: {}, beta: { waitForCommits: 'never' } } })
  const give = (tx: Transaction) => tx.on<ServiceContract>('alpha').give({ key: 'a', amount: 10, to: ['beta'] })
  stage.wire.lose('awaitVisible')
  const apply = await commitWithLateBeta(stage, give)
  await stage.pass(20_000)
  const { subject, message } = stage.wire.first('announce')
  stage.wire.lose('announce', (sent) => sent.subject.includes(stage.group.id))
  stage.wire.publish(subject.replace(stage.group.id, `main_${makeIncarnation(Buffer.alloc(8, 7))}`), message)
  await stage.pass(20_000)
  expect(stage.beta.balance()).toBe(100)
  apply()
  await stage.until(() => stage.beta.balance() === 110, 10_000)
})

test('R39: a restored group confirms a commit that it has learned from the journals', async () => {
  const stage = await Stage.set()
  const backup = stage.group.leader.disk.snapshot()
  let id = '' as TransactionId
  await commit(stage, async (tx) => {
    id = tx.id
    for (const name of ['alpha', 'beta']) await tx.on<ServiceContract>(name).add({ key: 'd', amount: 1 })
    tx.after<ServiceContract>('alpha', { delayMs: 300_000 }).mail('later')
  })
  await stage.pass(1_000)
  await stage.group.loseAndRestore(60_000, backup)
  await stage.pass(290_000)
  expect(stage.group.record(id)).toMatchObject({ outcome: 'committed', settled: false })
  await stage.until(() => mails(stage.alpha).length === 1, 20_000)
})
