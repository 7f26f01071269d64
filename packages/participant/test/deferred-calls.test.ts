import { callKey } from '@verdict/protocol'
import { describe, expect, test } from 'vitest'
import {
  advanceSchedule,
  maxFound,
  maxTries,
  newSchedule,
  type ScheduleEffect,
  type ScheduleEvent,
  scheduleWakeAtMs,
  stateAfter,
  type Wanted,
} from '../src/outbox/core/worker.ts'
import { id } from './names.ts'

const reason = { code: 'declined', message: 'no', retryable: false }
const limits = { callsAtOnce: 4, callLookMs: 2_000 }
const key = (n: number) => callKey(id, n)
const keys = (count: number) => Array.from({ length: count }, (_, n) => key(n + 1))
const tries = (...wanted: readonly Wanted[]): ScheduleEffect[] => wanted.map((one) => ({ kind: 'try', wanted: one }))
const fresh = (n: number): Wanted => ({ kind: 'fresh', key: key(n) })
const due: Wanted = { kind: 'due' }
const interrupted: Wanted = { kind: 'interrupted' }

/** A schedule that has looked once and found nothing, and a clock that the test moves. */
class Instance {
  readonly schedule = newSchedule(0)
  readonly #limits: typeof limits
  nowMs = 0

  constructor(callsAtOnce = limits.callsAtOnce) {
    this.#limits = { ...limits, callsAtOnce }
    this.send({ kind: 'woke' })
    this.looked(0)
  }

  get wakeAtMs(): number | undefined {
    return scheduleWakeAtMs(this.schedule, this.#limits)
  }

  send(event: ScheduleEvent): readonly ScheduleEffect[] {
    return advanceSchedule(this.schedule, event, this.nowMs, this.#limits)
  }

  looked(count: number, hasInterrupted = false, isEmpty = false): readonly ScheduleEffect[] {
    return this.send({ kind: 'looked', found: { count, hasInterrupted, isEmpty } })
  }

  committed(count: number): readonly ScheduleEffect[] {
    return this.send({ kind: 'committed', keys: keys(count) })
  }

  ended(wanted: Wanted, found = true): readonly ScheduleEffect[] {
    return this.send({ kind: 'ended', wanted, found })
  }

  /** Moves the clock to the next `woke`. */
  wake(): readonly ScheduleEffect[] {
    this.nowMs = this.wakeAtMs ?? Number.NaN
    return this.send({ kind: 'woke' })
  }
}

describe('a call that was tried', () => {
  test('waits twice as long after each failure, up to an hour, and fails after the last try', () => {
    const states = Array.from({ length: maxTries }, (_, n) => stateAfter({ kind: 'failed', reason }, n + 1))
    const pauses = states.flatMap((one) => (one.state === 'waiting' ? one.pauseMs : []))
    expect(pauses.slice(0, 4)).toEqual([1_000, 2_000, 4_000, 8_000])
    expect(pauses.slice(-2)).toEqual([3_600_000, 3_600_000])
    expect(pauses.length).toBe(maxTries - 1)
    expect(pauses.reduce((sum, ms) => sum + ms) / 3_600_000).toBeCloseTo(13, 0)
    expect(states.at(-1)).toEqual({ state: 'failed', reason })
  })

  test('fails at once if its service refused it', () => {
    expect(stateAfter({ kind: 'refused', reason }, 1)).toEqual({ state: 'failed', reason })
  })
})

describe('an instance', () => {
  test('tries at once what was committed here, as many as it may at a time', () => {
    const instance = new Instance()
    expect(instance.committed(6)).toEqual(tries(fresh(1), fresh(2), fresh(3), fresh(4)))
    expect(instance.ended(fresh(2))).toEqual(tries(fresh(5)))
    expect(instance.ended(fresh(1), false)).toEqual(tries(fresh(6)))
    expect(instance.ended(fresh(3))).toEqual([])
  })

  test('looks for others at its interval', () => {
    const instance = new Instance()
    expect(instance.wakeAtMs).toBe(2_000)
    expect(instance.wake()).toEqual([{ kind: 'look' }])
    expect(instance.wakeAtMs).toBeUndefined()
    expect(instance.looked(0)).toEqual([])
    expect(instance.wakeAtMs).toBe(4_000)
  })

  test('looks rarely until its participant has a call', () => {
    const unused = newSchedule(0)
    const send = (event: ScheduleEvent, nowMs: number) => advanceSchedule(unused, event, nowMs, limits)
    expect(send({ kind: 'woke' }, 0)).toEqual([{ kind: 'look' }])
    const found = { count: 0, hasInterrupted: false, isEmpty: true }
    send({ kind: 'looked', found }, 0)
    expect(scheduleWakeAtMs(unused, limits)).toBe(30_000)
    send({ kind: 'committed', keys: [] }, 10_000)
    expect(scheduleWakeAtMs(unused, limits)).toBe(12_000)
    expect(send({ kind: 'woke' }, 12_000)).toEqual([{ kind: 'look' }])
    send({ kind: 'looked', found }, 12_000)
    expect(scheduleWakeAtMs(unused, limits)).toBe(14_000)
  })

  test('leaves half of its places to what is committed meanwhile', () => {
    const instance = new Instance()
    instance.wake()
    expect(instance.looked(9)).toEqual(tries(due, due))
    expect(instance.committed(3)).toEqual(tries(fresh(1), fresh(2)))
    expect(instance.ended(due)).toEqual(tries(due))
    expect(instance.ended(fresh(1))).toEqual(tries(fresh(3)))
  })

  test('looks again at once if there were more than a look counts', () => {
    const instance = new Instance()
    instance.wake()
    instance.looked(maxFound)
    for (let left = maxFound - 2; left > 1; left -= 1) expect(instance.ended(due)).toEqual(tries(due))
    expect(instance.ended(due)).toEqual([...tries(due), { kind: 'look' }])
  })

  test('stops taking what others have taken', () => {
    const instance = new Instance()
    instance.wake()
    instance.looked(9)
    expect(instance.ended(due, false)).toEqual([])
    expect(instance.ended(due, false)).toEqual([])
    expect(instance.wakeAtMs).toBe(4_000)
  })

  test('tries an interrupted call alone', () => {
    const instance = new Instance()
    instance.committed(2)
    instance.wake()
    expect(instance.looked(3, true)).toEqual([])
    expect(instance.ended(fresh(1))).toEqual([])
    expect(instance.ended(fresh(2))).toEqual(tries(interrupted))
    expect(instance.committed(1)).toEqual([])
    expect(instance.wakeAtMs).toBeUndefined()
    expect(instance.ended(interrupted)).toEqual(tries(due, due, fresh(1)))
  })

  test('that may try none at a time leaves all to others', () => {
    const instance = new Instance(0)
    expect(instance.committed(2)).toEqual([])
    expect(instance.wakeAtMs).toBeUndefined()
  })

  test('makes only what is committed here while it drains', () => {
    const instance = new Instance()
    instance.committed(5)
    expect(instance.send({ kind: 'draining' })).toEqual([])
    expect(instance.looked(9)).toEqual([])
    expect(instance.ended(fresh(1))).toEqual(tries(fresh(5)))
    expect(instance.wakeAtMs).toBeUndefined()
  })

  test('begins nothing once it stops', () => {
    const instance = new Instance()
    instance.committed(5)
    expect(instance.send({ kind: 'stopped' })).toEqual([])
    expect(instance.ended(fresh(1))).toEqual([])
    expect(instance.wakeAtMs).toBeUndefined()
  })
})
