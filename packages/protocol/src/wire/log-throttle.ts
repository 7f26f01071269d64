/** Senders that are counted separately. All later ones share one counter. */
const maxSenders = 100

const others = ''

/** While a sender goes on sending unusable messages, it is logged again after this time. */
const againAfterMs = 600_000

/**
 * Decides which unusable messages are logged: the first of each sender, and one every ten minutes while it goes on. So
 * the sender is named, and the log does not fill the disk.
 */
export class LogThrottle {
  readonly #senders = new Map<string, { readonly loggedAtMs: number; count: number }>()

  /**
   * Counts one more. Returns how many arrived from this sender since its last log line, or undefined if none is due
   * yet.
   */
  count(sender: string | undefined, nowMs: number): number | undefined {
    const key = this.#keyOf(sender, nowMs)
    const entry = this.#senders.get(key)
    if (entry !== undefined && nowMs - entry.loggedAtMs < againAfterMs) {
      entry.count += 1
      return undefined
    }
    this.#senders.set(key, { loggedAtMs: nowMs, count: 0 })
    return (entry?.count ?? 0) + 1
  }

  #keyOf(sender: string | undefined, nowMs: number): string {
    if (sender === undefined || this.#senders.has(sender)) return sender ?? others
    if (this.#senders.size >= maxSenders) {
      for (const [name, { loggedAtMs }] of this.#senders)
        if (nowMs - loggedAtMs >= againAfterMs) this.#senders.delete(name)
    }
    return this.#senders.size < maxSenders ? sender : others
  }
}
