import { mkdirSync, mkdtempSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import type { ServiceUrls } from '../../services/checkout/src/checkout.ts'
import { Cluster, type ClusterOptions, canRunServers, type Leader } from '../servers/cluster.ts'
import type { MysqlPrograms } from '../servers/mysql.ts'
import type { MysqlDatabase } from '../servers/mysql-database.ts'
import { type NatsServer, startNats } from '../servers/nats.ts'
import { freePorts } from '../servers/port.ts'
import { type PostgresServer, startPostgres } from '../servers/postgres.ts'
import { Guard, nodeCommand, Process } from '../servers/process.ts'

const root = join(import.meta.dirname, '..', '..')
// Not the system's folder for temporary files: that may be in memory, where no vote is durable.
const data = join(root, '.tools', 'data')
const replicaNames = ['n1', 'n2', 'n3'] as const
/** The services that have one instance. */
const singleServices = ['checkout', 'inventory', 'orders', 'loyalty'] as const

export interface ShopOptions extends Pick<ClusterOptions, 'verdict'> {
  /** A module that is loaded into every service before its program. */
  readonly preload?: string
  /** Variables for every service. */
  readonly environment?: Readonly<Record<string, string>>
  /** The consensus algorithm of the coordinators. The default is `raft`. */
  readonly consensus?: 'raft' | 'paxos'
  /**
   * Runs replicas on one NATS server without logins, instead of `verdict server`. The shop also does that for Paxos,
   * and without `nats-server`.
   */
  readonly plainNats?: boolean
  /** A program that runs in place of each service, and finds the service's name in the variable `SERVICE`. */
  readonly program?: string
  /** The server for the service `loyalty`, which the shop only has if that starts. */
  readonly loyaltyServer?: MysqlPrograms | undefined
  /** Gives checkout a database, so that customers can choose their own idempotency keys. */
  readonly storesKeys?: boolean
  /** Called with each startup step, for a progress line. */
  readonly onProgress?: (step: string) => void
  /** Once it is aborted, nothing more is started, and what was started is stopped. */
  readonly signal?: AbortSignal
}

interface Servers {
  /** Undefined if each coordinator runs its own NATS server. */
  readonly nats: NatsServer | undefined
  readonly paymentsDatabase: PostgresServer
  readonly ordersDatabase: PostgresServer
  readonly loyaltyDatabase: MysqlDatabase | undefined
}

interface Parts extends Servers {
  readonly folder: string
  readonly coordinators: Cluster
  /** The value of `VERDICT_NATS_URL` for each service. */
  readonly addresses: Readonly<Record<string, string>>
  /** The HTTP port of each process, which it keeps after a restart. */
  readonly ports: Readonly<Record<string, number>>
  /** Stops the servers and the coordinators, and removes the folder. */
  readonly running: AsyncDisposable
}

/**
 * The whole shop, with real parts: NATS, three coordinators, the servers of its databases, and the services as
 * processes.
 */
export class Shop implements AsyncDisposable {
  readonly folder: string
  readonly paymentsDatabase: PostgresServer
  readonly ordersDatabase: PostgresServer
  readonly loyaltyDatabase: MysqlDatabase | undefined
  readonly coordinators: Cluster
  /** Two instances behind one name. */
  readonly payments: readonly [Process, Process]
  readonly orders: Process
  readonly inventory: Process
  readonly loyalty: Process | undefined
  readonly checkout: Process
  /**
   * The base URLs of the services that checkout calls. In a transaction, the URL of payments reaches either instance.
   */
  readonly urls: ServiceUrls
  readonly checkoutUrl: string
  readonly #parts: Parts

  private constructor(parts: Parts, { preload, program, storesKeys, environment: common }: ShopOptions) {
    const { folder, paymentsDatabase, ordersDatabase, loyaltyDatabase, addresses, ports } = parts
    this.#parts = parts
    this.folder = folder
    this.paymentsDatabase = paymentsDatabase
    this.ordersDatabase = ordersDatabase
    this.loyaltyDatabase = loyaltyDatabase
    this.coordinators = parts.coordinators
    const urlOf = (instance: string): string => `http://127.0.0.1:${ports[instance]}`
    this.checkoutUrl = urlOf('checkout')
    this.urls = {
      inventory: urlOf('inventory'),
      payments: urlOf('payments-1'),
      orders: urlOf('orders'),
      ...(loyaltyDatabase && { loyalty: urlOf('loyalty') }),
    }
    const service = (name: string, own: Record<string, string>, instance = name): Process =>
      new Process({
        name: instance,
        command: nodeCommand(program ?? `services/${name}/src/main.ts`, preload),
        environment: {
          ...common,
          ...own,
          SERVICE: name,
          PORT: String(ports[instance]),
          VERDICT_NATS_URL: String(addresses[name]),
        },
        logFolder: folder,
      })
    const payments = (instance: string): Process =>
      service('payments', { DATABASE_URL: paymentsDatabase.url }, instance)
    this.payments = [payments('payments-1'), payments('payments-2')]
    this.orders = service('orders', { DATABASE_URL: ordersDatabase.url })
    this.inventory = service('inventory', { DATA_FOLDER: join(folder, 'inventory') })
    this.loyalty = loyaltyDatabase && service('loyalty', { DATABASE_URL: loyaltyDatabase.url })
    const urlVariables = Object.entries(this.urls).map(([name, url]) => [`${name.toUpperCase()}_URL`, url])
    this.checkout = service('checkout', {
      ...Object.fromEntries(urlVariables),
      ...(storesKeys && { DATA_FOLDER: join(folder, 'checkout') }),
    })
  }

  /** Starts everything and returns when orders can be placed. */
  static async start(options: ShopOptions = {}): Promise<Shop> {
    const shop = new Shop(await startParts(options), options)
    try {
      options.signal?.throwIfAborted()
      options.onProgress?.(`starting the ${shop.loyalty ? 'five' : 'four'} services of the shop`)
      await Promise.all([...shop.#participants(), shop.checkout].map((service) => service.start()))
      return shop
    } catch (error) {
      await shop.stop()
      throw error
    }
  }

  /** The NATS server of a shop with `plainNats`. */
  get nats(): NatsServer {
    const { nats } = this.#parts
    if (nats === undefined) throw new Error('This shop has no single NATS server. Start it with plainNats.')
    return nats
  }

  get replicas(): readonly Process[] {
    return this.coordinators.members.map((member) => member.process)
  }

  services(): Process[] {
    return [...this.replicas, ...this.#participants(), this.checkout]
  }

  /** The leader's status, with its process as `service`. */
  async leader(): Promise<(Leader & { readonly service: Process }) | undefined> {
    const leader = await this.coordinators.leader()
    return leader && { ...leader, service: leader.member.process }
  }

  /** Stops everything that was started and removes its data. */
  async stop(): Promise<void> {
    await this.checkout.terminate()
    await Promise.all(this.#participants().map((service) => service.terminate()))
    await this.#parts.running[Symbol.asyncDispose]()
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.stop()
  }

  #participants(): Process[] {
    return [...this.payments, this.orders, this.inventory, ...(this.loyalty ? [this.loyalty] : [])]
  }
}

/** Starts everything that the services need, or nothing. */
async function startParts(options: ShopOptions): Promise<Parts> {
  const { consensus, loyaltyServer, preload, environment = {}, onProgress = () => undefined, signal } = options
  await using running = new AsyncDisposableStack()
  mkdirSync(data, { recursive: true })
  const folder = mkdtempSync(join(data, 'shop-'))
  const guard = new Guard('KILL', folder) // removes the folder if this process ends without stopping the shop
  running.defer(() => {
    rmSync(folder, { recursive: true, force: true })
    guard.release()
  })

  const isPlain = options.plainNats === true || consensus === 'paxos' || !canRunServers()
  onProgress(`starting two PostgreSQL servers${loyaltyServer ? ` and ${loyaltyServer.kind}` : ''}`)
  const servers = await startServers(running, isPlain, startLoyaltyDatabase(loyaltyServer, onProgress))
  signal?.throwIfAborted()

  onProgress(`starting three coordinators ${isPlain ? 'on one message broker' : 'with `verdict server`'}`)
  const { verdict } = options
  const group = {
    folder: join(folder, 'group'),
    logFolder: folder,
    natsUrl: servers.nats?.url,
    consensus,
    ...(verdict && { verdict }),
  }
  const coordinators = running.adopt(await Cluster.create(replicaNames, group), (cluster) => cluster.stop())
  const [addresses, ports] = await Promise.all([
    mapNames([...singleServices, 'payments'], (name) => coordinators.addressFor(name)),
    mapNames([...singleServices, 'payments-1', 'payments-2'], freePorts),
    coordinators.start({ environment, preload, args: ['--founding-wait', '1'] }),
  ])
  return { ...servers, folder, coordinators, addresses, ports, running: running.move() }
}

async function mapNames<T>(names: readonly string[], get: (name: string) => Promise<T>): Promise<Record<string, T>> {
  return Object.fromEntries(await Promise.all(names.map(async (name) => [name, await get(name)])))
}

/** Starts the servers at the same time. `running` stops those that have started, even if another one has failed. */
async function startServers(
  running: AsyncDisposableStack,
  hasNats: boolean,
  loyaltyStarting: Promise<MysqlDatabase | undefined>,
): Promise<Servers> {
  const starting = [
    hasNats ? startNats() : Promise.resolve(undefined),
    startPostgres(),
    startPostgres(),
    loyaltyStarting,
  ] as const
  for (const server of await Promise.allSettled(starting))
    if (server.status === 'fulfilled') running.defer(() => server.value?.stop())
  const [nats, paymentsDatabase, ordersDatabase, loyaltyDatabase] = await Promise.all(starting)
  return { nats, paymentsDatabase, ordersDatabase, loyaltyDatabase }
}

/**
 * Undefined without a server, or if it does not start: the system may allow an installed one no other folders than its
 * own.
 */
async function startLoyaltyDatabase(
  programs: MysqlPrograms | undefined,
  onProgress: (step: string) => void,
): Promise<MysqlDatabase | undefined> {
  if (programs === undefined) return undefined
  // With a driver that other shops do not load.
  const { startMysqlDatabase } = await import('../servers/mysql-database.ts')
  try {
    return await startMysqlDatabase(programs, 'loyalty')
  } catch {
    onProgress(`skipping the loyalty service, because ${programs.kind} failed to start`)
    return undefined
  }
}
