import { isLeaseLost, type Lease, LeaseUnavailable, type TransactionOptions, type Verdict } from '@verdict/client'
import { describe, expect, test } from 'vitest'
import { collectWarnings } from '../../../infra/test-runner/warnings.ts'
import type { Client } from './client.ts'
import type { ServiceContract } from './service.ts'
import { Stage } from './stage.ts'
import { under } from './wire.ts'

/** A client that dies or stands still is given up after this time: its time to live, and an eighth. */
const ttlMs = 11_250

async function holding(stage: Stage, client: Client, options = {}): Promise<Lease> {
  const claimed = client.begin((verdict) => verdict.lock('stock', options))
  await stage.until(() => claimed.done)
  if (claimed.value === undefined) throw claimed.error
  return claimed.value
}

/** Moves an amount from one service to another, under a lease. */
const move = (
  running: Pick<Verdict, 'transaction'>,
  amount = 10,
  { key = 'a', ...options }: TransactionOptions & { readonly key?: string } = {},
) =>
  running.transaction(async (tx) => {
    await tx.on<ServiceContract>('alpha').add({ key, amount: -amount })
    await tx.on<ServiceContract>('beta').add({ key, amount })
  }, options)

test('R20: a paused holder with all branches prepared commits nothing once another client has its lock', async () => {
  const stage = await Stage.set()
  const other = await stage.anotherClient('other')
  const lease = await holding(stage, stage.client)
  const commit = stage.wire.hold('commit from client')
  const late = stage.client.begin(() => move(lease, 10, { key: 'b', budgetMs: 60_000 }))
  await stage.until(() => stage.wire.has('commit from client'))
  stage.client.process.pause()
  const next = await holding(stage, other)
  expect(next.token).toBeGreaterThan(lease.token)
  const moved = other.begin(() => move(next, 25))
  await stage.until(() => moved.done)
  stage.client.process.resume()
  expect(() => lease.throwIfLost()).toThrow('is no longer held')
  commit.release()
  await stage.until(() => late.done)
  expect([moved.result, late.result, isLeaseLost(late.error)]).toEqual(['committed', 'aborted', true])
  await stage.rest()
  expect([stage.balances(), stage.balances('b')]).toEqual([
    { alpha: 75, beta: 125 },
    { alpha: 100, beta: 100 },
  ])
})

test('R20: nothing commits under a lock that was released before', async () => {
  const stage = await Stage.set()
  for (let time = 0; time < 5; time += 1) {
    const lease = await holding(stage, stage.client)
    const late = stage.client.begin(async (verdict) => {
      await lease.release()
      await verdict.transaction((tx) => tx.set(verdict.setting<number>('count'), time), { under: lease })
    })
    await stage.until(() => late.done)
    expect([late.result, isLeaseLost(late.error)]).toEqual(['aborted', true])
  }
})

test('R19: a claim ends with its client, and the next one in the queue holds', async () => {
  const stage = await Stage.set()
  const [second, third] = [await stage.anotherClient('second'), await stage.anotherClient('third')]
  await holding(stage, stage.client)
  const waiting = [second, third].map((client) => client.begin((verdict) => verdict.lock('stock', { waitMs: 60_000 })))
  await stage.pass(100)
  second.process.crash()
  stage.client.process.crash()
  const fromMs = stage.simulation.nowMs
  await stage.until(() => waiting[1]?.done === true)
  expect(waiting[1]?.result).toBe('committed')
  const tookMs = stage.simulation.nowMs - fromMs
  expect(tookMs).toBeGreaterThan(ttlMs * 0.6)
  expect(tookMs).toBeLessThan(ttlMs + 1_000)
})

test('R19: only a lease that may be lost early ends about a second after its connection', async () => {
  const stage = await Stage.set()
  const other = await stage.anotherClient('other')
  const lease = await holding(stage, stage.client, { releaseWhen: 'disconnected' })
  const waiting = other.begin((verdict) => verdict.lock('stock', { waitMs: 60_000 }))
  await stage.pass(8_000)
  expect(waiting.done).toBe(false)
  expect(() => lease.throwIfLost()).not.toThrow()
  stage.client.process.crash()
  const fromMs = stage.simulation.nowMs
  await stage.until(() => waiting.done)
  expect(stage.simulation.nowMs - fromMs).toBeLessThan(2_000)
})

