import type { LogIndex } from '@verdict/raft'

/** Members of a set that began one after another. */
interface Generation {
  count: number
  /** When the first of them began. */
  sinceMs: number
}

/**
 * Since when the oldest member of a set is in it, without a list of the members: two generations are counted, and the
 * younger one replaces the older one when that is empty. So the time is never too late. It may be too early by the time
 * that the generation before took to leave.
 */
export class OldestAge {
  #older: Generation = empty()
  #younger: Generation = empty()
  /** Members up to this index belong to the older generation. */
  #lastOlder = 0
  #last = 0

  /** Undefined if the set is empty. */
  get sinceMs(): number | undefined {
    return this.#older.count === 0 ? undefined : this.#older.sinceMs
  }

  add(index: LogIndex, sinceMs: number): void {
    const generation = this.#generationOf(index)
    generation.count += 1
    generation.sinceMs = Math.min(generation.sinceMs, sinceMs)
    this.#last = Math.max(this.#last, index)
    this.#replaceEmpty()
  }

  remove(index: LogIndex): void {
    this.#generationOf(index).count -= 1
    this.#replaceEmpty()
  }

  #generationOf(index: LogIndex): Generation {
    return index <= this.#lastOlder ? this.#older : this.#younger
  }

  #replaceEmpty(): void {
    if (this.#older.count > 0) return
    this.#older = this.#younger
    this.#younger = empty()
    this.#lastOlder = this.#last
  }
}

function empty(): Generation {
  return { count: 0, sinceMs: Infinity }
}
