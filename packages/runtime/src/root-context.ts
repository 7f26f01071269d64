import { AsyncResource } from 'node:async_hooks'

/**
 * Runs `work`, and everything that it starts, in the root asynchronous context, in which no `AsyncLocalStorage` has a
 * value and no span is active.
 * Connections, subscriptions and timers that a process shares are created in it. Otherwise they would keep the context
 * of the first request that needed them, and run the code of later requests in it.
 */
export function inRootContext<T>(work: () => T): T {
  const root = new AsyncResource('VERDICT', { requireManualDestroy: true })
  // Node has no function for this. It keeps the context in properties of the resource: one, or one for each storage,
  // beside the two ids. If a later version keeps it elsewhere, `work` runs in the caller's context.
  for (const property of Object.getOwnPropertySymbols(root)) {
    if (!property.description?.includes('async_id')) Reflect.deleteProperty(root, property)
  }
  return root.runInAsyncScope(work)
}
