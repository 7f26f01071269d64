import { execFile } from 'node:child_process'
import { mkdirSync, mkdtempSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import type { MysqlPrograms } from '../servers/mysql.ts'
import type { MysqlDatabase } from '../servers/mysql-database.ts'
import { type NatsServer, startNats } from '../servers/nats.ts'
import { type PostgresServer, startPostgres } from '../servers/postgres.ts'
import { Guard, startOptions } from '../servers/process.ts'
import { Service } from './service-process.ts'

const root = join(import.meta.dirname, '..', '..')
// Not the system's folder for temporary files: that may be in memory, where no vote is durable.
const data = join(root, '.tools', 'data')
const replicaNames = ['n1', 'n2', 'n3'] as const

export interface ShopOptions {
  /** A module that is loaded into every service before its program. */
  readonly preload?: string
  /** Variables for every service. */
  readonly environment?: Readonly<Record<string, string>>
  /** The consensus algorithm of the coordinators. The default is `raft`. */
  readonly consensus?: 'raft' | 'paxos'
  /** The server for the service `loyalty`, which the shop only has if that starts. */
  readonly loyaltyServer?: MysqlPrograms | undefined
  /** Called with each startup step, for a progress line. */
  readonly onProgress?: (step: string) => void
  /** Once it is aborted, nothing more is started, and what was started is stopped. */
  readonly signal?: AbortSignal
}

/** The status that a replica reports. */
export interface ReplicaStatus {
  readonly replica: string
  readonly role: string
  readonly leader?: string
  readonly term: number
  readonly unsettled: number
}

interface Servers {
  readonly nats: NatsServer
  readonly paymentsDatabase: PostgresServer
  readonly ordersDatabase: PostgresServer
  readonly loyaltyDatabase: MysqlDatabase | undefined
}

/** The whole shop, with real parts: NATS, three coordinators, the servers of its databases, and the services as processes. */
export class Shop implements AsyncDisposable {
  readonly folder: string
  readonly nats: NatsServer
  readonly paymentsDatabase: PostgresServer
  readonly ordersDatabase: PostgresServer
  readonly loyaltyDatabase: MysqlDatabase | undefined
  readonly replicas: readonly Service[]
  /** Two instances behind one name. */
  readonly payments: readonly [Service, Service]
  readonly orders: Service
  readonly inventory: Service
  readonly loyalty: Service | undefined
  readonly checkout: Service
  /** Removes the folder when this process ends without stopping the shop. */
  readonly #guard: Guard

  private constructor(
    folder: string,
    { nats, paymentsDatabase, ordersDatabase, loyaltyDatabase }: Servers,
    { preload, environment: common }: ShopOptions,
  ) {
    this.folder = folder
    this.#guard = new Guard('KILL', folder)
    this.nats = nats
    this.paymentsDatabase = paymentsDatabase
    this.ordersDatabase = ordersDatabase
    this.loyaltyDatabase = loyaltyDatabase
    const service = (name: string, program: string, environment: Record<string, string>): Service =>
      new Service({
        name,
        program,
        environment: { ...common, ...environment },
        logFolder: folder,
        ...(preload === undefined ? {} : { preload }),
      })
    this.replicas = replicaNames.map((name) =>
      service(`coordinator-${name}`, 'services/coordinator/src/main.ts', {
        VERDICT_REPLICA: name,
        VERDICT_GROUP_FILE: join(folder, 'group', 'manifest.json'),
        VERDICT_DATA_FOLDER: join(folder, 'group', name),
        VERDICT_NATS_URL: nats.url,
        VERDICT_HTTP_PORT: '0',
      }),
    )
    const payments = (name: string): Service =>
      service(name, 'services/payments/src/main.ts', { DATABASE_URL: paymentsDatabase.url, NATS_URL: nats.url })
    this.payments = [payments('payments-1'), payments('payments-2')]
    this.orders = service('orders', 'services/orders/src/main.ts', {
      DATABASE_URL: ordersDatabase.url,
      NATS_URL: nats.url,
    })
    this.inventory = service('inventory', 'services/inventory/src/main.ts', {
      DATA_FOLDER: join(folder, 'inventory'),
      NATS_URL: nats.url,
    })
    this.loyalty =
      loyaltyDatabase &&
      service('loyalty', 'services/loyalty/src/main.ts', { DATABASE_URL: loyaltyDatabase.url, NATS_URL: nats.url })
    this.checkout = service('checkout', 'services/checkout/src/main.ts', {
      NATS_URL: nats.url,
      HTTP_PORT: '0',
      HAS_LOYALTY: String(loyaltyDatabase !== undefined),
    })
  }

  /** Starts everything and returns when orders can be placed. */
  static async start(options: ShopOptions = {}): Promise<Shop> {
    const { loyaltyServer, onProgress = () => undefined, signal } = options
    mkdirSync(data, { recursive: true })
    const folder = mkdtempSync(join(data, 'shop-'))
    const others = loyaltyServer === undefined ? 'NATS' : `NATS, ${loyaltyServer.kind}`
    onProgress(`starting ${others} and two PostgreSQL servers`)
    const servers = await startServers(loyaltyServer, onProgress).catch((error: unknown) => {
      rmSync(folder, { recursive: true, force: true })
      throw error
    })
    const shop = new Shop(folder, servers, options)
    try {
      signal?.throwIfAborted()
      onProgress('creating the coordinator group')
      await shop.#initialiseGroup(options.consensus)
      signal?.throwIfAborted()
      onProgress(`starting three coordinators and the ${shop.loyalty ? 'five' : 'four'} services of the shop`)
      await Promise.all(shop.services().map((service) => service.start()))
      return shop
    } catch (error) {
      await shop.stop()
      throw error
    }
  }

  services(): Service[] {
    return [...this.replicas, ...this.#participants(), this.checkout]
  }

  get checkoutUrl(): string {
    return `http://127.0.0.1:${this.checkout.port}`
  }

  /** The status of each running replica. */
  async statuses(): Promise<ReplicaStatus[]> {
    const answers = await Promise.all(
      this.replicas
        .filter((replica) => replica.running)
        .map(async ({ port }) => {
          try {
            return (await (await fetch(`http://127.0.0.1:${port}/status`)).json()) as ReplicaStatus
          } catch {
            return undefined
          }
        }),
    )
    return answers.filter((answer) => answer !== undefined)
  }

  /** The replica that reports itself as the leader, with its term. */
  async leader(): Promise<{ readonly service: Service; readonly term: number } | undefined> {
    const leaders = (await this.statuses()).filter(({ role }) => role === 'leader').sort((a, b) => b.term - a.term)
    const newest = leaders[0]
    if (newest === undefined) return undefined
    const service = this.replicas.find(({ name }) => name === `coordinator-${newest.replica}`)
    return service === undefined ? undefined : { service, term: newest.term }
  }

  /** Stops everything that was started and removes its data. */
  async stop(): Promise<void> {
    await this.checkout.stop()
    await Promise.all(this.#participants().map((service) => service.stop()))
    await Promise.all(this.replicas.map((replica) => replica.stop()))
    await Promise.all([this.nats.stop(), this.paymentsDatabase.stop(), this.ordersDatabase.stop()])
    await this.loyaltyDatabase?.stop()
    rmSync(this.folder, { recursive: true, force: true })
    this.#guard.release()
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.stop()
  }

  #participants(): Service[] {
    return [...this.payments, this.orders, this.inventory, ...(this.loyalty ? [this.loyalty] : [])]
  }

  async #initialiseGroup(consensus = 'raft'): Promise<void> {
    const cli = join(root, 'packages', 'cli', 'src', 'main.ts')
    const args = [
      'group',
      'init',
      '--name',
      'main',
      '--replicas',
      replicaNames.join(','),
      '--folder',
      join(this.folder, 'group'),
      '--consensus',
      consensus,
    ]
    await promisify(execFile)(process.execPath, [...startOptions, cli, ...args], { cwd: root })
  }
}

/** Starts all servers, or none. */
async function startServers(
  loyaltyServer: MysqlPrograms | undefined,
  onProgress: (step: string) => void,
): Promise<Servers> {
  const loyaltyStarting = startLoyaltyDatabase(loyaltyServer, onProgress)
  const starting = [startNats(), startPostgres(), startPostgres(), loyaltyStarting] as const
  try {
    const [nats, paymentsDatabase, ordersDatabase, loyaltyDatabase] = await Promise.all(starting)
    return { nats, paymentsDatabase, ordersDatabase, loyaltyDatabase }
  } catch (error) {
    for (const server of await Promise.allSettled(starting))
      if (server.status === 'fulfilled') await server.value?.stop()
    throw error
  }
}

/** Undefined without a server, or if it does not start: the system may allow an installed one no other folders than its own. */
async function startLoyaltyDatabase(
  programs: MysqlPrograms | undefined,
  onProgress: (step: string) => void,
): Promise<MysqlDatabase | undefined> {
  if (programs === undefined) return undefined
  const { startMysqlDatabase } = await import('../servers/mysql-database.ts') // with a driver that other shops do not load
  try {
    return await startMysqlDatabase(programs, 'loyalty')
  } catch {
    onProgress(`skipping the loyalty service, because ${programs.kind} failed to start`)
    return undefined
  }
}
