/**
 * Divides a quota among senders that are not known beforehand. Each may take as much as is still free: a single sender
 * gets `most`, one that has much is refused first, and a new one always finds some. All together have at most twice
 * `most`. The rule is that of dynamic thresholds (Choudhury and Hahne, "Dynamic queue length thresholds for
 * shared-memory packet switches", 1998).
 */
export class FairQuota {
  readonly #most: number
  readonly #taken = new Map<string, number>()
  #total = 0

  constructor(most: number) {
    this.#most = most
  }

  /** The amount that all senders have. */
  get total(): number {
    return this.#total
  }

  /** The amount that a sender has. */
  of(sender: string): number {
    return this.#taken.get(sender) ?? 0
  }

  /** Whether a sender has its share. It gets no more until something is given back. */
  isSpent(sender: string): boolean {
    return this.of(sender) >= 2 * this.#most - this.#total
  }

  take(sender: string, amount = 1): void {
    this.#total += amount
    const taken = this.of(sender) + amount
    if (taken === 0) this.#taken.delete(sender)
    else this.#taken.set(sender, taken)
  }

  giveBack(sender: string, amount = 1): void {
    this.take(sender, -amount)
  }
}
