import { existsSync } from 'node:fs'
import { join } from 'node:path'
import {
  encodePayload,
  type InstanceId,
  makeKey,
  makeToken,
  ownerName,
  participantName,
  type Revision,
  type RunningInstance,
  type StoreCondition,
  type Viewed,
} from '@verdict/protocol'
import { type ActivitySummary, type KnownService, type RecentFailures, retiredKey } from '@verdict/protocol/internal'
import { describe, expect, test } from 'vitest'
import { makeNote } from '../../participant/test/make-note.ts'
import type { DoctorReport } from '../src/commands/doctor.ts'
import type { ServiceStatus } from '../src/commands/service-status.ts'
import type { GroupStatus } from '../src/commands/status.ts'
import { overviewPage } from '../src/console/overview-page.ts'
import { abandonedCalls } from '../src/findings/abandoned-calls.ts'
import { diagnose } from '../src/findings/diagnose.ts'
import { leaderReport } from '../src/findings/observation.ts'
import { FakeGroup, type FakeGroupOptions, group as groupId, noServices, type ReportedServices } from './fake-group.ts'
import { runningServices, situations } from './situations.ts'

const participant = participantName('payments')

const instance = (more: Partial<RunningInstance> = {}): RunningInstance => ({
  participant,
  instance: makeToken<InstanceId>(new Uint8Array(12)),
  version: '0.1.0',
  ageMs: 0,
  prepared: 1,
  open: 2,
  condition: { findings: [] },
  branches: { total: 100, failed: 0 },
  ...more,
})

/** What the leader reports of a service with these instances. */
function service(instances: readonly RunningInstance[], more: Partial<KnownService> = {}): ReportedServices {
  const known = { participant, reporting: instances.length, silent: 0, isRetired: false }
  const services = [{ ...known, isConnected: instances.length > 0, ...more }]
  return { instances, survey: { ...noServices.survey, known: 1, services } }
}

const running = (more: Partial<RunningInstance> = {}): ReportedServices => service([instance(more)])

function failures(failed: number, code = 'operation-failed', quietMs = 0): RecentFailures {
  const retryable = code !== 'operation-failed'
  return { total: 100, failed, quietMs, cause: { code, message: 'The column is missing.', retryable } }
}

function activity(more: Partial<ActivitySummary>): ReportedServices {
  const total = { logged: 1, onePhase: 0, readOnly: 0, inDoubt: 0, aborts: [] }
  const lists = { periods: [], participants: [], locks: [] }
  return { activity: { periodMs: 15_000, total, recent: { total: 0, failed: 0 }, ...lists, ...more } }
}

const clientsSee = (recent: RecentFailures): ReportedServices =>
  activity({ participants: [{ participant, ...recent }] })

const condition = (severity: 'error' | 'warning'): StoreCondition => ({
  findings: [{ severity, what: 'It is read-only.', cure: 'Fix it.' }],
})

const unexamined = { isUnexamined: true, condition: condition('warning') } as const
const unreachable = clientsSee(failures(50, 'unreachable'))
const { branches: _, ...earlier } = instance()

const retried = (tries: number): ReportedServices =>
  running({ calls: { failed: 0, dueForMs: 0, failing: { key: 'k.1', operation: 'send', tries, code: 'timeout' } } })

const held = (heldMs: number): ReportedServices =>
  running({ calls: { failed: 0, dueForMs: 0, held: { id: makeNote().id, heldMs } } })

function overloaded(count: number, more: Partial<ActivitySummary> = {}): ReportedServices {
  const overloads = [{ owner: ownerName(participant), route: 'POST /pay/:id', count }]
  return { ...running(), ...activity({ overloads, ...more }) }
}

