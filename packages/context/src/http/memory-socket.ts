import { Duplex } from 'node:stream'
import { clearTimeout, setImmediate, setTimeout } from './timers.ts'

/**
 * A stream with the members that HTTP clients and servers expect of a socket. It has no connection: its owner
 * implements `write` and pushes the replies.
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
