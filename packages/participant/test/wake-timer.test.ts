import type { Clock } from '@verdict/runtime'
import { expect, test } from 'vitest'
import { WakeTimer } from '../src/wake-timer.ts'

test('a timer that was cancelled can be set to the same time again', () => {
  const running = new Set<() => void>()
  const after = (_delayMs: number, run: () => void) => {
    running.add(run)
    return { cancel: () => void running.delete(run) }
  }
  let woken = 0
  const timer = new WakeTimer({ nowMs: () => 0, after } as unknown as Clock, () => {
    woken += 1
  })
  timer.setTo(5)
  timer.cancel()
  expect(running.size).toBe(0)
  timer.setTo(5)
  timer.setTo(5)
  expect(running.size).toBe(1)
  for (const run of running) run()
  expect(woken).toBe(1)
})
