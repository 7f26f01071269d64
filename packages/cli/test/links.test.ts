import { ownerName, participantName, type RunningInstance, type StatusReport } from '@verdict/protocol'
import type { ReachReport } from '@verdict/protocol/internal'
import { describe, expect, test } from 'vitest'
import { examine } from '../src/commands/doctor.ts'
import { serviceStatus } from '../src/commands/service-status.ts'
import { diagnose } from '../src/findings/diagnose.ts'
import { headlineOf } from '../src/findings/finding.ts'
import { leaderReport, type Observation } from '../src/findings/observation.ts'
import { servicesOf } from '../src/findings/services.ts'
import { toleranceOf } from '../src/findings/tolerance.ts'
import { group } from './fake-group.ts'
import { runningServices, situations } from './situations.ts'

interface Day {
  /** `a-b` is cut, and `a:b` loses what a sends to b. `desk` is where the command runs. */
  readonly faults?: readonly string[]
  readonly servers?: string
  readonly dead?: string
  /** The default is c. An empty name means that no server leads. */
  readonly leader?: string
  /** The servers and services that do not report their links. */
  readonly old?: readonly string[]
  readonly isIdle?: true
  readonly silentMs?: number
  /** The servers whose disk has stalled. Their replicas still answer the leader. */
  readonly stalled?: string
  readonly resentPercent?: Readonly<Record<string, number>>
}

const idOf = (server: string): string => (server === 'a' ? server : `${server}-2bcdfgh`)

/** What the servers and services report on such a day. */
function observe(day: Day): Observation {
  const { faults = [], servers: letters = 'abc', dead = '', leader = 'c', old = [], silentMs = 20_000 } = day
  const servers = letters.split('')
  const hears = (to: string, from: string): boolean =>
    !dead.includes(from) && ![`${to}-${from}`, `${from}-${to}`, `${from}:${to}`].some((each) => faults.includes(each))
  const connects = (one: string, other: string): boolean => hears(one, other) && hears(other, one)
  const reachOf = (service: string): ReachReport & { readonly server: string } => {
    const reached = servers.filter((server) => connects(service, server))
    const server = [leader, ...reached].find((each) => reached.includes(each) && connects(each, leader))
    const unreachable = servers.filter((each) => !reached.includes(each)).map((each) => `${each}.example.com:4222`)
    return { server: server ?? reached[0] ?? '', hearsLeader: server !== undefined, reached, unreachable }
  }
  const orders = { ...reachOf('orders'), owner: ownerName('orders') }
  const reportOf = (name: string): StatusReport => {
    const peers = servers
      .filter((peer) => peer !== name)
      .map((peer) => ({ name: peer, silentMs: hears(name, peer) && !day.stalled?.includes(peer) ? 300 : silentMs }))
    const silent = peers
      .filter((peer) => peer.silentMs > 5_000 && !hears(name, peer.name))
      .map((peer) => ({ replica: idOf(peer.name), silentMs }))
    const writingMs = day.stalled?.includes(name) ? silentMs - 500 : 0
    const resentPercent = day.resentPercent?.[name] ?? 0
    const hearsClient = !day.isIdle && orders.unreachable.length > 0 && hears(name, orders.server)
    return {
      ...(leaderReport(situations.well) as StatusReport),
      replica: idOf(name),
      role: name === leader ? 'leader' : 'follower',
      isServer: true,
      ...(name === leader && { silent }),
      ...(!old.includes(name) && { server: { name, runningMs: 3_600_000, peers, writingMs, resentPercent } }),
      ...(hearsClient && { clientReaches: [orders] }),
    }
  }
  const answers = (name: string): boolean => connects('desk', name) || connects(leader, name)
  const instances = (runningServices.instances ?? [])
    .filter(({ participant }) => reachOf(participant).hearsLeader)
    .map(
      (each): RunningInstance =>
        old.includes(each.participant) ? each : { ...each, reach: reachOf(each.participant) },
    )
  const survey = runningServices.survey as NonNullable<Observation['survey']>
  const services = survey.services.map((service) =>
    instances.some(({ participant }) => participant === service.participant)
      ? service
      : { ...service, reporting: 0, isConnected: false },
  )
  return {
    ...situations.well,
    replicas: servers.map((name) => ({
      replica: idOf(name),
      isLearner: false,
      ...(answers(name) && { report: reportOf(name) }),
    })),
    instances,
    survey: { ...survey, services },
  }
}

