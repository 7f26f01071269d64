import { TransactionAborted } from '@verdict/client'
import { expect, test } from 'vitest'
import type { ServiceContract } from './service.ts'
import { gate, Stage } from './stage.ts'

const hourMs = 60 * 60_000

test('R2, R7: a prepared branch keeps its locks while there is no group, for longer than every budget, and is then ended', async () => {
  const stage = await Stage.set()
  const votes = stage.wire.hold('vote')
  const run = stage.client.transfer('alpha', 'beta')
  await stage.until(() => votes.messages.length === 2)
  for (const replica of stage.group.replicas) replica.crash()
  votes.drop()
  await stage.until(() => run.done)
  expect(run.result).toBe('in doubt')
  await stage.pass(hourMs)
  expect(stage.alpha.database.prepared()).toHaveLength(1)
  expect(stage.alpha.database.locks().map(({ key }) => key)).toContain('data a')
  await stage.rest()
  expect(stage.sentOutcome(run.id)).toBe('committed')
  expect(stage.balances()).toEqual({ alpha: 90, beta: 110 })
})

test('wall clocks that are hours apart, and jump, change nothing: only what is left of a budget travels', async () => {
  const stage = await Stage.set()
  const processes = [...stage.simulation.processes.values()].filter(({ running }) => running)
  for (const [index, process] of processes.entries()) process.setWallOffset((index % 2 === 0 ? 5 : -3) * hourMs)
  const votes = stage.wire.hold('vote')
  const runs = [stage.client.transfer('alpha', 'beta'), stage.client.submit('beta', 'alpha', { key: 'b' })]
  await stage.until(() => votes.messages.length >= 4)
  for (const [index, process] of processes.entries()) process.setWallOffset((index % 2 === 0 ? -20 : 20) * hourMs)
  await stage.pass(1_000)
  votes.release()
  await stage.until(() => runs.every(({ done }) => done))
  expect(runs.map(({ result }) => result)).toEqual(['committed', 'committed'])
  await stage.rest()
  expect(stage.balances()).toEqual({ alpha: 90, beta: 110 })
})

test('R7: if two transactions wait for each other, the younger one gives up, and its error names the other one', async () => {
  const stage = await Stage.set()
  const [held, bothLocked] = [gate(), gate()]
  const cross = (first: string, second: string, before: () => Promise<void>, after: () => Promise<void>) =>
    stage.client.begin((verdict) =>
      verdict.transaction(
        async (tx) => {
          await before()
          await tx.on<ServiceContract>(first).add({ key: 'a', amount: 1 })
          await after()
          await tx.on<ServiceContract>(second).add({ key: 'a', amount: 1 })
        },
        { budgetMs: 60_000 },
      ),
    )
  const older = cross(
    'alpha',
    'beta',
    async () => {},
    () => bothLocked.passed,
  )
  // The time limit for a lock: after that no request waits any more.
  await stage.pass(3_000)
  const younger = cross(
    'beta',
    'alpha',
    () => held.passed,
    () => bothLocked.passed,
  )
  held.open()
  await stage.until(() => stage.beta.executed.length === 1)
  await stage.pass(100)
  bothLocked.open()
  await stage.until(() => older.done && younger.done)
  expect([older.result, younger.result]).toEqual(['committed', 'given up'])
  const { error } = younger
  if (!(error instanceof TransactionAborted)) throw error
  expect(error.reason).toMatchObject({ code: 'lock-timeout', participant: 'alpha' })
  expect(error.reason.heldBy).toEqual([{ what: 'data a', mode: 'exclusive', transaction: older.id }])
  await stage.rest()
})

/** A transfer whose instance of beta crashes, while another transaction waits for its lock at alpha. */
async function deathOfAHolder(seed: number, dies: 'before the commit' | 'between two calls') {
  const stage = await Stage.set({ seed, services: { alpha: {}, beta: { instances: 2 } } })
  const { passed, open } = gate()
  const transfer = stage.client.begin((verdict) =>
    verdict.transaction(async (tx) => {
      await tx.on<ServiceContract>('beta').add({ key: 'a', amount: 10 })
      await tx.on<ServiceContract>('alpha').add({ key: 'a', amount: -10 })
      await passed
      if (dies === 'between two calls') await tx.on<ServiceContract>('beta').add({ key: 'a', amount: 10 })
    }),
  )
  await stage.until(() => stage.wire.has('result from alpha'))
  stage.beta.crash(stage.wire.first('result from beta').from === 'beta-1' ? 1 : 2)
  const waiting = stage.client.add('alpha', 1)
  open()
  await stage.until(() => transfer.done && waiting.done)
  await stage.rest()
  return { transfer, waiting }
}

test.each(['before the commit', 'between two calls'] as const)(
  'R5, R7: a transaction that waits for a lock of one whose instance dies %s gets the lock before it times out',
  async (dies) => {
    for (const seed of [1, 2, 3, 4, 5]) {
      const { transfer, waiting } = await deathOfAHolder(seed, dies)
      expect([transfer.reason, waiting.result]).toEqual(['instance-gone', 'committed'])
    }
  },
)

