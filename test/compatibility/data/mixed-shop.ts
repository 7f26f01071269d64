// The README's services and three servers as real processes on loopback, each of this release or the previous one.
import { join } from 'node:path'
import type { Receipt } from '@verdict/client'
import { Cluster } from '../../../infra/servers/cluster.ts'
import type { StartOptions } from '../../../infra/servers/member.ts'
import { type PostgresServer, startPostgres } from '../../../infra/servers/postgres.ts'
import { Process } from '../../../infra/servers/process.ts'
import { query } from '../../../infra/servers/query.ts'
import { checkOutPreviousRelease, currentRelease, type Release } from '../../hosts/release.ts'

export type Version = 'old' | 'new'
export const versions: readonly Version[] = ['old', 'new']

/** Each version of stock has a name and a database of its own, so that an order can choose it. */
type ServiceName = 'orders' | `stock-${Version}`

export class MixedShop {
  readonly cluster: Cluster
  readonly services: Process[] = []
  readonly #postgres: PostgresServer
  readonly #end: AsyncDisposableStack
  readonly #releases: Record<Version, Release>
  readonly #tokens = new Map<ServiceName, string>()
  readonly #ports = new Map<Version, string>()
  #lastId = 0

  /** Makes the databases and the tokens. No server or service runs until it is started. */
  static async create(oldCommit: string, end: AsyncDisposableStack): Promise<MixedShop> {
    const cluster = end.use(await Cluster.create(['a', 'b', 'c']))
    const shop = new MixedShop(cluster, end.use(await startPostgres()), oldCommit, end)
    for (const name of ['orders', 'stock-old', 'stock-new'] as const) {
      await query(shop.#postgres, `create database "${name}"`)
      await query({ url: shop.urlOf(name) }, 'create table book (id int primary key)')
      shop.#tokens.set(name, await cluster.addressFor(name))
    }
    return shop
  }

  private constructor(cluster: Cluster, postgres: PostgresServer, oldCommit: string, end: AsyncDisposableStack) {
    this.cluster = cluster
    this.#postgres = postgres
    this.#end = end
    this.#releases = { old: checkOutPreviousRelease(join(cluster.folder, 'old'), oldCommit), new: currentRelease }
  }

  urlOf(name: ServiceName): string {
    return this.#postgres.url.replace(/[^/]*$/, name)
  }

  /** The options that start a server of this version. */
  serverOf(version: Version): StartOptions {
    const { verdict, env } = this.#releases[version]
    return { program: verdict.slice(1), environment: env }
  }

  async startStock(version: Version): Promise<void> {
    const name = `stock-${version}` as const
    await this.#start(name, version, 'loopback-stock', [name]).line(/^listening/)
  }

  async startOrders(version: Version): Promise<void> {
    const line = await this.#start('orders', version, 'loopback-orders', ['stock-old', 'stock-new']).line(/^listening/)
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

  #start(name: ServiceName, version: Version, file: string, args: readonly string[]): Process {
    const release = this.#releases[version]
    const env = { ...release.env, DATABASE_URL: this.urlOf(name), VERDICT_NATS_URL: this.#tokens.get(name) ?? '' }
    const program = new Process({ command: [...release.program(file), ...args], environment: env }).spawn()
    this.services.push(program)
    this.#end.defer(() => program.kill())
    return program
  }
}