/** What the leader reports, the health of the service, and the level and key of each finding. */
const cases: Readonly<Record<string, readonly [ReportedServices, ServiceStatus['health'] | undefined, ...string[]]>> = {
  'a healthy service': [running(), 'healthy'],
  'an impatient customer': [overloaded(9), 'healthy'],
  'a queue that customers leave': [overloaded(10), 'degraded', 'wait overloaded payments'],
  'a queue that refuses many transactions': [
    overloaded(50, { recent: failures(50, 'overloaded') }),
    'unhealthy',
    'act overloaded payments',
  ],
  'a queue for the database that refuses many transactions': [
    overloaded(50, { participants: [{ participant, ...failures(50, 'overloaded') }] }),
    'unhealthy',
    'act overloaded payments',
  ],
  'overload beside another failure in the same service': [
    overloaded(10, { participants: [{ participant, ...failures(50) }] }),
    'unhealthy',
    'act errors payments',
    'wait overloaded payments',
  ],
  'overload beside another failure': [
    overloaded(10, { recent: failures(50, 'in-doubt') }),
    'degraded',
    'act errors',
    'wait overloaded payments',
  ],
  'a stopped service': [service([]), 'unhealthy', 'act stopped payments'],
  'a service that may be restarting': [service([], { heardMs: 2_000 }), 'degraded', 'wait stopped payments'],
  'a restart that fails transactions': [
    { ...service([], { heardMs: 2_000 }), ...unreachable },
    'unhealthy',
    'act stopped payments',
  ],
  'a last instance that is stopping': [
    service([instance({ isStopping: true })], { heardMs: 0 }),
    'degraded',
    'wait stopped payments',
  ],
  'a service that only clients know': [{ ...noServices, ...unreachable }, 'unhealthy', 'act stopped payments'],
  'a service that has stopped as planned': [service([], { hasStopped: true, heardMs: 60_000 }), 'stopped'],
  'a service that has stopped as planned, but is called': [
    { ...service([], { hasStopped: true }), ...unreachable },
    'unhealthy',
    'act stopped payments',
  ],
  'a retired service': [service([], { isRetired: true }), 'retired'],
  'a retired service that is called': [
    { ...service([], { isRetired: true }), ...unreachable },
    'unhealthy',
    'act stopped payments',
  ],
  'a retired service that runs': [service([instance()], { isRetired: true }), 'degraded', 'wait retired payments'],
  'a frozen instance': [service([instance()], { silent: 1 }), 'unknown', 'wait unresponsive payments'],
  'a frozen service that fails transactions': [
    { ...service([], { silent: 1, isConnected: true }), ...clientsSee(failures(50, 'budget-spent')) },
    'unhealthy',
    'act unresponsive payments',
  ],
  'an instance whose address has moved': [
    service([instance(), instance({ pause: { code: 'address-moved', message: 'It reaches db7.' } })]),
    'unhealthy',
    'act paused payments address-moved',
  ],
  'an instance on a copy of the database': [
    service([instance(), instance({ pause: { code: 'two-primaries', message: 'It uses db7.' } })]),
    'unhealthy',
    'act paused payments two-primaries',
  ],
  'only an instance on a marked copy': [
    running({ pause: { code: 'marked-copy', message: 'It uses db7.' } }),
    'unhealthy',
    'act paused payments marked-copy',
  ],
  'a preview release beside a working instance': [
    service([instance(), instance({ pause: { code: 'paused', message: 'It was paused.' } })]),
    'healthy',
  ],
  'only paused instances': [
    running({ pause: { code: 'paused', message: 'It was paused.' } }),
    'unhealthy',
    'act paused payments paused',
  ],
  'a pause of a later release': [
    running({ pause: { code: 'later', message: 'Do this.' } }),
    'unhealthy',
    'act paused payments later',
  ],
  'a missing permission': [
    running({ lacking: 'It may not subscribe.' }),
    'unhealthy',
    'act service permissions payments',
  ],
  'a database error in two instances, and the failures that it causes': [
    service([1, 2].map(() => instance({ condition: condition('error'), branches: failures(100) }))),
    'unhealthy',
    'act database payments Fix it.',
  ],
  'advice about a database': [running({ condition: condition('warning') }), 'healthy'],
  'a silent database': [running(unexamined), 'unknown', 'wait unexamined payments'],
  'a silent database that fails branches': [
    running({ ...unexamined, branches: failures(50) }),
    'unhealthy',
    'act unexamined payments',
  ],
  'a few failures': [running({ branches: failures(4) }), 'healthy'],
  'some failures': [running({ branches: failures(5) }), 'degraded', 'wait errors payments'],
  'many failures': [running({ branches: failures(25) }), 'unhealthy', 'act errors payments'],
  'a temporary failure that is over': [running({ branches: failures(50, 'overloaded', 60_000) }), 'healthy'],
  'contention that clients retry': [
    { ...running({ branches: failures(50, 'deadlock') }), ...clientsSee({ total: 50, failed: 0 }) },
    'degraded',
    'wait errors payments',
  ],
  'transactions in doubt': [
    { ...running(), ...activity({ recent: failures(50, 'in-doubt') }) },
    'healthy',
    'act errors',
  ],
  'a call that has failed twice': [retried(2), 'healthy'],
  'a call that is retried': [retried(3), 'degraded', 'wait retried call payments'],
  'a call that keeps failing': [retried(8), 'unhealthy', 'act retried call payments'],
  'a call that waits for its commit': [held(6_000), 'degraded', 'wait held calls payments'],
  'a call that has waited long for its commit': [held(3_600_000), 'unhealthy', 'act held calls payments'],
  'a failed call': [running({ calls: { failed: 1, dueForMs: 0 } }), 'unhealthy', 'act calls payments'],
  'an overdue call': [running({ calls: { failed: 0, dueForMs: 3_600_000 } }), 'unhealthy', 'act late calls payments'],
  'an instance that does not count its branches': [service([earlier]), 'unknown', 'wait unchecked payments'],
  'instances that were not listed': [service([instance()], { reporting: 2 }), 'unknown', 'wait unchecked payments'],
  'services that were not listed': [
    { ...noServices, survey: { ...noServices.survey, known: 1 } },
    undefined,
    'wait services',
  ],
  'a leader that has not listed the services': [{}, undefined, 'wait services'],
}

