import type { Run } from '../attacks/client.ts'
import type { ServiceContract } from '../attacks/service.ts'
import type { Stage } from '../attacks/stage.ts'

/** A client that begins a transaction at alpha and beta at regular intervals. Its transactions share no row. */
export class Traffic {
  readonly runs: Run<unknown>[] = []
  readonly #stage: Stage
  readonly #intervalMs: number
  readonly #commitsAtMs: number[] = []
  #cancel: () => void = () => {}

  constructor(stage: Stage, intervalMs = 100) {
    this.#stage = stage
    this.#intervalMs = intervalMs
    this.#begin()
  }

  /** The longest time without a commit, from a moment until now. */
  longestPauseMs(sinceMs: number): number {
    const times = [sinceMs, ...this.#commitsAtMs.filter((atMs) => atMs > sinceMs), this.#stage.simulation.nowMs]
    return Math.max(...times.map((atMs, index) => atMs - (times[index - 1] ?? atMs)))
  }

  /** Begins no further transaction, waits for the others, and returns the errors of those that failed. */
  async finish(): Promise<string[]> {
    this.#cancel()
    let ended = 0
    for (const run of this.runs) void run.ended.then(() => ended++)
    await this.#stage.until(() => ended === this.runs.length)
    return this.runs.filter(({ result }) => result !== 'committed').map(({ error }) => String(error))
  }

  #begin(): void {
    const { client, simulation } = this.#stage
    const key = `order-${this.runs.length}`
    const run = client.begin(async (verdict) => {
      await verdict.transaction(async (tx) => {
        await tx.on<ServiceContract>('alpha').add({ key, amount: 1 })
        await tx.on<ServiceContract>('beta').add({ key, amount: 1 })
      })
      this.#commitsAtMs.push(simulation.nowMs)
    })
    this.runs.push(run)
    this.#cancel = simulation.plan(this.#intervalMs, () => this.#begin())
  }
}
