import { type GroupId, groupOf, type ParticipantName, type TransactionId } from '@verdict/protocol'
import type { LockWaitReport, ReportedWait } from '@verdict/protocol/internal'
import { describe, expect, test } from 'vitest'
import {
  type DetectorEffect,
  maxInstances,
  maxLinks,
  reportLifetimeMs,
  WaitGraph,
} from '../src/deadlocks/core/wait-graph.ts'
import { LeaderHarness, on } from './leader-harness.ts'
import { foreignId, group, id, instance, p, participant, q, s, token } from './samples.ts'

const [a, b, c] = [id(1), id(2), id(3)]

function wait(waiter: TransactionId, holder: TransactionId, ageMs = 100): ReportedWait {
  return { id: waiter, token: token(p), ageMs, what: 'account', blockers: [{ transaction: holder }] }
}

function voted(open: ReportedWait): ReportedWait {
  const { token: _, ...rest } = open
  return rest
}

type Waits = readonly (readonly [ParticipantName, ...ReportedWait[]])[]

/** A leader's graph, with instances that repeat the last round that it has sent. */
class Detection {
  readonly graph: WaitGraph
  nowMs = 0
  round = 0
  #reports = 0

  constructor(of: GroupId = group, term = 1) {
    this.graph = new WaitGraph(of, term)
  }

