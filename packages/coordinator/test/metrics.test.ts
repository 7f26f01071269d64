import type { HazardReport } from '@verdict/protocol'
import { maxLabelValues } from '@verdict/protocol/telemetry'
import { afterEach, beforeEach, expect, test } from 'vitest'
import { Recorded } from '../../../test/processes/telemetry/recorded.ts'
import { CoordinatorMetrics } from '../src/telemetry/metrics.ts'
import { LeaderHarness, replicaId, settled } from './leader-harness.ts'
import { calledList, id, instance, p, participant, prepared, q, readOnly, refused, sealed } from './samples.ts'
import { abort, commit, held, vote, voteAll } from './traced.ts'

const here = { 'verdict.replica': replicaId }

let recorded: Recorded
beforeEach(() => {
  recorded = new Recorded()
})
afterEach(() => recorded[Symbol.dispose]())

/** The values of a metric by their attributes, beside the replica's. */
async function counted(name: string): Promise<unknown[]> {
  return (await recorded.points(name)).map(({ attributes: { 'verdict.replica': replica, ...rest }, value }) => {
    expect(replica).toBe(replicaId)
    return [rest, value]
  })
}

test('votes are counted by participant and kind, and refusals by the codes that the protocol defines', async () => {
  const harness = LeaderHarness.leading()
  harness.request(commit(1))
  vote(harness, p)
  vote(harness, q, { kind: 'busy', instance: instance(q), found: 'underway' })
  vote(harness, q, refused(q, 'lock-timeout'))
  harness.request(commit(2))
  vote(harness, p, prepared(p), 2)
  vote(harness, q, refused(q, 'insufficient-funds'), 2)
  vote(harness, q, refused(q), 9)
  expect(await counted('verdict.coordinator.votes')).toEqual([
    [{ 'verdict.participant': p, 'verdict.vote': 'prepared' }, 2],
    [{ 'verdict.participant': q, 'verdict.vote': 'busy' }, 1],
    [{ 'verdict.participant': q, 'verdict.vote': 'refused', 'error.type': 'lock-timeout' }, 1],
    [{ 'verdict.participant': q, 'verdict.vote': 'refused', 'error.type': '_OTHER' }, 1],
  ])
})

test('decisions are counted by outcome and cause, and the waiting time of the owner is measured', async () => {
  const harness = LeaderHarness.leading()
  harness.request(commit(1))
  await harness.clock.pass(10)
  harness.request(commit(1))
  await harness.clock.pass(10)
  await voteAll(harness)
  harness.request(commit(2))
  vote(harness, q, refused(q), 2)
  await settled()
  harness.request(commit(3))
  for (const one of [p, q]) vote(harness, one, readOnly(one), 3)
  harness.sendAs(p, { type: 'inquiry', instance: instance(p), branches: [held(4)] })
  await voteAll(harness, 4)
  harness.request(abort(5))
  await settled()
  expect(await counted('verdict.coordinator.decisions')).toEqual([
    [{ 'verdict.outcome': 'committed' }, 2],
    [{ 'verdict.outcome': 'aborted', 'error.type': '_OTHER' }, 1],
    [{ 'verdict.outcome': 'aborted', 'error.type': 'client-aborted' }, 1],
  ])
  const durations = await counted('verdict.coordinator.commit.duration')
  expect(durations).toMatchObject([
    [
      { 'verdict.outcome': 'committed', 'verdict.path': 'logged', 'verdict.mode': 'interactive' },
      { count: 1, sum: 0.02 },
    ],
    [
      { 'verdict.outcome': 'aborted', 'verdict.path': 'logged' },
      { count: 1, sum: 0 },
    ],
    [
      { 'verdict.outcome': 'committed', 'verdict.path': 'read-only' },
      { count: 1, sum: 0 },
    ],
  ])
})

test('hazards are counted, once each', async () => {
  const harness = LeaderHarness.leading()
  harness.request(commit(1))
  await voteAll(harness)
  const { digest } = sealed(id(1), calledList(p, q))
  const report: HazardReport = { type: 'hazard', id: id(1), digest, kind: 'effects-lost', note: 'gone' }
  for (let times = 0; times < 2; times += 1) {
    harness.sendAs(p, report)
    await settled()
  }
  expect(await counted('verdict.coordinator.hazards')).toEqual([
    [{ 'verdict.participant': p, 'verdict.hazard': 'effects-lost' }, 1],
  ])
})

