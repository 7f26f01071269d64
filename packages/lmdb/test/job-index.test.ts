import { OrderedMap } from '@js-sdsl/ordered-map'
import type { DueTime } from '@verdict/participant'
import { type CallKey, encodePayload, type GroupId, participantName } from '@verdict/protocol'
import * as fc from 'fast-check'
import { afterEach, expect, test, vi } from 'vitest'
import { Environment } from '../src/environment.ts'
import { CallIndex } from '../src/outbox/job-index.ts'
import {
  type CallStatus,
  countDue,
  findDestinations,
  firstDue,
  firstForOthers,
  oldFailures,
} from '../src/outbox/job-rows.ts'
import { DeferredCalls } from '../src/outbox/jobs.ts'
import { TestStore } from './test-store.ts'

const [group, otherGroup] = ['main-1', 'staging-1'] as [GroupId, GroupId]
const [mailer, cards] = [participantName('mailer'), participantName('cards')]
const input = encodePayload(1, 'an input')

/** Even numbers give the keys of scheduled runs. */
const keyOf = (n: number): CallKey => `id.${n % 2 === 0 ? new Date(n).toISOString() : n}` as CallKey

const dueTime = (operation: string, maxFailed: number): DueTime => ({
  atMs: 0,
  call: { key: keyOf(0), operation, input },
  maxFailed,
})

afterEach(() => void vi.restoreAllMocks())

const operations = ['send', 'charge', 'removed']
const time = fc.integer({ min: 0, max: 6 }) // few values, so that many calls have equal times
const statuses = fc.record(
  {
    operation: fc.constantFrom(...operations),
    called: fc.constantFrom(mailer, cards),
    group: fc.constantFrom(group, group, otherGroup),
    dueMs: time,
    tries: fc.integer({ min: 1, max: 3 }),
    forgiven: fc.nat(1),
    begun: fc.boolean(),
    state: fc.constantFrom('waiting', 'waiting', 'waiting', 'failed', 'failed', 'discarded'),
    isOwn: fc.boolean(),
  },
  { noNullPrototype: true },
)
const steps = fc.record({
  key: fc.nat(40).map(keyOf),
  action: fc.constantFrom('set', 'set', 'set', 'set', 'delete', 'toggle-lock'),
  status: statuses.map(({ isOwn, called, ...rest }): CallStatus => (isOwn ? rest : { ...rest, called })),
  query: fc.record({
    groups: fc.subarray([group, otherGroup]),
    operations: fc.subarray(operations),
    nowMs: time,
    limit: fc.integer({ min: 1, max: 4 }),
    skip: fc.nat(2),
  }),
})

test('the index gives the same results as a scan of all calls, after any changes', async () => {
  const property = fc.property(fc.array(steps, { maxLength: 100, size: 'max' }), (history) => {
    const locked = new Set<CallKey>()
    const isLocked = (key: CallKey): boolean => locked.has(key)
    const index = new CallIndex(isLocked)
    const all = new Map<CallKey, CallStatus>()
    for (const { key, action, status, query } of history) {
      if (action === 'set') for (const calls of [index, all]) calls.set(key, status)
      else if (action === 'delete') for (const calls of [index, all]) calls.delete(key)
      else if (!locked.delete(key)) locked.add(key)

      const { groups, nowMs, limit, skip } = query
      const free = [...all].filter(([one]) => !isLocked(one)).sort(([, one], [, other]) => one.dueMs - other.dueMs)
      const claim = { ...query, isInterrupted: status.begun }
      const take = { called: mailer, group, limit, skip, maxBytes: 1 }
      const due = dueTime(status.operation, skip)
      expect({
        look: index.countDue(query, nowMs, limit),
        claim: index.firstDue(claim, nowMs),
        destinations: new Set(index.destinations(groups, nowMs, 4)),
        longestWaits: index.destinations(groups, nowMs, limit).map(({ dueForMs }) => dueForMs),
        take: index.firstForOthers(take, nowMs),
        oldFailures: index.oldFailures(due).toReversed(),
      }).toEqual({
        look: countDue(all, query, nowMs, limit, isLocked),
        claim: firstDue(all, claim, nowMs, isLocked),
        destinations: new Set(findDestinations(free, groups, nowMs, 4)),
        longestWaits: findDestinations(free, groups, nowMs, limit).map(({ dueForMs }) => dueForMs),
        take: firstForOthers(free, take, nowMs),
        oldFailures: oldFailures(all, due).filter((one) => !isLocked(one)),
      })
    }
    expect([...index]).toEqual([...all])
  })
  await fc.assert(property, { numRuns: 60 })
})

