import type { Reach } from '../bus.ts'
import { peerNameOf } from '../following/core/beacon.ts'
import { clearInterval, setInterval } from '../timers.ts'
import { hostAndPortOf, readGreeting } from './greeting.ts'

/** With this interval, `verdict status` knows of a broken link within 30 s. */
const probeIntervalMs = 8_000

const greetingMs = 3_000

/** One failure may be a lost packet or a restart. */
const failuresOfUnreachable = 2

interface Result {
  readonly peer: string | undefined
  readonly failures: number
}

/**
 * Finds out which servers this process can reach. It sends nothing to those that it is not connected to, so a broken
 * link would otherwise go unnoticed.
 */
export class ReachProbe {
  readonly #results = new Map<string, Result>()

  /** @param isWanted whether to probe now */
  constructor(addresses: readonly string[], isWanted: () => boolean, signal: AbortSignal) {
    const timer = setInterval(() => {
      if (isWanted()) for (const address of addresses) void this.#probe(address, signal)
    }, probeIntervalMs).unref()
    signal.addEventListener('abort', () => clearInterval(timer))
  }

  get results(): Pick<Reach, 'reached' | 'unreachable'> {
    const results = [...this.#results]
    return {
      reached: results.flatMap(([, { peer }]) => peer ?? []).toSorted(),
      unreachable: results
        .flatMap(([address, { failures }]) => (failures >= failuresOfUnreachable ? hostAndPortOf(address) : []))
        .toSorted(),
    }
  }

  async #probe(address: string, signal: AbortSignal): Promise<void> {
    const name = await readGreeting(address, { limitMs: greetingMs, signal })
    const failures = name === undefined ? (this.#results.get(address)?.failures ?? 0) + 1 : 0
    this.#results.set(address, { peer: name && peerNameOf(name), failures })
  }
}
