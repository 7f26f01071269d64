import { setImmediate } from 'node:timers/promises'
import { expect, test } from 'vitest'
import type { BusMessage, SubscribeOptions } from '../../src/bus.ts'
import { beaconSubject, natsNameOf } from '../../src/following/core/beacon.ts'
import { overlapTicks, silentTicks, weightedTicks } from '../../src/following/core/choice.ts'
import { FollowingBus } from '../../src/following/following-bus.ts'
import type { ConnectionChange, ServerConnection } from '../../src/following/server-connection.ts'
import { manualClock } from '../manual-clock.ts'

const [a, b] = ['a', 'b'].map((peer) => natsNameOf(peer, '00ff00', true)) as [string, string]
const payload = new Uint8Array()

/** Records what the bus does with it. A flush waits until the test confirms it. */
class FakeConnection implements ServerConnection {
  readonly maxPayloadBytes = 100
  readonly published: string[] = []
  readonly subscriptions: { handler: (message: BusMessage) => void; queue?: string | undefined; state: string }[] = []
  server: string
  isClosed = false
  keepsAlive = true
  onSubject: ((subject: string) => void) | undefined
  change: (change: ConnectionChange) => void = () => {}
  #flushes: (() => void)[] = []

  constructor(server: string) {
    this.server = server
  }

  get active() {
    return this.subscriptions.filter(({ state }) => state === 'active')
  }

  publish(subject: string) {
    this.published.push(subject)
  }

  subscribe(_: string, handler: (message: BusMessage) => void, options?: SubscribeOptions) {
    const subscription = { handler, queue: options?.queue, state: 'active' }
    this.subscriptions.push(subscription)
    const set = (state: string) => () => void Object.assign(subscription, { state })
    return { unsubscribe: set('ended'), drain: set('drained') }
  }

  watchSubjects(_: string, listener: (subject: string) => void) {
    this.onSubject = listener
    return { unsubscribe: () => void Object.assign(this, { onSubject: undefined }) }
  }

  onChange(listener: (change: ConnectionChange) => void) {
    this.change = listener
  }

  keepAlive(isNeeded: boolean) {
    this.keepsAlive = isNeeded
  }

  flush() {
    return new Promise<void>((resolve) => this.#flushes.push(resolve))
  }

  async confirm() {
    for (const resolve of this.#flushes.splice(0)) resolve()
    await setImmediate()
  }

  abandon() {
    this.isClosed = true
  }

  async close() {
    this.abandon()
  }

  [Symbol.asyncDispose]() {
    return this.close()
  }
}

/** A bus at the leader a. Only b can be dialled. */
function start() {
  const { clock, fire, pending } = manualClock()
  const [first, second] = [new FakeConnection(a), new FakeConnection(b)]
  const bus = new FollowingBus({
    connection: first,
    chance: 0,
    clock: { ...clock, wallMs: () => 0 },
    dialer: { addresses: [a, b], dial: async (address) => (address === b ? second : undefined) },
  })
  const counts = { regained: 0 }
  bus.whenRegained(() => counts.regained++)
  const announceB = (on: FakeConnection) => on.onSubject?.(beaconSubject({ term: 2, server: b }))
  first.onSubject?.(beaconSubject({ term: 1, server: a }))
  const ticks = (count: number) => {
    for (let tick = 0; tick < count; tick++) {
      announceB(second)
      fire()
    }
  }
  const moveAfter = async (cause: 'transfer' | 'silence') => {
    if (cause === 'transfer') announceB(first)
    else ticks(silentTicks)
    await setImmediate()
    announceB(second)
  }
  return { bus, first, second, counts, ticks, moveAfter, announceB, pending }
}

test('after a transfer both connections are subscribed, until the first is drained', async () => {
  const { bus, first, second, counts, ticks, moveAfter } = start()
  bus.subscribe('in', () => {})
  await moveAfter('transfer')
  await first.confirm()
  bus.publish('out', payload)
  expect([first.published, second.published]).toEqual([[], ['out']])
  expect([first.active.length, second.active.length]).toEqual([1, 1])
  expect([first.keepsAlive, second.keepsAlive]).toEqual([false, true])

  ticks(overlapTicks)
  await setImmediate()
  expect([first.subscriptions[0]?.state, first.isClosed]).toEqual(['drained', false])
  await first.confirm()
  expect(first.isClosed).toBe(true)
  expect([counts.regained, bus.trouble(0)]).toEqual([0, undefined])
})

test('a flush after a transfer also waits for what was published on the previous connection', async () => {
  const { bus, first, second, moveAfter } = start()
  await moveAfter('transfer')
  let isFlushed = false
  void bus.flush().then(() => (isFlushed = true))
  await second.confirm()
  expect(isFlushed).toBe(false)
  await first.confirm()
  expect(isFlushed).toBe(true)
})

test('a move after silence reports a possible loss, and does not wait for the silent server', async () => {
  const { bus, first, second, counts, ticks, moveAfter } = start()
  const flushed = bus.flush()
  await moveAfter('silence')
  await second.confirm()
  await flushed
  expect(counts.regained).toBe(1)
  expect([bus.trouble(0), bus.trouble(Infinity)]).toEqual([expect.stringContaining('lost in the meantime'), undefined])
  ticks(overlapTicks)
  expect(first.isClosed).toBe(true)
})

test('a queue subscription outweighs its stale copy on the host of the previous leader', async () => {
  const { bus, first, second, ticks, moveAfter } = start()
  bus.subscribe('work', () => {}, { queue: 'workers' })
  await moveAfter('silence')
  expect([first.active.length, second.active.length]).toEqual([1, 65])
  expect(new Set(second.active.map(({ queue }) => queue))).toEqual(new Set(['workers']))
  ticks(weightedTicks)
  expect(second.active).toHaveLength(1)
})

test('a subscription that has ended gets no message from any connection', async () => {
  const { bus, first, second, moveAfter } = start()
  const received: unknown[] = []
  const subscription = bus.subscribe('work', (message) => received.push(message), { queue: 'workers' })
  await moveAfter('transfer')
  subscription.unsubscribe()
  expect([...first.active, ...second.active]).toEqual([])
  for (const { handler } of first.subscriptions) handler({ subject: 'work', payload, replyTo: undefined })
  expect(received).toEqual([])
})

test('a connection that returns to a server without beacons does not subscribe to them', () => {
  const { first } = start()
  first.change('disconnected')
  first.server = natsNameOf('c', '00ff00', false)
  first.change('reconnected')
  expect(first.onSubject).toBeUndefined()
})

test('closing ends the ticks, and a connection that opens later', async () => {
  const { bus, first, second, announceB, pending } = start()
  announceB(first)
  await bus.close()
  await setImmediate()
  expect([first.isClosed, second.isClosed, pending()]).toEqual([true, true, []])
})

test('at the leader, each beacon puts off the next tick until after the next beacon', () => {
  const { pending } = start()
  expect(pending()).toEqual([225])
})
