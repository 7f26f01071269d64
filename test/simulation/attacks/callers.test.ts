import { expect, test } from 'vitest'
import type { Run } from './client.ts'
import type { ServiceContract } from './service.ts'
import { gate, Stage } from './stage.ts'

/** Begins a transfer that waits after it has locked a row of alpha. Returns a function that lets it finish. */
async function lockRow(stage: Stage, key = 'a'): Promise<() => Promise<Run<unknown>>> {
  const held = gate()
  let isLocked = false
  const run = stage.client.begin((verdict) =>
    verdict.transaction(
      async (tx) => {
        await tx.on<ServiceContract>('alpha').add({ key, amount: -10 })
        isLocked = true
        await held.passed
        await tx.on<ServiceContract>('beta').add({ key, amount: 10 })
      },
      { budgetMs: 60_000 },
    ),
  )
  await stage.until(() => isLocked)
  return async () => {
    held.open()
    await stage.until(() => run.done)
    await stage.rest()
    return run
  }
}

async function disconnect(stage: Stage, name: string, forMs: number): Promise<void> {
  stage.simulation.network.disconnect(name)
  await stage.pass(forMs)
  stage.simulation.network.reconnect(name)
}

async function expectReleaseAfterKill(stage: Stage): Promise<void> {
  expect(stage.alpha.database.locks()).not.toEqual([])
  stage.client.process.crash()
  await stage.until(() => stage.alpha.database.locks().length === 0, 2_600)
  expect(stage.balances()).toEqual({ alpha: 100, beta: 100 })
}

test.each([0, 510, 20_000])(
  'R7: the rows of a client that is killed after %i ms are released within 3 s',
  async (ms) => {
    const stage = await Stage.set()
    await stage.anotherClient('same-owner')
    await lockRow(stage)
    await lockRow(stage, 'b')
    await stage.pass(ms)
    await expectReleaseAfterKill(stage)
  },
)

test('R7: a client whose replies to probes are lost is given up if it is killed soon after a call', async () => {
  const stage = await Stage.set()
  stage.wire.lose('present')
  await lockRow(stage)
  await stage.pass(4_000)
  await expectReleaseAfterKill(stage)
})

test('R7: an instance that has reconnected notices a kill once the client has replied again', async () => {
  const stage = await Stage.set()
  await lockRow(stage)
  await disconnect(stage, stage.alpha.instance().name, 1_000)
  await stage.pass(300)
  await expectReleaseAfterKill(stage)
})

test('R7: a blocked client keeps its transaction, even after NATS has disconnected it for missed pings', async () => {
  const stage = await Stage.set()
  const finish = await lockRow(stage)
  stage.client.process.pause()
  await stage.pass(10_000)
  await disconnect(stage, 'client', 10_000)
  stage.client.process.resume()
  expect((await finish()).result).toBe('committed')
})

test('R7: a client keeps its transaction if each of its reconnections takes less than 2 s', async () => {
  const stage = await Stage.set()
  stage.wire.lose('present')
  const finish = await lockRow(stage)
  for (let round = 0; round < 3; round += 1) {
    await stage.pass(490)
    await disconnect(stage, 'client', 1_990)
  }
  expect((await finish()).result).toBe('committed')
})

test('R7: after a restart of NATS, a client keeps its transaction although it reconnects long after the instance', async () => {
  const stage = await Stage.set()
  const finish = await lockRow(stage)
  stage.simulation.network.disconnect('client')
  await disconnect(stage, stage.alpha.instance().name, 200)
  await disconnect(stage, 'client', 20_000)
  expect((await finish()).result).toBe('committed')
})

test('R7: a client that comes back after it was given up gets a retryable abort', async () => {
  const stage = await Stage.set()
  const finish = await lockRow(stage)
  await disconnect(stage, 'client', 3_000)
  expect((await finish()).error).toMatchObject({
    reason: { code: 'unknown-branch', retryable: true, message: expect.stringContaining('disconnected from NATS') },
  })
  expect(stage.balances()).toEqual({ alpha: 100, beta: 100 })
})

test('R7: a branch that has voted outlives its client, and sends no more probes', async () => {
  const stage = await Stage.set()
  const prepares = stage.wire.hold('prepare')
  const votes = stage.wire.hold('vote')
  stage.client.transfer('alpha', 'beta')
  await stage.until(() => stage.wire.has('present'))
  stage.client.process.crash()
  prepares.release()
  await stage.pass(100)
  const probes = stage.wire.all('stayed').length
  await stage.pass(4_000)
  expect(stage.wire.all('stayed')).toHaveLength(probes)
  votes.release()
  await stage.rest()
  expect(stage.balances()).toEqual({ alpha: 90, beta: 110 })
})

test('a fast transaction causes no probe, and the slow branches of one client share their probes', async () => {
  const stage = await Stage.set()
  stage.client.transfer('alpha', 'beta')
  await stage.pass(2_000)
  expect(stage.wire.all('stayed')).toEqual([])
  await lockRow(stage)
  await lockRow(stage, 'b')
  await stage.pass(1_400)
  expect(stage.wire.all('stayed')).toHaveLength(4)
})
