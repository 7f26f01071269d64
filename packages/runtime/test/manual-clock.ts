import type { Clock } from '../src/world.ts'

/** A clock that stands still. `pending` has the delay of each timer, and `fire` runs them all. */
export function manualClock(): { clock: Pick<Clock, 'after' | 'nowMs'>; pending: () => number[]; fire: () => void } {
  const timers = new Map<() => void, number>()
  return {
    clock: {
      nowMs: () => 0,
      after(delayMs, run) {
        timers.set(run, delayMs)
        return { cancel: () => void timers.delete(run) }
      },
    },
    pending: () => [...timers.values()],
    fire() {
      const due = [...timers.keys()]
      timers.clear()
      for (const run of due) run()
    },
  }
}