test('R19: a lease outlives its leader, and one leader after another', async () => {
  const stage = await Stage.set()
  const other = await stage.anotherClient('other')
  const lease = await holding(stage, stage.client)
  const waiting = other.begin((verdict) => verdict.lock('stock', { waitMs: 120_000 }))
  for (let leaders = 0; leaders < 6; leaders += 1) {
    const dead = stage.group.crashLeader()
    await stage.newLeader(dead)
    dead.start()
    await stage.pass(4_000)
  }
  expect([waiting.done, lease.signal.aborted]).toEqual([false, false])
  const moved = stage.client.begin(() => move(lease))
  await stage.until(() => moved.done)
  expect(moved.result).toBe('committed')
  const released = stage.client.begin(() => lease.release())
  await stage.until(() => released.done && waiting.done)
  expect(waiting.result).toBe('committed')
})

test('R21: the next holder starts when all have applied what the last one committed', async () => {
  const stage = await Stage.set()
  const other = await stage.anotherClient('other')
  const lease = await holding(stage, stage.client)
  const outcome = stage.wire.hold('outcome')
  const moved = stage.client.begin(() => move(lease, 10, { wait: 'decided' }))
  await stage.until(() => moved.done)
  expect(moved.result).toBe('committed')
  const released = stage.client.begin(() => lease.release())
  const impatient = other.begin((verdict) => verdict.lock('stock', { waitMs: 500 }))
  await stage.until(() => released.done && impatient.done)
  expect(impatient.error).toBeInstanceOf(LeaseUnavailable)
  expect(String(impatient.error)).toMatch(/has not applied main_\S+ yet, which was committed under it/)
  const early = await holding(stage, other, { startWhen: 'granted' })
  await stage.pass(1_000)
  const patient = stage.client.begin((verdict) => verdict.lock('stock', { waitMs: 60_000 }))
  const freed = other.begin(() => early.release())
  await stage.pass(2_000)
  expect([freed.done, patient.done]).toEqual([true, false])
  outcome.release()
  await stage.until(() => patient.done)
  expect(stage.balances()).toEqual({ alpha: 90, beta: 110 })
})

describe('a lock that guards transactions', () => {
  /** Enough for two log entries and their messages, and far less than the delay of a `settled` entry. */
  const handOverMs = 10

  async function finish<T>(stage: Stage, work: (verdict: Verdict) => Promise<T>): Promise<void> {
    const run = stage.client.begin(work)
    await stage.until(() => run.done)
    expect(run.error).toBeUndefined()
  }

  test('passes to a waiting client without waiting for a timer', async () => {
    const stage = await Stage.set()
    const other = await stage.anotherClient('other')
    const lease = await holding(stage, stage.client)
    const next = other.begin((verdict) => verdict.lock('stock'))
    await stage.until(() => stage.wire.has('await'))
    await finish(stage, () => move(lease))
    stage.client.begin(() => lease.release())
    await stage.until(() => next.done, handOverMs)
  })

  test('lets no branch delay its acknowledgement, even if the holder does not wait for it', async () => {
    const stage = await Stage.set()
    const lease = await holding(stage, stage.client)
    await finish(stage, () => move(lease, 10, { wait: 'decided' }))
    await stage.rest()
    expect(stage.wire.all('outcome').map(({ message }) => 'unhurried' in message)).toEqual([false, false])
  })

  test('is granted again by the reply to the claim', async () => {
    const stage = await Stage.set()
    await finish(stage, async (verdict) => {
      for (let cycle = 0; cycle < 5; cycle += 1) {
        await using lease = await verdict.lock('stock')
        await move(lease)
      }
    })
    expect(stage.wire.all('await')).toEqual([])
  })

  test('waits for no timer if the acknowledgements arrive between the release and the next claim', async () => {
    const stage = await Stage.set()
    const lease = await holding(stage, stage.client)
    const acknowledgements = stage.wire.hold('ack')
    await finish(stage, () => move(lease, 10, { wait: 'decided' }))
    await finish(stage, () => lease.release())
    await stage.pass(handOverMs)
    acknowledgements.release()
    await stage.pass(handOverMs)
    const next = stage.client.begin((verdict) => verdict.lock('stock'))
    await stage.until(() => next.done, handOverMs)
  })

  test('writes no early `settled` entry while it keeps its holder', async () => {
    const stage = await Stage.set()
    const lease = await holding(stage, stage.client)
    const counts: number[] = []
    stage.group.onEvent((_, event) => event.kind === 'settled' && counts.push(event.count))
    await finish(stage, async (verdict) => {
      await move(lease)
      await expect(verdict.lock('stock', { waitMs: 0 })).rejects.toThrow(LeaseUnavailable)
      await (await verdict.lock('another')).release()
      await move(lease)
    })
    await stage.rest()
    expect(counts).toEqual([2])
  })
})

