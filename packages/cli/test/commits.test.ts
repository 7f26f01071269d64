import { InDoubt, TransactionAborted } from '@verdict/client'
import { ownerName, participantName, protocolErrors, type Reason, reasonCodes } from '@verdict/protocol'
import type { Clock } from '@verdict/runtime'
import { expect, test } from 'vitest'
import { ActivityReporter, maxListedPerReport } from '../../client/src/health/activity-reporter.ts'
import { ActivityHistory, maxListed } from '../../coordinator/src/health/activity-history.ts'
import { activityReport } from '../../protocol/src/messages/activity.ts'
import { writeActivity } from '../src/console/activity-view.ts'
import { transactionsPage, writeReported } from '../src/console/transactions-page.ts'
import { diagnose } from '../src/findings/diagnose.ts'
import { FakeGroup } from './fake-group.ts'
import { id } from './samples.ts'
import { runningServices, situations } from './situations.ts'

const stoppedClock: Clock = { nowMs: () => 0, wallMs: () => 1_000, after: () => ({ cancel: () => undefined }) }

/** The reporter of a client, the history of a replica and the commands. Each step is one report, and takes 5 s. */
class Shop {
  nowMs = 0
  owner = 'checkout'
  reportsEachStep = true
  readonly #history = new ActivityHistory(0)
  readonly reporter = new ActivityReporter(stoppedClock, (report) => {
    this.nowMs += 5_000
    this.#history.add(this.nowMs, activityReport.parse(report), ownerName(this.owner))
  })

  commit(participant = 'payments'): this {
    const receipt = { id: id(1), participants: [participantName(participant)], digest: undefined, cost: undefined }
    this.reporter.committed({ ...receipt, path: 'lone', applied: true }, 1, undefined)
    if (this.reportsEachStep) this.reporter.flush()
    return this
  }

  abort(times: number, code: string, more: Partial<Reason> = {}): this {
    const reason = { code, message: 'Card 4711.', retryable: false, ...more }
    const error =
      code === 'in-doubt'
        ? new InDoubt(id(2), 'no reply')
        : new TransactionAborted(id(2), reason, false, { cause: new TypeError('Card 4711.') })
    for (let made = 0; made < times; made += 1) this.reporter.threw(error, undefined)
    if (this.reportsEachStep) this.reporter.flush()
    return this
  }

  wait(ms: number): this {
    this.nowMs += ms
    return this
  }