const groupWith = (reported: ReportedServices, more: FakeGroupOptions = {}): FakeGroup =>
  new FakeGroup({ leader: 'n1', services: () => reported, ...more })

describe.each(Object.entries(cases))('%s', (__, [reported, health, ...expected]) => {
  test('is shown by verdict status, which exits with 0 while a replica leads', async () => {
    const { code, out } = await groupWith(reported).run('status', '--json')
    const { findings, services } = JSON.parse(out) as GroupStatus
    expect(findings.map(({ level, key }) => `${level} ${key}`)).toEqual(expected)
    expect({ code, health: services?.[0]?.health }).toEqual({ code: 0, health })
  })

  test('makes verdict doctor fail exactly if action is needed, and is listed once', async () => {
    const { code, out } = await groupWith(reported).run('doctor', '--json')
    const urgent = (JSON.parse(out) as DoctorReport).findings.filter(({ level }) => level === 'act')
    const count = expected.filter((finding) => finding.startsWith('act')).length
    expect({ code, count: urgent.length }).toEqual({ code: Math.min(count, 1), count })
  })
})

test('each finding about a service links to a page of the manual that exists', () => {
  const all = Object.values(cases).flatMap(([reported]) => diagnose({ ...situations.well, ...reported }))
  const pages = all.flatMap(({ manual }) => manual ?? [])
  expect(pages.filter((path) => !existsSync(join(import.meta.dirname, '../../..', path)))).toEqual([])
})

test.each([
  [running({ condition: condition('error') }), 'database payments Fix it.'],
  [running({ ...unexamined, branches: failures(50) }), 'database payments Fix it.'],
  [running({ calls: { failed: 1, dueForMs: 0 } }), 'failed calls payments'],
  [running({ calls: { failed: 0, dueForMs: 3_600_000 } }), 'late calls payments'],
])('verdict doctor lists a problem that a check finds only under the key of that check (%#)', async (reported, key) => {
  const { out } = await groupWith(reported).run('doctor', '--json')
  expect((JSON.parse(out) as DoctorReport).findings).toMatchObject([{ key, level: 'act' }])
})

