import {
  groupId,
  groupName,
  type InstanceId,
  makeIncarnation,
  makeKey,
  makeToken,
  ownerName,
  participantName,
  type Revision,
  type RunningInstance,
  type StatusReport,
  type StoreCondition,
  type Viewed,
} from '@verdict/protocol'
import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { examine } from '../src/commands/doctor.ts'
import type { Examination } from '../src/findings/check.ts'
import { diagnose } from '../src/findings/diagnose.ts'
import { urgentBranchMs, urgentCallMs, urgentLockMs } from '../src/findings/finding.ts'
import type { ObservedReplica } from '../src/findings/observation.ts'
import { FakeGroup, noServices, nowMs } from './fake-group.ts'
import { situations } from './situations.ts'

const GB = 1e9
const day = 86_400_000
const wellNats = { maxPayloadBytes: 1_048_000, certificateEndsMs: nowMs + 90 * day }
const facts = { disk: { freeBytes: 50 * GB, totalBytes: 100 * GB }, flushMs: 3, format: 3, newestFormat: 3 }

/** A healthy group of three replicas, with overrides for some of them. */
function group(
  reports: Readonly<Record<string, Partial<StatusReport>>> = {},
  others: Readonly<Record<string, Partial<ObservedReplica>>> = {},
  more: Partial<Examination> = {},
): Examination {
  const { replicas, ...seen } = situations.well
  return {
    ...seen,
    nats: wellNats,
    replicas: replicas.map(({ replica, report, ...each }) => ({
      ...each,
      replica,
      clock: { aheadMs: 2, uncertainMs: 1 },
      ...(report && { report: { ...report, ...facts, ...reports[replica] } }),
      ...others[replica],
    })),
    ...more,
  }
}

const instance = (name: string, version = '0.3.0', more: Partial<RunningInstance> = {}): RunningInstance => ({
  participant: participantName(name),
  instance: makeToken<InstanceId>(new Uint8Array(12)),
  version,
  prepared: 0,
  ageMs: 0,
  ...more,
})

const hour = 3_600_000
const strangers = groupId(groupName('main'), makeIncarnation(new Uint8Array(8).fill(9)))

/** A lock with these claims, of which the first holds it. */
const lock = (...ages: readonly number[]): Viewed => ({
  type: 'viewed',
  place: makeKey('lock', 'stock/recount'),
  version: 7 as Revision,
  occupants: ages.map((ageMs, index) => ({
    mark: (index + 1) as Revision,
    ageMs,
    owner: ownerName('billing'),
    process: 'host 4711',
    ...(index > 0 && { waits: true as const }),
  })),
})

const broken = (left: number): StoreCondition => ({
  findings: [{ severity: 'error', what: `fsync is off, ${left} left`, cure: 'ALTER' }],
})

test('whether statements are grouped is listed once for each service, and is no finding', () => {
  const stock = instance('stock', undefined, { condition: { findings: [], grouping: 'grouped' } })
  const { findings, statements } = examine(group({}, {}, { instances: [stock, stock] }))
  expect([findings, statements]).toEqual([[], ['stock: grouped']])
})

test('the advice of a store is listed once for its service, and is no finding', () => {
  const advised = instance('stock', undefined, { condition: { findings: [], advice: 'Use READ COMMITTED.' } })
  const { findings, advice } = examine(group({}, {}, { instances: [advised, advised] }))
  expect([findings, advice]).toEqual([[], ['stock: Use READ COMMITTED.']])
})

test.each([true, false])('status shows the warning of a store only if it is urgent: %s', (isUrgent) => {
  const findings = [{ severity: 'warning', what: 'A tool runs.', cure: 'Stop it.', isUrgent }] as const
  const observed = group({}, {}, { instances: [instance('stock', undefined, { condition: { findings } })] })
  expect(diagnose(observed).some(({ action }) => action === 'Stop it.')).toBe(isUrgent)
  expect(examine(observed).findings).toMatchObject([{ level: isUrgent ? 'act' : 'wait', cure: 'Stop it.' }])
})