test('R20: branches prepared under leases are aborted if no process that knows the leases is left', async () => {
  const stage = await Stage.set()
  const other = await stage.anotherClient('other')
  const lease = await holding(stage, stage.client)
  const vote = stage.wire.hold('vote')
  stage.client.begin(() => move(lease))
  await stage.until(() => stage.alpha.database.prepared().length === 1 && stage.beta.database.prepared().length === 1)
  stage.client.process.crash()
  const dead = stage.group.crashLeader()
  vote.drop()
  const next = await holding(stage, other, { waitMs: 60_000 })
  expect(next.token).toBeGreaterThan(lease.token)
  dead.start()
  await stage.rest()
  expect(stage.balances()).toEqual({ alpha: 100, beta: 100 })
})

test('R20: a new leader that first learns of a transaction from a participant commits it when the owner repeats the request', async () => {
  const stage = await Stage.set()
  const lease = await holding(stage, stage.client)
  const vote = stage.wire.hold('vote')
  const moving = stage.client.begin(() => move(lease))
  await stage.until(() => stage.alpha.database.prepared().length === 1 && stage.beta.database.prepared().length === 1)
  const commit = stage.wire.hold('commit from client')
  const dead = stage.group.crashLeader()
  vote.drop()
  await stage.newLeader(dead)
  await stage.until(() => stage.wire.has('inquiry'))
  await stage.pass(500)
  expect(moving.done).toBe(false)
  commit.release()
  await stage.until(() => moving.done)
  expect(moving.result).toBe('committed')
  dead.start()
  await stage.rest()
  expect(stage.balances()).toEqual({ alpha: 90, beta: 110 })
})

test('R20: no increment of a setting by concurrent clients is lost, whichever process dies', async () => {
  const stage = await Stage.set()
  const clients = [stage.client, await stage.anotherClient('second'), await stage.anotherClient('third')]
  const counting = clients.map((client) =>
    client.begin(async (verdict) => {
      const count = verdict.setting<number>('count')
      for (let made = 0; made < 10; made += 1) await count.update((now) => (now ?? 0) + 1)
    }),
  )
  await stage.pass(20)
  const dead = stage.group.crashLeader()
  await stage.newLeader(dead)
  dead.start()
  await stage.until(() => counting.every(({ done }) => done))
  expect(counting.map(({ result }) => result)).toEqual(['committed', 'committed', 'committed'])
  const read = stage.client.begin((verdict) => verdict.setting<number>('count').get())
  await stage.until(() => read.done)
  expect(read.value?.value).toBe(30)
})

test('R20: a transaction that has read a setting is aborted when that was changed, and all changes with it', async () => {
  const stage = await Stage.set()
  const other = await stage.anotherClient('other')
  const commit = stage.wire.hold('commit from client')
  const moving = stage.client.begin((verdict) =>
    verdict.transaction(async (tx) => {
      const to = await tx.get(verdict.setting<string>('route'))
      await tx.on<ServiceContract>('alpha').add({ key: 'a', amount: to === undefined ? 1 : 2 })
      await tx.set(verdict.setting<string>('seen'), to ?? 'nothing')
    }),
  )
  await stage.until(() => stage.wire.has('commit from client'))
  const changed = other.begin((verdict) => verdict.setting<string>('route').set('beta'))
  await stage.until(() => changed.done)
  commit.release()
  await stage.until(() => moving.done)
  expect([moving.result, moving.reason]).toEqual(['aborted', 'setting-changed'])
  const read = other.begin((verdict) => verdict.setting<string>('seen').get())
  await stage.until(() => read.done)
  expect([read.result, read.value]).toEqual(['committed', undefined])
  await stage.rest()
  expect(stage.balances()).toEqual({ alpha: 100, beta: 100 })
})

