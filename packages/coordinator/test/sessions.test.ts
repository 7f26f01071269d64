import {
  digestOf,
  encodeLogOperations,
  encodePayload,
  type Key,
  logBranch,
  logParticipant,
  makeKey,
  type Revision,
  type SessionOperation,
  sealList,
} from '@verdict/protocol'
import { describe, expect, test } from 'vitest'
import { encodeCommand } from '../src/core/machine/command.ts'
import { claimsOf } from '../src/core/machine/coordination/claims.ts'
import { lastDecidedAtMs } from '../src/restore.ts'
import { LeaderHarness, type ManualClock, ScriptedReplica, settled } from './leader-harness.ts'
import { decision, id, instance, owner, p, q, token } from './samples.ts'

const stock = makeKey('lock', 'stock')
const other = makeKey('lock', 'other')

async function enter(harness: LeaderHarness, ttlMs = 10_000, process?: string): Promise<Revision> {
  const request = harness.request({ type: 'enter', ttlMs, ...(process !== undefined && { process }) })
  await settled()
  const [answer] = harness.answers(request)
  if (answer?.type !== 'entered') throw new Error(`expected a session, not ${answer?.type}`)
  return answer.session
}

async function act(harness: LeaderHarness, session: Revision, n: number, ...operations: SessionOperation[]) {
  const request = harness.request({ type: 'act', session, n, deeds: operations })
  await settled()
  return harness.answers(request)
}

async function claim(
  harness: LeaderHarness,
  session: Revision,
  { n = 1, place: key = stock as Key, quick = false } = {},
) {
  const [answer] = await act(harness, session, n, {
    kind: 'claim',
    place: key,
    permits: 1,
    ...(quick && { quick: true }),
  })
  return (answer?.type === 'acted' && answer.done[0]?.token) || (0 as Revision)
}

const isThere = (harness: LeaderHarness, key: Key = stock): boolean => claimsOf(harness.replica.space, key).length > 0

/** Time passes in which the process does nothing: its timers come late. */
function stall(clock: ManualClock, ms: number): void {
  const waited = clock as unknown as { time: number }
  waited.time += ms
}

/** The bus reports for each probe that it had no receiver. */
async function disconnectFor(harness: LeaderHarness, ms: number): Promise<void> {
  for (let passed = 0; passed < ms; passed += 50) {
    for (const { options } of harness.take('stayed')) options?.onNoResponders?.()
    await harness.clock.pass(50)
  }
}

const restore = encodeCommand(
  { kind: 'restore', skippedEpochs: 1_000, keptEpochs: 360, rowsSinceMs: Number.MAX_SAFE_INTEGER },
  2,
)

test('waiting clients and watchers learn which process of an owner holds a key', async () => {
  const harness = LeaderHarness.leading()
  await claim(harness, await enter(harness, 10_000, 'host-3, pid 17'))
  const token = await claim(harness, await enter(harness))
  const [waits, looks] = [
    harness.request({ type: 'await', place: stock, token, now: true }),
    harness.request({ type: 'view', place: stock }),
  ]
  await settled()
  expect(harness.answers(waits)).toMatchObject([{ is: 'waiting', behind: 'checkout (host-3, pid 17) holds it' }])
  expect(harness.answers(looks)).toMatchObject([{ occupants: [{ process: 'host-3, pid 17' }, { waits: true }] }])
})