test('a healthy group passes all checks', () => {
  const instances = [instance('orders', '0.3.0', { condition: { findings: [] } })]
  expect(examine(group({}, {}, { instances }))).toEqual({
    findings: [],
    passed: ['NATS', 'members', 'versions', 'clocks', 'disks', 'databases', 'orphans', 'waiting'],
    skipped: [],
  })
})

test.each<[string, Examination, 'act' | 'wait', RegExp, RegExp]>([
  [
    'small messages',
    group({}, {}, { nats: { maxPayloadBytes: 65_000 } }),
    'act',
    /limits messages to 63 KiB/,
    /max_payload: 1MB/,
  ],
  [
    'a certificate that ends',
    group({}, {}, { nats: { ...wellNats, certificateEndsMs: nowMs + 3.5 * day } }),
    'act',
    /expires in 3 days/,
    /Replace the certificate file/,
  ],
  [
    'a learner left over',
    group({}, { n3: { isLearner: true, replica: 'n4' } }),
    'wait',
    /^(The group has 2 voting replicas|n4 is running but is not a voter yet)/,
    /group (add|promote n4)/,
  ],
  [
    'a removed replica',
    group({}, {}, { removed: ['n0'] }),
    'wait',
    /^n0 is running but is no longer a member/,
    /Stop it permanently/,
  ],
  [
    'an older replica',
    group({ n2: { version: '0.2.0' } }),
    'wait',
    /^n2 runs release 0\.2\.0, while other processes run 0\.3\.0/,
    /one at a time/,
  ],
  [
    'services of other releases',
    group({}, {}, { instances: [instance('orders', '0.10.0'), instance('orders', '0.10.0')] }),
    'wait',
    /^n1, n2 and n3 run release 0\.3\.0, while other processes run 0\.10\.0/,
    /to 0\.10\.0/,
  ],
  [
    'a format that could be raised',
    group({ n1: { format: 2 }, n2: { format: 2 }, n3: { format: 2 } }),
    'wait',
    /uses format 2, but its replicas support format 3/,
    /`verdict group upgrade`/,
  ],
  [
    'a clock',
    group({}, { n2: { clock: { aheadMs: 4_200, uncertainMs: 5 } } }),
    'wait',
    /^The clock of n2 is 4\.2 s ahead of the others\.$/,
    /NTP/,
  ],
  [
    'a full disk',
    group({ n3: { disk: { freeBytes: 0.4 * GB, totalBytes: 20 * GB } } }),
    'act',
    /n3 has 0\.4 GB free/,
    /Free up space/,
  ],
  [
    'a disk that fills',
    group({ n3: { disk: { freeBytes: 5 * GB, totalBytes: 80 * GB } } }),
    'wait',
    /5\.0 GB free/,
    /Free up space/,
  ],
  [
    'a setting of a database, once for all instances',
    group({}, {}, { instances: [1, 2].map((left) => instance('payments', '0.3.0', { condition: broken(left) })) }),
    'act',
    /^payments: fsync is off, 2 left$/,
    /^ALTER$/,
  ],
  [
    'a given database',
    group({}, {}, { databases: [{ variable: 'ORDERS_URL', condition: broken(1) }] }),
    'act',
    /^ORDERS_URL: fsync is off/,
    /^ALTER$/,
  ],
  [
    'a prepared transaction of a group that was made anew',
    group(
      {},
      {},
      {
        instances: [
          instance('payments', '0.3.0', {
            condition: { findings: [], old: [{ group: strangers, count: 2, oldestMs: 3 * day, name: 'verdict_p' }] },
          }),
        ],
      },
    ),
    'act',
    /^payments: 2 transactions of the group main_\w+ have been prepared for 3 d/,
    /verdict_p/,
  ],
  [
    'a lock that is held for long while others wait',
    group({}, {}, { locks: [lock(3 * hour, 5), lock(3 * hour), lock(1_000, 5)] }),
    'wait',
    /^billing has held the lock stock\/recount for 3 h, and another process waits/,
    /host 4711/,
  ],
  [
    'a call that has failed',
    group({}, {}, { instances: [instance('orders', '0.3.0', { calls: { failed: 2, dueForMs: 0 } })] }),
    'act',
    /^orders: 2 deferred calls have failed permanently/,
    /`verdict call list orders`/,
  ],
  [
    'a call that is late',
    group({}, {}, { instances: [instance('orders', '0.3.0', { calls: { failed: 0, dueForMs: hour } })] }),
    'act',
    /has been overdue for 1 h/,
    /`verdict call list orders`/,
  ],
  ['a slow disk', group({ n3: { flushMs: 140.4 } }), 'wait', /disk of n3 takes 140 ms/, /a faster disk/],
])('%s is reported with its fix', (_, seen, level, finding, cure) => {
  const { findings } = examine(seen)
  expect(findings.length).toBeGreaterThan(0)
  for (const found of findings)
    expect(found).toMatchObject({ level, finding: expect.stringMatching(finding), cure: expect.stringMatching(cure) })
})

