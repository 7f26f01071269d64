import type { LogIndex } from '../core/log/entry.ts'

/** A mark is set after this many entries or this many bytes of log. Compaction by size uses the marks. */
const entriesBetweenMarks = 1024

const bytesBetweenMarks = 1024 * 1024

/** Counts how many bytes of the log follow an index, to the nearest mark. */
export class LogSizes {
  /** Each mark has the total size of all entries up to its index. */
  #marks: { readonly index: LogIndex; readonly bytes: number }[] = []
  #bytes = 0
  #forgottenBytes = 0
  #entriesSinceMark = 0
  #bytesSinceMark = 0

  added(index: LogIndex, bytes: number): void {
    this.#bytes += bytes
    this.#bytesSinceMark += bytes
    this.#entriesSinceMark++
    if (this.#entriesSinceMark < entriesBetweenMarks && this.#bytesSinceMark < bytesBetweenMarks) return
    this.#marks.push({ index, bytes: this.#bytes })
    this.#entriesSinceMark = 0
    this.#bytesSinceMark = 0
  }

  /** Removes the marks from `index` on. Bytes after the last mark still count, since sizes are approximate. */
  removedFrom(index: LogIndex): void {
    this.#marks = this.#marks.filter((mark) => mark.index < index)
  }

  /** Removes the marks up to `index`. */
  removedUpTo(index: LogIndex): void {
    this.#forgottenBytes = this.#marks.findLast((mark) => mark.index <= index)?.bytes ?? this.#forgottenBytes
    this.#marks = this.#marks.filter((mark) => mark.index > index)
  }

  removedAll(): void {
    this.#marks = []
    this.#forgottenBytes = this.#bytes
  }

  /** Bytes of the whole log, to the nearest mark. */
  get total(): number {
    return this.#bytes - this.#forgottenBytes
  }

  /** Returns the index of the last mark that is followed by at least `bytes` bytes, or 0 if there is none. */
  indexBehind(bytes: number): LogIndex {
    return this.#marks.findLast((mark) => this.#bytes - mark.bytes >= bytes)?.index ?? (0 as LogIndex)
  }
}
