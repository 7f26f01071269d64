/** Kinds of lines in a trace. */
export type TraceKind =
  | 'start'
  | 'crash'
  | 'power-cut'
  | 'pause'
  | 'resume'
  | 'timer'
  | 'deliver'
  | 'lose'
  | 'nobody'
  | 'flush'
  | 'network'
  | 'note'

/** One event of a simulation. */
export interface TraceEntry {
  readonly atMs: number
  readonly kind: TraceKind
  /** The process that acts. */
  readonly from: string
  /** The process that receives a message. */
  readonly to?: string | undefined
  /** Subject of a message, or a description of the event. */
  readonly text: string
  readonly payload?: Uint8Array
  /** When a message was sent, or a flush began. */
  readonly sentMs?: number
}

export interface TraceOptions {
  /** Describes a payload for readers of the trace. It must not throw, and does not affect the hash. */
  readonly describe?: (payload: Uint8Array, subject: string) => string
  /** Called with each line at once, to print a whole run. */
  readonly print?: (line: string) => void
  /**
   * Number of lines retained for an error's text. Default: 2000, which is some megabytes with the protocol's largest
   * payloads.
   */
  readonly keep?: number
}

/** Most texts with a cached hash. Subjects repeat, and few runs have more. */
const maxHashedTexts = 10_000

/**
 * Records the events of a simulation, one line each, and a hash over all of them. The same seed gives the same hash.
 */
export class Trace {
  readonly #options: TraceOptions
  readonly #keep: number
  readonly #entries: TraceEntry[] = []
  readonly #observers: ((entry: TraceEntry) => void)[] = []
  readonly #textHashes = new Map<string, number>()
  readonly #float = new Float64Array(1)
  readonly #words = new Uint32Array(this.#float.buffer)
  #next = 0
  #count = 0
  #high = 0x243f6a88
  #low = 0x85a308d3

  constructor(options: TraceOptions = {}) {
    this.#options = options
    this.#keep = options.keep ?? 2000
  }

  /** Number of events so far. */
  get count(): number {
    return this.#count
  }

  /** Hash over all events so far, payloads included: 16 hexadecimal digits. */
  get hash(): string {
    return [this.#high, this.#low].map((word) => (word >>> 0).toString(16).padStart(8, '0')).join('')
  }

  /** Calls `observer` with each event from now on. */
  observe(observer: (entry: TraceEntry) => void): void {
    this.#observers.push(observer)
  }

  record(entry: TraceEntry): void {
    const { atMs, kind, from, to, text, payload } = entry
    this.#float[0] = atMs
    this.#mix(this.#words[0] as number)
    this.#mix(this.#words[1] as number)
    this.#mix(this.#hashOf(kind))
    this.#mix(this.#hashOf(from))
    this.#mix(this.#hashOf(text))
    if (to !== undefined) this.#mix(this.#hashOf(to))
    if (payload !== undefined) this.#mixBytes(payload)
    this.#count++
    this.#entries[this.#next] = entry
    this.#next = (this.#next + 1) % this.#keep
    for (const observer of this.#observers) observer(entry)
    this.#options.print?.(this.#line(entry))
  }

  /** Returns the last lines, oldest first. */
  lines(last: number = this.#keep): readonly string[] {
    const ordered = [...this.#entries.slice(this.#next), ...this.#entries.slice(0, this.#next)]
    return ordered.slice(Math.max(0, ordered.length - last)).map((entry) => this.#line(entry))
  }

  #line(entry: TraceEntry): string {
    const { kind, from, to, text, payload, sentMs } = entry
    const route = to === undefined ? from : `${from} → ${to}`
    const line = `${entry.atMs.toFixed(3).padStart(12)} ${kind.padEnd(9)} ${route.padEnd(20)} ${text}`
    const sent = sentMs === undefined ? '' : ` left ${sentMs.toFixed(3)}`
    if (payload === undefined) return line
    const words = this.#options.describe?.(payload, text)
    return `${line} ${payload.length} B${sent}${words === undefined ? '' : ` ${words}`}`
  }

  #hashOf(text: string): number {
    const known = this.#textHashes.get(text)
    if (known !== undefined) return known
    let hash = 0x811c9dc5
    for (let index = 0; index < text.length; index++) hash = Math.imul(hash ^ text.charCodeAt(index), 0x01000193)
    if (this.#textHashes.size >= maxHashedTexts) this.#textHashes.clear()
    this.#textHashes.set(text, hash)
    return hash
  }

  #mixBytes(bytes: Uint8Array): void {
    let hash = 0x811c9dc5 ^ bytes.length
    for (let index = 0; index < bytes.length; index++) hash = Math.imul(hash ^ (bytes[index] as number), 0x01000193)
    this.#mix(hash)
  }

  #mix(word: number): void {
    this.#high = Math.imul(this.#high ^ word, 0x85ebca6b)
    this.#high ^= this.#high >>> 15
    this.#low = Math.imul(this.#low ^ word ^ this.#high, 0xc2b2ae35)
    this.#low ^= this.#low >>> 13
  }
}
