import { mkdirSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { Cluster } from '../../infra/servers/cluster.ts'
import type { Environment } from '../../infra/servers/process.ts'
import { previousCommit } from '../compatibility/data/released-sources.ts'
import { type Database, startDatabase, startStandby } from './database.ts'
import { Disk, stallingEnvironment } from './disk.ts'
import type { CommandResult, Host } from './host.ts'
import { Instance, type ServiceName } from './instance.ts'
import { type Layout, type ServerName, serverNamesOf, usesPreviousRelease } from './layout.ts'
import { Network } from './network.ts'
import type { Order } from './order.ts'
import { checkOutPreviousRelease, currentRelease, type Release } from './release.ts'
import { Server } from './server.ts'
import { launcherOf, type ServerLauncher } from './server-launcher.ts'

const serviceNames = ['orders', 'stock'] as const
/** The name in DNS that a failover moves to the standby. */
const primaryName = 'primary.verdict.test'

export interface SiteOptions {
  /** How the servers of this checkout are started. Default: from the sources. */
  readonly launcher?: ServerLauncher
  /** Where the servers keep their data. Default: the temporary folder. */
  readonly parentFolder?: string
  /** A folder that gets a log for each host, and is kept. */
  readonly logs?: string
}

/**
 * The README's shop as the manual deploys it: servers `a`, `b`, `c`, the services `orders` and `stock` with a database
 * each, and a `desk` for the operator and the customers. Second instances run on the hosts `orders2` and `stock2`, and
 * the databases on `ordersdb` and `stockdb`.
 */
export class Site implements AsyncDisposable {
  readonly layout: Layout
  readonly network: Network
  /** Starts a server of this checkout. */
  readonly launcher: ServerLauncher
  readonly cluster: Cluster
  readonly servers: Server[] = []
  readonly instances: Instance[] = []
  readonly disks: Disk[] = []
  /** While this file exists, the layout's `stallingDisk` stalls. */
  readonly stallFlag: string
  /** Every order that has ended on this site. */
  readonly history: Order[] = []
  /** The servers' list of revoked tokens. */
  readonly revokedFile: string
  readonly #hosts = new Map<string, Host>()
  readonly #databases = new Map<string, Database>()
  readonly #tokens = new Map<string, string>()
  readonly #end = new AsyncDisposableStack()
  /** The oldest release on this site. It makes the secret and the tokens, as it would have before an upgrade. */
  #oldest: Release = currentRelease
  #standby: Database | undefined

  private constructor(layout: Layout, options: SiteOptions) {
    this.layout = layout
    this.launcher = options.launcher ?? launcherOf(currentRelease)
    this.network = this.#end.use(new Network(options.parentFolder ?? tmpdir(), options.logs))
    this.cluster = new Cluster({
      folder: this.network.folder,
      verdict: (env, ...args) => this.desk.output([...this.#oldest.verdict, ...args], { ...this.#oldest.env, ...env }),
    })
    this.revokedFile = join(this.network.folder, 'revoked')
    this.stallFlag = join(this.network.folder, 'stalled')
  }

  /** Starts the hosts, servers and databases. `arrange` starts the services. */
  static async start(layout: Layout = {}, options: SiteOptions = {}): Promise<Site> {
    const site = new Site(layout, options)
    try {
      await site.#start()
      return site
    } catch (error) {
      await site[Symbol.asyncDispose]()
      throw error
    }
  }

  get a(): Server {
    return this.server('a')
  }

  get b(): Server {
    return this.server('b')
  }

  get c(): Server {
    return this.server('c')
  }

  get orders(): Instance {
    return this.instance('orders')
  }

  get stock(): Instance {
    return this.instance('stock')
  }

  get desk(): Host {
    return this.host('desk')
  }

  get databases(): Database[] {
    return [...this.#databases.values()]
  }

  host(name: string): Host {
    return this.#hosts.get(name) ?? missing(`host ${name}`)
  }

  server(name: ServerName): Server {
    return this.servers.find((server) => server.name === name) ?? missing(`server ${name}`)
  }

  instance(hostName: string): Instance {
    return this.instances.find(({ host }) => host.name === hostName) ?? missing(`instance ${hostName}`)
  }

  database(service: ServiceName): Database {
    return this.#databases.get(service) ?? missing(`database of ${service}`)
  }

  databaseUrl(service: ServiceName): string {
    const database = this.database(service)
    return database.urlAt(database.host.aliases.has(primaryName) ? primaryName : database.host.address)
  }

  /** Makes the standby the database of `stock`, under the same URL. */
  async promoteStandby(): Promise<void> {
    const standby = this.#standby ?? missing('standby')
    await standby.numbers('select pg_promote()')
    this.database('stock').host.aliases.delete(primaryName)
    standby.host.addAlias(primaryName)
    this.#databases.set('stock', standby)
  }

  token(service: ServiceName): string {
    return this.#tokens.get(service) ?? missing(`token of ${service}`)
  }

  /** Runs `verdict` of this checkout with the secret and the peers, by default on the desk. */
  verdict(args: readonly string[], env: Environment = {}, host: Host = this.desk): Promise<CommandResult> {
    return host.run([...currentRelease.verdict, ...args], { ...this.cluster.environment, ...env })
  }

  /** Makes new tokens, which the services use from their next start on. */
  async makeTokens(): Promise<void> {
    const peers = this.layout.hasBalancer ? ['--peers', this.host('balancer').fullName] : []
    for (const name of serviceNames) this.#tokens.set(name, await this.cluster.addressFor(name, ...peers))
  }

  /** Gives a service a token that was made elsewhere, from its next start on. */
  setToken(service: ServiceName, token: string): void {
    this.#tokens.set(service, token)
  }

  /** The servers that take themselves for the leader. */
  async leaders(): Promise<Server[]> {
    const leaders = await this.cluster.leaders()
    return this.servers.filter((server) => leaders.some(({ member }) => member === server))
  }

  async transferTo(server: Server): Promise<CommandResult> {
    const { replica = server.name } = await server.status()
    return this.verdict(['group', 'transfer', replica])
  }

  /** The names of the hosts to which an instance has connections to NATS. */
  hostsUsedBy(instance: Instance): string[] {
    return [...this.#hosts.values()]
      .filter(({ address }) => instance.connections().some(({ remote }) => remote.address === address))
      .map(({ name }) => name)
  }

  async [Symbol.asyncDispose](): Promise<void> {
    // The services end first, or they would fill their logs with errors of the databases.
    for (const instance of this.instances) if (instance.isRunning) instance.program.signal('SIGKILL')
    await this.#end.disposeAsync()
  }

  async #start(): Promise<void> {
    const { layout, network } = this
    if (usesPreviousRelease(layout))
      this.#oldest = checkOutPreviousRelease(join(network.folder, 'previous'), previousCommit)
    await this.#addHosts()
    await this.cluster.prepare()
    writeFileSync(this.revokedFile, '')
    for (const name of serverNamesOf(layout)) await this.#addServer(name)
    this.cluster.members = this.servers
    for (const server of this.servers) server.start()
    for (const service of serviceNames) {
      await this.#startDatabase(service)
      for (const name of this.#hostNamesOf(service)) this.#addInstance(service, this.host(name))
    }
    if (layout.hasBalancer) {
      const targets = this.servers.map(({ host }) => host.fullName)
      await this.host('balancer')
        .start([...currentRelease.program('balancer'), ...targets])
        .line(/^listening$/)
    }
    await this.makeTokens()
    await this.cluster.ready()
  }

  #hostNamesOf(service: ServiceName): string[] {
    return this.layout.instances === 2 ? [service, `${service}2`] : [service]
  }

  async #addHosts(): Promise<void> {
    const { layout, network } = this
    await network.start()
    const members = [...serverNamesOf(layout), ...serviceNames.flatMap((service) => this.#hostNamesOf(service))]
    const names = [...members, 'desk', ...(layout.hasBalancer ? ['balancer'] : [])]
    for (const host of await Promise.all(names.map((name) => network.addHost(name)))) this.#hosts.set(host.name, host)
    // A packet crosses the links of two hosts.
    if (layout.delayMs !== undefined)
      for (const name of members) await network.delay(this.host(name), layout.delayMs / 2)
  }

  async #startDatabase(service: ServiceName): Promise<void> {
    const { layout, network } = this
    // A delay stands for the distance between regions, and a database is in the region of its service.
    const host = layout.delayMs === undefined ? await network.addHost(`${service}db`) : this.host(service)
    const kind = service === 'stock' ? layout.stockDatabase : undefined
    const database = this.#end.use(await startDatabase(host, network.folder, kind))
    this.#databases.set(service, database)
    if (layout.hasDisks) {
      await database.kill()
      await this.#addDisk(database)
      await database.restart()
    }
    if (layout.hasStandby && service === 'stock') {
      host.addAlias(primaryName)
      this.#standby = this.#end.use(await startStandby(await network.addHost('standby'), network.folder, database))
    }
  }

  async #addDisk({ host, data }: Server | Database): Promise<void> {
    mkdirSync(data, { recursive: true })
    const disk = new Disk(host, data)
    await disk.create()
    this.disks.push(disk)
  }

  async #addServer(name: ServerName): Promise<void> {
    const { previousServers = [], previousNats, hasDefaultFoundingWait, smallVolume, stallingDisk } = this.layout
    const stalling = name === stallingDisk ? stallingEnvironment(this.network.folder, this.stallFlag) : {}
    const server = new Server(this.cluster, this.host(name), {
      launcher: previousServers.includes(name) ? launcherOf(this.#oldest, previousNats) : this.launcher,
      args: ['--revoked', this.revokedFile, ...(hasDefaultFoundingWait ? [] : ['--founding-wait', '1'])],
      env: stalling,
    })
    this.servers.push(this.#end.use(server))
    if (name === smallVolume) {
      mkdirSync(server.data)
      await server.host.output(['mount', '-t', 'tmpfs', '-o', 'size=32m', 'volume', server.data])
    }
    if (this.layout.hasDisks) await this.#addDisk(server)
  }

  #addInstance(service: ServiceName, host: Host): void {
    const release = this.layout.hasPreviousServices ? this.#oldest : currentRelease
    const env = (): Environment => ({
      VERDICT_NATS_URL: this.token(service),
      DATABASE_URL: this.databaseUrl(service),
      STOCK_URL: `http://${this.host('stock').fullName}:3000`,
    })
    this.instances.push(new Instance(host, service, release, env))
  }
}

function missing(what: string): never {
  throw new Error(`This site has no ${what}.`)
}
