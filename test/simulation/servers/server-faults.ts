import type { SeededRandom } from '@verdict/runtime/simulated'
import type { System } from '../system.ts'
import type { Cluster } from './cluster.ts'
import { staleMs } from './server.ts'

const tickMs = 50

const faults = ['routeCut', 'serviceCut', 'serverSilent', 'serviceSilent', 'serverStops', 'connectionReset'] as const

/** Breaks the links and servers of a cluster until `stop()`. Each history draws its own rates. */
export class ServerFaults {
  readonly #system: System
  readonly #cluster: Cluster
  readonly #count: (what: string) => void
  readonly #random: SeededRandom
  /** Faults per second. */
  readonly #rates: ReadonlyMap<(typeof faults)[number], number>
  readonly #longestMs: number
  #isStopped = false

  constructor(system: System, cluster: Cluster, count: (what: string) => void) {
    this.#system = system
    this.#cluster = cluster
    this.#count = count
    const random = system.simulation.random.fork('faults of servers')
    this.#random = random
    this.#rates = new Map(faults.map((name) => [name, random.pick([0, 0, 0.3, 1.5])]))
    this.#longestMs = random.pick([1_000, 4_000, 2 * staleMs])
  }

  start(): void {
    this.#system.simulation.plan(tickMs, () => {
      if (this.#isStopped) return
      for (const [name, rate] of this.#rates) if (this.#random.chance((rate * tickMs) / 1_000)) this.#inject(name)
      this.start()
    })
  }

  stop(): void {
    this.#isStopped = true
    this.#cluster.links.healAll()
  }

  #inject(name: (typeof faults)[number]): void {
    const [random, cluster, { replicas }] = [this.#random, this.#cluster, this.#system]
    const replica = random.pick(replicas)
    const service = random.pick(this.#system.processes().filter((process) => !replicas.includes(process))).name
    this.#count(name)
    switch (name) {
      case 'routeCut':
        this.#cut(replica.name, random.pick(cluster.hosts))
        return
      case 'serviceCut':
        this.#cut(service, (random.chance(0.7) && cluster.serverOf(service)) || replica.name)
        return
      case 'serverSilent':
        this.#later(cluster.links.silence(replica.name))
        return
      case 'serviceSilent':
        this.#later(cluster.links.silence(service))
        return
      case 'connectionReset':
        cluster.resetConnections(service)
        return
      case 'serverStops':
        // The server starts again even if the faults have stopped meanwhile.
        void cluster.stopGracefully(replica).then(() => replica.running || this.#system.start(replica))
    }
  }

  #cut(one: string, other: string): void {
    const { links } = this.#cluster
    const cuts = [() => links.cut(one, other), () => links.cutOneWay(one, other), () => links.cutOneWay(other, one)]
    this.#later(this.#random.pick(cuts)())
  }

  #later(repair: () => void): void {
    this.#system.simulation.plan(this.#random.between(tickMs, this.#longestMs), repair)
  }
}