describe('a claim that its client releases', () => {
  const releaseClaim = (harness: LeaderHarness, session: Revision, token: Revision): number =>
    harness.request({ type: 'stay', session, releases: [{ place: stock, token }] })
  const released = (harness: LeaderHarness, request: number): unknown[] =>
    harness.answers(request).map((answer) => answer.type === 'stayed' && answer.released)

  test('is gone for later claims and views, though the log has it a moment later', async () => {
    const harness = LeaderHarness.leading()
    const [session, next] = [await enter(harness), await enter(harness)]
    const token = await claim(harness, session)
    const request = releaseClaim(harness, session, token)
    expect([released(harness, request), isThere(harness)]).toEqual([[], true])
    const [answer] = await act(harness, next, 1, { kind: 'claim', place: stock, permits: 1 })
    expect(answer).toMatchObject({ done: [{ holds: true }] })
    expect(released(harness, request)).toEqual([true])

    const [held] = claimsOf(harness.replica.space, stock)
    releaseClaim(harness, next, held?.token ?? (0 as Revision))
    const looking = harness.request({ type: 'view', place: stock })
    await settled()
    expect(harness.answers(looking)).toMatchObject([{ occupants: [] }])
  })

  test('no longer satisfies a later transaction that requires it', async () => {
    const harness = LeaderHarness.leading()
    const session = await enter(harness)
    const token = await claim(harness, session)
    releaseClaim(harness, session, token)
    const logOperations = encodeLogOperations([{ kind: 'hold', place: stock, token }])
    const list = sealList([logBranch('called', logOperations)])
    const commit = { type: 'commit', id: id(1), list, digest: digestOf(id(1), list), steps: logOperations } as const
    const request = harness.request({ ...commit, leftMs: 1_000, wait: 'decided' })
    await settled()
    expect(harness.answers(request)).toMatchObject([{ answer: { kind: 'aborted', reason: { code: 'lease-lost' } } }])
  })

  test('is recorded alone after 5 ms, and at once where a client waits', async () => {
    const harness = LeaderHarness.leading()
    const session = await enter(harness)
    releaseClaim(harness, session, await claim(harness, session))
    await harness.clock.pass(4)
    expect(isThere(harness)).toBe(true)
    await harness.clock.pass(1)
    expect(isThere(harness)).toBe(false)

    const token = await claim(harness, session, { n: 2 })
    await claim(harness, await enter(harness))
    releaseClaim(harness, session, token)
    await settled()
    expect(claimsOf(harness.replica.space, stock)).toHaveLength(1)
  })

  test('is shown to no client while the log has no room for its end', async () => {
    const harness = LeaderHarness.leading()
    const session = await enter(harness)
    const token = await claim(harness, session)
    harness.replica.refusal = new Error('overloaded')
    const request = releaseClaim(harness, session, token)
    const looking = harness.request({ type: 'view', place: stock })
    await settled()
    expect([harness.answers(looking), released(harness, request)]).toEqual([[], []])
    harness.replica.refusal = undefined
    await harness.clock.pass(5)
    expect(harness.answers(looking)).toMatchObject([{ occupants: [] }])
    expect(released(harness, request)).toEqual([true])
  })

  test('ends once, and by its own session alone', async () => {
    const harness = LeaderHarness.leading()
    const [session, stranger] = [await enter(harness), await enter(harness)]
    const token = await claim(harness, session)
    const foreign = releaseClaim(harness, stranger, token)
    await harness.clock.pass(10)
    expect(released(harness, foreign)).toEqual([true])
    expect(isThere(harness)).toBe(true)
    const twice = [releaseClaim(harness, session, token), releaseClaim(harness, session, token)]
    await harness.clock.pass(10)
    expect(twice.map((request) => released(harness, request))).toEqual([[true], [true]])
    const late = releaseClaim(harness, session, token)
    await settled()
    expect(released(harness, late)).toEqual([true])
  })
})

test('R19: a silent session ends with all its claims an eighth after its time to live', async () => {
  const harness = LeaderHarness.leading()
  const session = await enter(harness)
  await claim(harness, session)
  await harness.clock.pass(9_000)
  harness.request({ type: 'stay', session })
  await harness.clock.pass(11_000)
  expect(isThere(harness)).toBe(true)
  await harness.clock.pass(1_000)
  expect(isThere(harness)).toBe(false)
  expect(harness.events).toContainEqual({ kind: 'silenced', places: [stock] })
  const request = harness.request({ type: 'stay', session })
  await settled()
  expect(harness.answers(request)).toEqual([{ type: 'stayed', session, isOver: true }])
})

