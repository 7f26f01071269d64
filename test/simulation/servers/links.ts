import type { Simulation } from '@verdict/runtime/simulated'

/**
 * After a one-way cut TCP gets no acknowledgements, so the other direction stalls too, at its first retransmission
 * timeout.
 */
const stallMs = 400

/** The links between hosts. Each process has its own host, which a replica shares with its NATS server. */
export class Links {
  readonly #simulation: Simulation
  /** Each cut loses what goes from one host to another. `*` stands for any host. */
  readonly #cuts = new Set<{ readonly from: string; readonly to: string; readonly atMs: number }>()

  constructor(simulation: Simulation) {
    this.#simulation = simulation
  }

  passes(from: string, to: string): boolean {
    if (from === to) return true
    for (const cut of this.#cuts) {
      const loses = (sender: string, receiver: string): boolean =>
        (cut.from === sender || cut.from === '*') && (cut.to === receiver || cut.to === '*')
      if (loses(from, to) || (loses(to, from) && this.#simulation.nowMs - cut.atMs >= stallMs)) return false
    }
    return true
  }

  passesBothWays(one: string, other: string): boolean {
    return this.passes(one, other) && this.passes(other, one)
  }

  /** Returns a function that repairs this cut. */
  cutOneWay(from: string, to: string): () => void {
    const cut = { from, to, atMs: this.#simulation.nowMs }
    this.#cuts.add(cut)
    this.#simulation.note('links', `cut from ${from} to ${to}`)
    return () => {
      if (this.#cuts.delete(cut)) this.#simulation.note('links', `repaired from ${from} to ${to}`)
    }
  }

  /** Returns a function that repairs this cut. */
  cut(one: string, other: string): () => void {
    const repairs = [this.cutOneWay(one, other), this.cutOneWay(other, one)]
    return () => {
      for (const repair of repairs) repair()
    }
  }

  /** Cuts a host from all others. Returns a function that repairs that. */
  silence(host: string): () => void {
    return this.cut(host, '*')
  }

  healAll(): void {
    this.#cuts.clear()
    this.#simulation.note('links', 'all repaired')
  }
}
