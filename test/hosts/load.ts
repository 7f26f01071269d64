import { Process } from '../../infra/servers/process.ts'
import { comesTrue } from '../../infra/servers/until.ts'
import { type Demand, isCommitted, type Order, type OrderKind } from './order.ts'
import { currentRelease } from './release.ts'
import type { Site } from './site.ts'

/** The default rate of each stream. A pause of 0.2 s is therefore the least that can be measured. */
const perStreamAndSecond = 5
/** So many commits of a stream show that it flows. */
const flowingCommits = 5

export interface LoadOptions {
  /** Default: only the route, as in the README. */
  readonly kinds?: readonly OrderKind[]
  readonly pace?: Demand['pace']
}

/** Customers at the desk, who send orders to every instance of `orders`. A site has one load at a time. */
export class Load {
  /** The orders that have ended so far. */
  readonly orders: Order[] = []
  readonly #streams: number
  readonly #program: Process

  constructor(site: Site, { kinds = ['route'], pace }: LoadOptions = {}) {
    const shops = site.instances.filter(({ service }) => service === 'orders').map(({ host }) => host.fullName)
    this.#streams = shops.length * kinds.length
    const demand: Demand = {
      firstId: site.history.length, // every earlier order has ended, and the numbers have no gaps
      shops,
      kinds,
      pace: pace ?? { perSecond: perStreamAndSecond * this.#streams },
    }
    const command = site.desk.enter([...currentRelease.program('customers'), JSON.stringify(demand)])
    this.#program = new Process({
      command,
      onLine: (line) => {
        site.network.log('customers', line)
        if (!line.startsWith('{')) return
        const order: Order = JSON.parse(line)
        this.orders.push(order)
        site.history.push(order)
      },
    }).spawn()
  }

  /**
   * Whether orders that are sent from now on commit in every stream. With `fasterThanMs`, slower commits do not count.
   */
  flows(withinMs: number, fasterThanMs = Number.POSITIVE_INFINITY): Promise<boolean> {
    const fromMs = Date.now()
    const counts = (order: Order): boolean =>
      isCommitted(order) && order.sentMs >= fromMs && order.endedMs - order.sentMs < fasterThanMs
    return comesTrue(() => {
      const streams = Map.groupBy(this.orders.filter(counts), ({ stream }) => stream)
      return [...streams.values()].filter(({ length }) => length >= flowingCommits).length === this.#streams
    }, withinMs)
  }

  /** Sends no further order, and waits until all have ended. */
  async stop(): Promise<void> {
    this.#program.endInput()
    await this.#program.closed
    if ((await this.#program.exited) !== 0) throw new Error(`The customers failed:\n${this.#program.lastLines}`)
  }
}