test('R19: a leader that was paused has received nothing, and ends no session for that', async () => {
  const harness = LeaderHarness.leading()
  await claim(harness, await enter(harness))
  stall(harness.clock, 60_000)
  await harness.clock.pass(2_000)
  expect(isThere(harness)).toBe(true)
})

test('R19: silence is measured anew when NATS is back', async () => {
  const regained: (() => void)[] = []
  const whenRegained = (released: () => void): object => {
    regained.push(released)
    return { unsubscribe: () => undefined }
  }
  const before = LeaderHarness.leading()
  await claim(before, await enter(before))
  const harness = LeaderHarness.leading({}, ({ bus }) => void Object.assign(bus, { whenRegained }), before.replica)
  await harness.clock.pass(10_000)
  for (const released of regained) released()
  await harness.clock.pass(10_000)
  const session = await enter(harness)
  expect([session > 0, regained.length]).toEqual([true, 1])
  expect(harness.events.filter(({ kind }) => kind === 'silenced')).toEqual([])
})

test('R19: no client gets the reply that a session is alive while its end is being logged', async () => {
  const harness = LeaderHarness.leading()
  const session = await enter(harness)
  harness.replica.held = true
  await harness.clock.pass(12_000)
  const request = harness.request({ type: 'stay', session })
  await settled()
  expect(harness.answers(request)).toEqual([])
  harness.replica.release()
  await settled()
  const again = harness.request({ type: 'stay', session })
  await settled()
  expect(harness.answers(again)).toEqual([{ type: 'stayed', session, isOver: true }])
})

test('R19: a client that is disconnected for a moment loses nothing', async () => {
  const harness = LeaderHarness.leading()
  await claim(harness, await enter(harness), { quick: true })
  const next = await claim(harness, await enter(harness))
  harness.request({ type: 'await', place: stock, token: next })
  await harness.clock.pass(300)
  const probes = harness.take('stayed')
  for (const { options } of probes) options?.onNoResponders?.()
  await harness.clock.pass(300)
  expect(probes.length).toBeGreaterThan(0)
  expect(claimsOf(harness.replica.space, stock)).toHaveLength(2)
})

test('R16: an operator ends a claim, and changes a setting in a separate session', async () => {
  const harness = LeaderHarness.leading()
  const token = await claim(harness, await enter(harness))
  const orders = { subject: harness.operateSubject }
  const dismissed = harness.request({ type: 'dismiss', place: stock, token, by: 'alice', because: 'it hangs' }, orders)
  const entered = harness.request({ type: 'enter', ttlMs: 2_000 }, orders)
  await settled()
  expect(harness.answers(dismissed)).toEqual([{ type: 'dismissed', wasThere: true }])
  const session =
    harness.answers(entered)[0]?.type === 'entered'
      ? (harness.answers(entered)[0] as { session: Revision }).session
      : (0 as Revision)
  const [key, value] = [makeKey('setting', 'rate'), encodePayload(5, 'A value')]
  const order = { by: 'alice', because: 'it was too low' }
  const set = (n: number) =>
    harness.request(
      { type: 'act', session, n, deeds: [{ kind: 'set', place: key, value, expect: 0 as Revision, order }] },
      orders,
    )
  const requests = [set(1), set(1), set(2)]
  await settled()
  expect(requests.flatMap((request) => harness.answers(request))).toMatchObject([
    { done: [{ revision: expect.any(Number) }] },
    { done: [{ revision: expect.any(Number) }] }, // the same order twice is one
    { done: [{ refused: { code: 'setting-changed' } }] },
  ])
  const viewed = harness.request({ type: 'view', place: key })
  await settled()
  const atMs = Math.round(harness.clock.wallMs())
  expect(harness.answers(viewed)).toMatchObject([{ occupants: [{ value, changed: { ...order, as: owner, atMs } }] }])
  expect(isThere(harness)).toBe(false)
})

