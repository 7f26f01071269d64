import type { CallKey } from '@verdict/protocol'
import type { FailingCall } from '@verdict/protocol/internal'
import type { DeferredCallStore } from '../contract/deferred-call-store.ts'

/** The most failing jobs that are remembered. A report names only one, and the others take its place when it ends. */
const maxKnown = 4

/** The most first jobs of queues that one check reads. Further queues have their turn in later checks. */
const maxHeads = 8

/**
 * Finds the waiting job with the most failed attempts. No index of a store orders jobs by attempts, so it reads a few
 * candidates by their keys: jobs that have failed in this instance, and the first job of each queue, which may have
 * failed in another instance or before a restart. Only the store decides whether a candidate is failing.
 */
export class FailingJobs {
  /** The number of failed attempts of each candidate. */
  readonly #known = new Map<CallKey, number>()
  #nextHead = 0
  /** The result of the last check. */
  worst: FailingCall | undefined
  /** How many failing jobs the last check has found. */
  count = 0

  /** Remembers a job whose attempt has failed. */
  note(key: CallKey, tries: number): void {
    this.#known.set(key, tries)
    if (this.#known.size <= maxKnown) return
    const [least] = [...this.#known].reduce((one, other) => (other[1] <= one[1] ? other : one))
    this.#known.delete(least)
  }

  /**
   * Reads the candidates, one at a time, so that the store's other sessions remain for ending branches.
   * @param heads the first jobs of the queues that this instance runs
   */
  async check(store: Pick<DeferredCallStore, 'find'>, heads: readonly CallKey[]): Promise<void> {
    const from = this.#nextHead < heads.length ? this.#nextHead : 0
    this.#nextHead = from + maxHeads
    let worst: FailingCall | undefined
    let count = 0
    for (const key of new Set([...this.#known.keys(), ...heads.slice(from, from + maxHeads)])) {
      const found = await store.find(key)
      // An attempt that is running has not failed yet.
      const tries = found?.state === 'waiting' ? found.tries - Number(found.last.isCounted) : 0
      if (found === undefined || tries <= 0) {
        this.#known.delete(key)
        continue
      }
      this.note(key, tries)
      count += 1
      if (tries > (worst?.tries ?? 0)) worst = { key, operation: found.operation, tries, code: found.code ?? 'unknown' }
    }
    this.worst = worst
    this.count = count
  }
}
