import { type Answer, makeKey, type Revision, type SessionResult } from '@verdict/protocol'
import { type Clock, systemClock, systemRandom } from '@verdict/runtime'
import { expect, test } from 'vitest'
import { type ClaimRequest, claim } from '../src/coordination/claim.ts'
import { type NotDone, Session } from '../src/coordination/session.ts'
import { SessionManager } from '../src/coordination/session-manager.ts'
import { ClientError } from '../src/core/errors.ts'
import type { ClientContext, Group } from '../src/requests/group.ts'
import type { Receiver } from '../src/requests/inbox.ts'

/** A group that replies at once, and an inbox that may refuse requests. */
function fakeGroup(clock: Clock = systemClock) {
  const state = {
    isFull: false,
    isDeaf: false,
    isFree: true,
    refusals: 0,
    sent: [] as { type: string; deeds?: object[]; releases?: object[]; now?: boolean }[],
  }
  const receivers = new Map<number, Receiver>()
  const answerTo = (message: {
    type: string
    n?: number
    deeds?: unknown[]
    releases?: unknown[]
    now?: boolean
  }): Answer | undefined => {
    const session = 5 as Revision
    if (message.type === 'await')
      return message.now ? { type: 'awaited', place: key, token: 7 as Revision, is: 'held' } : undefined
    if (message.type === 'enter') return { type: 'entered', session }
    if (message.releases !== undefined) return { type: 'stayed', session, isOver: false, released: true }
    if (message.type === 'stay') return { type: 'stayed', session, isOver: false }
    return {
      type: 'acted',
      session,
      n: message.n ?? 0,
      done: (message.deeds ?? []).map(() => ({ token: 7 as Revision, ...(state.isFree && { holds: true as const }) })),
    }
  }
  let last = 0
  const inbox = {
    open(receiver: Receiver): number {
      if (state.isFull) {
        state.refusals += 1
        throw new ClientError('overloaded', 'No more requests may wait.')
      }
      receivers.set(++last, receiver)
      return last
    },
    send(request: number, _subject: string, message: { type: string }): void {
      state.sent.push(message)
      const answer = state.isDeaf ? undefined : answerTo(message)
      if (answer) setImmediate(() => receivers.get(request)?.onReply({} as never, answer))
    },
    close: (request: number) => receivers.delete(request),
    undecodableSince: () => undefined,
  }
  const world = { clock, random: systemRandom, bus: { flush: () => Promise.resolve() } }
  const context = { world, inbox, subjects: { group: () => 'group' }, owner: 'shop' } as unknown as ClientContext
  const group = {
    isConnected: true,
    requireFormat: () => Promise.resolve(),
    id: 'main',
    isMember: () => true,
  } as unknown as Group
  return { state, context, group }
}

const key = makeKey('lock', 'stock')
const pause = (ms: number): Promise<void> => new Promise((resolve) => setTimeout(resolve, ms))

function tokenOf(done: SessionResult | NotDone): Revision | undefined {
  return typeof done === 'object' ? done.token : undefined
}

/** A clock on which a millisecond passes in each turn of the event loop, until it is disposed of. */
function clockOfTurns(): Clock & Disposable & { pass(ms: number): Promise<void> } {
  let nowMs = 0
  const timers = new Set<{ readonly atMs: number; readonly work: () => void }>()
  const turn = (): void => {
    nowMs += 1
    for (const timer of [...timers]) if (timer.atMs <= nowMs && timers.delete(timer)) timer.work()
    next = setImmediate(turn)
  }
  let next = setImmediate(turn)
  const after: Clock['after'] = (ms, work) => {
    const timer = { atMs: nowMs + ms, work }
    timers.add(timer)
    return { cancel: () => void timers.delete(timer) }
  }
  const pass = (ms: number): Promise<void> => new Promise((resolve) => after(ms, resolve))
  return { ...systemClock, nowMs: () => nowMs, after, pass, [Symbol.dispose]: () => clearImmediate(next) }
}

