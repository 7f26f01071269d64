// The README's two services under constant load, with instances that can be replaced by those of another release.
import { expect } from 'vitest'
import { type Database, startDatabases } from '../../../infra/servers/fixture.ts'
import { Process } from '../../../infra/servers/process.ts'
import type { Release } from '../../hosts/release.ts'

const names = ['stock', 'orders'] as const
type ServiceName = (typeof names)[number]

// Without a key, an order that runs twice leaves two rows.
const schema = `create table book (id int);
  create table notice (id int, writer text, runner text); create table closed ();
  create table prize (draw int, id int); create index on prize (draw)`

const customers = 4
/** Ends the load even if the test hangs. */
const maxOrders = 200_000

interface ShopOptions {
  /** The prefix of the programs' files. */
  readonly programs: 'loopback' | 'parts' | 'keyed'
  /** The value of `VERDICT_NATS_URL` for each service. */
  readonly addresses: Readonly<Record<ServiceName, string>>
}

export class BusyShop {
  readonly #databases: Record<ServiceName, Database>
  readonly #options: ShopOptions
  readonly #end: AsyncDisposableStack
  readonly #instances = new Map<ServiceName, Process>()
  readonly #pending = new Set<Promise<void>>()
  readonly #failures: string[] = []
  /** The body of each order's first response. */
  readonly responses: Map<number, unknown> = new Map()
  #load: Promise<unknown> | undefined
  #isOpen = false
  #port = ''
  #lastId = 0

  static async start(release: Release, options: ShopOptions, end: AsyncDisposableStack): Promise<BusyShop> {
    const shop = new BusyShop(await startDatabases(end, names, { schema }), options, end)
    for (const name of names) await shop.#startInstance(name, release)
    end.defer(() => shop.#stopLoad())
    return shop
  }

  private constructor(databases: Record<ServiceName, Database>, options: ShopOptions, end: AsyncDisposableStack) {
    this.#databases = databases
    this.#options = options
    this.#end = end
  }

  async startLoad(): Promise<void> {
    this.#isOpen = true
    this.#load = Promise.all(Array.from({ length: customers }, () => this.#keepOrdering()))
    await this.expectOrders()
  }

  /** Waits for the orders in progress and for some new ones, and checks that none has failed so far. */
  async expectOrders(): Promise<void> {
    await Promise.all(this.#pending)
    const wanted = this.#lastId + 3 * customers
    await expect.poll(() => this.#lastId >= wanted || this.#failures.length > 0).toBe(true)
    expect(this.#failures).toEqual([])
  }

  /** For each service, starts an instance of the release, and then stops the earlier instance. */
  async replaceServices(release: Release, order: readonly ServiceName[] = names): Promise<void> {
    for (const name of order) {
      const earlier = this.#instances.get(name)
      await this.#startInstance(name, release)
      await this.expectOrders()
      await earlier?.stop()
      await this.expectOrders()
    }
  }

  /** Stops the load, and checks that each database has each order exactly once. */
  async audit(): Promise<void> {
    await this.#stopLoad()
    expect(this.#failures).toEqual([])
    await expect.poll(() => this.#databases.orders.prepared()).toEqual([])
    const orders = Array.from({ length: this.#lastId }, (_, index) => ({ id: index + 1 }))
    for (const name of names) expect(await this.query(name, 'select id from book order by id')).toEqual(orders)
  }

  query<Row extends object>(name: ServiceName, text: string): Promise<readonly Row[]> {
    return this.#databases[name].query<Row>(text)
  }

  /** Sends an order, which may be a repeat, and returns the body of the response. */
  async send(id: number): Promise<unknown> {
    const response = await fetch(`http://127.0.0.1:${this.#port}/orders/stock/${id}`, { method: 'POST' })
    const text = await response.text()
    if (!response.ok) throw new Error(`Order ${id} failed: ${text}`)
    return response.headers.get('content-type')?.includes('json') ? JSON.parse(text) : text
  }

  async #stopLoad(): Promise<void> {
    this.#isOpen = false
    await this.#load
  }

  async #keepOrdering(): Promise<void> {
    while (this.#isOpen && this.#failures.length === 0 && this.#lastId < maxOrders) {
      const order = this.#order(++this.#lastId).catch((error) => void this.#failures.push(String(error)))
      this.#pending.add(order)
      await order
      this.#pending.delete(order)
    }
  }

  async #order(id: number): Promise<void> {
    this.responses.set(id, await this.send(id))
  }

  async #startInstance(name: ServiceName, release: Release): Promise<void> {
    const { programs, addresses } = this.#options
    const env = { ...release.env, DATABASE_URL: this.#databases[name].url, VERDICT_NATS_URL: addresses[name] }
    const command = [...release.program(`${programs}-${name}`), 'stock']
    const program = this.#end.use(new Process({ command, environment: env }))
    const line = await program.spawn().line(/^listening/)
    this.#instances.set(name, program)
    if (name === 'orders') this.#port = line.replace('listening on ', '')
  }
}
