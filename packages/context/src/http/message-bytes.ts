/** Room for the few bytes that end a chunked body, so that they do not double the buffer. */
const spareBytes = 256

/**
 * Collects what is written to a socket. A body that is written at once is copied only once, which matters because large
 * buffers cause full garbage collections.
 */
export class WrittenBytes {
  #buffer = Buffer.alloc(0)
  #bytes = this.#buffer

  /** A view of all bytes so far, which later chunks do not change. */
  get bytes(): Buffer {
    return this.#bytes
  }

  /** Copies the chunk, because its writer may use the memory again. */
  append(chunk: Buffer): void {
    const length = this.#bytes.length + chunk.length
    if (length > this.#buffer.length) {
      this.#buffer = Buffer.allocUnsafe(Math.max(2 * this.#buffer.length, length + spareBytes))
      this.#buffer.set(this.#bytes)
    }
    this.#buffer.set(chunk, this.#bytes.length)
    this.#bytes = this.#buffer.subarray(0, length)
  }
}

/** Splits a request or response into its first line with the headers, and its body. Interim responses are skipped. */
export function splitMessage(message: Buffer): { readonly head: string; readonly body: Buffer } {
  const bodyAt = message.indexOf('\r\n\r\n') + 4
  const head = message.toString('latin1', 0, bodyAt)
  const body = message.subarray(bodyAt)
  const isInterim = head.startsWith('HTTP/1.1 1') && body.toString('latin1', 0, 8) === 'HTTP/1.1'
  return isInterim ? splitMessage(body) : { head, body }
}
