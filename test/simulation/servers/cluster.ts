import type { Coordinator, CoordinatorEvent } from '@verdict/coordinator'
import type { Bus, Clock } from '@verdict/runtime'
import { LeaderBeacon, natsNameOf, sleep } from '@verdict/runtime/internal'
import type { SimulatedProcess, Simulation } from '@verdict/runtime/simulated'
import { FollowingBus } from '../../../packages/runtime/src/following/following-bus.ts'
import type { Endpoint } from '../../../packages/runtime/src/simulated/network.ts'
import { topologies } from '../../../packages/runtime/src/simulated/network.ts'
import type { ProcessRun } from '../../../packages/runtime/src/simulated/timeline.ts'
import { Connection, type Holder } from './connection.ts'
import { Links } from './links.ts'
import { Outages } from './outages.ts'
import { Server, type Surroundings } from './server.ts'
import { Session } from './session.ts'

/** How often routes and connections notice a timeout or a repair. */
const superviseMs = 100

/** How long a server that has announced its stop keeps its connections. */
const graceMs = 2_000

/** The least and the most time for a new connection, with its TLS handshake and login. */
const dialMs = [3, 40] as const

export interface ClusterOptions {
  /** False for services that stay at any server that answers. The default is true. */
  readonly follows?: boolean
  /** The first server of some processes, by name. Other processes begin at a random one. */
  readonly firstServers?: Readonly<Record<string, string>>
}

/** The replicas that have a server each. */
interface Replicas {
  readonly replicas: readonly SimulatedProcess[]
  running(): Coordinator[]
  onEvent(listener: (replica: string, event: CoordinatorEvent) => void): void
}

/**
 * The NATS servers of `verdict server`. Replicas publish with the real `LeaderBeacon`, and all other processes use the
 * real `FollowingBus`.
 */
export class Cluster {
  readonly links: Links
  readonly outages: Outages = new Outages()
  /** The name of the process of each move so far. */
  readonly moves: string[] = []
  readonly #around: Surroundings
  readonly #group: Replicas
  readonly #options: ClusterOptions
  /** The latest run of each server, by its host. */
  readonly #servers = new Map<string, Server>()
  readonly #beacons = new Map<string, LeaderBeacon>()
  readonly #sessions = new Set<Session>()
  /** The connection on which each process publishes. */
  readonly #connections = new Map<string, Connection>()

  constructor(simulation: Simulation, group: Replicas, options: ClusterOptions = {}) {
    this.links = new Links(simulation)
    this.#around = { simulation, links: this.links, random: simulation.random.fork('servers') }
    this.#group = group
    this.#options = options
    topologies.set(simulation.network, {
      connect: (endpoint, clock) => this.#connect(endpoint, clock),
      leave: (run) => this.#leave(run),
    })
    group.onEvent((replica, event) => {
      if (event.kind !== 'raft') return
      if (event.event.kind === 'becameLeader') this.#beacons.get(replica)?.setTerm(event.event.term)
      if (event.event.kind === 'lostLeadership') this.#beacons.get(replica)?.setTerm(undefined)
    })
    this.#keepSupervising()
  }

  get hosts(): string[] {
    return this.#group.replicas.map(({ name }) => name)
  }

  /** The host of the server at which a process publishes. */
  serverOf(process: string): string | undefined {
    return this.#connections.get(process)?.host
  }

  /** Stops a server as SIGTERM does: first its replica, then NATS, which warns its clients. */
  async stopGracefully(replica: SimulatedProcess): Promise<void> {
    const server = this.#servers.get(replica.name)
    const coordinator = this.#group.running().find((one) => one.status().replica === replica.name)
    if (server === undefined || coordinator === undefined) return
    const { clock } = replica.world
    await coordinator.stop()
    this.#beacons.get(replica.name)?.setTerm(undefined)
    server.isStopping = true
    for (const session of server.sessions) session.announceStop()
    await sleep(clock, graceMs)
    replica.crash()
  }

