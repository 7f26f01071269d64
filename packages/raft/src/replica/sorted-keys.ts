/** A set of keys that is read in order. New keys are sorted only when the set is read, which most commands never do. */
export class SortedKeys {
  readonly #sorted: string[] = []
  readonly #added: string[]

  constructor(keys: Iterable<string> = []) {
    this.#added = [...keys]
  }

  add(key: string): void {
    this.#added.push(key)
  }

  /** Reads the keys that do not sort before `first`. */
  *from(first: string): Iterable<string> {
    const sorted = this.#sorted
    for (const key of this.#added.splice(0)) {
      const position = this.#positionOf(key)
      if (sorted[position] !== key) sorted.splice(position, 0, key)
    }
    for (let position = this.#positionOf(first); position < sorted.length; position++) yield sorted[position] as string
  }

  /** Returns the number of sorted keys before a key, by binary search. */
  #positionOf(key: string): number {
    let low = 0
    for (let high = this.#sorted.length; low < high;) {
      const middle = (low + high) >>> 1
      if ((this.#sorted[middle] as string) < key) low = middle + 1
      else high = middle
    }
    return low
  }
}
