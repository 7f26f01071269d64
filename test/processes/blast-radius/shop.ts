// Three services with two instances and one PostgreSQL server each, and three coordinators.
import { join } from 'node:path'
import { Cluster } from '../../../infra/servers/cluster.ts'
import type { DatabaseProxy } from '../../../infra/servers/database-proxy.ts'
import { behindProxy, Fixture, startDatabase } from '../../../infra/servers/fixture.ts'
import { nodeCommand, type Process } from '../../../infra/servers/process.ts'

export const serviceNames = ['orders', 'stock', 'ledger'] as const
export type ServiceName = (typeof serviceNames)[number]

/** What a transaction does. No two orders use the same row. */
export interface OrderKind {
  readonly at: ServiceName
  /** The statement in its own database. The default is `insert`. */
  readonly own?: 'insert' | 'function' | 'with' | 'lock'
  /** The service that it calls. */
  readonly to?: ServiceName
  /** How long that call takes. */
  readonly slowMs?: number
  /** Whether it defers a call to its own service. */
  readonly defers?: boolean
}

export interface Order extends OrderKind {
  readonly id: number
}

/** The outcome begins with `committed`, `aborted` or `unknown`. */
export interface EndedOrder extends Order {
  readonly outcome: string
}

const schema = `create table entry (id int); create table later (id int);
  create table customer (id int primary key); insert into customer select generate_series(1, 20000);
  create function enter(int) returns void language sql as 'insert into entry values ($1)'`

/** The outcomes that an instance has not reported yet, by the id of their order. */
type Waiting = Map<number, PromiseWithResolvers<string>>

/** One process of a service, with its own link to the database. */
export class Instance {
  readonly process: Process
  readonly proxy: DatabaseProxy
  /** Whether a load balancer would send it requests. */
  isInService = false
  readonly #waiting: Waiting

  constructor(process: Process, proxy: DatabaseProxy, waiting: Waiting) {
    this.process = process
    this.proxy = proxy
    this.#waiting = waiting
  }

  async start(): Promise<void> {
    await this.process.start()
    this.isInService = true
  }

  async kill(): Promise<void> {
    this.isInService = false
    await this.process.kill()
    for (const { resolve } of this.#waiting.values()) resolve('unknown')
  }

  /** Lets its requests end, and then stops it with SIGTERM. */
  async drain(): Promise<void> {
    this.isInService = false
    await Promise.all(this.#waiting.values().map(({ promise }) => promise))
    this.process.endInput()
    await this.process.stop()
  }

  place(order: Order): Promise<string> {
    const outcome = Promise.withResolvers<string>()
    this.#waiting.set(order.id, outcome)
    this.process.writeLine(JSON.stringify(order))
    return outcome.promise.finally(() => this.#waiting.delete(order.id))
  }
}

export class Shop extends Fixture {
  readonly instancesOf: Readonly<Record<ServiceName, Instance[]>> = { orders: [], stock: [], ledger: [] }
  readonly #ended: EndedOrder[] = []
  #lastId = 0

  /** Everything runs until `end` is disposed. */
  static async start(end: AsyncDisposableStack): Promise<Shop> {
    const cluster = end.use(await Cluster.create())
    await cluster.start()
    const databases = serviceNames.map(async (name) => [name, await startDatabase(end, { schema })] as const)
    const shop = new Shop(end, cluster, Object.fromEntries(await Promise.all(databases)))
    await Promise.all(serviceNames.map((name) => shop.#startInstance(name).then(() => shop.#startInstance(name))))
    return shop
  }

  get instances(): readonly Instance[] {
    return Object.values(this.instancesOf).flat()
  }

  /** Sends an order to the given instance, or to any that is in service. */
  async place(kind: OrderKind, wanted?: Instance): Promise<EndedOrder> {
    this.#lastId += 1
    const order = { ...kind, id: this.#lastId }
    const instances = this.instancesOf[kind.at].filter(({ isInService }) => isInService)
    const instance = wanted ?? instances[Math.floor(Math.random() * instances.length)]
    const ended = { ...order, outcome: (await instance?.place(order)) ?? 'aborted without an instance' }
    this.#ended.push(ended)
    return ended
  }

  /** Lists the prepared branches, and the orders whose rows differ from each other or from their outcome. */
  async audit(): Promise<readonly unknown[]> {
    const read = async (name: ServiceName) => {
      const text = `select array(select id from entry) as entry, array(select id from later) as later,
        array(select gid from pg_prepared_xacts) as prepared`
      const [row] = await this.database(name).query(text)
      return row as { entry: number[]; later: number[]; prepared: string[] }
    }
    const rows = { orders: await read('orders'), stock: await read('stock'), ledger: await read('ledger') }
    const isWrong = ({ id, at, own, to, defers, outcome }: EndedOrder): boolean => {
      const tables = [own !== 'lock' && rows[at].entry, to && rows[to].entry, defers && rows[at].later]
      const counts = tables.flatMap((ids) => (ids ? ids.filter((one) => one === id).length : []))
      const expected = outcome.startsWith('unknown') ? Math.min(1, ...counts) : Number(outcome === 'committed')
      return counts.some((count) => count !== expected)
    }
    return [...serviceNames.flatMap((name) => rows[name].prepared), ...this.#ended.filter(isWrong)]
  }

  async #startInstance(name: ServiceName): Promise<void> {
    const { url, proxy } = await behindProxy(this.end, this.database(name))
    const waiting: Waiting = new Map()
    const onLine = (line: string): void => {
      const [, id, outcome] = /^order (\d+) (.*)/.exec(line) ?? []
      if (outcome !== undefined) waiting.get(Number(id))?.resolve(outcome)
    }
    const command = [...nodeCommand(join(import.meta.dirname, 'service.ts')), name]
    const options = { command, environment: { DATABASE_URL: url }, ready: /^ready$/, onLine }
    const instance = new Instance(await this.createInstance(name, options), proxy, waiting)
    this.instancesOf[name].push(instance)
    await instance.start()
  }
}