  get observed() {
    return { ...situations.well, ...runningServices, activity: this.#history.summary(this.nowMs) }
  }

  get findings(): readonly string[] {
    return diagnose(this.observed).map(({ level, key }) => `${level}: ${key}`)
  }

  run(...args: string[]) {
    const instances = (runningServices.instances ?? []).map((instance) => ({ ...instance, version: '0.1.0' }))
    const { activity } = this.observed
    return new FakeGroup({ leader: 'n1', services: () => ({ ...runningServices, instances, activity }) }).run(...args)
  }
}

const codes = [
  ...Object.values(reasonCodes),
  ...Object.keys(protocolErrors),
  'in-doubt',
  'http-401',
  'http-409',
  'sold-out',
]

test.each(codes)('the status is not well if every transaction ends with %s', async (code) => {
  for (const more of [{}, { participant: 'payments', retryable: true }, { participant: 'payments', status: 400 }]) {
    const shop = new Shop().commit()
    expect(shop.findings).toEqual(['well: well'])
    const { out } = await shop.abort(20, code, more).wait(60_000).run('status')
    expect(out).not.toContain('All is well')
    expect(out).toMatch(new RegExp(`^None of the last 20 transactions begun by checkout .*\\(20 ${code}\\)`, 'm'))
    expect(new Shop().abort(1, code, more).findings).toEqual(['notice: no commits'])
  }
})

const busyShop = (): Shop => new Shop().commit().commit().commit().commit()

test.each([
  ['an idle system', new Shop()],
  ['a silent client', busyShop().wait(60_000)],
  ...[
    'sold-out',
    'client-aborted',
    'invalid-input',
    ...[401, 402, 404, 409, 410, 422].map((status) => `http-${status}`),
  ].map((code): [string, Shop] => [`a shop that refuses every order with ${code}`, busyShop().abort(50, code)]),
])('%s is a notice for scripts, and changes no exit code', async (_, shop) => {
  const results = [await shop.run('status', '--json'), await shop.run('doctor'), await shop.run('doctor', '--strict')]
  expect(results.map(({ code }) => code)).toEqual([0, 0, 0])
  expect(JSON.parse(results[0]?.out ?? '')).toMatchObject({ findings: [], notices: [expect.any(String)] })
  expect(results[2]?.out).toContain('- notice: ')
})

test.each([
  ['sold-out', 'notice'],
  ['http-409', 'notice'],
  ['http-401', 'wait'],
  ['client-aborted', 'wait'],
])('aborts in a row with %s have the level %s', (code, level) => {
  expect(busyShop().abort(50, code).findings).toEqual([`${level}: no commits begun by checkout`])
})

test.each([
  ['a shop that commits', busyShop(), [0, 0]],
  ['25 orders that fail with 401', busyShop().abort(25, 'http-401'), [1, 1]],
  ['25 orders that fail with 401, and then a commit', busyShop().abort(25, 'http-401').commit(), [0, 0]],
  ['a sold-out shop', busyShop().abort(25, 'sold-out'), [0, 1]],
  ['an idle system', new Shop(), [0, 1]],
])('for %s, the doctor fails with --fail-on aborts or notices as documented', async (_, shop, codes) => {
  const results = [await shop.run('doctor', '--fail-on', 'aborts'), await shop.run('doctor', '--fail-on', 'notices')]
  expect(results.map(({ code }) => code)).toEqual(codes)
})

test('the doctor names the aborts on which it fails, and refuses an unknown --fail-on', async () => {
  const shop = busyShop().abort(25, 'http-401')
  const { err } = await shop.run('doctor', '--strict', '--fail-on', 'aborts')
  expect(err).toContain('None of the last 25 transactions begun by checkout committed (25 http-401).')
  expect((await shop.run('doctor', '--fail-on', 'abort')).code).toBe(2)
})

test('failures in a row fail the doctor', async () => {
  const shop = busyShop().abort(50, 'operation-failed', { participant: 'payments' })
  expect((await shop.run('doctor')).code).toBe(1)
})

test('within one report, the aborts after the last commit count, and earlier ones do not', () => {
  const afterCommit = (times: number): readonly string[] => {
    const shop = new Shop()
    const more = { participant: 'payments' }
    shop.reportsEachStep = false
    shop.commit().abort(30, 'http-401', more).commit().abort(times, 'http-401', more).reporter.flush()
    return shop.findings
  }
  expect(afterCommit(19)).toEqual(['well: well'])
  expect(afterCommit(20)).toEqual(['wait: no commits begun by checkout', 'wait: no commits with payments'])
})

test('a commit ends the finding, and the status prints commits and aborts', async () => {
  const { out } = await new Shop().abort(30, 'sold-out').commit().abort(19, 'sold-out').run('status')
  expect(out).toMatch(
    /^All is well\.\n\nTransactions in the last 15 minutes: 1 committed, 49 aborted \(49 sold-out\)\./,
  )
})

test('the commits of other clients and services do not hide one that commits nothing', () => {
  const shop = new Shop().abort(20, 'http-401', { participant: 'payments' }).commit('orders')
  expect(shop.findings).toEqual(['wait: no commits with payments'])
  shop.abort(20, 'client-aborted').owner = 'reports'
  expect(shop.commit().findings).toEqual(['wait: no commits begun by checkout'])
})

test('a client counts as silent after six of its usual pauses, unless it was closed or has hardly run', () => {
  expect(busyShop().wait(29_000).findings).toEqual(['well: well'])
  expect(busyShop().wait(30_000).findings).toEqual(['notice: silent client checkout'])
  expect(busyShop().wait(3_600_000).findings).toEqual(['notice: no commits'])
  const closed = busyShop()
  closed.reporter.close()
  for (const shop of [closed, new Shop().commit(), busyShop().wait(120_000).commit()])
    expect(shop.wait(60_000).findings).toEqual(['well: well'])
})

test("an abort code leads to its latest examples, which lack the messages of the application's errors", () => {
  const shop = new Shop().abort(1, 'sold-out')
  for (let round = 0; round < 200; round += 1)
    shop.abort(2, 'client-aborted', { message: 'The transaction callback threw: Card 4711.' }).wait(-4_000)
  expect(shop.observed.activity.examples).toHaveLength(6)
  expect(JSON.stringify(shop.observed)).not.toContain('Card')
  expect(writeActivity(shop.observed).text).toContain('href="aborts?code=client-aborted"')
  const { text } = transactionsPage(shop.observed, new URLSearchParams('code=client-aborted')).main
  expect(text).toMatch(new RegExp(`href="transaction\\?name=${id(2)}".*threw TypeError`))
  expect(text).not.toContain('sold-out')
})

test('a flood of commits displaces no abort from the list, which is bounded and expires', () => {
  const shop = new Shop()
  const outcomes = () => shop.observed.activity.transactions?.map(({ outcome }) => outcome)
  shop.reportsEachStep = false
  shop.abort(1, 'sold-out')
  for (let made = 0; made < 1_000; made += 1) shop.commit()
  shop.reporter.flush()
  expect(outcomes()).toHaveLength(maxListedPerReport + 1)
  shop.reportsEachStep = true
  for (let made = 0; made < maxListed; made += 1) shop.commit()
  expect(outcomes()).toEqual([...Array.from({ length: maxListed }, () => 'committed'), 'aborted'])
  shop.wait(15 * 60_000)
  expect(outcomes()).toEqual([])
})

test('the list shows the examples of aborts if the clients have listed no transactions', () => {
  const { observed } = new Shop().abort(1, 'http-409', { participant: 'stock' })
  const { transactions: _, ...activity } = observed.activity
  const { text } = transactionsPage({ ...observed, activity }, new URLSearchParams('service=stock')).main
  expect(text).toContain('stock responded with 409 Conflict.')
})

test('a report has no real path of a failed request', () => {
  const message = 'POST /users/alice?card=4711 of stock responded with status 500.'
  expect(JSON.stringify(new Shop().abort(1, 'operation-failed', { message }).observed.activity)).not.toMatch(
    /alice|4711/,
  )
})

test.for([
  ['once', 'aborted', true],
  ['once', 'in doubt', false],
  ['kept', 'aborted', false],
] as const)(
  'txn show reports a listed attempt, and warns unless it is final: %s, %s',
  async ([mark, outcome, isFinal]) => {
    const shop = new Shop()
    const found = { kind: 'none', id: id(2, mark) } as const
    const reason = { code: 'sold-out', message: 'Card 4711.', retryable: false }
    const error =
      outcome === 'aborted' ? new TransactionAborted(found.id, reason, false) : new InDoubt(found.id, 'no reply')
    shop.reporter.threw(error, undefined)
    shop.reporter.flush()
    const group = new FakeGroup({ leader: 'n1', found, services: () => ({ activity: shop.observed.activity }) })
    const { code, out, err } = await group.run('txn', 'show', '--json', found.id)
    expect([code, JSON.parse(out)]).toEqual([3, { id: found.id, recorded: false, found: 'none' }])
    expect(err).toContain(`ended as ${outcome} (reported by the client)`)
    expect(err.includes('may be in progress')).toBe(!isFinal)
  },
)

test('txn show and the console name the same cause, and hide a raised text that an earlier client reports', async () => {
  const { observed } = new Shop()
  const detail = 'PostgreSQL refused (SQLSTATE P0001): Card 4711.'
  const example = { id: id(2), owner: ownerName('checkout'), code: 'resource-refused', detail, ageMs: 0 }
  const activity = { ...observed.activity, examples: [example] }
  const group = new FakeGroup({ leader: 'n1', found: { kind: 'none', id: id(2) }, services: () => ({ activity }) })
  const { err } = await group.run('txn', 'show', id(2))
  for (const text of [err, writeReported({ ...observed, activity }, id(2))?.text]) {
    expect(text).toMatch(/A trigger or function in the database .*resource-refused.*P0001/s)
    expect(text).not.toContain('4711')
  }
})
