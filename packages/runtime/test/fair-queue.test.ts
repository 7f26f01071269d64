import { describe, expect, test } from 'vitest'
import { type Bus, type BusMessage, type Clock, FairQueue, type SubscribeOptions } from '../src/index.ts'

/** A clock that advances by calls of the test, or by the time of handlers. */
class SlowClock implements Clock {
  now = 0
  #timers: (() => void)[] = []

  nowMs(): number {
    return this.now
  }

  wallMs(): number {
    return this.now
  }

  after(_: number, callback: () => void) {
    this.#timers.push(callback)
    return { cancel: () => undefined }
  }

  /** Runs the timers of one turn of the event loop. */
  turn(): void {
    for (const callback of this.#timers.splice(0)) callback()
  }

  get isIdle(): boolean {
    return this.#timers.length === 0
  }
}

/** Subscribers that take some time for each message. */
class Stage {
  readonly clock = new SlowClock()
  readonly handled: string[] = []
  readonly dropped: string[] = []
  readonly #turns: FairQueue
  readonly #subscribed: { handler: (message: BusMessage) => void; options: SubscribeOptions }[] = []
  takesMs = 1

  constructor() {
    const subscribe = (_: string, handler: (message: BusMessage) => void, options: SubscribeOptions = {}) => {
      this.#subscribed.push({ handler, options })
      return { unsubscribe: () => undefined }
    }
    const bus = { subscribe } as Partial<Bus> as Bus
    this.#turns = new FairQueue(
      { bus, clock: this.clock },
      (subject, why) => void this.dropped.push(`${subject}: ${why}`),
    )
  }

  listen(filter: string) {
    const work = (what: string): void => {
      this.clock.now += this.takesMs * (what.includes('heavy') ? 2 : 1)
      this.handled.push(what)
    }
    return this.#turns.subscribe(filter, ({ subject, payload }) => work(`${subject} ${payload.length}`), {
      onForeign: (subject) => work(`${subject} foreign`),
    })
  }

  /** Delivers so many messages at once, numbered by their length. */
  deliver(subject: string, count = 1, to = 0): void {
    for (let length = 1; length <= count; length += 1) {
      this.#subscribed[to]?.handler({ subject, payload: new Uint8Array(length), replyTo: undefined })
    }
  }

  deliverForeign(subject: string): void {
    this.#subscribed[0]?.options.onForeign?.(subject)
  }

  /** Number of handled messages of one sender. */
  of(sender: string): number {
    return this.handled.filter((what) => what.includes(`.${sender}`)).length
  }
}

describe('a sender that takes more than its share', () => {
  test('waits, and others are served as their messages arrive', () => {
    const stage = new Stage()
    stage.listen('to.*')
    stage.deliver('to.loop', 1_000)
    expect(stage.of('loop')).toBe(10)
    for (let turn = 0; turn < 20; turn += 1) {
      stage.deliver('to.shop')
      expect(stage.of('shop')).toBe(turn + 1)
      stage.clock.turn()
    }
    expect(stage.of('loop')).toBe(10 + 20 * 2)
  })

  test('gets all remaining time, and loses nothing, in order', () => {
    const stage = new Stage()
    stage.listen('to.*')
    stage.deliver('to.loop', 1_000)
    while (!stage.clock.isIdle) stage.clock.turn()
    expect(stage.handled).toEqual(Array.from({ length: 1_000 }, (_, number) => `to.loop ${number + 1}`))
  })

  test('shares the time with others like it, by time and not by number of messages', () => {
    const stage = new Stage()
    stage.listen('to.*')
    for (const sender of ['loop', 'heavy']) stage.deliver(`to.${sender}`, 100)
    const [loop, heavy] = [stage.of('loop'), stage.of('heavy')]
    for (let turn = 0; turn < 20; turn += 1) stage.clock.turn()
    expect([stage.of('loop') - loop, stage.of('heavy') - heavy]).toEqual([20, 10])
  })

  test('counts as one sender on all subjects, also for undecodable messages', () => {
    const stage = new Stage()
    stage.listen('to.*')
    stage.listen('at.*.once')
    stage.deliver('to.loop', 10)
    stage.deliver('at.loop.once', 1, 1)
    stage.deliverForeign('to.loop')
    expect(stage.handled).toHaveLength(10)
    stage.clock.turn()
    expect(stage.handled.slice(10)).toEqual(['at.loop.once 1', 'to.loop foreign'])
  })

  test('is served as before once it has stopped', () => {
    const stage = new Stage()
    stage.listen('to.*')
    stage.deliver('to.loop', 11)
    stage.clock.turn()
    stage.clock.turn()
    stage.clock.now += 20
    stage.deliver('to.loop')
    expect(stage.of('loop')).toBe(12)
    expect(stage.clock.isIdle).toBe(true)
  })

  test('is reported by name with the limit, once for many dropped messages', () => {
    const stage = new Stage()
    stage.listen('to.*')
    stage.deliver('to.loop', 10)
    for (let number = 0; number < 33_000; number += 1) stage.deliver('to.loop')
    stage.clock.turn()
    expect(stage.dropped).toEqual([
      expect.stringMatching(/^to\.loop: loop sends .* 32768 .* \(maxInLine: 32768, .* 232 /),
    ])
    stage.deliver('to.shop', 11)
    stage.clock.turn()
    stage.clock.turn()
    expect(stage.of('shop')).toBe(11)
  })
})

test('nothing waits if handling takes no time', () => {
  const stage = new Stage()
  stage.takesMs = 0
  stage.listen('to.*')
  stage.deliver('to.loop', 1_000)
  expect([stage.of('loop'), stage.clock.isIdle]).toEqual([1_000, true])
})

test('after unsubscribe nothing is delivered, waiting or not', () => {
  const stage = new Stage()
  const subscription = stage.listen('to.*')
  stage.deliver('to.loop', 20)
  subscription.unsubscribe()
  while (!stage.clock.isIdle) stage.clock.turn()
  stage.deliver('to.shop')
  expect(stage.handled).toHaveLength(10)
})
