import { AsyncResource } from 'node:async_hooks'
import { inRootContext } from './root-context.ts'
import { nowMs, queueMicrotask, setTimeout } from './timers.ts'
import type { Clock, Timer } from './world.ts'

/** Most transactions end within this time, and an idle process is woken at most five more times a second. */
const armAfterMs = 200

const unarmed = new Set<() => void>()
let isScheduled = false

/**
 * Sets a timer with `after`, but a long one only if it is not cancelled soon. Most time limits are, and Node would make
 * and delete a list for each of them. Use it only for timers that do not keep the process alive.
 */
export function afterLazily(after: Clock['after'], delayMs: number, callback: () => void): Timer {
  if (!(delayMs > armAfterMs)) return after(delayMs, callback)
  const dueMs = nowMs() + delayMs
  const context = new AsyncResource('VERDICT')
  let timer: Timer | undefined
  const arm = (): void => {
    if (!unarmed.delete(arm)) return
    const leftMs = dueMs - nowMs()
    if (leftMs > 0) timer = context.runInAsyncScope(() => after(leftMs, callback))
    else context.runInAsyncScope(callback) // the process was blocked, and must not handle more I/O first
  }
  unarmed.add(arm)
  if (!isScheduled) inRootContext(() => setTimeout(armAll, armAfterMs).unref())
  isScheduled = true
  return {
    cancel() {
      unarmed.delete(arm)
      timer?.cancel()
    },
  }
}

/** Uses a microtask for each timer, so that a callback that throws does not stop the others. */
function armAll(): void {
  isScheduled = false
  for (const arm of unarmed) queueMicrotask(arm)
}