const linesOf = (observed: Observation): readonly string[] =>
  diagnose(observed).map((finding) => `${finding.level}: ${headlineOf(finding)}`)

const healthOf = (observed: Observation): readonly string[] | undefined =>
  servicesOf(observed)?.map((service) => serviceStatus(service, diagnose(observed)).health)

const fine = 'Commits are not affected.'
const stops = 'fails too, transactions across several services cannot commit.'

const expected: Readonly<Record<string, string>> = {
  'a-b': `wait: The servers a and b cannot reach each other. ${fine} If c ${stops}`,
  'a-c': `act: The servers a and c cannot reach each other. ${fine} If b ${stops}`,
  'b-c': `act: The servers b and c cannot reach each other. ${fine} If a ${stops}`,
  ...Object.fromEntries(
    ['orders', 'payments'].flatMap((service) =>
      ['a', 'b', 'c'].map((server) => [
        `${service}-${server}`,
        `wait: The ${service} service cannot reach the server ${server}. ${fine} It would still reach a server after one more failure.`,
      ]),
    ),
  ),
}

const singleFaults = Object.entries(expected).flatMap(([link, line]) =>
  [link, link.replace('-', ':'), link.split('-').toReversed().join(':')].map((fault) => [fault, line] as const),
)

test('three servers and two services have 27 single faults of a link', () => {
  expect(new Set(singleFaults.map(([fault]) => fault)).size).toBe(27)
})

test.each(singleFaults)('the fault %s is the only finding, and both services stay healthy', (fault, line) => {
  const observed = observe({ faults: [fault] })
  expect(linesOf(observed)).toEqual([line])
  expect(healthOf(observed)).toEqual(['healthy', 'healthy'])
  expect(JSON.stringify(diagnose(observed))).not.toMatch(/group add|permanently|Start /)
})

const down = (server: string): string => `wait: ${server} does not answer. The group works without it.`
const stranded = ['a-c', 'orders-b', 'orders-c']
const mayFail = `act: The servers a and c cannot reach each other. Transactions may fail because of this, as the other findings show. If b ${stops}`
const hidden =
  'wait: The leader does not hear the orders service, which may reach only a. Transactions across several services cannot commit from there.'
const noMajority = 'Transactions across several services cannot commit, because no server reaches a majority.'

test('the calls of a service behind a broken link are not reported as left behind', () => {
  const observed = observe({ faults: stranded })
  const otherCalls = [{ participant: participantName('orders'), group, count: 5, dueForMs: 700_000 }]
  const instances = (observed.instances ?? []).map((each) => ({ ...each, otherCalls }))
  const survey = observed.survey ?? expect.unreachable()
  const services = survey.services.map((each) => (each.isConnected ? each : { ...each, heardMs: 700_000 }))
  const later = { ...observed, survey: { ...survey, services } }
  expect(linesOf({ ...later, instances })).toEqual(linesOf(later))
})

