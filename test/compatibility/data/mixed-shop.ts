// The README's services and three servers as real processes on loopback, each of this release or the previous one.
import { join } from 'node:path'
import type { Receipt } from '@verdict/client'
import { Cluster } from '../../../infra/servers/cluster.ts'
import { type Database, Fixture, startDatabases } from '../../../infra/servers/fixture.ts'
import type { StartOptions } from '../../../infra/servers/member.ts'
import type { Process } from '../../../infra/servers/process.ts'
import { checkOutPreviousRelease, currentRelease, type Release } from '../../hosts/release.ts'

export type Version = 'old' | 'new'
export const versions: readonly Version[] = ['old', 'new']

/** Each version of stock has a name and a database of its own, so that an order can choose it. */
type ServiceName = 'orders' | `stock-${Version}`

export class MixedShop extends Fixture {
  readonly services: Process[] = []
  readonly #releases: Record<Version, Release>
  readonly #ports = new Map<Version, string>()
  #lastId = 0

  /** Makes the databases. No server or service runs until it is started. */
  static async create(oldCommit: string, end: AsyncDisposableStack): Promise<MixedShop> {
    const cluster = end.use(await Cluster.create(['a', 'b', 'c']))
    const schema = 'create table book (id int primary key)'
    const databases = await startDatabases(end, ['orders', 'stock-old', 'stock-new'], { schema })
    return new MixedShop(end, cluster, databases, oldCommit)
  }

  private constructor(
    end: AsyncDisposableStack,
    cluster: Cluster,
    databases: Record<ServiceName, Database>,
    oldCommit: string,
  ) {
    super(end, cluster, databases)
    this.#releases = { old: checkOutPreviousRelease(join(cluster.folder, 'old'), oldCommit), new: currentRelease }
  }

  /** The options that start a server of this version. */
  serverOf(version: Version): StartOptions {
    const { verdict, env } = this.#releases[version]
    return { program: verdict.slice(1), environment: env }
  }

  async startStock(version: Version): Promise<void> {
    const name = `stock-${version}` as const
    await this.#start(name, version, 'loopback-stock', [name])
  }

  async startOrders(version: Version): Promise<void> {
    const line = await this.#start('orders', version, 'loopback-orders', ['stock-old', 'stock-new'])
    this.#ports.set(version, line.replace('listening on ', ''))
  }

  /** Places an order, and returns its number and its receipt. @throws Error if it does not commit */
  async order(orders: Version, stock: Version): Promise<{ readonly id: number; readonly receipt: Receipt }> {
    this.#lastId += 1
    const id = this.#lastId
    const url = `http://127.0.0.1:${this.#ports.get(orders)}/orders/stock-${stock}/${id}`
    const response = await fetch(url, { method: 'POST' })
    if (!response.ok) throw new Error(`Order ${id} failed: ${await response.text()}`)
    return { id, receipt: (await response.json()) as Receipt }
  }

  /** Returns the line by which the service reports that it listens. */
  async #start(name: ServiceName, version: Version, file: string, args: readonly string[]): Promise<string> {
    const release = this.#releases[version]
    const command = [...release.program(file), ...args]
    const service = await this.createInstance(name, { command, environment: release.env })
    this.services.push(service)
    return await service.spawn().line(/^listening/)
  }
}
