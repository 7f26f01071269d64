import { expect, test } from 'vitest'
import { writeActivity } from '../src/console/activity-view.ts'
import { writeOutboxes } from '../src/console/calls-page.ts'
import { drawChart } from '../src/console/chart.ts'
import { writeLocks } from '../src/console/locks-page.ts'
import { overviewPage } from '../src/console/overview-page.ts'
import { writeSchedules } from '../src/console/schedules-page.ts'
import { writeService, writeServices } from '../src/console/services-page.ts'
import type { Markup } from '../src/markup.ts'
import { busySituation } from './busy-situation.ts'
import { controls } from './random-text.ts'
import { runningServices, situations } from './situations.ts'

const busy = busySituation()

/** The words that a reader sees. */
function wordsOf({ text }: Markup): string {
  return text.replace(/<[^>]*>/g, ' ').replace(/\s+/g, ' ')
}

test('the overview counts commits by path, and separates failures from business refusals', () => {
  const words = wordsOf(writeActivity(busy))
  expect(words).toMatch(/Commits 1,234 .* Two-phase 1,200 One-phase 30 Read-only 4/)
  expect(words).toContain('Failures 7 gateway-down 7 In doubt 2 Ended by the application 50 sold-out 50')
  expect(words).toContain('p50 4.8 ms p99 91 ms')
  expect(words).toContain('only about 30 s')
})

test('the values of the charts are also in a table, the newest first', () => {
  expect(wordsOf(writeActivity(busy))).toContain('0 0 0 0 0 0 0 – – 15 1,200 30 4 7 2 50 4.8 90.5')
})

