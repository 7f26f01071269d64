/** The checks of a scenario must be able to fail. */
import { describe, expect, test } from 'vitest'
import { comesTrue } from '../../infra/servers/until.ts'
import { expandFamilies, scenarioNamed } from './all-scenarios.ts'
import { type Books, faultsOfBooks } from './books.ts'
import { longestPauseMs } from './figures.ts'
import { LockMeter } from './lock-meter.ts'
import type { Order } from './order.ts'
import { brokenConditions, brokenPromises, type ScenarioReport } from './report.ts'

function order(id: number, endedMs: number, outcome = 'committed', stream = 'route'): Order {
  return { id, stream, sentMs: endedMs, endedMs, outcome }
}

describe('the books', () => {
  const history = [order(1, 0), order(2, 0, 'TransactionAborted'), order(3, 0, 'InDoubt')]
  const booksOf = (orders: number[], reservations = orders): Books => ({
    orders: new Set(orders),
    reservations: new Set(reservations),
    itemsTaken: reservations.length,
    preparedBranches: 0,
  })

  test('are right with either outcome of an order in doubt', () => {
    expect(faultsOfBooks(booksOf([1]), history)).toEqual([])
    expect(faultsOfBooks(booksOf([1, 3]), history)).toEqual([])
  })

  test.each([
    ['an order without a reservation', booksOf([1, 3], [1]), 'in only one database'],
    ['a reservation without an order', booksOf([1], [1, 3]), 'in only one database'],
    ['a lost order', booksOf([]), 'confirmed but not stored'],
    ['an aborted order', booksOf([1, 2]), 'aborted but stored'],
    ['an item that was taken twice', { ...booksOf([1]), itemsTaken: 2 }, '2 items were taken'],
    ['a prepared branch', { ...booksOf([1]), preparedBranches: 1 }, 'left prepared'],
  ])('are wrong with %s', (_, books, fault) => {
    expect(faultsOfBooks(books, history)).toEqual([expect.stringContaining(fault)])
  })
})

describe('the longest pause', () => {
  test('includes the time before the first commit and after the last', () => {
    expect(longestPauseMs([order(1, 700)], 0, 1_000)).toBe(700)
    expect(longestPauseMs([order(1, 200), order(2, 500, 'InDoubt')], 0, 1_000)).toBe(800)
    expect(longestPauseMs([], 0, 1_000)).toBe(1_000)
  })

  test('is not hidden by the commits of another stream', () => {
    expect(longestPauseMs([order(1, 500), order(2, 900, 'committed', 'operation')], 0, 1_000)).toBe(900)
  })
})

test('the lock meter counts a lock that outlasts an outage of its database as one period', async () => {
  const samples = [[7], new Error('down'), [7, 8]]
  using meter = new LockMeter(() => {
    const sample = samples.shift() ?? [8]
    return sample instanceof Error ? Promise.reject(sample) : Promise.resolve(sample)
  })
  await comesTrue(() => samples.length === 0)
  expect(await meter.nextSample()).toBe(1)
  expect(meter.periods).toHaveLength(2)
})

describe('a scenario', () => {
  const good: ScenarioReport = {
    orders: [order(1, 3_000)],
    beganMs: 0,
    endedMs: 4_000,
    repairBeganMs: 35_000,
    repairedMs: 36_000,
    locks: { orders: [], stock: [{ fromMs: 0, toMs: 5_000 }] },
    status: 'The disk of c has stalled.',
    flowed: true,
    positions: '',
    recoveryMs: 0,
    remainingFaults: [],
    replacedConnections: 0,
    repeatedRuns: 0,
    faultsOfHolders: [],
    faultsOfBooks: [],
  }
  const problemsOf = (name: string, report: ScenarioReport): string[] =>
    [brokenConditions, brokenPromises].flatMap((check) => check(scenarioNamed(name), report))

  test.each<[string, string, Partial<ScenarioReport>]>([
    ['a-b', 'commits paused', { orders: [order(1, 3_001)] }],
    ['a-b', 'stayed locked', { locks: { orders: [{ fromMs: 0, toMs: 5_001 }], stock: [] } }],
    ['postgres-down', '5.0 s after the repair', { locks: { orders: [], stock: [{ fromMs: 0, toMs: 41_001 }] } }],
    ['stalled-disk', 'status does not match', { status: 'All is well.' }],
    ['a-b', 'did not resume', { flowed: false }],
    ['a-b', 'ran twice', { repeatedRuns: 1 }],
    ['a-b', 'after the repair', { remainingFaults: ['a is not ready'] }],
    ['service-cut-off', 'left prepared', { faultsOfBooks: ['left prepared'] }],
    ['rolling-restart', 'no order may fail', { orders: [...good.orders, order(2, 0, 'InDoubt')] }],
    ['busy-transfers', 'no order may fail', { orders: [...good.orders, order(2, 0, 'no answer')] }],
    ['blocked-stock', 'connections replaced', { replacedConnections: 1 }],
    ['clients-leader-down', 'faults of clients', { faultsOfHolders: ['a lock was lost'] }],
  ])('%s fails with "%s"', (name, problem, change) => {
    expect(problemsOf(name, good)).toEqual([])
    expect(problemsOf(name, { ...good, ...change })).toEqual([expect.stringContaining(problem)])
  })

  test('of overload fails unless orders are refused as overload', () => {
    const problemsWith = (...codes: string[]): string[] => {
      const refused = codes.map((code) => ({ ...order(2, 0, 'TransactionAborted'), code }))
      return problemsOf('overload', { ...good, orders: [...good.orders, ...refused] })
    }
    expect(problemsWith('overloaded')).toEqual([])
    expect(problemsWith()).toEqual([expect.stringContaining('no order was refused')])
    expect(problemsWith('overloaded', 'client-aborted')).toEqual([expect.stringContaining('of the application')])
  })

  test('exists for each of the 27 single faults of a link, and for every other name of a family', () => {
    expect(new Set(expandFamilies(['each-link'])).size).toBe(27)
    for (const name of expandFamilies(['all'])) expect(scenarioNamed(name)).toHaveProperty('begin')
    expect(() => scenarioNamed('a-x')).toThrow('There is no scenario a-x.')
  })
})