  add(from: ParticipantName, fields: Partial<LockWaitReport>): void {
    this.#reports += 1
    const report = { type: 'lockWaits', instance: instance(from), n: this.#reports, round: this.round } as const
    this.graph.add(from, { ...report, ...fields }, this.nowMs)
  }

  /** Adds one report of each participant, and searches the graph. */
  step(all: Waits = []): readonly DetectorEffect[] {
    for (const [from, ...waits] of all) this.add(from, { waits })
    const effects = this.graph.detect(this.nowMs)
    for (const effect of effects) if (effect.kind === 'query') this.round = effect.query.round
    return effects
  }

  /** The victims after the waits were reported and confirmed. */
  victims(all: Waits): readonly TransactionId[] {
    return victimsOf([...this.step(all), ...this.step(all)])
  }
}

const victimsOf = (effects: readonly DetectorEffect[]): TransactionId[] =>
  effects.flatMap((effect) => (effect.kind === 'abort' ? [effect.id] : []))

const queried = (effects: readonly DetectorEffect[]): unknown[] =>
  effects.flatMap((effect) => (effect.kind === 'query' ? [effect.site?.participant ?? effect.query.sessions] : []))

/** `b` is the younger transaction. */
const [atP, atQ] = [[p, wait(a, b, 200)] as const, [q, wait(b, a)] as const]
const crossed: Waits = [atP, atQ]

describe('a cycle', () => {
  test('is broken at the wait of its youngest transaction, after every instance has confirmed it', () => {
    const detection = new Detection()
    const first = detection.step(crossed)
    expect([victimsOf(first), queried(first)]).toEqual([[], [p, q]])
    expect(detection.step([atP])).toEqual([])
    expect(detection.step([atQ])).toEqual([
      {
        kind: 'abort',
        site: { participant: q, instance: instance(q) },
        id: b,
        token: token(p),
        cycle: [
          { id: b, participant: q, what: 'account' },
          { id: a, participant: p, what: 'account' },
        ],
      },
    ])
  })

  test('of three transactions has one victim, and a younger transaction that waits behind it is spared', () => {
    const waits: Waits = [atP, [q, wait(b, c, 50), wait(id(4), a, 0)], [s, wait(c, a)]]
    expect(new Detection().victims(waits)).toEqual([b])
  })

  test('whose waits never existed at the same time has no victim', () => {
    const detection = new Detection()
    detection.step(crossed)
    expect(detection.step([[p], atQ])).toEqual([])
  })

  test('is not confirmed by reports that were read before the round began', () => {
    const detection = new Detection()
    detection.step(crossed)
    detection.round = 0
    expect(detection.victims(crossed)).toEqual([])
  })

  test('is not confirmed by a wait that ended and began again, or by another branch of the transaction', () => {
    for (const between of [[], [{ ...wait(a, b), token: token(q) }]]) {
      const detection = new Detection()
      detection.step(crossed)
      detection.add(p, { waits: between })
      expect(victimsOf(detection.step(crossed))).toEqual([])
      expect(victimsOf(detection.step(crossed))).toEqual([b])
    }
  })

  test('loses a transaction that can be rolled back, however old it is, and otherwise none', () => {
    expect(new Detection().victims([atP, [q, voted(wait(b, a))]])).toEqual([a])
    expect(
      new Detection().victims([
        [p, voted(wait(a, b))],
        [q, voted(wait(b, a))],
      ]),
    ).toEqual([])
  })

  test.each([
    ['is left to a database that sees all of it', ['db/3'], []],
    ['in one database is broken if a holder is prepared', [], [b]],
    ['in one database is broken if a holder waits in another of its branches', ['db/4'], [b]],
  ])('%s', (_, holders, victims) => {
    const waits = [
      { ...wait(a, b, 200), sessions: { waiter: 'db/1', holders: ['db/2'] } },
      { ...wait(b, c), sessions: { waiter: 'db/2', holders } },
      { ...wait(c, a, 200), sessions: { waiter: 'db/3', holders: ['db/1'] } },
    ]
    expect(new Detection().victims([[p, ...waits]])).toEqual(victims)
  })

  test('keeps the order of ages when later reports are delayed', () => {
    const detection = new Detection()
    detection.step(crossed)
    detection.nowMs += 140
    expect(victimsOf(detection.step([atP, [q, wait(b, a, 240)]]))).toEqual([b])
  })
})

test('a chain of waits, or a transaction that waits for itself, causes no message', () => {
  const detection = new Detection()
  for (; detection.nowMs < 5_000; detection.nowMs += 250)
    expect(detection.step([atP, [q, wait(b, c)], [s, wait(c, c)]])).toEqual([])
})

describe('lost and late messages:', () => {
  test('a report that a later one has overtaken is ignored', () => {
    const detection = new Detection()
    detection.add(p, { n: 2, waits: [] })
    detection.add(p, { n: 1, waits: [wait(a, b)] })
    expect(detection.graph.size).toBe(0)
  })

  test('a query is repeated after a pause, to the instance that has not replied', () => {
    const detection = new Detection()
    detection.step(crossed)
    expect(detection.step([atP])).toEqual([])
    detection.nowMs += 200
    expect(queried(detection.step([atP]))).toEqual([q])
  })

  test('a victim is chosen once, and again only if it still waits after a pause', () => {
    const detection = new Detection()
    expect(detection.victims(crossed)).toEqual([b])
    expect(detection.victims(crossed)).toEqual([])
    detection.nowMs += 200
    expect(detection.victims(crossed)).toEqual([b])
  })

  test('the waits of an instance that stops reporting expire', () => {
    const detection = new Detection()
    detection.step([atP])
    detection.nowMs += reportLifetimeMs + 1
    expect(detection.step([atQ])).toEqual([])
    expect(detection.graph.size).toBe(1)
  })

  test.each([1, 3])('a round of the leader of term %i confirms nothing in term 2', (term) => {
    const other = new Detection(group, term)
    other.step(crossed)
    const detection = new Detection(group, 2)
    for (let n = 0; n < 3; n += 1) {
      detection.round = other.round
      expect(victimsOf(detection.step(crossed))).toEqual([])
    }
  })
})

describe('a wait for a session', () => {
  const forSession = [p, { ...wait(a, b, 200), blockers: [{ session: 'db/7' }] }] as const
  const owners = (owner: TransactionId) => ({ instance: instance(p, 1), owners: [{ session: 'db/7', id: owner }] })

  test('is looked up only while another participant has waits too, with growing pauses', () => {
    const detection = new Detection()
    expect(detection.step([forSession])).toEqual([])
    const times: number[] = []
    for (; detection.nowMs < 1_200; detection.nowMs += 25)
      if (detection.step([forSession, atQ]).length > 0) times.push(detection.nowMs)
    expect(times).toEqual([0, 25, 75, 175, 375, 775, 1_175])
  })

  test('is looked up together with others when many instances report, because every instance receives the query', () => {
    const detection = new Detection()
    detection.step([atQ])
    const queries: unknown[] = []
    for (let n = 0; n <= 100; n += 1) {
      detection.nowMs = n
      detection.add(p, { instance: instance(p, n), waits: [{ ...wait(id(n), b), blockers: [{ session: `db/${n}` }] }] })
      queries.push(...queried(detection.step()))
    }
    expect([queries.length, new Set(queries.flat()).size]).toEqual([11, 101])
  })

  test.each([
    ['closes a cycle once its owner is confirmed', p, b, [b]],
    ['closes no cycle if the session has passed to another transaction', p, c, []],
    ['closes no cycle if another participant names its owner', q, b, []],
  ])('%s', (_, from, later, victims) => {
    const detection = new Detection()
    expect(queried(detection.step([forSession, atQ]))).toEqual([['db/7']])
    detection.add(from, owners(b))
    expect(detection.victims([forSession, atQ])).toEqual([])
    detection.add(from, owners(later))
    expect(victimsOf(detection.step())).toEqual(victims)
  })
})

describe('with several groups,', () => {
  const [x, y] = [foreignId(1), foreignId(2)]
  const victimsOfBoth = (waits: Waits, order = waits): unknown => [
    new Detection().victims(waits),
    new Detection(groupOf(x)).victims(order),
  ]

  test('exactly one leader breaks a cycle, and its victim may belong to the other group', () => {
    expect(
      victimsOfBoth([
        [p, wait(a, x, 200)],
        [q, wait(x, a)],
      ]),
    ).toEqual([[x], []])
    expect(
      victimsOfBoth([
        [p, wait(y, x, 200)],
        [q, wait(x, y)],
      ]),
    ).toEqual([[], [x]])
  })

  test('two leaders do not leave overlapping cycles to each other', () => {
    const holders = [[p, wait(a, x, 200), wait(y, x, 200)]] as const
    const waits: Waits = [...holders, [q, wait(x, y), wait(x, a)]]
    expect(victimsOfBoth(waits, [...holders, [q, wait(x, a), wait(x, y)]])).toEqual([[], [x]])
  })
})

describe('the graph is limited', () => {
  test('in its instances, until their reports expire', () => {
    const detection = new Detection()
    for (let n = 0; n < maxInstances; n += 1) detection.add(participant(`idle${n}`), { waits: [] })
    expect(detection.victims(crossed)).toEqual([])
    detection.nowMs += reportLifetimeMs + 1
    detection.step()
    expect(detection.victims(crossed)).toEqual([b])
  })

  test('in its waits, and an instance can still end its own', () => {
    const detection = new Detection()
    const blockers = Array.from({ length: 16 }, (_, n) => ({ session: `db/${n}` }))
    const waits = Array.from({ length: 256 }, (_, n) => ({ ...wait(id(n), a), blockers }))
    for (let n = 0; n < 6; n += 1) detection.add(p, { instance: instance(p, n), waits })
    expect(detection.graph.size).toBe(maxLinks)
    detection.add(p, { waits: [] })
    expect(detection.graph.size).toBe(maxLinks - 256 * 16)
  })
})

test('a leader queries the instances, sends the victim, writes nothing to the log, and counts the deadlock for 15 minutes', async () => {
  const harness = LeaderHarness.leading()
  const report = (n: number, round: number): void => {
    for (const [from, ...waits] of crossed)
      harness.sendAs(from, { type: 'lockWaits', instance: instance(from), n, round, waits })
  }
  report(1, 0)
  const queries = harness.take('announce').filter(({ message }) => message.waits !== undefined)
  expect(queries.map(({ subject }) => subject)).toEqual([p, q].map((to) => on.controlInstance(group, to, instance(to))))
  report(2, queries[0]?.message.waits?.round ?? 0)
  expect(harness.take('victim')).toMatchObject([
    { subject: on.controlInstance(group, q, instance(q)), message: { id: b, length: 2 } },
  ])
  expect(harness.replica.proposed).toEqual([])
  await harness.clock.pass(60_000)
  expect(harness.leader.deadlocks.recent).toMatchObject({ count: 1, ageMs: 60_000, cycle: [{ id: b }, { id: a }] })
  await harness.clock.pass(15 * 60_000)
  expect(harness.leader.deadlocks.recent).toBeUndefined()
})
