/** Keeps the latest commits apart from the other results, so that many commits cannot displace an abort. */
export class LatestResults<T extends { readonly outcome: string }> {
  readonly #commits: T[] = []
  readonly #others: T[] = []
  readonly #maxOfEach: number

  constructor(maxOfEach: number) {
    this.#maxOfEach = maxOfEach
  }

  add(result: T): void {
    const results = result.outcome === 'committed' ? this.#commits : this.#others
    if (results.push(result) > this.#maxOfEach) results.shift()
  }

  list(): readonly T[] {
    return [...this.#commits, ...this.#others]
  }
}