test.each([
  { kind: 'bars', paths: ['M1 100.0V75.0h.8V100.0zM3 100.0V50.0h.8V100.0z', 'M1 75.0V0.0h.8V75.0z'], peak: 4 },
  { kind: 'lines', paths: ['M1.5 66.7h0M3.5 33.3h0', 'M1.5 0.0h0'], peak: 3 },
] as const)(
  'a chart of $kind ends at the right edge, and leaves a gap for a missing value',
  ({ kind, paths, peak }) => {
    const series = [
      { label: 'a', color: 'blue', values: [1, undefined, 2] },
      { label: 'b', color: 'red', values: [3, 0, 0] },
    ] as const
    const { text } = drawChart({ kind, series, slots: 4, describePeak: String })
    expect([...text.matchAll(/ d="([^"]*)"/g)].map(([, path]) => path)).toEqual(paths)
    expect(text).toContain(`aria-label="a, b over time. Peak: ${peak}."`)
  },
)

test('the overview explains that no client has reported, instead of showing zeros', () => {
  const total = { logged: 0, onePhase: 0, readOnly: 0, inDoubt: 0, aborts: [] }
  const words = wordsOf(writeActivity({ ...busy, activity: { ...busy.activity, periods: [total], total } }))
  expect(words).toMatch(/Commits No data .* No service has reported a transaction/)
})

test.each([
  { what: 'no replica leads', observed: situations['no leader'] },
  { what: 'NATS is unreachable', observed: situations['NATS away'] },
  { what: 'the leader sends no details', observed: busy },
])('numbers, services and locks are unknown if $what', ({ observed: { atMs, replicas } }) => {
  const observed = { atMs, replicas }
  expect(wordsOf(writeActivity(observed))).toContain(
    'Commits Unknown Aborted or in doubt Unknown Commit latency Unknown',
  )
  for (const part of [writeServices(observed), writeService(observed, 'payments'), writeLocks(observed)])
    expect(wordsOf(part)).toMatch(/(is|are) unknown, because no leader/)
})

test('a finding about something that could not be checked is labelled as unknown', () => {
  const { main } = overviewPage('main', { atMs: busy.atMs, replicas: busy.replicas })
  expect(wordsOf(main)).toMatch(/^ Unknown · .* n1 Leader n2 Follower/)
})

test('the least healthy service is listed first', () => {
  expect(wordsOf(overviewPage('main', busy).main)).toContain('Services payments Unhealthy coupons Retired')
  expect(wordsOf(writeServices(busy))).toContain(
    'payments Unhealthy 2 OK 6 2 20 of the last 40 0.4.0 coupons Retired 0',
  )
})

test('the page of a service shows its findings, instances and errors, and counts its outbox once', () => {
  const words = wordsOf(writeService(busy, 'payments'))
  expect(words).toContain('20 of the last 40 branches have failed in payments')
  expect(words).toContain('gateway-down 0.4.0 gateway-down 3 1')
  expect(words).toContain(
    'Due 12 Overdue for 2 min Failed or stopped 0 Being retried 1 or more Failing gateway-down has failed 2 times',
  )
  expect(words).toMatch(/Recent errors .* 10 2 s ago/)
  expect(wordsOf(writeService(busy, 'coupons'))).not.toContain('Findings')
  expect(wordsOf(writeService(busy, 'other'))).toContain('has not listed a service with this name')
})

test('the page of a service shows the transactions that wait for it', () => {
  const observed = { ...situations['200,000 in doubt'], ...runningServices }
  expect(wordsOf(writeService(observed, 'payments'))).toContain('200,000 transactions wait for it')
  expect(wordsOf(writeService(observed, 'orders'))).not.toContain('Findings')
})

test('the locks page shows holders, waiters and timeouts, and reports a list that was cut', () => {
  const words = wordsOf(writeLocks(busy))
  expect(words).toMatch(/nightly reports gateway-down 3 min reports for 20 s .* and 2 more 41 free .* None 41/)
  expect(words).toMatch(/Recent timeouts .* nightly 2 5 s ago/)
  expect(words).not.toContain('Only the first')
  expect(wordsOf(writeLocks({ ...busy, hasMoreLocks: true }))).toContain('Only the first 500 locks are shown')
  expect(wordsOf(writeLocks({ ...busy, locks: [] }))).toContain('No lock is held')
})

test("users' text cannot add markup to a page or change the direction of its text", () => {
  const observed = busySituation('"><i style=x>\u202e')
  for (const { text } of [
    overviewPage('main', observed).main,
    writeService(observed, 'payments'),
    writeLocks(observed),
  ]) {
    expect(text).toContain('&#34;&#62;&#60;i style=x&#62;\\u202e')
    expect(text).not.toMatch(/<i style|style="/)
    expect(text).not.toMatch(controls)
  }
})

test('a schedule of several instances is listed once, with its next time and its problem', () => {
  const schedules = [{ operation: 'close', text: '0 3 * * * UTC', nextAtMs: 3 * 3_600_000, problem: 'paused' }]
  const instances = (busy.instances ?? []).map((instance) => ({ ...instance, schedules }))
  expect(wordsOf(writeSchedules({ ...busy, instances })).split('Recent error')[1]).toBe(
    ' payments close 0 3 * * * UTC 1970-01-01 03:00:00 UTC paused – ',
  )
  expect(wordsOf(writeSchedules(busy))).toContain('No running service reports a schedule')
})

test('a finding links to its runbook', () => {
  expect(overviewPage('main', busy).main.text).toContain(
    'href="manual?page=docs/operate/runbooks/transactions-failing.md"',
  )
})

test('the list of outboxes counts the calls that are being retried, and not once for each instance', () => {
  const instances = busy.instances.map((each, at) => ({ ...each, calls: { failed: 2, dueForMs: 0, retried: 3 - at } }))
  expect(wordsOf(writeOutboxes({ ...busy, instances }))).toContain(
    'Being retried Failed or stopped payments 3 or more 2',
  )
})

test('a finding about deferred calls links to its call, or else to the failed ones', () => {
  const failing = { key: 'k.1', operation: 'send', tries: 20, code: 'timeout' }
  const instances = busy.instances.map((each) => ({ ...each, calls: { failed: 2, dueForMs: 0, failing } }))
  const { text } = overviewPage('main', { ...busy, instances }).main
  expect(text).toContain('href="calls?name=payments&#38;key=k.1"')
  expect(text).toContain('href="calls?name=payments&#38;state=failed"')
})