test('R20: a commit with other log operations than its list binds is refused', async () => {
  const harness = LeaderHarness.leading()
  const logOperations = (token: number) =>
    encodeLogOperations([{ kind: 'hold', place: stock, token: token as Revision }])
  const list = sealList([logBranch('oneShot', logOperations(1))])
  const commit = {
    type: 'commit',
    id: id(1),
    list,
    digest: digestOf(id(1), list),
    leftMs: 1_000,
    wait: 'decided',
  } as const
  const request = harness.request({ ...commit, operations: [logOperations(1)], steps: logOperations(2) })
  await settled()
  expect(harness.answers(request)).toMatchObject([{ type: 'failure', code: 'malformed-message' }])
})

test('a group of an earlier format replies that it needs an upgrade', async () => {
  const harness = LeaderHarness.leading({ format: 2 })
  const request = harness.request({ type: 'enter', ttlMs: 10_000 })
  await settled()
  expect(harness.answers(request)).toMatchObject([{ type: 'failure', code: 'needs-upgrade' }])
})

test('R13, R18: a client that did more than the backup of its group knows is answered after the restore', async () => {
  const harness = LeaderHarness.leading()
  const session = await enter(harness)
  await claim(harness, session)
  // What the client did with its requests 2 and 3 is not in the backup.
  harness.replica.apply(restore)
  const answers = await act(harness, session, 4, { kind: 'claim', place: other, permits: 1 })
  expect(answers).toMatchObject([{ type: 'stayed', isOver: true }])
})

test('R13, R19: a lock that was released after the backup is free after the restore', async () => {
  const before = LeaderHarness.leading()
  const session = await enter(before)
  const token_ = await claim(before, session)
  await claim(before, session, { n: 2, place: other })
  // After the backup: request 3 releases the lock `stock`; its client lives on, with the lock `other`.
  expect(token_).toBeGreaterThan(0)
  before.replica.apply(restore)
  const harness = LeaderHarness.leading({}, undefined, before.replica)
  for (let minutes = 0; minutes < 20; minutes += 1) {
    harness.request({ type: 'stay', session })
    await harness.clock.pass(3_000)
  }
  expect(isThere(harness)).toBe(false)
})

test('R19: no client is probed, nor loses a claim early, for a client that waits no more', async () => {
  const harness = LeaderHarness.leading()
  await claim(harness, await enter(harness), { quick: true })
  const waiter = await enter(harness)
  harness.request({ type: 'await', place: stock, token: await claim(harness, waiter) })
  await settled()
  harness.request({ type: 'stay', session: waiter, leaves: true })
  await settled()
  expect(claimsOf(harness.replica.space, stock)).toHaveLength(1)
  await disconnectFor(harness, 2_000)
  expect(isThere(harness)).toBe(true)
})

test('R19: a claim that may not end early does not, though another one of its client may', async () => {
  const harness = LeaderHarness.leading()
  const session = await enter(harness)
  await claim(harness, session, { quick: true })
  await claim(harness, session, { n: 2, place: other })
  const waiter = await enter(harness)
  harness.request({ type: 'await', place: stock, token: await claim(harness, waiter) })
  await disconnectFor(harness, 2_000)
  expect(claimsOf(harness.replica.space, stock)).toHaveLength(1)
  expect(isThere(harness, other)).toBe(true)
})

test('R19: a leader that was paused takes no client for disconnected for that', async () => {
  const harness = LeaderHarness.leading()
  await claim(harness, await enter(harness), { quick: true })
  harness.request({ type: 'await', place: stock, token: await claim(harness, await enter(harness)) })
  await harness.clock.pass(260)
  for (const { options } of harness.take('stayed')) options?.onNoResponders?.() // for a moment
  stall(harness.clock, 5_000)
  await harness.clock.pass(300)
  expect(claimsOf(harness.replica.space, stock)).toHaveLength(2)
})

