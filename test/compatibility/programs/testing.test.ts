import { connect } from '@verdict/client'
import {
  type CoordinatorEvent,
  groupIdOf,
  ManifestError,
  makeManifest,
  parseManifest,
  startCoordinator,
} from '@verdict/coordinator'
import { defineParticipant, operation } from '@verdict/participant'
import { initLmdbStore, openLmdbStore, type ReplicaId } from '@verdict/raft'
import { systemClock, systemRandom } from '@verdict/runtime'
import { createLog, type Log, startTelemetry } from '@verdict/telemetry'
import {
  ConnectionLostError,
  type CrashReport,
  CrashTestError,
  checkRule,
  crashTest,
  describeResource,
  memoryDatabase,
  memoryResource,
  noFaults,
  type ResourceHarness,
  rulesFor,
  SimulatedDatabase,
  type SimulatedSession,
  SimulatedSqlError,
  simulatedResource,
  startInProcess,
} from '@verdict/testing'
import { describe, expect, test } from 'vitest'
import { z } from 'zod'
import { temporaryFolder } from './surroundings.ts'

const pay = operation({
  input: z.object({ cents: z.number() }),
  run: ({ cents }, { table }: SimulatedSession) => table.add('till', -cents, { min: 0 }),
})

test('the crash kit passes a sound operation, and names the fault of another one', async () => {
  let database = memoryDatabase()
  const examine = (run: (cents: number, session: SimulatedSession) => Promise<unknown>): Promise<CrashReport> => {
    const change = operation({ input: z.number(), run })
    return crashTest({
      define: () => defineParticipant({ name: 'till', resource: memoryResource(database), operations: { change } }),
      call: { operation: 'change', input: 30 },
      reset: () => {
        database = memoryDatabase({ till: 100 })
      },
      state: () => database.value('till'),
      accept: ['slow'],
      budgetMs: 5_000,
    })
  }
  const sound = await examine((cents, { table }) => table.add('till', -cents, { min: 0 }))
  sound.assert()
  expect(sound).toMatchObject({ participant: 'till', operation: 'change', faults: [] })
  let paid = 0
  const faulty = await examine(async (cents, { table }) => {
    paid += cents
    await table.put('till', 100 - paid)
  })
  expect(faulty.faults.length).toBeGreaterThan(0)
  expect(() => faulty.assert()).toThrow(CrashTestError)
})

/** A harness that somebody wrote for a resource of theirs, here the one in memory. */
const harness: ResourceHarness<SimulatedSession> = {
  lacks: ['spoil', 'losePrepareAnswer', 'loseCommitAnswer', 'failover', 'unfit'],
  create: async () => {
    const database = memoryDatabase()
    return {
      isShared: true,
      instance: () => memoryResource(database),
      read: async ({ table }, key) => (await table.get(key))?.toString(),
      write: ({ table }, key, value) => table.put(key, value),
      committed: async (key) => database.value(key)?.toString(),
      crash: async () => {
        database.crash()
        database.restart()
      },
      dispose: async () => database.crash(),
    }
  },
}

describeResource('a harness of one’s own', harness, { describe, test })

test('sentences of the contract can be checked one by one', async () => {
  const [rule] = rulesFor(harness)
  if (rule === undefined) throw new Error('there is no sentence')
  expect(rule.sentence).toMatch(/./)
  await checkRule(rule, harness)
})

test('the simulated database can be watched, and fails as it is told to', async () => {
  const database = new SimulatedDatabase({
    clock: systemClock,
    random: systemRandom,
    maxPrepared: 4,
    values: { till: 5 },
    faults: { ...noFaults, latencyMs: [0, 0], flushMs: [0, 0], noticeMs: [0, 0] },
  })
  const resource = simulatedResource(database, { clock: systemClock, instance: 'one', capacity: 4 })
  await using verdict = await startInProcess()
  const definition = defineParticipant({ name: 'till', resource, operations: { pay } })
  await using _serving = await definition.serve({ world: verdict.world })
  await using client = await connect({ world: verdict.world, owner: 'test' })
  const { receipt } = await client.submit([client.call<typeof definition>('till').pay({ cents: 2 })])
  expect([database.value('till'), [...database.values()]]).toEqual([3, [['till', 3]]])
  expect([database.prepared(), database.locks()]).toEqual([[], []])
  expect(database.rows()).toMatchObject([{ id: receipt.id }])
  expect(database.effects()).toHaveLength(1)
  const broke = client.submit([client.call<typeof definition>('till').pay({ cents: 9 })])
  await expect(broke).rejects.toMatchObject({ code: 'transaction-aborted' })
  expect(new SimulatedSqlError('55P03', 'locked')).toMatchObject({ code: '55P03', heldBy: [] })
  expect(new ConnectionLostError()).toMatchObject({ code: 'connection-lost' })
})

test('a coordinator runs inside a program of one’s own, and tells what happens', async () => {
  using folder = temporaryFolder()
  await using verdict = await startInProcess()
  const { world } = verdict
  const manifest = makeManifest('other', ['only'], systemRandom, 360)
  expect(parseManifest(JSON.stringify(manifest))).toEqual(manifest)
  expect(() => parseManifest('{}')).toThrow(ManifestError)
  const replica = 'only' as ReplicaId
  const store = { path: folder.path, group: groupIdOf(manifest), replica, members: manifest.replicas }
  await initLmdbStore(store)
  const events: CoordinatorEvent[] = []
  const coordinator = await startCoordinator({
    manifest,
    replica,
    store: await openLmdbStore(store),
    world,
    namespace: 'verdict',
    version: 'mine',
    settings: { settleDelayMs: 10 },
    raft: { heartbeatMs: 5, electionTimeoutMinMs: 10, electionTimeoutMaxMs: 20 },
    onEvent: (event) => events.push(event),
  })
  const names = ['till', 'safe'] as const
  const define = (name: string) =>
    defineParticipant({ name, resource: memoryResource({ till: 9 }), operations: { pay } })
  const serving = await Promise.all(names.map((name) => define(name).serve({ world })))
  await using client = await connect({ world, owner: 'test', group: 'other' })
  const calls = names.map((name) => client.call<ReturnType<typeof define>>(name).pay({ cents: 1 }))
  const { receipt } = await client.submit(calls)
  await expect
    .poll(() => events.map(({ kind }) => kind), { timeout: 20_000 })
    .toEqual(expect.arrayContaining(['leading', 'decided', 'settled']))
  expect(coordinator.record(receipt.id)).toMatchObject({ outcome: 'committed', settled: true, hazards: [] })
  expect(coordinator.status()).toMatchObject({
    group: coordinator.group,
    role: 'leader',
    version: 'mine',
    unsettled: 0,
  })
  await Promise.all(serving.map((each) => each.stop()))
  await client.close()
  await coordinator.stop()
})

test('a service has a log, and telemetry that asks for nothing costs nothing', async () => {
  const lines: Record<string, unknown>[] = []
  const destination = { write: (line: string) => void lines.push(JSON.parse(line)) }
  const log: Log = createLog({ name: 'till', level: 'warn', base: { shop: 'north' }, destination })
  log.info('not told')
  log.warn({ cents: 1 }, 'told')
  const telemetry = await startTelemetry({ service: 'till', version: '1.0.0', attributes: { shop: 'north' }, log })
  await telemetry.stop()
  expect(lines).toMatchObject([{ name: 'till', shop: 'north', cents: 1, msg: 'told' }])
})
