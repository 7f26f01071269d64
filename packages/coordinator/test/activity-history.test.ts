import { makeKey, maxIdsPerMessage, ownerName } from '@verdict/protocol'
import { type ActivityReport, historyMs, maxActivityEntries, otherAborts } from '@verdict/protocol/internal'
import { expect, test } from 'vitest'
import { activityReport, activitySummary, maxReportedCount } from '../../protocol/src/messages/activity.ts'
import { ActivityHistory, maxLabelled } from '../src/health/activity-history.ts'
import { activity, id, p, participant, q } from './samples.ts'

const cause = { code: 'unreachable', message: 'No instance is connected.', retryable: true }

test('the history adds up the reports of each period, and lists idle periods too', () => {
  const history = new ActivityHistory(1_000)
  history.add(1_000, activity({ logged: 2, latencies: [0, 0, 0, 0, 2] }))
  history.add(15_999, activity({ onePhase: 1, latencies: [1] }))
  history.add(31_000, activity({ aborts: [{ code: 'sold-out', count: 4 }] }))
  const { periods, total } = history.summary(31_000)
  const none = { logged: 0, onePhase: 0, readOnly: 0, inDoubt: 0, aborts: [] }
  const commits = { logged: 2, onePhase: 1, p50Ms: 2, p99Ms: 2 }
  const aborts = [{ code: 'sold-out', count: 4, isFailure: false }]
  expect(periods).toEqual([{ ...none, ...commits }, none, { ...none, aborts }])
  expect(total).toEqual({ ...none, ...commits, aborts })
})

test('a failure counts for the participant that it names, and otherwise for the group', () => {
  const history = new ActivityHistory(0)
  const aborts = [
    { code: 'unreachable', count: 3, participant: p, cause },
    { code: 'sold-out', count: 2, participant: q },
  ]
  history.add(0, activity({ logged: 5, inDoubt: 1, aborts, commits: [{ participant: q, count: 5 }] }))
  expect(history.summary(0)).toMatchObject({
    recent: { total: 11, failed: 1, cause: { code: 'in-doubt' } },
    participants: [
      { participant: p, total: 3, failed: 3, cause },
      { participant: q, total: 7, failed: 0 },
    ],
  })
})

test('a refusal is not added to a failure with the same code', () => {
  const history = new ActivityHistory(0)
  const refusal = { code: 'unreachable', count: 2 }
  history.add(0, activity({ aborts: [{ ...refusal, count: 1, cause }, refusal] }))
  expect(history.summary(0).total.aborts).toEqual([
    { code: 'unreachable', count: 2, isFailure: false },
    { code: 'unreachable', count: 1, isFailure: true },
  ])
})

test('the history keeps room for failures among many kinds of refusals', () => {
  const history = new ActivityHistory(0)
  const aborts = Array.from({ length: 100 }, (_, number) => ({ code: `refusal-${number}`, count: 1 }))
  history.add(0, activity({ aborts: [...aborts, { code: 'unreachable', count: 2, cause }] }))
  expect(history.summary(0).total.aborts.slice(0, 2)).toEqual([
    { code: otherAborts, count: 100 - maxActivityEntries, isFailure: false },
    { code: 'unreachable', count: 2, isFailure: true },
  ])
})

test('a report is forgotten after 15 minutes', () => {
  const history = new ActivityHistory(0)
  const lockTimeouts = [{ key: makeKey('lock', 'stock'), count: 1, message: 'It is held.' }]
  history.add(0, activity({ logged: 1, commits: [{ participant: p, count: 1 }], lockTimeouts }))
  expect(history.summary(historyMs - 1)).toMatchObject({ total: { logged: 1 }, participants: [{}], locks: [{}] })
  const later = history.summary(historyMs + 5_000)
  expect(later).toMatchObject({ total: { logged: 0 }, recent: { total: 0 }, participants: [], locks: [] })
  expect(later.periods.length * later.periodMs).toBe(historyMs)
})

test('the history keeps only the latest labelled transactions', () => {
  const history = new ActivityHistory(0)
  const transaction = { id: id(1), about: 'order 1', outcome: 'committed' } as const
  history.add(0, activity({ labelled: [transaction] }))
  history.add(1, activity({ labelled: Array.from({ length: maxLabelled }, () => transaction) }))
  expect(history.labelled.length).toBe(maxLabelled)
  expect(history.labelled.every(({ atMs }) => atMs === 1)).toBe(true)
})

test('the summary is a valid message, however many subjects and transactions the clients report', () => {
  const history = new ActivityHistory(0.5)
  const count = maxReportedCount
  const largest = (round: number): ActivityReport => {
    const names = Array.from({ length: maxActivityEntries }, (_, number) => `name-${round}-${number}`)
    return activity({
      logged: count,
      inDoubt: count,
      latencies: [count],
      aborts: names.map((code) => ({ code, count, participant: participant(code), cause: { ...cause, code } })),
      lockTimeouts: names.map((name) => ({ key: makeKey('lock', name), count, message: '' })),
    })
  }
  for (let round = 0; round < 100; round += 1) history.add(1 + round * 10_000.3, activityReport.parse(largest(round)))
  const { participants, locks } = activitySummary.parse(history.summary(1_000_000.7))
  expect([participants.length, locks.length]).toEqual([maxIdsPerMessage, maxIdsPerMessage])
  expect(activityReport.safeParse(activity({ logged: count + 1 })).success).toBe(false)
})

test('a client that cannot reach a server is listed until it reaches all again, or has been silent for 15 s', () => {
  const history = new ActivityHistory(0)
  const owner = ownerName('orders')
  const whole = { server: 'a', hearsLeader: true, reached: ['a', 'b'], unreachable: [] }
  const broken = { ...whole, reached: ['a'], unreachable: ['b:4222'] }
  history.add(0, activity({ reach: broken, process: 'one' }), owner)
  history.add(0, activity({ reach: whole, process: 'two' }), owner)
  expect(history.reaches.list(14_999)).toEqual([{ ...broken, owner }])
  expect(history.reaches.list(15_000)).toEqual([])
  history.add(5_000, activity({ reach: whole, process: 'one' }), owner)
  expect(history.reaches.list(5_000)).toEqual([])
})

test('overload is summed by owner and route, and is forgotten after 45 s', () => {
  const history = new ActivityHistory(0)
  const [shop, admin, route] = [ownerName('shop'), ownerName('admin'), 'POST /orders']
  history.add(0, activity({ overloads: [{ count: 1 }, { route, count: 2 }] }), shop)
  history.add(0, activity({ overloads: [{ route, count: 4 }] }), admin)
  history.add(15_000, activity({ overloads: [{ route, count: 3 }] }), shop)
  expect(history.summary(44_999).overloads).toEqual([
    { owner: shop, route, count: 5 },
    { owner: admin, route, count: 4 },
    { owner: shop, count: 1 },
  ])
  expect(history.summary(45_000).overloads).toEqual([{ owner: shop, route, count: 3 }])
  expect(history.summary(60_000).overloads).toBeUndefined()
})

test('the summary lists a limited number of overloaded routes', () => {
  const history = new ActivityHistory(0)
  for (let count = 1; count <= 1_000; count += 1)
    history.add(0, activity({ overloads: [{ route: `GET /${count}`, count }] }), ownerName('shop'))
  const { overloads } = activitySummary.parse(history.summary(0))
  expect(overloads).toHaveLength(maxActivityEntries)
  expect(overloads?.[0]?.count).toBe(1_000)
})