test('R22: a client no longer considers a lease valid once another client has it', async () => {
  const stage = await Stage.set()
  const other = await stage.anotherClient('other')
  const lease = await holding(stage, stage.client)
  const waiting = other.begin((verdict) => verdict.lock('stock', { waitMs: 60_000 }))
  stage.simulation.network.partition(
    [stage.client.process.name],
    stage.group.replicas.map(({ name }) => name),
  )
  await stage.until(() => waiting.done)
  expect([waiting.result, lease.signal.aborted]).toEqual(['committed', true])
})

test('R22: a machine that was suspended knows at once that its lease may be gone', async () => {
  const stage = await Stage.set()
  const lease = await holding(stage, stage.client)
  expect(() => lease.throwIfLost()).not.toThrow()
  stage.client.process.setWallOffset(60_000)
  expect(() => lease.throwIfLost()).toThrow('The lock stock is no longer held')
})

test('a group of an earlier format reports which feature it lacks, and has the feature once the format is raised', async () => {
  const stage = await Stage.set({ format: 2 })
  const refused = stage.client.begin((verdict) => verdict.lock('stock'))
  await stage.until(() => refused.done)
  expect(String(refused.error)).toMatch(
    /has format 2, .* need format 3\. .* run: verdict group upgrade --group main \(See \S+#needs-upgrade\)$/,
  )
  stage.wire.request('ops', under.operate(stage.group.id, 'ops' as never), { type: 'upgrade', to: 3 })
  await stage.until(() => stage.group.status().format === 3)
  await holding(stage, stage.client)
})

test("an instance's update of its metadata is not lost while it is registered again", async () => {
  const stage = await Stage.set()
  const registering = stage.client.begin((verdict) => verdict.service<string>('render').register('one'))
  await stage.until(() => registering.done)
  const replicas = stage.group.replicas.map(({ name }) => name)
  stage.simulation.network.partition([stage.client.process.name], replicas)
  await stage.pass(15_000)
  const claiming = stage.wire.hold('act from client')
  stage.simulation.network.heal()
  await stage.until(() => claiming.messages.length > 0)
  const updating = stage.client.begin(async () => await registering.value?.update('two'))
  await stage.pass(100)
  claiming.release()
  await stage.until(() => updating.done)
  await stage.pass(10_000)
  const read = stage.client.begin((verdict) => verdict.service<string>('render').instances())
  await stage.until(() => read.done)
  expect([...(read.value?.values() ?? [])]).toEqual(['two'])
})

test.each([false, true])('a one-shot has its values also from the next leader (under a lease: %s)', async (isUnder) => {
  const stage = await Stage.set()
  const lease = await holding(stage, stage.client)
  const decided = stage.wire.lose('decided')
  const acks = stage.wire.hold('ack')
  const submitted = stage.client.begin((verdict) =>
    (isUnder ? lease : verdict).submit([
      verdict.call<ServiceContract>('alpha').add({ key: 'a', amount: -10 }),
      verdict.call<ServiceContract>('beta').add({ key: 'a', amount: 10 }),
    ]),
  )
  await stage.until(() => stage.wire.has('outcome'))
  await stage.pass(50)
  const dead = stage.group.crashLeader()
  acks.release()
  decided()
  await stage.newLeader(dead)
  await stage.until(() => submitted.done)
  dead.start()
  expect([submitted.result, submitted.value?.values]).toEqual(['committed', [90, 110]])
})

test('a client that reruns a kept id under the next lease gets no warning about different calls', async () => {
  using warned = collectWarnings()
  const stage = await Stage.set()
  const id = stage.client.verdict.newId()
  for (let run = 0; run < 2; run += 1) {
    const lease = await holding(stage, stage.client)
    const paid = stage.client.begin((verdict) =>
      lease.submit([verdict.call<ServiceContract>('alpha').add({ key: 'a', amount: 1 })], { id }),
    )
    await stage.until(() => paid.done)
    expect([paid.result, paid.value?.replayed]).toEqual(['committed', run === 1])
    const released = stage.client.begin(() => lease.release())
    await stage.until(() => released.done)
  }
  expect(warned.messages).toEqual([])
})