test.each([
  ['a hazard', 'unhealthy', 'healthy'],
  ['a full disk', 'healthy', 'unhealthy'],
  ['a service down', 'healthy', 'degraded'],
  ['another database', 'healthy', 'unhealthy'],
] as const)('with %s, orders is %s and payments is %s, although both answer', async (name, ...expected) => {
  const report = leaderReport(situations[name])
  const { withHazards = [], troubles = [], inDoubt = [], refusedStores = [] } = report ?? {}
  const reports = { n1: { withHazards, troubles, inDoubt, refusedStores } }
  const { out } = await groupWith(runningServices, { reports }).run('status', '--json')
  expect((JSON.parse(out) as GroupStatus).services?.map(({ health }) => health)).toEqual(expected)
})

test.each([
  [running(unexamined), true],
  [service([earlier]), true],
  [running({ ...unexamined, branches: failures(50) }), undefined],
  [retried(3), undefined],
])('verdict doctor marks a finding as unknown if something could not be checked (%#)', async (reported, unknown) => {
  const { out } = await groupWith(reported).run('doctor', '--json')
  expect((JSON.parse(out) as DoctorReport).findings.map((finding) => finding.unknown)).toEqual([unknown])
})

test('an error of a database does not claim that transactions fail, because a read-only default lets them commit', () => {
  const [{ summary, blocked }] = diagnose({ ...situations.well, ...running({ condition: condition('error') }) })
  expect(summary).toBe('The database of payments has failed the health check.')
  expect(blocked).toMatch(/may fail/)
})

test('lock timeouts need action while the holder still has the lock, and end after it has released the lock', () => {
  const key = makeKey('lock', 'stock')
  const holder = { mark: 1 as Revision, ageMs: 600_000, owner: ownerName('billing') }
  const held: Viewed = { type: 'viewed', place: key, version: 1 as Revision, occupants: [holder] }
  const findingAfter = (quietMs: number, ...locks: Viewed[]): string => {
    const reported = activity({ locks: [{ key, ...failures(3, 'lease-unavailable', quietMs) }] })
    const [finding] = diagnose({ ...situations.well, ...reported, locks })
    return `${finding.level} ${finding.key}${finding.command ? ', may be ended' : ''}`
  }
  expect([findingAfter(60_000, held), findingAfter(0), findingAfter(60_000)]).toEqual([
    'act lock timeouts stock, may be ended',
    'wait lock timeouts stock',
    'well well',
  ])
})

test.each<Partial<RunningInstance>>([
  { branches: failures(60) },
  { condition: condition('error') },
  { lacking: 'It may not subscribe.' },
  unexamined,
])('a finding names the instance only if others do not have its problem (%#)', async (problem) => {
  const broken = instance({ ...problem, process: 'web-2, pid 7' })
  for (const command of ['status', 'doctor']) {
    expect((await groupWith(service([instance(), broken])).run(command)).out).toContain(
      'Only 1 of 2 instances reports this: web-2, pid 7.',
    )
    expect((await groupWith(service([broken, broken])).run(command)).out).not.toContain('web-2')
  }
})

test('a finding names an instance that does not answer', async () => {
  const { out } = await groupWith(service([instance()], { silent: 1, silentNames: ['web-2, pid 7'] })).run('status')
  expect(out).toContain('does not answer: web-2, pid 7.')
})

test.each(['lock-timeout', 'overloaded', 'resource-refused', 'call-not-allowed'])(
  'the advice for a permanent %s is that of its message',
  (code) => {
    const branches = { ...failures(50), cause: { code, message: 'Do this.', retryable: false } }
    expect(diagnose({ ...situations.well, ...running({ branches }) })[0].action).toMatch(
      /^Fix the cause that the message/,
    )
  },
)

