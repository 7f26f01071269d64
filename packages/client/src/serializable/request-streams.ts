// A serializable transaction is retried by default. A callback that has read the body of an HTTP request would find it
// empty in the next attempt, so such a callback is not run again.
import { IncomingMessage } from 'node:http'
import { Http2ServerRequest } from 'node:http2'
import type { Readable } from 'node:stream'
import { currentContext } from '@verdict/context'

const readers = new WeakSet<object>()
let isWatching = false

/**
 * Notices from now on which transactions read a request. Every consumer of a stream begins with `read` or `resume`.
 * A diagnostics channel would miss the request in which the first such transaction runs.
 */
export function watchRequestStreams(): void {
  if (isWatching) return
  isWatching = true
  for (const { prototype } of [IncomingMessage, Http2ServerRequest])
    for (const name of ['read', 'resume'] as const) {
      const own: unknown = Object.getOwnPropertyDescriptor(prototype, name)?.value
      const parent: Readable = Object.getPrototypeOf(prototype)
      function watched(this: IncomingMessage, ...args: unknown[]): unknown {
        // A response has no method.
        const transaction = this.method && !this.readableEnded ? currentContext().transaction : undefined
        if (transaction !== undefined) readers.add(transaction)
        return Reflect.apply(typeof own === 'function' ? own : parent[name], this, args)
      }
      Object.defineProperty(prototype, name, { value: watched, writable: true, configurable: true })
    }
}

/** Whether the code of an attempt has read the stream of a request. */
export function hasReadRequest(transaction: object): boolean {
  return readers.has(transaction)
}
