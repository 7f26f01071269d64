import type { TransactionOptions, Verdict } from '@verdict/client'
import { describe, expect, test } from 'vitest'
import type { ServiceContract } from './service.ts'
import { Stage } from './stage.ts'

/**
 * Commits 110 at alpha and gamma under a lease. Alpha cannot apply that until `repair` is called. It does not wait for
 * earlier commits by itself, so that only the holder's client protects the reads.
 */
async function afterUnappliedCommit(first: TransactionOptions = {}, isInDoubt = false) {
  let isBroken = true
  const stage = await Stage.set({
    services: {
      alpha: {
        waitForCommits: 'never',
        adapt(resource) {
          const finish = resource.finish.bind(resource)
          resource.finish = (...args) => (isBroken ? Promise.reject(new Error('The disk is full.')) : finish(...args))
        },
      },
      beta: {},
      gamma: {},
    },
  })
  async function run<T>(work: (verdict: Verdict) => Promise<T>): Promise<T> {
    const running = stage.client.begin(work)
    await stage.until(() => running.done)
    if (running.value === undefined) throw running.error
    return running.value
  }
  const lease = await run((verdict) => verdict.lock('stock'))
  const replies = stage.wire.hold('decided', () => isInDoubt)
  const result = await run(() =>
    lease.transaction(
      (tx) => Promise.all(['alpha', 'gamma'].map((name) => tx.on<ServiceContract>(name).add({ key: 'a', amount: 10 }))),
      {
        budgetMs: 1_000,
        ...first,
      },
    ),
  ).catch((error: unknown) => error)
  replies.drop()
  expect(result).toMatchObject(isInDoubt ? { code: 'in-doubt' } : { receipt: { applied: false } })
  const read = (method: string, service: string, options: object = {}): Promise<unknown> =>
    run(async (verdict) => {
      const all = { under: lease, ...options }
      return method === 'submit'
        ? (await verdict.submit([verdict.call<ServiceContract>(service).glance({ key: 'a' })], all)).values?.[0]
        : (await verdict.transaction((tx) => tx.on<ServiceContract>(service).glance({ key: 'a' }), all)).value
    })
  const repair = (): void => {
    isBroken = false
  }
  return { stage, run, read, repair }
}

const refusal = { name: 'TransactionAborted', reason: { code: 'lock-timeout', retryable: true } }

describe.for(['transaction', 'submit'])('R21: the next %s of a holder', (method) => {
  test.for(['unapplied', 'in doubt'])('aborts instead of missing a commit that returned %s', async (how) => {
    const { stage, read, repair } = await afterUnappliedCommit({}, how === 'in doubt')
    await expect(read(method, 'alpha')).rejects.toMatchObject(refusal)
    await expect(read(method, 'alpha')).rejects.toMatchObject(refusal)
    repair()
    expect(await read(method, 'alpha', { retry: 'contention', budgetMs: 60_000 })).toBe(110)
    await stage.rest()
    await read(method, 'alpha')
    const sent = stage.wire.sent.length
    await read(method, 'alpha')
    expect(stage.wire.sent.slice(sent).filter(({ message }) => message.type === 'look')).toEqual([])
  })

  test('continues in another service, or without waits', async () => {
    const { read } = await afterUnappliedCommit()
    expect(await read(method, 'beta')).toBe(100)
    expect(await read(method, 'gamma')).toBe(110)
    expect(await read(method, 'alpha', { waitForCommits: 'never' })).toBe(100)
  })

  test('continues under another lease, or after a commit for which the holder did not want to wait', async () => {
    const { run, read } = await afterUnappliedCommit()
    expect(await read(method, 'alpha', { under: await run((verdict) => verdict.lock('other')) })).toBe(100)
    expect(await (await afterUnappliedCommit({ wait: 'decided' })).read(method, 'alpha')).toBe(100)
  })
})

test('R17: a delayed submit with an id is not reported as aborted', async () => {
  const { run, read } = await afterUnappliedCommit()
  const id = await run(async (verdict) => verdict.newId())
  await expect(read('submit', 'alpha', { id })).rejects.toMatchObject({ code: 'in-doubt', cause: refusal })
})
