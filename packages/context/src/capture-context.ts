import { AsyncResource } from 'node:async_hooks'

/**
 * Returns a function that runs work in the present asynchronous context. `AsyncLocalStorage.snapshot` does the same,
 * but takes several times as long, because it defines properties on each function that it returns.
 */
export function captureContext(): <T>(work: () => T) => T {
  const context = new AsyncResource('VerdictContext')
  return (work) => context.runInAsyncScope(work)
}
