import { describe, expect, test } from 'vitest'
import { advanceResending, newResending, type ResendEvent, type Resending, resendWakeAtMs } from '../src/core/resend.ts'

const timing = { resendMs: 100, maxResendMs: 400, unreachableMs: 10, unreachableTimeoutMs: 50 }

function advance(state: Resending, kind: ResendEvent['kind'], nowMs: number, spread = 0) {
  return advanceResending(state, { kind }, nowMs, spread, timing)
}

describe('a request', () => {
  test('is sent again after pauses that double up to the longest one', () => {
    const state = newResending(10_000)
    const sentAtMs: number[] = []
    for (let nowMs = 0; sentAtMs.length < 6; nowMs = resendWakeAtMs(state)) {
      const effects = advance(state, sentAtMs.length === 0 ? 'begun' : 'timer', nowMs)
      expect(effects).toEqual([{ kind: 'send', hasNoResponders: false }])
      sentAtMs.push(nowMs)
    }
    expect(sentAtMs).toEqual([0, 100, 300, 700, 1_100, 1_500])
  })

  test('has its pauses stretched by up to a half', () => {
    const state = newResending(10_000)
    advance(state, 'begun', 0, 0.999)
    expect(resendWakeAtMs(state)).toBeCloseTo(149.95)
  })

  test('is not sent before its time', () => {
    const state = newResending(10_000)
    advance(state, 'begun', 0)
    expect(advance(state, 'timer', 99)).toEqual([])
  })

  test('is sent again soon after no responders, and given up if there are none for long', () => {
    const state = newResending(10_000)
    advance(state, 'begun', 0)
    expect(advance(state, 'unreachable', 1)).toEqual([])
    expect(resendWakeAtMs(state)).toBe(11)
    expect(advance(state, 'timer', 11)).toEqual([{ kind: 'send', hasNoResponders: true }])
    expect(advance(state, 'unreachable', 12)).toEqual([])
    expect(resendWakeAtMs(state)).toBe(32)
    expect(advance(state, 'timer', 32)).toEqual([{ kind: 'send', hasNoResponders: true }])
    expect(advance(state, 'unreachable', 51)).toEqual([{ kind: 'giveUp', why: 'unreachable' }])
  })

  test('is sent for the last time just before the time-out, however long the pause would be', () => {
    const state = newResending(10_000)
    advance(state, 'begun', 0)
    advance(state, 'unreachable', 1)
    for (const nowMs of [11, 31]) {
      advance(state, 'timer', nowMs)
      advance(state, 'unreachable', nowMs)
    }
    expect(resendWakeAtMs(state)).toBe(51)
    advance(state, 'timer', 51)
    expect(advance(state, 'unreachable', 51)).toEqual([{ kind: 'giveUp', why: 'unreachable' }])
  })

  test('counts a duplicate report of no responders once', () => {
    const state = newResending(10_000)
    advance(state, 'begun', 0)
    advance(state, 'unreachable', 1)
    advance(state, 'unreachable', 90)
    expect(state.over).toBe(false)
  })

  test('starts the time-out anew once an instance may have received it', () => {
    const state = newResending(10_000)
    advance(state, 'begun', 0)
    advance(state, 'unreachable', 1)
    advance(state, 'timer', 11)
    advance(state, 'timer', 211)
    expect(advance(state, 'unreachable', 212)).toEqual([])
    expect(state.over).toBe(false)
  })

  test('with the reply "retry" is sent again after the first pause, not after the present one', () => {
    const state = newResending(10_000)
    for (const nowMs of [0, 100, 300]) advance(state, nowMs === 0 ? 'begun' : 'timer', nowMs)
    advance(state, 'postponed', 310)
    expect(resendWakeAtMs(state)).toBe(410)
  })

  test('is sent again soon after the connection is restored, however long the pause was', () => {
    const state = newResending(10_000)
    for (const nowMs of [0, 100, 300]) advance(state, nowMs === 0 ? 'begun' : 'timer', nowMs)
    advance(state, 'reconnected', 310)
    expect(resendWakeAtMs(state)).toBe(310)
  })

  test('is sent once more after the process was suspended, though its deadline has passed', () => {
    const state = newResending(10_000)
    advance(state, 'begun', 0)
    expect(advance(state, 'resumed', 60_000)).toEqual([{ kind: 'send', hasNoResponders: false }])
    expect(advance(state, 'timer', 61_999)).toMatchObject([{ kind: 'send' }])
    expect(advance(state, 'timer', 62_000)).toEqual([{ kind: 'giveUp', why: 'no-answer' }])
  })

  test('that is being processed is repeated after a whole pause, and a brief one after a short pause', () => {
    const state = newResending(10_000)
    for (const nowMs of [0, 100]) advance(state, nowMs === 0 ? 'begun' : 'timer', nowMs)
    advance(state, 'brief', 100)
    expect(resendWakeAtMs(state)).toBe(300)
    advance(state, 'underway', 110)
    expect(resendWakeAtMs(state)).toBe(310)
  })

  test('that is brief counts as without responders like any other', () => {
    const state = newResending(10_000)
    advance(state, 'begun', 0)
    advance(state, 'timer', 100)
    advance(state, 'brief', 100)
    advance(state, 'unreachable', 101)
    expect(state.hasNoResponders).toBe(true)
  })

  test('is given up at its deadline, and nothing moves it after that', () => {
    const state = newResending(50)
    advance(state, 'begun', 0)
    expect(resendWakeAtMs(state)).toBe(50)
    expect(advance(state, 'timer', 50)).toEqual([{ kind: 'giveUp', why: 'no-answer' }])
    for (const kind of ['begun', 'unreachable', 'postponed', 'timer'] as const)
      expect(advance(state, kind, 60)).toEqual([])
  })
})