test('no finding advises starting a late service that reports an error of its database', () => {
  const found = diagnose({ ...situations['a service down'], ...running({ condition: condition('error') }) })
  expect(found.map(({ action }) => action)).toEqual(['Fix it.', expect.stringMatching(/^Fix the database of payments/)])
})

test('no finding advises ending a session while the database has an error, such as a missing standby', async () => {
  const troubles =
    leaderReport(situations['a full disk'])?.troubles.map((one) => ({ ...one, code: 'held' as const })) ?? []
  const group = groupWith(running({ condition: condition('error') }), { reports: { n1: { troubles } } })
  const { findings } = JSON.parse((await group.run('status', '--json')).out) as GroupStatus
  expect(findings.map(({ cure }) => cure)).toEqual(['Fix it.', expect.stringMatching(/^Fix the database of payments/)])
})

describe('verdict status', () => {
  test('prints the finding with its action, and a row for each service', async () => {
    const { out } = await groupWith(service([instance(), instance({ branches: failures(60) })])).run('status')
    expect(out).toMatch(/^60 of the last 200 .*payments.*\npayments: The column is missing\.\n {2}\S/)
    expect(out).toMatch(/^payments +unhealthy +2 +ok +4 +2 +60 of 200 +0\.1\.0$/m)
  })

  test('waits until the instances have answered', async () => {
    const waiting = { instances: [], survey: { ...noServices.survey, isAnswered: false, known: 1 } }
    const group = new FakeGroup({ leader: 'n1', services: (round) => (round < 5 ? waiting : running()) })
    expect((await group.run('status')).out).toMatch(/^No problem was found/)
  })
})

test('verdict doctor waits for a survey that began after it', async () => {
  const old = { ...service([]), survey: { ...noServices.survey, ageMs: 4_000, known: 1 } }
  const group = new FakeGroup({ leader: 'n1', services: (round) => (round < 5 ? old : running()) })
  expect((await group.run('doctor', '--strict')).code).toBe(0)
})

test.each<[string, Partial<KnownService>, number, string | undefined]>([
  ['runs', { reporting: 1 }, 700_000, undefined],
  ['is connected but sends no report', { isConnected: true }, 700_000, undefined],
  ['restarts with a backlog', { heardMs: 30_000 }, 700_000, undefined],
  ['has stopped before they are due', { heardMs: 700_000 }, 0, undefined],
  ['has been gone for a minute', { heardMs: 61_000 }, 61_000, 'wait'],
  ['the leader has never heard', {}, 700_000, 'act'],
  ['is retired', { isRetired: true, heardMs: 0 }, 0, 'act'],
])('the level for the calls of a service that %s', (__, known, dueForMs, level) => {
  const otherCalls = [{ participant, group: groupId, count: 5, dueForMs }]
  const instances = [instance({ participant: participantName('billing'), otherCalls })]
  expect(abandonedCalls({ ...service([], known), instances })[0]?.level).toBe(level)
})

test('calls that are not due yet do not hide those that were not counted', () => {
  const otherCalls = [{ participant, group: groupId, count: 1_000, dueForMs: 0 }]
  const instances = [instance({ participant: participantName('billing'), otherCalls })]
  expect(abandonedCalls({ ...service([], { heardMs: 30_000 }), instances })).toEqual([])
  expect(abandonedCalls({ ...service([], { heardMs: 700_000 }), instances })).toMatchObject([{ level: 'wait' }])
})

