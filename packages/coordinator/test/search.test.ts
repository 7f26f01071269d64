import { participantName, type TransactionId } from '@verdict/protocol'
import type { LabelledTransaction, SearchCursor, Searched } from '@verdict/protocol/internal'
import { expect, test } from 'vitest'
import { advance } from '../src/core/machine/retention.ts'
import { ActivityHistory } from '../src/health/activity-history.ts'
import { recordsPerPage, reportsPerPage, searchPage } from '../src/health/search.ts'
import { LeaderHarness, on } from './leader-harness.ts'
import { decision, group, id, owner } from './samples.ts'

function scene(labelled: readonly LabelledTransaction[] = []) {
  const { replica, clock } = new LeaderHarness()
  const activity = new ActivityHistory(0)
  const counts = { logged: 0, onePhase: 0, readOnly: 0, inDoubt: 0 }
  activity.add(0, { ...counts, latencies: [], aborts: [], commits: [], lockTimeouts: [], labelled })
  const pages = (text: string, cursor?: SearchCursor): Searched[] => {
    const context = { space: replica.space, group, clock, activity }
    const page = searchPage(context, { type: 'search', text, ...(cursor && { cursor }) })
    return [page, ...(page.cursor ? pages(text, page.cursor) : [])]
  }
  const record = (of: TransactionId, about: string, decidedAtMs = 1): void =>
    replica.record({ ...decision(of, 'committed'), about, decidedAtMs })
  return { replica, record, pages, find: (text: string) => pages(text).flatMap(({ matches }) => matches) }
}

test.each([
  ['Order 4711', 'DER 47', true],
  ['cafe\u0301 Straße', 'CAFÉ STRASSE', true],
  [`${'注'.repeat(60)}４７１１`, '4711', true],
  ['order 4711', 'order 4712', false],
  ['order 4711', 'settled', false],
  ['order 4711', id(1).slice(-8).toUpperCase(), true],
  ['order 4711', id(1).slice(-7), false],
])('the label %s is searched for %s (found: %s)', (about, text, isFound) => {
  const { record, find } = scene()
  record(id(1), about)
  expect(find(text)).toHaveLength(isFound ? 1 : 0)
})

test('a search reads records in pages, the newest epoch first, and those beyond the horizon last', () => {
  const { replica, record, pages } = scene()
  for (let n = 1; n < 30; n += 1) advance(replica.space, 100)
  const [oldest, older, newest] = [id(1, { epoch: 2 }), id(2, { epoch: 25 }), id(3, { epoch: 30 })]
  for (const wanted of [oldest, older, newest]) record(wanted, 'wanted')
  for (const epoch of [3, 27]) for (let n = 0; n <= recordsPerPage; n += 1) record(id(n, { epoch }), 'other')
  advance(replica.space, 10)
  const found = pages('wanted').map(({ matches }) => matches.map((match) => match.id))
  expect(found[0]).toEqual([newest])
  expect(found.flat()).toEqual([newest, older, oldest])
})

test('a search reads the reports of clients in pages, and a record wins over a report', () => {
  const other = { id: id(9), about: 'other', outcome: 'committed' } as const
  const { record, pages } = scene([
    ...Array.from({ length: reportsPerPage }, () => other),
    { id: id(1), about: 'order 1', outcome: 'in-doubt' },
    { id: id(2), about: 'order 2', outcome: 'aborted' },
  ])
  record(id(1), 'another label')
  expect(
    pages('order ').map(({ matches }) => matches.toSorted((a, b) => a.outcome.localeCompare(b.outcome))),
  ).toMatchObject([
    [],
    [
      { id: id(2), outcome: 'aborted', recorded: false },
      { id: id(1), outcome: 'committed', recorded: true },
    ],
  ])
})

test('a leader answers a search on the subject of tools with the newest matches', () => {
  const harness = LeaderHarness.leading({}, ({ replica }) => {
    for (let n = 1; n <= 60; n += 1) replica.record({ ...decision(id(n), 'aborted'), about: 'order', decidedAtMs: n })
  })
  const request = harness.request({ type: 'search', text: 'order' }, { subject: on.look(group, owner) })
  const matches = Array.from({ length: 51 }, (_, at) => ({ atMs: 60 - at }))
  expect(harness.answers(request)).toMatchObject([{ matches }])
})

test('an exact match is not displaced by newer partial ones', () => {
  const { record, find } = scene()
  for (let n = 0; n < 60; n += 1) record(id(n), n === 0 ? 'order 4711' : `order 4711${n}`, n)
  expect(find('order 4711')[0]?.about).toBe('order 4711')
})

test('a reported abort keeps its service and code, unless a later attempt is recorded', () => {
  const cause = { code: 'sold-out', participant: participantName('stock') }
  const { record, find } = scene([{ id: id(1), about: 'order 1', outcome: 'aborted', ...cause }])
  expect(find('order 1')).toMatchObject([cause])
  record(id(1), 'other')
  expect(find('order 1')).toEqual([{ id: id(1), about: 'other', outcome: 'committed', recorded: true, atMs: 1 }])
})
