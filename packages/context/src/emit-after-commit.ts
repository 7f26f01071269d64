import { errorMonitor } from 'node:events'
import { kindOf } from '@verdict/protocol'
import { afterCommit, currentCallbacks } from './after-commit.ts'
import { runsInSnapshot } from './current.ts'
import { outside } from './transaction-scope.ts'

/** The emitter's own events, which must not be lost in an abort. */
const immediateEvents: ReadonlySet<unknown> = new Set(['error', errorMonitor, 'newListener', 'removeListener'])

/**
 * Changes an event emitter so that the events of a transaction wait for its commit, and are dropped if it aborts. Call
 * it once at startup, with an `EventEmitter` of Node or an `EventEmitter2`, which NestJS uses. It returns the emitter.
 *
 * The listeners then run outside the transaction, like a callback of `afterCommit`, and a delayed `emit` returns true.
 * The event `error`, `emitAsync`, and the events of snapshots and of `readOnly` operations in `submit` are not delayed.
 * @since 0.8
 */
export function emitAfterCommit<Emitter extends { emit(...args: never): unknown }>(emitter: Emitter): Emitter {
  const original: unknown = Object(emitter).emit
  if (typeof original !== 'function')
    throw new TypeError(`emitAfterCommit was given ${kindOf(emitter)}: expected an event emitter with a method emit.`)
  emitter.emit = function (this: unknown, ...args: unknown[]): unknown {
    const emit = (): unknown => Reflect.apply(original, this, args)
    const callbacks = currentCallbacks()
    if (callbacks === undefined || immediateEvents.has(args[0])) return emit()
    if (!callbacks.learnsOutcome || runsInSnapshot()) return outside(emit)
    afterCommit(emit)
    return true
  }
  return emitter
}
