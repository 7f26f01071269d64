import { describe, expect, test } from 'vitest'
import { restartInTurn, transferLeadership } from '../servers/operations.ts'
import { firstServers, nameOf, services, setStage, sufferFault } from '../servers/scripts.ts'
import { Traffic } from '../servers/traffic.ts'
import type { ServiceContract } from './service.ts'
import { gate, type Stage } from './stage.ts'

test('commits resume within 3 s after the host of the leader goes silent', async () => {
  const stage = await setStage()
  const { pauseMs, errors } = await sufferFault(stage, (links) => links.silence(stage.group.leader.name))
  expect(pauseMs).toBeLessThan(3_000)
  expect(errors).toEqual([])
})

describe('a cut between the servers of two services', () => {
  async function cutBetweenFollowers(follows: boolean) {
    const stage = await setStage({ servers: { firstServers, follows } })
    const [one, other] = [nameOf(stage, 'follower 1'), nameOf(stage, 'follower 2')]
    return await sufferFault(stage, (links) => links.cut(one, other), 20_000)
  }

  test('stops all commits if services stay at their servers', async () => {
    const { pauseMs, errors } = await cutBetweenFollowers(false)
    expect(pauseMs).toBeGreaterThan(19_000)
    expect(errors).not.toEqual([])
  })

  test('delays no commit if services follow the leader', async () => {
    const { pauseMs, errors } = await cutBetweenFollowers(true)
    expect(pauseMs).toBeLessThan(300)
    expect(errors).toEqual([])
  })
})

describe.each([
  ['a transfer of leadership', transferLeadership],
  ['a rolling restart', restartInTurn],
])('%s', (_, operate) => {
  /** Runs the operation, and checks that every service has moved to the new leader. */
  async function operateAndMove(stage: Stage): Promise<void> {
    const { cluster, group } = stage
    const before = cluster.moves.length
    await operate(stage)
    // A service waits up to 4 s for its turn, and 5 s more before it returns to a server that it has left in silence.
    await stage.pass(10_000)
    expect(cluster.moves.slice(before)).toEqual(expect.arrayContaining(services))
    expect(services.map((name) => cluster.serverOf(name))).toEqual(services.map(() => group.leader.name))
  }

  test('fails no transaction, and runs no operation twice', async () => {
    const stage = await setStage()
    const traffic = new Traffic(stage, 50)
    await operateAndMove(stage)
    expect(await traffic.finish()).toEqual([])
    await stage.rest()
    expect(stage.alpha.executed).toHaveLength(traffic.runs.length)
  })

  test.each([{}, { releaseWhen: 'disconnected' }] as const)('ends no lock with the options %j', async (options) => {
    const stage = await setStage()
    const other = await stage.anotherClient('other')
    const held = stage.client.begin((verdict) => verdict.lock('stock', options))
    await stage.until(() => held.done)
    const waiting = other.begin((verdict) => verdict.lock('stock', { waitMs: 60_000 }))
    await operateAndMove(stage)
    expect([held.result, waiting.result]).toEqual(['committed', 'nothing yet'])
    expect(() => held.value?.throwIfLost()).not.toThrow()
    stage.client.begin(async () => await held.value?.release())
    await stage.until(() => waiting.result === 'committed', 100)
  })

  test('ends no leadership of an election', async () => {
    const stage = await setStage()
    const term = gate()
    const leading = stage.client.begin((verdict) =>
      verdict.election('reports').lead(async (lease) => {
        await term.passed
        lease.throwIfLost()
      }),
    )
    await stage.pass(100)
    await operateAndMove(stage)
    term.open()
    await stage.until(() => leading.done)
    expect(leading.result).toBe('committed')
  })

  test('lets a watch see each change of a setting within 5 s', async () => {
    const stage = await setStage()
    const writer = await stage.anotherClient('writer')
    const [written, seen]: [number[], number[]] = [[], []]
    stage.client.begin(async (verdict) => {
      for await (const now of await verdict.setting<number>('price').watch()) if (now) seen.push(now.value)
    })
    let isWriting = true
    // A watch skips a value that is replaced before its next poll, which may take seconds after a change of leader. So
    // the writer waits for the watch.
    let longestLagMs = 0
    const writing = writer.begin(async (verdict) => {
      while (isWriting) {
        await verdict.setting<number>('price').set(written.length)
        written.push(written.length)
        const writtenAtMs = stage.simulation.nowMs
        do await new Promise<void>((resolve) => stage.simulation.plan(100, resolve))
        while (seen.length < written.length)
        longestLagMs = Math.max(longestLagMs, stage.simulation.nowMs - writtenAtMs)
      }
    })
    await operateAndMove(stage)
    isWriting = false
    await stage.until(() => writing.done)
    expect(writing.result).toBe('committed')
    expect(seen).toEqual(written)
    expect(longestLagMs).toBeLessThan(5_000)
  })

  /** Begins a transaction that keeps a row of alpha locked until the gate opens. */
  async function lockRow(stage: Stage) {
    const held = gate()
    const run = stage.client.begin((verdict) =>
      verdict.transaction(
        async (tx) => {
          await tx.on<ServiceContract>('alpha').add({ key: 'a', amount: -10 })
          await held.passed
        },
        { budgetMs: 60_000 },
      ),
    )
    await stage.pass(1_000)
    expect(stage.alpha.database.locks()).not.toEqual([])
    return { run, held }
  }

  test('keeps the open branch of a waiting caller', async () => {
    const stage = await setStage()
    const { run, held } = await lockRow(stage)
    await operateAndMove(stage)
    held.open()
    await stage.until(() => run.done)
    expect(run.result).toBe('committed')
  })

  test.each(['just before', 'just after'])(
    'frees within 3 s the rows of a caller that is killed %s a move',
    async (when) => {
      const stage = await setStage()
      await lockRow(stage)
      const { cluster, simulation } = stage
      const before = cluster.moves.length
      let [killedAtMs, freedAtMs] = [Number.NaN, Number.NaN]
      simulation.afterEachStep(() => {
        const isDue = when === 'just before' || cluster.moves.includes('alpha-1', before)
        if (isDue && stage.client.process.running) {
          stage.client.process.crash()
          killedAtMs = simulation.nowMs
        }
        if (Number.isNaN(freedAtMs) && stage.alpha.database.locks().length === 0) freedAtMs = simulation.nowMs
      })
      await operate(stage)
      await stage.until(() => cluster.moves.includes('alpha-1', before))
      await stage.pass(3_000)
      expect(freedAtMs - killedAtMs).toBeLessThan(3_000)
    },
  )
})

test.each([300, 700, 3_000, 12_000])('services that are paused for %i ms do not move', async (pauseMs) => {
  const stage = await setStage()
  const before = [...stage.cluster.moves]
  for (const process of [stage.client.process, stage.alpha.instance()]) {
    process.pause()
    await stage.pass(pauseMs)
    process.resume()
    await stage.pass(2_000)
  }
  expect(stage.cluster.moves).toEqual(before)
})
