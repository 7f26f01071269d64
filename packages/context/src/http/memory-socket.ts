import { Duplex } from 'node:stream'
import { clearTimeout, setImmediate, setTimeout } from './timers.ts'

const ignoreError = (): void => undefined

/**
 * A stream with the members that HTTP clients and servers expect of a socket. It has no connection: its owner
 * implements `write` and pushes the replies.
 *
 * Node keeps every writable stream until a full garbage collection. A closed socket must therefore not refer to its
 * transaction, which V8 would otherwise copy to the old generation.
 */
export class MemorySocket extends Duplex {
  /**
   * An address that is reserved for documentation, so that no check for loopback or for a private network passes (rule
   * H6).
   */
  readonly remoteAddress = '192.0.2.1'
  readonly remoteFamily = 'IPv4'
  readonly connecting = false
  timeout = 0
  #timer: NodeJS.Timeout | undefined

  override _read(): void {
    // The owner pushes all data at once.
  }

  override destroy(error?: Error): this {
    clearTimeout(this.#timer)
    return super.destroy(error)
  }

  override emit(event: string | symbol, ...values: unknown[]): boolean {
    const hasListeners = super.emit(event, ...values)
    if (event === 'close') this.release()
    return hasListeners
  }

  /** Drops all references to the request, once the socket has closed. */
  protected release(): void {
    this.#timer = undefined
    this.removeAllListeners().on('error', ignoreError)
  }

  /** Ends the readable side in a later turn of the event loop than its last data, as a network does. */
  protected pushEndLater(): void {
    if (!this.destroyed) setImmediate(() => this.push(null))
  }

  setTimeout(ms: number, listener?: () => void): this {
    clearTimeout(this.#timer)
    this.timeout = ms
    if (ms > 0 && !this.destroyed) this.#timer = setTimeout(() => this.emit('timeout'), ms).unref()
    if (listener === undefined) return this
    return ms > 0 ? this.once('timeout', listener) : this.off('timeout', listener)
  }

  address(): object {
    return {}
  }

  setNoDelay(): this {
    return this
  }

  setKeepAlive(): this {
    return this
  }

  ref(): this {
    return this
  }

  unref(): this {
    return this
  }
}
