import { expect, test } from 'vitest'
import { WakeTimer } from '../src/wake-timer.ts'
import { manualClock } from './manual-clock.ts'

test('a timer that was cancelled can be set to the same time again', () => {
  const { clock, pending, fire } = manualClock()
  let woken = 0
  const timer = new WakeTimer(clock, () => {
    woken += 1
  })
  timer.setTo(5)
  timer.cancel()
  expect(pending()).toHaveLength(0)
  timer.setTo(5)
  timer.setTo(5)
  expect(pending()).toHaveLength(1)
  fire()
  expect(woken).toBe(1)
})

test('setNoLaterThan keeps the earliest time until the timer fires, and setTo keeps the last one', () => {
  const { clock, pending, fire } = manualClock()
  const timer = new WakeTimer(clock, () => undefined)
  for (const atMs of [5, 3, 7, undefined]) timer.setNoLaterThan(atMs)
  expect(pending()).toEqual([3])
  fire()
  timer.setNoLaterThan(7)
  expect(pending()).toEqual([7])
  timer.setTo(9)
  expect(pending()).toEqual([9])
})

test('a stopped timer cannot be set again', () => {
  const { clock, pending } = manualClock()
  const timer = new WakeTimer(clock, () => undefined)
  timer.setTo(5)
  timer.stop()
  timer.setTo(4)
  timer.setNoLaterThan(3)
  expect(pending()).toEqual([])
})
