/** A map that drops its oldest entries beyond a limit. An entry that is set again is the newest. */
export class BoundedMap<Key, Value> extends Map<Key, Value> {
  readonly #limit: number
  readonly #weigh: (value: Value) => number
  #weight = 0
  /**
   * Continues behind the last dropped key. A new iterator would step over the slots of all dropped ones, thousands for
   * each entry.
   */
  #oldest: Iterator<Key, undefined> | undefined

  /** @param weigh what a value counts toward the limit, the same each time; 1 by default */
  constructor(limit: number, weigh: (value: Value) => number = () => 1) {
    super()
    this.#limit = limit
    this.#weigh = weigh
  }

  override set(key: Key, value: Value): this {
    this.delete(key)
    super.set(key, value)
    this.#weight += this.#weigh(value)
    // An iterator that does not move keeps each table that the map has outgrown.
    if (this.#weight <= this.#limit) this.#oldest = undefined
    while (this.#weight > this.#limit) {
      this.#oldest ??= this.keys()
      this.delete(this.#oldest.next().value as Key)
    }
    return this
  }

  override getOrInsert(key: Key, value: Value): Value {
    return this.getOrInsertComputed(key, () => value)
  }

  /** The method of `Map` does not call `set`, so it would bypass the limit. */
  override getOrInsertComputed(key: Key, compute: (key: Key) => Value): Value {
    if (this.has(key)) return this.get(key) as Value
    const value = compute(key)
    this.set(key, value)
    return value
  }

  override delete(key: Key): boolean {
    if (this.has(key)) this.#weight -= this.#weigh(this.get(key) as Value)
    return super.delete(key)
  }

  override clear(): void {
    super.clear()
    this.#weight = 0
  }
}
