import { TimeHeap } from './time-heap.ts'

interface Entry<Key> {
  readonly atMs: number
  /** Counts the calls of `set`: of equal times the one that was set first comes first. */
  readonly sequence: number
  readonly key: Key
}

/** The next time of each of many keys: a binary heap, in which outdated entries are skipped when they reach the top. */
export class TimerQueue<Key> {
  private readonly heap = new TimeHeap<Entry<Key>>()
  private sequence = 0
  private readonly wanted = new Map<Key, number>()

  /** Sets or changes the time of a key; `undefined` removes it. */
  set(key: Key, atMs: number | undefined): void {
    if (atMs === undefined) {
      this.wanted.delete(key)
      return
    }
    if (this.wanted.get(key) === atMs) return
    this.wanted.set(key, atMs)
    this.sequence += 1
    this.heap.push({ atMs, sequence: this.sequence, key })
  }

  /** Returns the earliest time of all keys; undefined without any. */
  nextMs(): number | undefined {
    this.dropOutdated()
    return this.heap.first?.atMs
  }

  /** Removes and returns at most `limit` keys whose time has come, earliest first. */
  takeDue(nowMs: number, limit: number): Key[] {
    const due: Key[] = []
    while (due.length < limit) {
      this.dropOutdated()
      const first = this.heap.first
      if (first === undefined || first.atMs > nowMs) break
      this.heap.pop()
      this.wanted.delete(first.key)
      due.push(first.key)
    }
    return due
  }

  private dropOutdated(): void {
    let first = this.heap.first
    while (first !== undefined && this.wanted.get(first.key) !== first.atMs) {
      this.heap.pop()
      first = this.heap.first
    }
  }
}