const nowMs = 1_000
const runnable: CallStatus = {
  operation: 'send',
  group,
  dueMs: 900,
  tries: 0,
  forgiven: 0,
  begun: false,
  state: 'waiting',
}
const own = { groups: [group], operations: ['send'] }
const take = { called: mailer, group, limit: 10, skip: 0, maxBytes: 1_000 }

test.each<[string, Partial<CallStatus>]>([
  ['future calls', { dueMs: 2_000 }],
  ['due calls of a removed operation', { operation: 'removed' }],
  ['interrupted calls of a removed operation', { operation: 'removed', begun: true }],
  ['due calls of another group', { group: otherGroup }],
  ['failed calls', { state: 'failed' }],
  ['discarded calls', { state: 'discarded' }],
  ['calls for a service that is down', { called: cards }],
])('the queries of a worker take the same number of steps with 1,000 %s as with 20', (_, change) => {
  const cursor: { equals(other: unknown): boolean } = Object.getPrototypeOf(new OrderedMap().begin())
  const moves = vi.spyOn(cursor, 'equals')
  const stepsBeside = (size: number): number => {
    const isLocked = vi.fn(() => false)
    const read = vi.fn(Reflect.get)
    const index = new CallIndex(isLocked)
    for (let n = 0; n < size; n += 1)
      index.set(keyOf(n), new Proxy<CallStatus>({ ...runnable, dueMs: 0, ...change }, { get: read }))
    index.set(keyOf(size), runnable)
    index.set(keyOf(size + 1), { ...runnable, called: mailer })
    const counters = [moves, isLocked, read]
    for (const counter of counters) counter.mockClear()
    expect(index.countDue(own, nowMs, 10).count).toBe(1)
    expect(index.firstDue({ ...own, isInterrupted: false }, nowMs)?.[0]).toBe(keyOf(size))
    expect(index.firstDue({ ...own, isInterrupted: true }, nowMs)).toBeUndefined()
    expect(index.destinations([group], nowMs, 10)).toContainEqual({ called: mailer, group, dueForMs: 100 })
    expect(index.firstForOthers(take, nowMs)).toEqual([keyOf(size + 1)])
    expect(index.oldFailures(dueTime('send', size / 2 - 1))).toEqual(change.state === 'failed' ? [keyOf(0)] : [])
    expect(moves).toHaveBeenCalled()
    return counters.reduce((sum, counter) => sum + counter.mock.calls.length, 0)
  }
  expect(stepsBeside(1_000)).toBe(stepsBeside(20))
})

test('the store serves a worker, the relay and schedules without iterating over all calls', async () => {
  await using store = new TestStore()
  const environment = new Environment(store.path)
  await using _ = { [Symbol.asyncDispose]: () => environment.close() }
  const calls = new DeferredCalls(environment, () => nowMs)
  const added = [1, 3, 5].map((n) => ({ key: keyOf(n), operation: 'send', input, ...(n === 5 && { called: mailer }) }))
  const changes = calls.added(added, { group })
  await environment.write(changes)
  const scans = [vi.spyOn(CallIndex.prototype, Symbol.iterator), vi.spyOn(OrderedMap.prototype, Symbol.iterator)]
  calls.written(changes)
  expect(calls.look(own, 10).count).toBe(2)
  expect(await calls.claim({ ...own, isInterrupted: false, leaseMs: 1 })).toMatchObject({ key: keyOf(1) })
  expect(await calls.claimNew(keyOf(3), 1)).toMatchObject({ key: keyOf(3) })
  expect(calls.destinations([group], 10)).toHaveLength(1)
  expect(calls.take({}, take)).toHaveLength(1)
  expect(calls.withoutOldFailures(dueTime('send', 0))).toEqual([])
  for (const scan of scans) expect(scan).not.toHaveBeenCalled()
})