test('R7: many transactions that lock the same rows in any order commit one after another, with a retry policy', async () => {
  const stage = await Stage.set({ services: { alpha: {}, beta: {}, gamma: {} } })
  const names = ['alpha', 'beta', 'gamma']
  const runs = Array.from({ length: 9 }, (_, number) =>
    stage.client.begin((verdict) =>
      verdict.transaction(
        async (tx) => {
          for (let turn = 0; turn < 3; turn += 1) {
            const name = names[(number + turn * (number % 2 === 0 ? 1 : 2)) % 3] ?? ''
            await tx.on<ServiceContract>(name).add({ key: 'a', amount: 1 })
          }
        },
        { retry: 'contention', budgetMs: 100_000 },
      ),
    ),
  )
  await stage.until(() => runs.every(({ done }) => done), 200_000)
  expect(runs.map(({ result }) => result)).toEqual(runs.map(() => 'committed'))
  await stage.rest()
  expect(stage.balances()).toEqual({ alpha: 109, beta: 109, gamma: 109 })
})

test('R7: one-shots that lock the same rows never wait in a circle when they are ordered', async () => {
  const stage = await Stage.set({ services: { alpha: {}, beta: {}, gamma: {} } })
  const submit = (names: readonly string[]) =>
    stage.client.begin((verdict) =>
      verdict.submit(
        names.map((name) => verdict.call<ServiceContract>(name).add({ key: 'a', amount: 1 })),
        { ordered: true, budgetMs: 60_000 },
      ),
    )
  const runs = Array.from({ length: 12 }, (_, number) =>
    submit(number % 2 === 0 ? ['alpha', 'beta', 'gamma'] : ['gamma', 'alpha']),
  )
  await stage.until(() => runs.every(({ done }) => done))
  expect(runs.map(({ result }) => result)).toEqual(runs.map(() => 'committed'))
  await stage.rest()
})

test('R7: in a one-shot a branch that only reads keeps its locks until the end, and has none where it took none', async () => {
  const stage = await Stage.set()
  const lockedBy = async (way: 'read' | 'glance', isolation?: 'serializable') => {
    const votes = stage.wire.hold('vote from beta')
    const run = stage.client.begin((verdict) =>
      verdict.submit(
        [
          verdict.call<ServiceContract>('alpha')[way]({ key: 'a' }),
          verdict.call<ServiceContract>('beta').add({ key: 'a', amount: 1 }),
        ],
        isolation && { isolation },
      ),
    )
    await stage.until(() => votes.messages.length > 0)
    await stage.pass(100)
    const locked = stage.alpha.database.locks().flatMap(({ key, mode }) => (key === 'data a' ? [mode] : []))
    votes.release()
    await stage.until(() => run.done)
    expect(run.result).toBe('committed')
    await stage.rest()
    return locked
  }
  expect(await lockedBy('read')).toEqual(['shared'])
  expect(await lockedBy('read', 'serializable')).toEqual(['shared'])
  expect(await lockedBy('glance')).toEqual([])
  expect(stage.beta.balance()).toBe(103)
})

test.each([
  ['transfer', (stage: Stage) => stage.client.transfer('alpha', 'beta')],
  ['lone call', (stage: Stage) => stage.client.add('alpha', 10)],
  ['one-shot', (stage: Stage) => stage.client.submit('alpha', 'beta')],
])('a client that stood still for longer than its budget learns what became of its %s', async (_, begin) => {
  const stage = await Stage.set()
  const run = begin(stage)
  await stage.until(() => stage.wire.has('commit from client') || stage.wire.has('alone from client'))
  stage.client.process.pause()
  // NATS has given up its connection, and with that what it was answered.
  const lost = [stage.wire.lose('decided'), stage.wire.lose('loneDecided')]
  await stage.pass(60_000)
  for (const end of lost) end()
  stage.client.process.resume()
  await stage.until(() => run.done, 5_000)
  expect(run.result).toBe('committed')
  await stage.rest()
})

test('a client that stands still again and again gives up all the same', async () => {
  const stage = await Stage.set()
  const run = stage.client.transfer('alpha', 'beta')
  await stage.until(() => stage.wire.has('commit from client'))
  for (const replica of stage.group.replicas) replica.crash()
  for (let turns = 0; turns < 20; turns += 1) {
    stage.client.process.pause()
    await stage.pass(2_200)
    stage.client.process.resume()
    await stage.pass(100)
  }
  expect(run.result).toBe('in doubt')
})

test('R22: a lock that went to another client while its holder slept is reported as lost at once, although no group can be reached', async () => {
  const stage = await Stage.set()
  const other = await stage.anotherClient('other')
  let signal: AbortSignal | undefined
  stage.client.begin(async (verdict) => {
    signal = (await verdict.lock('stock')).signal
  })
  await stage.until(() => signal !== undefined)
  const stays = stage.wire.hold('stay from client')
  await stage.until(() => stays.messages.length > 0)
  stage.client.process.pause()
  const next = other.begin((verdict) => verdict.lock('stock', { waitMs: 60_000 }))
  await stage.until(() => next.done)
  stage.client.process.resume()
  await stage.until(() => signal?.aborted === true, 100)
})

test('a known commit is returned at once after the client slept, although not all branches have applied it', async () => {
  const stage = await Stage.set()
  stage.wire.lose('outcome to beta')
  const run = stage.client.transfer('alpha', 'beta')
  await stage.until(() => stage.wire.has('decided'))
  await stage.pass(50)
  stage.client.process.pause()
  await stage.pass(2_000)
  stage.client.process.resume()
  await stage.until(() => run.done, 100)
  expect(run.result).toBe('committed')
})
