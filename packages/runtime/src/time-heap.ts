interface Timed {
  readonly atMs: number
  /** Decides between equal times: the lower one comes first. */
  readonly sequence: number
}

/** A binary heap of items, ordered by time. */
export class TimeHeap<Item extends Timed> {
  #items: Item[] = []

  get size(): number {
    return this.#items.length
  }

  get first(): Item | undefined {
    return this.#items[0]
  }

  push(item: Item): void {
    const items = this.#items
    let index = items.push(item) - 1
    while (index > 0) {
      const parent = (index - 1) >> 1
      const above = items[parent] as Item
      if (!isBefore(item, above)) break
      items[index] = above
      index = parent
    }
    items[index] = item
  }

  /** Removes and returns the first item. */
  pop(): Item | undefined {
    const items = this.#items
    const [first] = items
    const last = items.pop()
    if (last === undefined || items.length === 0) return first
    let index = 0
    for (;;) {
      let child = 2 * index + 1
      const right = items[child + 1]
      if (right !== undefined && isBefore(right, items[child] as Item)) child++
      const below = items[child]
      if (below === undefined || !isBefore(below, last)) break
      items[index] = below
      index = child
    }
    items[index] = last
    return first
  }

  /** Removes all items that do not fulfil the condition. */
  keep(condition: (item: Item) => boolean): void {
    const retained = this.#items.filter(condition)
    this.#items = []
    for (const item of retained) this.push(item)
  }
}

function isBefore(one: Timed, other: Timed): boolean {
  return one.atMs < other.atMs || (one.atMs === other.atMs && one.sequence < other.sequence)
}
