import { AsyncLocalStorage } from 'node:async_hooks'
import { subscribe } from 'node:diagnostics_channel'
import type { OperationRun } from './operation-run.ts'

const running = new AsyncLocalStorage<OperationRun>()

// Node publishes these events for new connections and requests. The asynchronous context says which run began them.
subscribe('net.client.socket', () => running.getStore()?.network.add('a separate connection'))
subscribe('http.client.request.start', (message) => note(hostOf(message)))
subscribe('undici:request:create', (message) => note(hostOf(message)))

/** Runs an operation, and records the connections and requests that it begins. */
export function monitorNetwork<T>(run: OperationRun, work: () => T): T {
  return running.run(run, work)
}

/** Runs work of the session, whose connections do not count as the operation's own. */
export function withoutMonitor<T>(work: () => T): T {
  return running.exit(work)
}

function note(host: string): void {
  const run = running.getStore()
  if (run === undefined) return
  run.network.delete('a separate connection')
  run.network.add(`a request to ${host}`)
}

function hostOf(message: unknown): string {
  const request: unknown = typeof message === 'object' && message !== null ? Reflect.get(message, 'request') : undefined
  if (typeof request !== 'object' || request === null) return 'somewhere'
  return String(Reflect.get(request, 'origin') ?? Reflect.get(request, 'host') ?? 'somewhere')
}
