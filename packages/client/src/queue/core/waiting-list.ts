interface Link<Item> {
  readonly item: Item
  readonly order: number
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

  *[Symbol.iterator](): Iterator<Item> {
    for (let link = this.#first; link !== undefined; link = link.next) yield link.item
  }

  /** Returns a number that grows from the first item to the last. */
  orderOf(item: Item): number {
    return this.#links.get(item)?.order ?? Infinity
  }

  add(item: Item, position: 'first' | 'last' = 'last'): void {
    const [previous, next] = position === 'first' ? [undefined, this.#first] : [this.#last, undefined]
    const order = next === undefined ? (previous?.order ?? 0) + 1 : next.order - 1
    const link = { item, order, previous, next }
    this.#links.set(item, link)
    this.#connect(previous, link)
    this.#connect(link, next)
  }

  delete(item: Item): void {
    const link = this.#links.get(item)
    if (link !== undefined) this.#connect(link.previous, link.next)
    this.#links.delete(item)
  }

  #connect(previous: Link<Item> | undefined, next: Link<Item> | undefined): void {
    if (previous === undefined) this.#first = next
    else previous.next = next
    if (next === undefined) this.#last = previous
    else next.previous = previous
  }
}
