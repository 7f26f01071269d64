import { executionAsyncResource } from 'node:async_hooks'
import { inRootContext } from './root-context.ts'

/** Taken when this module loads, like the timers, because a user's test may replace it. */
const nextTick = process.nextTick.bind(process)

let keptTick: object | undefined

/**
 * Keeps one of the objects that `process.nextTick` creates. If a full garbage collection finds none alive, as in the
 * pause after a start, V8 discards their hidden class, and never optimizes their creation again. Node's streams
 * schedule so many ticks that a simple HTTP request then takes several percent more CPU time.
 */
export function keepTicksFast(): void {
  if (keptTick !== undefined) return
  // In the caller's context, the tick would also keep the values of every AsyncLocalStorage.
  inRootContext(() => nextTick(keepRunningTick))
}

function keepRunningTick(): void {
  keptTick = executionAsyncResource()
}