test('R19: silence is measured anew when NATS is back, also by the first leader of a new group', async () => {
  const regained: (() => void)[] = []
  const whenRegained = (released: () => void): object => {
    regained.push(released)
    return { unsubscribe: () => undefined }
  }
  const fresh = new ScriptedReplica(undefined, 1)
  fresh.held = true
  const harness = LeaderHarness.leading({}, ({ bus }) => void Object.assign(bus, { whenRegained }), fresh)
  fresh.held = false
  // It raises the group to the format of its manifest: by an entry of the log, so that this takes a moment.
  fresh.release()
  await settled()
  await claim(harness, await enter(harness))
  await harness.clock.pass(10_000)
  for (const released of regained) released()
  await harness.clock.pass(5_000)
  expect(isThere(harness)).toBe(true)
})

test('R19: a leader that has stepped down ends no session, also when it leads again', async () => {
  const before = LeaderHarness.leading()
  before.replica.held = true
  before.request({ type: 'enter', ttlMs: 10_000 })
  await settled()
  // One turn of Raft applies the entry, and learns of a later term.
  before.replica.release()
  before.leader.stop()
  before.replica.held = false
  await settled()
  await before.clock.pass(12_000)
  expect(before.proposals('end')).toEqual([])
})

test('R10: while a candidate stands by, others settle many transactions in one entry as ever', async () => {
  const numbers = [1, 2, 3, 4, 5]
  const settlements = async (isWaiting: boolean): Promise<number> => {
    const harness = LeaderHarness.leading({}, ({ replica }) => {
      for (const number of numbers) replica.record(decision(id(number), 'committed'))
    })
    if (isWaiting) {
      await claim(harness, await enter(harness))
      harness.request({ type: 'await', place: stock, token: await claim(harness, await enter(harness)) })
    }
    await harness.clock.pass(50)
    for (const number of numbers) {
      for (const one of [p, q]) {
        const { digest } = decision(id(number), 'committed')
        harness.sendAs(one, { type: 'ack', id: id(number), digest, instance: instance(one), applied: 'committed' })
      }
      await harness.clock.pass(5)
    }
    await harness.clock.pass(500)
    return harness.proposals('settled').length
  }
  expect([await settlements(false), await settlements(true)]).toEqual([1, 1])
})

test('R13: the time of the last decision counts those under leases and settings', () => {
  const decided = decision(id(1), 'committed')
  const branches = [...decided.branches, { participant: logParticipant, vote: 'read-only', token: token(p) } as const]
  const command = encodeCommand({ kind: 'decideUnder', decision: { ...decided, branches }, steps: [], clockUs: 1 }, 3)
  const store = { state: { appliedIndex: 1 }, base: { index: 0 }, read: () => [{ kind: 'command', command }] }
  expect(lastDecidedAtMs(store as never)).toBe(decided.decidedAtMs)
})

test('the entries of a key are read once for all watchers', async () => {
  const harness = LeaderHarness.leading()
  const key = makeKey('service', 'mesh')
  const session = await enter(harness)
  const replies = await act(harness, session, 1, { kind: 'claim', place: key, permits: 1_024 })
  const [answer] = replies
  const mark = (answer?.type === 'acted' && answer.done[0]?.token) || (0 as Revision)
  const watchers = 100
  const { space } = harness.replica
  for (let n = 0; n < watchers; n += 1) harness.request({ type: 'view', place: key, known: mark })
  const list = space.list.bind(space)
  let reads = 0
  space.list = (prefix, ...rest) => {
    if (prefix.startsWith('claim/')) reads += 1
    return list(prefix, ...rest)
  }
  await act(harness, session, 2, { kind: 'tell', place: key, token: mark, value: encodePayload(1, 'A value') })
  expect(harness.take('viewed')).toHaveLength(watchers)
  expect(reads).toBeLessThan(10)
})