test.each<[string, Day, readonly string[]]>([
  ['working links are no finding', {}, ['well: All is well.']],
  ['a silence of 4 s is no broken link yet', { faults: ['a-b'], silentMs: 4_000 }, ['well: All is well.']],
  ['a dead server is no broken link, neither for its peers nor for services', { dead: 'b' }, [down('b')]],
  [
    'a server that is cut off, and answers through its own address, is not reported as down',
    { faults: ['a-b', 'b-c'] },
    [`act: The server b is cut off from a and c. ${fine} If a, c or the link between a and c ${stops}`],
  ],
  [
    'a server that only a follower hears is not reported as down',
    { faults: ['a-c', 'desk-a'] },
    [expected['a-c'] ?? ''],
  ],
  [
    'a service that reaches only one server would not survive its failure',
    { faults: ['orders-b', 'orders-c'] },
    [
      `wait: The orders service cannot reach the servers b and c. ${fine} If a fails too, or loses its link to the leader, transactions with orders fail.`,
    ],
  ],
  [
    'a service that reaches only a follower that is cut from the leader is named first',
    { faults: stranded },
    [
      'act: The orders service reaches only the server a, which cannot reach the leader c. Transactions across several services cannot commit if they need orders, unless it has another instance that reaches the leader.',
      mayFail,
      hidden,
    ],
  ],
  ['such a service is not reported as stopped while it is idle', { faults: stranded, isIdle: true }, [mayFail, hidden]],
  [
    'three servers that are all apart are not reported as electing',
    { faults: ['a-b', 'a-c', 'b-c'], leader: '' },
    [`act: The server a is cut off from b and c. The servers b and c cannot reach each other. ${noMajority}`],
  ],
  [
    'a dead server is named beside a broken link that stops the group',
    { faults: ['a-c'], dead: 'b', leader: '' },
    [`act: The servers a and c cannot reach each other. ${noMajority}`, 'wait: b does not answer.'],
  ],
  [
    'five servers survive one more failure after a broken link',
    { servers: 'abcde', faults: ['a-b'] },
    [
      `wait: The servers a and b cannot reach each other. ${fine} The group would survive the failure of one more server or link.`,
    ],
  ],
  [
    'five servers that are split need all three of the larger side',
    { servers: 'abcde', faults: ['a-c', 'a-d', 'a-e', 'b-c', 'b-d', 'b-e'] },
    [
      `act: The server a is cut off from c, d and e. The server b is cut off from c, d and e. ${fine} If c, d or e ${stops}`,
    ],
  ],
  [
    'a link to a server without a report is named from its other end',
    { faults: ['a-b'], old: ['b'] },
    [expected['a-b'] ?? ''],
  ],
  [
    'commits are not called unaffected while a service does not follow the leader',
    { faults: ['a-b'], old: ['payments'] },
    [
      `wait: The servers a and b cannot reach each other. Transactions with payments may fail, because only services with a token avoid a broken link. If c ${stops}`,
    ],
  ],
  [
    'servers without a report still show a replica that the leader does not hear',
    { faults: ['a-c'], old: ['a', 'b', 'c', 'orders', 'payments'] },
    ['act: c receives no messages from a, although that replica is running. The group works without it.'],
  ],
  [
    'servers without a report still show a dead server',
    { dead: 'b', old: ['a', 'b', 'c', 'orders', 'payments'] },
    [down('b')],
  ],
])('%s', (_, day, lines) => {
  expect(linesOf(observe(day))).toEqual(lines)
})

function withReports(observed: Observation, change: (report: StatusReport) => Partial<StatusReport>): Observation {
  const replicas = observed.replicas.map(({ report, ...rest }) => ({
    ...rest,
    ...(report && { report: { ...report, ...change(report) } }),
  }))
  return { ...observed, replicas }
}

test('a server that has just started is not yet missed by its peers or by services', () => {
  const observed = withReports(observe({ faults: ['a-b', 'orders-b'] }), ({ server }) =>
    server?.name === 'b'
      ? { server: { ...server, runningMs: 2_000, peers: server.peers.map(({ name }) => ({ name, silentMs: 2_000 })) } }
      : {},
  )
  expect(linesOf(observed)).toEqual(['well: All is well.'])
})

test('a service behind a broken link has an unknown health, and no finding advises starting or retiring it', () => {
  const observed = withReports(observe({ faults: stranded }), () => ({
    unsettled: 1,
    awaited: (runningServices.instances ?? [])
      .slice(0, 1)
      .map(({ participant }) => ({ participant, count: 1, oldestMs: 600_000, nextTryMs: 0 })),
  }))
  expect(diagnose(observed).map(({ key }) => key)).toContain('waiting orders')
  expect(healthOf(observed)).toEqual(['unknown', 'healthy'])
  expect(JSON.stringify(diagnose(observed))).not.toMatch(/Start |retire/)
})