  /** Closes the connections of a process at their servers, as a proxy may. */
  resetConnections(process: string): void {
    for (const session of this.#sessions) if (session.endpoint.name === process) session.closeAtServer()
    this.#supervise()
  }

  #connect(endpoint: Endpoint, clock: Clock): Bus | undefined {
    const { name } = endpoint
    if (name.startsWith('database-')) return undefined
    if (this.hosts.includes(name)) return this.#startServer(endpoint, clock)
    const holder = this.#holderOf(endpoint, clock, this.hosts)
    const first = this.#acceptingServer(name, this.#options.firstServers?.[name] ?? '') ?? holder.findServer()
    const connection = new Connection(this.#around, holder, first)
    this.#connections.set(name, connection)
    if (this.#options.follows === false) return connection
    return new FollowingBus({
      chance: this.#around.random.fraction(),
      connection,
      clock,
      dialer: { addresses: this.hosts, dial: (host, wanted) => this.#dial(holder, host, wanted) },
      onMove: (_, to) => {
        this.moves.push(name)
        this.#connections.set(name, to)
        this.#around.simulation.note(name, `moved to ${to.host}`)
      },
    })
  }

  /** Returns the bus of the replica, which uses only its own server. */
  #startServer(endpoint: Endpoint, clock: Clock): Bus {
    const { name } = endpoint
    const run = Buffer.from(this.#around.random.bytes(3)).toString('hex')
    const server = new Server(this.#around, endpoint, natsNameOf(name, run, true))
    this.#servers.set(name, server)
    const bus = new Connection(this.#around, this.#holderOf(endpoint, clock, [name]), server)
    this.#beacons.set(name, new LeaderBeacon(bus, clock, server.natsName))
    return bus
  }

  #holderOf(endpoint: Endpoint, clock: Clock, hosts: readonly string[]): Holder {
    return {
      endpoint,
      clock,
      findServer: () => {
        const accepting = hosts.flatMap((host) => this.#acceptingServer(endpoint.name, host) ?? [])
        return accepting.length === 0 ? undefined : this.#around.random.pick(accepting)
      },
      open: (server, onChange) => {
        const session = new Session(this.#around, server, endpoint, onChange)
        this.#sessions.add(session)
        return session
      },
    }
  }

  async #dial(holder: Holder, host: string, wanted: string | undefined): Promise<Connection | undefined> {
    await sleep(holder.clock, this.#around.random.between(...dialMs))
    const server = this.#acceptingServer(holder.endpoint.name, host)
    if (server === undefined || server.natsName !== (wanted ?? server.natsName)) return undefined
    return new Connection(this.#around, holder, server)
  }

  #acceptingServer(client: string, host: string): Server | undefined {
    const server = this.#servers.get(host)
    return server?.isRunning && !server.isStopping && this.links.passesBothWays(client, host) ? server : undefined
  }

  #leave(run: ProcessRun): void {
    for (const server of this.#servers.values()) if (server.endpoint.run === run) server.isClosed = true
    for (const session of this.#sessions) if (session.endpoint.run === run) session.closeAtClient()
    this.#supervise()
  }

  #keepSupervising(): void {
    this.#around.simulation.plan(superviseMs, () => {
      this.#supervise()
      this.#keepSupervising()
    })
  }

  #supervise(): void {
    for (const session of this.#sessions) {
      session.supervise()
      if (session.isOver) this.#sessions.delete(session)
    }
    for (const server of this.#servers.values()) if (server.isRunning) server.superviseRoutes(this.#servers.values())
    this.#observeOutages()
  }

  #observeOutages(): void {
    const sessions = [...this.#sessions].filter((session) => session.isAtServer())
    const connected = new Set(sessions.map(({ endpoint }) => endpoint.name))
    for (const name of this.#connections.keys())
      this.outages.observe(name, connected.has(name), this.#around.simulation.nowMs)
  }
}
