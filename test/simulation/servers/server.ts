import type { SeededRandom, Simulation } from '@verdict/runtime/simulated'
import type { Endpoint, Interest, Receivers } from '../../../packages/runtime/src/simulated/network.ts'
import { InterestTable, queueOf } from './interest-table.ts'
import type { Links } from './links.ts'

/** How long a server keeps a route or a client that does not answer its pings, with all their subscriptions. */
export const staleMs = 15_000

/** What the servers and connections of a cluster share. */
export interface Surroundings {
  readonly simulation: Simulation
  readonly links: Links
  readonly random: SeededRandom
}

/** A connection, as its server sees it. */
interface Client {
  readonly interests: ReadonlySet<Interest>
  announceStop(): void
}

/** One server's end of a route. */
interface Route {
  /** What this server knows of the subscriptions of the other one. */
  view: InterestTable
  lastAnswerMs: number
}

/**
 * One run of a NATS server. It runs as long as its replica's process, but goes on while that is paused.
 *
 * A message crosses at most one route. After a cut, a server keeps the subscriptions behind it for `staleMs`, so it
 * reports no "no responders" and may pick a dead queue member.
 */
export class Server {
  readonly natsName: string
  readonly endpoint: Endpoint
  readonly sessions = new Set<Client>()
  /** Whether it has announced that it will stop. Then it accepts no connection. */
  isStopping = false
  /** Whether its sockets are closed. After a power cut they are not, until the host starts again. */
  isClosed = false
  readonly #around: Surroundings
  readonly #routes = new Map<Server, Route>()
  #table: InterestTable | undefined
  #isAnnouncing = false

  constructor(around: Surroundings, endpoint: Endpoint, natsName: string) {
    this.#around = around
    this.endpoint = endpoint
    this.natsName = natsName
  }

  get host(): string {
    return this.endpoint.name
  }

  get isRunning(): boolean {
    return this.endpoint.run.alive
  }

  /** Called when a subscription begins or ends here. The other servers learn of that after a transfer time. */
  onInterestChanged(): void {
    this.#table = undefined
    if (this.#isAnnouncing) return
    this.#isAnnouncing = true
    const { simulation } = this.#around
    simulation.plan(simulation.network.drawDelayMs(), () => {
      this.#isAnnouncing = false
      for (const peer of this.#routes.keys()) this.#sendInterest(peer)
    })
  }

  /** Opens, keeps or drops the routes to the other servers, as pings and reconnections do. */
  superviseRoutes(servers: Iterable<Server>): void {
    const { simulation, links } = this.#around
    const { nowMs } = simulation
    for (const peer of servers) {
      if (peer === this || !peer.isRunning || !links.passesBothWays(this.host, peer.host)) continue
      this.#routes.set(peer, { view: peer.#interest(), lastAnswerMs: nowMs })
    }
    for (const [peer, { lastAnswerMs }] of this.#routes) {
      const isReset = peer.isClosed && links.passes(peer.host, this.host)
      if (!isReset && nowMs - lastAnswerMs < staleMs) continue
      this.#routes.delete(peer)
      simulation.note(this.host, `dropped the route to ${peer.host}`)
    }
  }

  /**
   * Routes a message of one of its own clients. The message crosses at most one route, and each queue group gets it
   * once.
   */
  route(subject: string): Receivers {
    const tokens = subject.split('.')
    const views = [
      [this, this.#interest()] as const,
      ...Array.from(this.#routes, ([peer, { view }]) => [peer, view] as const),
    ]
    const known = views.flatMap(([server, view]) => view.matching(tokens).map((interest) => ({ server, interest })))
    if (known.length === 0) return 'no responders'
    return [...Map.groupBy(known, ({ interest }) => queueOf(interest))].flatMap(([queue, members]) => {
      const chosen = queue === undefined ? members : [this.#around.random.pick(members)]
      const servers = [...new Set(chosen.map(({ server }) => server))]
      return servers.flatMap((server) =>
        server === this || this.#sendInterest(server) ? server.#deliver(tokens, queue) : [],
      )
    })
  }

  /**
   * Returns the subscriptions of its own clients that a message reaches: all that are in no queue group, or one member
   * of `queue`.
   */
  #deliver(tokens: readonly string[], queue: string | undefined): Interest[] {
    const { random, links } = this.#around
    const members = this.#interest()
      .matching(tokens)
      .filter((interest) => queueOf(interest) === queue)
    const chosen = queue === undefined || members.length === 0 ? members : [random.pick(members)]
    return chosen.filter(({ endpoint }) => links.passes(this.host, endpoint.name))
  }

  /**
   * Updates the view of another server, which also precedes each message because a route keeps its order. Returns
   * whether the route carries anything.
   */
  #sendInterest(peer: Server): boolean {
    const route = peer.#routes.get(this)
    if (route === undefined || !this.isRunning || !peer.isRunning) return false
    if (!this.#around.links.passes(this.host, peer.host)) return false
    route.view = this.#interest()
    return true
  }

  #interest(): InterestTable {
    this.#table ??= new InterestTable([...this.sessions].flatMap(({ interests }) => [...interests]))
    return this.#table
  }
}