const dueFor = (dueForMs: number): RunningInstance => instance('orders', '0.3.0', { calls: { failed: 0, dueForMs } })

test.each<[string, number, (ageMs: number) => Partial<Examination>, RegExp]>([
  [
    'a prepared transaction of another group',
    urgentBranchMs,
    (oldestMs) => {
      const old = [{ group: strangers, count: 1, oldestMs, name: 'verdict_p' }]
      return { databases: [{ variable: 'PAYMENTS_URL', condition: { findings: [], old } }] }
    },
    /^If this database is a copy.*Otherwise start that group/,
  ],
  ['a lock that others wait for', urgentLockMs, (ageMs) => ({ locks: [lock(ageMs, 5)] }), /lock end.*leader election/],
  [
    'an overdue call',
    urgentCallMs,
    (ageMs) => ({ instances: [dueFor(ageMs), dueFor(urgentCallMs)] }),
    /calls-waiting\.md/,
  ],
])('%s needs action once it is older than its limit', (_, limitMs, seenAfter, cure) => {
  const findingsAfter = (ageMs: number) => examine(group({}, {}, seenAfter(ageMs))).findings
  expect(findingsAfter(limitMs)).toMatchObject([{ level: 'wait' }])
  expect(findingsAfter(limitMs + 1)).toMatchObject([{ level: 'act', cure: expect.stringMatching(cure) }])
})

test('a group that keeps format 4, so that it can be rolled back, has no finding', () => {
  const kept = { format: 4, newestFormat: 5 }
  expect(examine(group({ n1: kept, n2: kept, n3: kept }))).toEqual(examine(group()))
})

test('the same finding from several instances is reported once', () => {
  const instances = [1, 2].map((left) => instance('payments', '0.3.0', { condition: broken(left) }))
  expect(examine(group({}, {}, { instances })).findings).toHaveLength(1)
})

test('a clock difference is not reported if the reply took as long as the difference', () => {
  expect(examine(group({}, { n2: { clock: { aheadMs: 1_900, uncertainMs: 950 } } })).findings).toEqual([])
})

test('checks are skipped for data that the replicas do not report', () => {
  const replicas = situations.well.replicas
  expect(examine({ atMs: nowMs, replicas })).toEqual({
    findings: [],
    passed: ['members', 'versions'],
    skipped: ['NATS', 'clocks', 'disks', 'databases', 'orphans', 'waiting'],
  })
})

