/** A time in which no server had a connection of a process. */
interface Outage {
  readonly fromMs: number
  untilMs: number
}

/**
 * Records when each process was without NATS, as the servers see it. A connection that is merely silent is no outage.
 */
export class Outages {
  readonly #all = new Map<string, Outage[]>()
  readonly #current = new Map<string, Outage>()

  observe(process: string, isConnected: boolean, nowMs: number): void {
    const current = this.#current.get(process)
    if (current) current.untilMs = nowMs
    if (isConnected) this.#current.delete(process)
    else if (current === undefined) {
      const outage = { fromMs: nowMs, untilMs: nowMs }
      this.#current.set(process, outage)
      this.#all.set(process, [...(this.#all.get(process) ?? []), outage])
    }
  }

  /** The length of the longest outage of a process after `sinceMs`. */
  longestMs(process: string, sinceMs: number): number {
    const outages = this.#all.get(process) ?? []
    return Math.max(0, ...outages.map(({ fromMs, untilMs }) => untilMs - Math.max(fromMs, sinceMs)))
  }
}
