/** An entry, which is emptied when it is deleted. */
interface Slot<Key, Value> {
  entry: readonly [Key, Value] | undefined
}

/**
 * A long-lived map whose entries are short-lived, such as the running transactions. It behaves like a `Map`, also if it
 * changes during an iteration.
 *
 * V8 replaces the table of a `Map` every few deletions, and the abandoned table keeps its entries until the next full
 * garbage collection. Every finished transaction would therefore be copied to the old generation, which triples the
 * memory of a busy service. Here an abandoned table keeps only empty slots.
 */
export class TransientMap<Key, Value> {
  /** The slot of an object is its own key here, so that the table does not keep the object. */
  readonly #slots = new Map<unknown, Slot<Key, Value>>()
  readonly #slotsOfObjects = new WeakMap<object, Slot<Key, Value>>()

  get size(): number {
    return this.#slots.size
  }

  has(key: Key): boolean {
    return this.#find(key) !== undefined
  }

  get(key: Key): Value | undefined {
    return this.#find(key)?.entry?.[1]
  }

  set(key: Key, value: Value): void {
    const slot = this.#find(key) ?? { entry: undefined }
    slot.entry = [key, value]
    if (isObject(key)) this.#slotsOfObjects.set(key, slot)
    this.#slots.set(isObject(key) ? slot : key, slot)
  }

  delete(key: Key): boolean {
    const slot = this.#find(key)
    if (slot === undefined) return false
    slot.entry = undefined
    if (isObject(key)) this.#slotsOfObjects.delete(key)
    return this.#slots.delete(isObject(key) ? slot : key)
  }

  *[Symbol.iterator](): Generator<readonly [Key, Value], undefined> {
    for (const { entry } of this.#slots.values()) if (entry !== undefined) yield entry
  }

  *keys(): Generator<Key, undefined> {
    for (const { entry } of this.#slots.values()) if (entry !== undefined) yield entry[0]
  }

  *values(): Generator<Value, undefined> {
    for (const { entry } of this.#slots.values()) if (entry !== undefined) yield entry[1]
  }

  #find(key: Key): Slot<Key, Value> | undefined {
    return isObject(key) ? this.#slotsOfObjects.get(key) : this.#slots.get(key)
  }
}

function isObject(key: unknown): key is object {
  return typeof key === 'object' && key !== null
}