describe('failed transactions during a broken link', () => {
  const failingWith = (code: string): Observation => {
    const observed = observe({ faults: ['a-b'] })
    const branches = { total: 20, failed: 20, cause: { code, message: 'It has failed.', retryable: true } }
    return {
      ...observed,
      instances: (observed.instances ?? []).map((each, at) => (at === 0 ? { ...each, branches } : each)),
    }
  }
  const levelsOf = (observed: Observation): readonly string[] =>
    diagnose(observed).map(({ key, level }) => `${level}: ${key}`)

  test('make the link urgent instead of the service, if the service was unreachable', () => {
    expect(levelsOf(failingWith('unreachable'))).toEqual(['act: servers apart', 'wait: errors orders'])
    expect(healthOf(failingWith('unreachable'))).toEqual(['unknown', 'healthy'])
  })

  test('still count against the service, if its operations throw', () => {
    expect(levelsOf(failingWith('operation-failed'))).toEqual(['act: errors orders', 'wait: servers apart'])
  })
})

test('the doctor recommends a newer nats-server than 2.9 as advice, which is no finding', () => {
  const running = (natsVersion: string): Observation => withReports(observe({}), () => ({ natsVersion }))
  expect(examine(running('2.9.10'))).toMatchObject({
    findings: [],
    advice: [expect.stringMatching(/^a, b and c: Upgrade nats-server from 2\.9\.10 to 2\.15 or later/)],
  })
  expect(examine(running('2.9.20')).advice?.[0]).toMatch(/before 2\.9\.21 .* after a reload/)
  expect(examine(running('2.9.21')).advice?.[0]).not.toContain('reload')
  expect(examine(running('2.10.27')).advice).toBeUndefined()
})

test.each<[Day, number, number]>([
  [{ faults: ['a-b'] }, 0, 1],
  [{ faults: ['a-c'] }, 0, 1],
  [{ faults: ['orders-a'] }, 1, 1],
  [{ servers: 'abcde', faults: ['a-b'] }, 2, 2],
  [{ servers: 'abcde', faults: ['a-b', 'a-d'] }, 1, 2],
  [{ servers: 'abcde', dead: 'a', old: ['b'] }, 1, 2],
])('on the day %j, the group survives %i of %i planned failures', (day, failures, planned) => {
  expect(toleranceOf(observe(day))).toEqual({ failures, planned })
})

describe('a stalled disk', () => {
  const line = (server: string): string => `act: The disk of ${server} has not finished a write for 20 s.`

  test.each(['a', 'c'])('of %s is named instead of its links, and counts as a failure', (stalled) => {
    const observed = observe({ stalled, silentMs: 20_500 })
    expect(linesOf(observed)).toEqual([`${line(stalled)} A majority can still write.`])
    expect(toleranceOf(observed)).toEqual({ failures: 0, planned: 1 })
  })

  test('is named first in a group without a leader', () => {
    const [first] = linesOf(observe({ stalled: 'a', dead: 'b', leader: '', silentMs: 20_500 }))
    expect(first).toBe(`${line('a')} Transactions across several services cannot commit.`)
  })

  test('is not taken for a broken link just before it is reported', () => {
    expect(linesOf(observe({ stalled: 'a', silentMs: 5_200 }))).toEqual(['well: All is well.'])
  })
})

test.each([
  [{ a: 16, b: 12, c: 14 }, 'the server c seems to lose packets'],
  [{ a: 15, c: 7 }, 'the server a seems to lose packets'],
  [{ a: 2, b: 2, c: 2 }, 'All is well'],
])('the status reports the resent packets %j as: %s', (resentPercent, text) => {
  expect(linesOf(observe({ resentPercent }))).toEqual([expect.stringContaining(text)])
})

test('a missing list of services points to large packets only if the leader has also lost a link', () => {
  const linesWith = (...faults: readonly string[]): string => {
    const { survey: _survey, instances: _instances, ...observed } = observe({ faults })
    return linesOf(observed).join('\n')
  }
  expect(linesWith('a-c')).toMatch(/^act: The network of the server c may drop large packets/)
  expect(linesWith('a-c')).not.toContain(fine)
  expect(linesWith()).not.toContain('large packets')
})
