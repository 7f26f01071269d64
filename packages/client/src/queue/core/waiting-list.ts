interface Link<Item> {
  readonly item: Item
  previous: Link<Item> | undefined
  next: Link<Item> | undefined
}

/** An ordered set. Unlike a `Set`, it reaches both of its ends in constant time. */
export class WaitingList<Item> {
  readonly #links = new Map<Item, Link<Item>>()
  #first: Link<Item> | undefined
  #last: Link<Item> | undefined

  get size(): number {
    return this.#links.size
  }

  get first(): Item | undefined {
    return this.#first?.item
  }

  get last(): Item | undefined {
    return this.#last?.item
  }

  add(item: Item, position: 'first' | 'last' = 'last'): void {
    const [previous, next] = position === 'first' ? [undefined, this.#first] : [this.#last, undefined]
    const link = { item, previous, next }
    this.#links.set(item, link)
    this.#connect(previous, link)
    this.#connect(link, next)
  }

  /** Returns whether the item was in the list. */
  delete(item: Item): boolean {
    const link = this.#links.get(item)
    if (link !== undefined) this.#connect(link.previous, link.next)
    return this.#links.delete(item)
  }

  #connect(previous: Link<Item> | undefined, next: Link<Item> | undefined): void {
    if (previous === undefined) this.#first = next
    else previous.next = next
    if (next === undefined) this.#last = previous
    else next.previous = previous
  }
}
