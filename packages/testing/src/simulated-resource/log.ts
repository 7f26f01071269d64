import type { Clock } from '@verdict/runtime'
import { soon } from './faults.ts'
import type { LogRecord } from './tables.ts'

/**
 * The write-ahead log, which survives a crash of the database. Records become durable in order. One flush covers all
 * that were written during the flush before.
 */
export class WriteAheadLog {
  readonly #clock: Clock
  readonly #flushMs: () => number
  readonly #records: LogRecord[]
  #flushed = 1
  #waiters: { readonly position: number; readonly resolve: () => void }[] = []
  #generation = 0
  #isFlushing = false

  /** `first` is durable from the beginning, and is never lost. */
  constructor(first: LogRecord, clock: Clock, flushMs: () => number) {
    this.#records = [first]
    this.#clock = clock
    this.#flushMs = flushMs
  }

  get records(): readonly LogRecord[] {
    return this.#records
  }

  append(record: LogRecord): void {
    this.#records.push(record)
  }

  /** Resolves when the present log is durable. Never resolves if the database crashes before. */
  flush(): Promise<void> {
    const position = this.#records.length
    if (position <= this.#flushed) return Promise.resolve()
    const { promise, resolve } = Promise.withResolvers<void>()
    this.#waiters.push({ position, resolve })
    this.#write()
    return promise
  }

  /** Drops unflushed records, except for a random part: `fraction` of them, from [0, 1). The rest is durable. */
  crash(fraction: number): void {
    const unflushed = this.#records.length - this.#flushed
    this.cut(this.#flushed + Math.floor(fraction * (unflushed + 1)))
  }

  /** Returns to an earlier length, and returns the removed records. */
  cut(length: number): readonly LogRecord[] {
    const lost = this.#records.splice(length)
    this.#flushed = this.#records.length
    this.#waiters = []
    this.#isFlushing = false
    this.#generation += 1
    return lost
  }

  /** Replaces the whole log by another one, which is durable. */
  replace(records: readonly LogRecord[]): void {
    this.cut(0)
    this.#records.push(...records)
    this.#flushed = records.length
  }

  #write(): void {
    if (this.#isFlushing) return
    this.#isFlushing = true
    const generation = this.#generation
    const upTo = this.#records.length
    soon(this.#clock, this.#flushMs(), () => {
      if (generation === this.#generation) this.#written(upTo)
    })
  }

  #written(upTo: number): void {
    this.#isFlushing = false
    this.#flushed = upTo
    const waiters = this.#waiters
    this.#waiters = waiters.filter(({ position }) => position > upTo)
    for (const { position, resolve } of waiters) if (position <= upTo) resolve()
    if (this.#waiters.length > 0) this.#write()
  }
}
