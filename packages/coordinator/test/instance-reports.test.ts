import { maxIdsPerMessage, type ParticipantName, type RunningInstance } from '@verdict/protocol'
import { expect, test } from 'vitest'
import { LeaderHarness, on } from './leader-harness.ts'
import { group, instance, p, q } from './samples.ts'

const report = { type: 'instanceReport', instance: instance(p), version: '0.3.0', prepared: 2 } as const

test('reports of instances are requested while an operator looks, every 5 s at most', async () => {
  const harness = LeaderHarness.leading()
  const { instanceReports } = harness.leader
  const reportRequests = (): readonly string[] =>
    harness
      .take('announce')
      .filter(({ message }) => message.report)
      .map(({ subject }) => subject)
  await harness.clock.pass(60_000)
  expect(reportRequests()).toEqual([])
  instanceReports.look()
  instanceReports.look()
  expect(reportRequests()).toEqual([on.news(group)])
  await harness.clock.pass(5_000)
  instanceReports.look()
  expect(reportRequests()).toHaveLength(1)
})

test('a report is shown until the instance has been silent for long, and only its last one', async () => {
  const harness = LeaderHarness.leading()
  const { instanceReports } = harness.leader
  harness.sendAs(p, report)
  expect(instanceReports.look().instances).toEqual([]) // no report was requested
  harness.sendAs(p, { ...report, prepared: 1 })
  harness.sendAs(p, report)
  harness.sendAs(q, report)
  const { type: _, ...facts } = report
  expect(instanceReports.look().instances).toEqual([p, q].map((participant) => ({ participant, ageMs: 0, ...facts })))
  await harness.clock.pass(15_000)
  expect(instanceReports.look().instances).toEqual([])
})

test('the leader keeps as many reports as a message takes', () => {
  const harness = LeaderHarness.leading()
  const { instanceReports } = harness.leader
  instanceReports.look()
  const names = Array.from({ length: maxIdsPerMessage + 1 }, (_, position) => `p${1_000 + position}` as ParticipantName)
  for (const name of names) harness.sendAs(name, report)
  expect(instanceReports.look().instances.map(({ participant }: RunningInstance) => participant)).toEqual(
    names.slice(0, -1),
  )
})