async function holding(clock?: Clock) {
  const { state, context, group } = fakeGroup(clock)
  const session = await Session.create(context, group, 2_000, new AbortController().signal)
  session.addClaim(1 as Revision, { key: makeKey('service', 'other'), lost: () => undefined })
  const token = tokenOf(await session.request({ kind: 'claim', place: key, permits: 1 })) ?? (0 as Revision)
  session.addClaim(token, { key, lost: () => undefined })
  return { state, context, session, token }
}

test('a lock is released although the client had too many open requests at that time', async () => {
  const { state, session, token } = await holding()
  state.isFull = true
  const releasing = session.release(key, token)
  while (state.refusals === 0) await pause(1)
  state.isFull = false
  await releasing
  await session.end('the test is over').catch(() => undefined)
  expect(state.sent).toContainEqual({ type: 'stay', session: session.id, releases: [{ place: key, token }] })
})

test('R19: a release is repeated until it is recorded, and its holder continues as soon as NATS has the message', async () => {
  const { state, session, token } = await holding()
  state.isDeaf = true
  const recorded = Promise.withResolvers<void>()
  await session.release(key, token, recorded.resolve)
  const releasesSent = (): number => state.sent.filter(({ releases }) => releases !== undefined).length
  const sentBefore = releasesSent()
  while (releasesSent() === sentBefore) await pause(10)
  state.isDeaf = false
  await recorded.promise
  await session.end('the test is over').catch(() => undefined)
  expect(sentBefore).toBe(1)
})

test('a session without claims does not end while a release is still sent', async () => {
  using clock = clockOfTurns()
  const { state, context, group } = fakeGroup(clock)
  const ttlMs = 2_000
  const session = await Session.create(context, group, ttlMs, new AbortController().signal)
  const token = tokenOf(await session.request({ kind: 'claim', place: key, permits: 1 })) ?? (0 as Revision)
  session.addClaim(token, { key, lost: () => undefined })
  state.isDeaf = true
  const recorded = Promise.withResolvers<void>()
  await session.release(key, token, recorded.resolve)
  await clock.pass(ttlMs / 2) // longer than a third of the time to live, after which an idle session ends
  state.isDeaf = false
  await recorded.promise
  const hasLeft = state.sent.some((message) => 'leaves' in message)
  await session.end('the test is over').catch(() => undefined)
  expect(hasLeft).toBe(false)
})

test('a client with too many open requests pauses before it retries', async () => {
  using clock = clockOfTurns()
  const { state, session } = await holding(clock)
  await clock.pass(300)
  state.isFull = true
  await clock.pass(1_000)
  state.isFull = false
  await session.end('the test is over').catch(() => undefined)
  expect(state.refusals).toBeGreaterThan(0)
  expect(state.refusals).toBeLessThan(20)
})

test('R18: a request after a refused one does not get the result of the refused one', async () => {
  const { context, group } = fakeGroup()
  // The log of the group runs each request number once. A former leader that does not know the new format yet refuses
  // requests meanwhile.
  const log = { last: 0, done: [] as { token: Revision }[], tokens: 100 }
  const inbox = context.inbox as unknown as { send: (request: number, subject: string, message: never) => void }
  const receivers = new Map<number, Receiver>()
  Object.assign(inbox, {
    open: (receiver: Receiver) => {
      receivers.set(receivers.size + 1, receiver)
      return receivers.size
    },
  })
  let isRefusing = true
  const answerAs = (request: number, answer: Answer) =>
    setImmediate(() => receivers.get(request)?.onReply({} as never, answer))
  inbox.send = (request, _subject, message: { type: string; n: number; deeds: unknown[] }) => {
    const session = 5 as Revision
    if (message.type === 'enter') answerAs(request, { type: 'entered', session })
    if (message.type !== 'act') return
    if (message.n === log.last + 1) {
      log.last = message.n
      log.done = message.deeds.map(() => ({ token: ++log.tokens as Revision }))
    }
    if (isRefusing) answerAs(request, { type: 'failure', code: 'needs-upgrade', message: 'Too old.' })
    else answerAs(request, { type: 'acted', session, n: message.n, done: log.done })
  }
  const session = await Session.create(context, group, 2_000, new AbortController().signal)
  await expect(session.request({ kind: 'claim', place: key, permits: 1 })).rejects.toThrow('Too old.')
  isRefusing = false
  const claimed = await session.request({ kind: 'claim', place: makeKey('lock', 'other'), permits: 1 })
  session.end('the test is over').catch(() => undefined)
  // 101 is the claim of `stock`.
  expect(tokenOf(claimed)).not.toBe(101)
})

