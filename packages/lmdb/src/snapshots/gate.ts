/**
 * Holds back one-phase commits while snapshots are opened. Each commit and each snapshot waits only for those of the
 * other kind that came before it, so overlapping snapshots cannot starve a commit.
 */
export class Gate {
  /** The commits that are waiting or being written. */
  readonly #commits = new Set<Promise<unknown>>()
  /** Each resolves when a snapshot no longer needs the gate closed. */
  readonly #closures = new Set<Promise<void>>()

  /** Runs a commit, in this turn if the gate is open. */
  async pass<T>(commit: () => Promise<T>): Promise<T> {
    const committing = this.#closures.size === 0 ? commit() : Promise.all(this.#closures).then(commit)
    this.#commits.add(committing)
    try {
      return await committing
    } finally {
      this.#commits.delete(committing)
    }
  }

  /** Closes the gate until `opened` resolves. Resolves when the earlier commits have ended, or the gate has opened. */
  async closeUntil(opened: Promise<void>): Promise<void> {
    this.#closures.add(opened)
    void opened.then(() => this.#closures.delete(opened))
    await Promise.race([Promise.allSettled(this.#commits), opened])
  }
}
