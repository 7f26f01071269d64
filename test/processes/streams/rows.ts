import { Writable } from 'node:stream'
import { setImmediate as nextTurn } from 'node:timers/promises'

export type Write = (row: string) => Promise<void>

/** The writes of a program that have not ended yet. */
export class PendingWrites {
  readonly #writables: Writable[] = []
  #count = 0

  /** Ignores a refusal, as a listener would. The oracle notices the missing row. */
  async track(write: Promise<unknown>): Promise<void> {
    this.#count += 1
    await write.catch(() => {})
    await nextTurn() // a database is slower than the network, which causes backpressure
    this.#count -= 1
  }

  /** Creates a Writable that handles one chunk at a time. */
  writable(handle: (chunk: Buffer) => Promise<unknown>): Writable {
    const writable = new Writable({ write: (chunk, _, done) => void handle(chunk).then(() => done(), done) })
    this.#writables.push(writable)
    return writable
  }

  async idle(): Promise<void> {
    do await nextTurn()
    while (this.#count > 0 || this.#writables.some((one) => one.writableLength > 0 && !one.destroyed))
  }
}

/** Each line has its number at the start. */
export function linesOf(from: number, count: number, length: number): string {
  return Array.from({ length: count }, (_, at) => `${String(from + at).padEnd(length - 1)}\n`).join('')
}

/** Returns a function that writes one row for each complete line, so that rows do not depend on the size of chunks. */
export function lineWriter(write: Write): (chunk: Buffer) => Promise<unknown> {
  let rest = ''
  return (chunk) => {
    const lines = (rest + chunk.toString()).split('\n')
    rest = lines.pop() ?? ''
    return Promise.all(lines.map((line) => write(`line ${line.trim()}`)))
  }
}