const wanted: ClaimRequest = { key, permits: 1, waitMs: 60_000, signal: undefined, isQuick: false, isEarly: false }

test('a claim with an aborted signal sends nothing', async () => {
  const { state, context, group } = fakeGroup()
  const sessions = new SessionManager(context, group, 2_000, () => () => undefined)
  await claim(sessions, wanted, () => undefined)
  const before = state.sent.length
  const signal = AbortSignal.abort(new Error('enough'))
  await expect(claim(sessions, { ...wanted, signal }, () => undefined)).rejects.toThrow('enough')
  expect(state.sent).toHaveLength(before)
  await sessions.close(new Error('the test is over'))
})

test('a claim that is cancelled while the request before it runs is not made', async () => {
  const { state, session } = await holding()
  const acts = (): number => state.sent.filter(({ type }) => type === 'act').length
  const before = acts()
  const first = session.request({ kind: 'claim', place: key, permits: 1 })
  while (acts() === before) await pause(1)
  const [giving, other] = [new AbortController(), makeKey('lock', 'other')]
  const second = session.request({ kind: 'claim', place: other, permits: 1 }, giving.signal)
  giving.abort()
  await first
  expect(await second).toBe('unsent')
  await session.end('the test is over').catch(() => undefined)
  expect(JSON.stringify(state.sent)).not.toContain(other)
})

test('a lock that is granted after its signal was aborted is released', async () => {
  const { state, context, group } = fakeGroup()
  const sessions = new SessionManager(context, group, 2_000, () => () => undefined)
  state.isFree = false
  const giving = new AbortController()
  const claiming = claim(sessions, { ...wanted, signal: giving.signal }, () => undefined)
  while (!state.sent.some(({ type }) => type === 'await')) await pause(1)
  giving.abort(new Error('enough'))
  await expect(claiming).rejects.toThrow('enough')
  expect(state.sent).toContainEqual(expect.objectContaining({ type: 'await', now: true }))
  await sessions.close(new Error('the test is over'))
  expect(state.sent).toContainEqual(expect.objectContaining({ releases: [{ place: key, token: 7 }] }))
})

test('R19: a client that claims a key again does not queue behind its own lost release', async () => {
  const { state, session, token } = await holding()
  const recorded = Promise.withResolvers<void>()
  state.isDeaf = true
  await session.release(key, token, recorded.resolve)
  state.isDeaf = false
  await session.request({ kind: 'claim', place: key, permits: 1 })
  await recorded.promise
  await session.end('the test is over').catch(() => undefined)
  const deeds = state.sent.findLast(({ type }) => type === 'act')?.deeds
  expect(deeds).toEqual([
    { kind: 'release', place: key, token },
    { kind: 'claim', place: key, permits: 1 },
  ])
})

test('a claim without a reply does not report that others hold the lock', async () => {
  using clock = clockOfTurns()
  const { state, context, group } = fakeGroup(clock)
  const sessions = new SessionManager(context, group, 10_000, () => () => undefined)
  state.isDeaf = true
  await expect(claim(sessions, { ...wanted, waitMs: 0 }, () => undefined)).rejects.toMatchObject({ code: 'unanswered' })
  await sessions.close(new Error('the test is over'))
})

test('a client closes within seconds though the group is silent, and leases are long', async () => {
  using clock = clockOfTurns()
  const { state, context, group } = fakeGroup(clock)
  const sessions = new SessionManager(context, group, 600_000, () => () => undefined)
  const holding = await claim(sessions, wanted, () => undefined)
  state.isDeaf = true
  await sessions.releaseClaim(holding)
  const sinceMs = clock.nowMs()
  await sessions.close(new Error('the test is over'))
  expect(clock.nowMs() - sinceMs).toBeLessThan(20_000)
})