describe('verdict doctor', () => {
  const sound = { ...facts, version: '0.3.0', voters: ['n1', 'n2', 'n3'] }
  const all = (reports: Readonly<Record<string, Partial<StatusReport>>> = {}) => ({
    n1: { ...sound, ...reports['n1'] },
    n2: { ...sound, ...reports['n2'] },
    n3: { ...sound, ...reports['n3'] },
  })

  test('exits with 0 if nothing needs an operator, and lists the checks that passed', async () => {
    const { code, out, err } = await new FakeGroup({ leader: 'n1', reports: all() }).run('doctor')
    expect({ code, out, err }).toEqual({
      code: 0,
      out: expect.stringMatching(
        /^- notice: .*\n✓ NATS, members, versions, disks, waiting\n- .*: clocks, databases, orphans\n$/,
      ),
      err: '',
    })
  })

  test('exits with 1 if action is needed, or with --strict for any finding, and lists current problems first', async () => {
    const reports = all({ n2: { lacking: 'it may not subscribe to y', flushMs: 200 } })
    const sick = await new FakeGroup({ leader: 'n1', reports, silent: ['n3'] }).run('doctor')
    expect(sick.code).toBe(1)
    expect(sick.out.match(/^[✗!✓].*/gm)).toEqual([
      '✗ n2 lacks a NATS permission. n2: "it may not subscribe to y"',
      '! n3 does not answer. The group works without it.',
      expect.stringMatching(/^! A flush to the disk of n2/),
      '✓ NATS, members, versions, waiting',
    ])
    expect(sick.err).toBe('verdict: 1 finding needs action.\n')
    const slow = new FakeGroup({ leader: 'n1', reports: all({ n2: { flushMs: 200 } }) })
    expect((await slow.run('doctor')).code).toBe(0)
    expect((await slow.run('doctor', '--strict')).code).toBe(1)
  })

  test('exits with 4 and the reason if the group is unreachable, also with --json', async () => {
    const { code, out } = await new FakeGroup({ silent: ['n1', 'n2', 'n3'] }).run('doctor', '--json')
    expect(code).toBe(4)
    const { findings } = JSON.parse(out) as { findings: object[] }
    expect(findings).toMatchObject([
      { key: 'unseen', level: 'act', finding: expect.any(String), cure: expect.any(String) },
    ])
  })

  test('passes no check and blames no replica if the connection is lost after the group was found', async () => {
    const { code, out } = await new FakeGroup({ trouble: 'The connection is lost.' }).run('doctor', '--json')
    expect(code).toBe(4)
    expect(JSON.parse(out)).toMatchObject({
      findings: [{ key: 'unseen', cure: expect.stringContaining('The connection is lost.') }],
      passed: [],
    })
  })

  test('adds up the connections of the instances on each database server, and still exits with 0', async () => {
    const on = (name: string, server: string) =>
      instance(name, '0.7.0', { condition: { findings: [], connections: { server, limit: 100, peak: 81 } } })
    const instances = [on('stock', 'a'), on('orders', 'a'), on('payments', 'b')]
    const group = new FakeGroup({ leader: 'n1', reports: all(), services: () => ({ ...noServices, instances }) })
    const { code, out } = await group.run('doctor')
    expect(code).toBe(0)
    expect(out.match(/.*max_connections.*/g)).toEqual([
      expect.stringMatching(/orders, stock: .* 2 instances can open 162 .* is 100/),
    ])
  })

  test('says for each database whether the connection is encrypted and verified', async () => {
    const instances = [
      instance('orders', '0.6.0', { condition: { findings: [], tls: 'verified' } }),
      instance('payments', '0.6.0', { condition: { findings: [], tls: 'none' } }),
    ]
    const group = new FakeGroup({ leader: 'n1', reports: all(), services: () => ({ ...noServices, instances }) })
    const { code, out } = await group.run('doctor')
    expect(code).toBe(0)
    expect(out).toContain('- database connection of orders: encrypted and verified\n')
    expect(out).toContain('- database connection of payments: not encrypted\n')
  })

  test('recommends a trial for a MySQL URL, instead of connecting to it as PostgreSQL', async () => {
    vi.stubEnv('STOCK_URL', 'mysql://shop:s3cret@db.invalid/stock')
    onTestFinished(() => void vi.unstubAllEnvs())
    expect(
      await new FakeGroup({ leader: 'n1', reports: all() }).run('doctor', '--database', 'STOCK_URL'),
    ).toMatchObject({
      code: 1,
      out: expect.stringContaining('verdict doctor --database STOCK_URL --trial'),
    })
  })

  test('reads a database URL only from a variable, and never prints it', async () => {
    const healthy = new FakeGroup({ leader: 'n1', reports: all() })
    const typed = await healthy.run('doctor', '--database', 'postgres://shop:s3cret@db/orders')
    expect(typed).toMatchObject({ code: 2, err: expect.stringContaining('names of environment variables') })
    expect(typed.err).not.toContain('s3cret')
    expect(await healthy.run('doctor', '--database', 'NO_SUCH_URL')).toMatchObject({
      code: 2,
      err: expect.stringContaining('NO_SUCH_URL does not contain a database URL: It is not set.'),
    })
  })
})