describe('verdict service retire and restore', () => {
  const key = retiredKey(participant)
  const retire = ['service', 'retire', 'payments', '--by', 'alice', '--because', 'merged']
  const keys = { [key]: [{ mark: 7 as Revision, value: encodePayload(true, 'The mark') }] }

  test('retire sets the mark only with --yes, and records who set it', async () => {
    const group = groupWith(service([]))
    expect(await group.run(...retire)).toMatchObject({ code: 5, err: expect.stringContaining('add --yes') })
    expect(group.sessionOperations).toEqual([])
    expect(await group.run(...retire, '--yes')).toEqual({
      code: 0,
      out: 'payments is retired.\n',
      err: expect.stringContaining('silence VerdictServiceDown for payments'),
    })
    expect(group.sessionOperations).toMatchObject([{ place: key, order: { by: 'alice', because: 'merged' } }])
  })

  test.each([
    ['a service that the group does not know', noServices, 3],
    ['a leader that has not listed the services', {}, 4],
  ])('retire changes nothing for %s', async (__, reported, code) => {
    const group = groupWith(reported)
    expect(await group.run(...retire, '--yes')).toMatchObject({ code, out: '' })
    expect(group.sessionOperations).toEqual([])
  })

  test.each([
    [keys, [{ kind: 'set', place: key, expect: 7 }]],
    [{}, []],
  ])('restore deletes the mark if there is one (%#)', async (marks, operations) => {
    const group = groupWith(service([]), { keys: marks })
    const { code, out } = await group.run('service', 'restore', 'payments', '--json')
    expect({ code, ...JSON.parse(out) }).toMatchObject({ code: 0, participant, retired: false })
    expect(group.sessionOperations).toEqual(operations)
  })
})

test.each<[string, string, ReportedServices, RegExp]>([
  ['a stopped service that outcomes wait for', 'stopped', service([]), /verdict service recover payments/],
  ['lock timeouts', 'errors', running({ branches: failures(50, 'lock-timeout') }), /Never end a prepared transaction/],
  ["another group's branch", 'service orphans', running({ orphans: { group: groupId, count: 1 } }), /^If .* a copy/],
])('the advice for %s keeps prepared branches safe', (_title, key, reported, advice) => {
  const down = situations['a service down']
  const awaited = [{ participant, count: 1, oldestMs: 0, nextTryMs: 0 }]
  const replicas = down.replicas.map((each) => (each.report ? { ...each, report: { ...each.report, awaited } } : each))
  const findings = diagnose({ ...down, replicas, ...reported })
  expect(findings.find((finding) => finding.key === `${key} payments`)?.action).toMatch(advice)
})

test('each overloaded service has one finding, which names its three most affected routes', () => {
  const owner = ownerName('shop')
  const routes = [1_200, 3, 2, 1].map((count, at) => ({ owner, route: `POST /${at}`, count }))
  const overloads = [...routes, { owner, count: 1 }, { owner: ownerName('import'), count: 10 }]
  expect(diagnose({ ...situations.well, ...activity({ overloads }) }).map(({ summary }) => summary)).toEqual([
    'The shop service is overloaded: 1,207 transactions waited in vain in the last 45 s. Most affected: POST /0 (1,200), POST /1 (3) and POST /2 (2).',
    'The import service is overloaded: 10 transactions waited in vain in the last 45 s.',
  ])
})

test('verdict status and the console name an overloaded service and its route', async () => {
  const reported = overloaded(10)
  const finding = /The payments service is overloaded.*POST \/pay\/:id \(10\)/
  expect((await groupWith(reported).run('status')).out).toMatch(finding)
  expect((await groupWith(reported).run('status', '--json')).out).toMatch(finding)
  expect(overviewPage('main', { ...situations.well, ...reported }).main.text).toMatch(finding)
})

test('status shows the serialization conflicts of all instances of a service that is healthy', async () => {
  const error = (code: string, count: number, ageMs: number) => ({ code, message: 'Aborted.', count, ageMs })
  const services = service([
    instance({ errors: [error('not-serializable', 2, 9_000), error('lock-timeout', 7, 0)] }),
    instance({ errors: [error('not-serializable', 3, 4_000)] }),
  ])
  const group = new FakeGroup({ leader: 'n1', services: () => services })
  expect((await group.run('status')).out).toMatch(/payments service has had 5 serialization conflicts, the latest 4/)
  const status: GroupStatus = JSON.parse((await group.run('status', '--json')).out)
  expect(status.services).toMatchObject([{ health: 'healthy', conflicts: { count: 5, ageMs: 4_000 } }])
})