test('only refusals for lack of capacity are counted, by the name of the limit', async () => {
  const byNumber = LeaderHarness.leading({ maxUnderway: 1 })
  byNumber.request(commit(1))
  byNumber.request(commit(1))
  byNumber.request(commit(2))
  byNumber.sendAs(p, { type: 'inquiry', instance: instance(p), branches: [held(1), held(3), held(4)] })
  const byBytes = LeaderHarness.leading({ maxUnderwayBytes: 1 })
  byBytes.request(commit(1))
  byBytes.request(commit(2))
  expect(await counted('verdict.limit.refusals')).toEqual([
    [{ 'verdict.limit': 'maxUnderway' }, 2],
    [{ 'verdict.limit': 'maxUnderwayBytes' }, 1],
  ])
})

test('participants above the limit of label values share one value', async () => {
  const metering = new CoordinatorMetrics(replicaId)
  for (let number = 0; number < 2 * maxLabelValues; number += 1) {
    const of = participant(`p${number}`)
    metering.voted(of, prepared(of))
    metering.hazard(of, 'effects-lost')
  }
  for (const name of ['verdict.coordinator.votes', 'verdict.coordinator.hazards']) {
    expect(await counted(name)).toHaveLength(maxLabelValues + 1)
  }
})

test('pending and in-doubt transactions are read at each collection, until the gauges are stopped', async () => {
  const metering = new CoordinatorMetrics(replicaId)
  let reads = 0
  const end = metering.observe({
    underway: () => ++reads,
    inDoubt: () => 7,
    oldestInDoubtMs: () => 1_500,
    hazardous: () => 2,
    troubles: (kind) => (kind === 'failing' ? 3 : 0),
    sessions: () => 4,
    claims: () => 5,
    server: () => ({
      name: 'a',
      runningMs: 60_000,
      peers: [{ name: 'b', silentMs: 12_500 }],
      backups: { everyMs: 60_000, ageMs: 90_500, failure: 'EROFS' },
    }),
  })
  expect(await recorded.points('verdict.coordinator.underway')).toMatchObject([{ attributes: here, value: 1 }])
  expect(await counted('verdict.coordinator.in_doubt')).toEqual([[{}, 7]])
  expect(await counted('verdict.coordinator.in_doubt.age')).toEqual([[{}, 1.5]])
  expect(await counted('verdict.coordinator.hazards.open')).toEqual([[{}, 2]])
  expect(await counted('verdict.coordinator.troubles')).toContainEqual([{ 'verdict.trouble': 'failing' }, 3])
  expect(await counted('verdict.coordinator.claims')).toEqual([[{}, 5]])
  expect(await recorded.points('verdict.server.peer.silence')).toMatchObject([
    { attributes: { 'verdict.server': 'a', 'verdict.peer': 'b' }, value: 12.5 },
  ])
  const ofServer = { attributes: { 'verdict.server': 'a' } }
  expect(await recorded.points('verdict.server.backup.age')).toMatchObject([{ ...ofServer, value: 90.5 }])
  expect(await recorded.points('verdict.server.backup.failing')).toMatchObject([{ ...ofServer, value: 1 }])
  expect(reads).toBe(9)
  end()
  await recorded.metrics()
  expect(reads).toBe(9)
})

test('ids are in no metric, however many went through', async () => {
  const harness = LeaderHarness.leading()
  for (let number = 1; number <= 50; number += 1) {
    const list = calledList(p, q)
    harness.request(commit(number, { list, digest: sealed(id(number), list).digest }))
    for (const one of [p, q]) vote(harness, one, prepared(one), number, list)
  }
  await settled()
  const all = await recorded.metrics()
  const attributes = all.flatMap(({ dataPoints }) => dataPoints.map((point) => Object.keys(point.attributes)))
  expect(all.length).toBeGreaterThan(2)
  expect(attributes.flat()).not.toContain('verdict.transaction.id')
  expect(attributes.length).toBeLessThan(10)
})
