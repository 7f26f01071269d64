import type { EventEmitter } from 'node:events'

/**
 * Adds a listener to an object of the application, and raises the limit above which Node warns of a leak. A response
 * has little room, because `stream.pipeline` alone adds seven of the ten listeners that `close` may have.
 */
export function addUncountedListener(emitter: EventEmitter, event: string, listener: () => void): void {
  const limit = emitter.getMaxListeners()
  if (limit > 0) emitter.setMaxListeners(limit + 1) // 0 means no limit
  emitter.on(event, listener)
}
