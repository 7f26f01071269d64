import { setTimeout as sleep } from 'node:timers/promises'
import { comesTrue } from '../../infra/servers/until.ts'

/** InnoDB refreshes its list of transactions only if the list has not been read for 100 ms. */
const sampleMs = 150

/** The time in which one local transaction had rows locked. Times are those of `Date.now()`. */
export interface LockPeriod {
  readonly fromMs: number
  readonly toMs: number
}

/** Measures how long the transactions of one database keep their locks, by listing them again and again. */
export class LockMeter implements Disposable {
  readonly #ended: LockPeriod[] = []
  /** When each current holder was first seen. */
  readonly #held = new Map<number, number>()
  /** When the last successful sample began. */
  #sampledMs = 0
  #isStopped = false

  /** @param holders - Lists the transactions with locks. While it rejects, their rows count as still locked. */
  constructor(holders: () => Promise<readonly number[]>) {
    void this.#run(holders)
  }

  /** All periods so far. Those of current holders end now. */
  get periods(): LockPeriod[] {
    return [...this.#ended, ...[...this.#held.values()].map((fromMs) => ({ fromMs, toMs: Date.now() }))]
  }

  /** Waits for a new sample, and returns its number of holders. */
  async nextSample(): Promise<number> {
    const nowMs = Date.now()
    if (!(await comesTrue(() => this.#sampledMs > nowMs))) throw new Error('The database does not list its locks.')
    return this.#held.size
  }

  [Symbol.dispose](): void {
    this.#isStopped = true
  }

  async #run(holders: () => Promise<readonly number[]>): Promise<void> {
    while (!this.#isStopped) {
      const beganMs = Date.now()
      const ids = await holders().catch(() => undefined)
      if (ids !== undefined) this.#record(ids, beganMs)
      await sleep(sampleMs)
    }
  }

  #record(ids: readonly number[], beganMs: number): void {
    this.#sampledMs = beganMs
    for (const id of ids) if (!this.#held.has(id)) this.#held.set(id, beganMs)
    for (const [id, fromMs] of this.#held) {
      if (ids.includes(id)) continue
      this.#held.delete(id)
      this.#ended.push({ fromMs, toMs: Date.now() })
    }
  }
}
