// Three services with two instances and one PostgreSQL server each, and three coordinators.
import { join } from 'node:path'
import { Cluster } from '../../../infra/servers/cluster.ts'
import { DatabaseProxy } from '../../../infra/servers/database-proxy.ts'
import { type PostgresServer, startPostgres } from '../../../infra/servers/postgres.ts'
import { nodeCommand, Process } from '../../../infra/servers/process.ts'
import { query } from '../../../infra/servers/query.ts'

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

/** One process of a service, with its own link to the database. */
export class Instance {
  readonly process: Process
  readonly proxy: DatabaseProxy
  /** Whether a load balancer would send it requests. */
  isInService = false
  readonly #waiting = new Map<number, PromiseWithResolvers<string>>()

  constructor(name: ServiceName, proxy: DatabaseProxy, environment: Record<string, string>) {
    const command = [...nodeCommand(join(import.meta.dirname, 'service.ts')), name]
    this.proxy = proxy
    this.process = new Process({ command, environment, ready: /^ready$/, onLine: (line) => this.#read(line) })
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

  #read(line: string): void {
    const [, id, outcome] = /^order (\d+) (.*)/.exec(line) ?? []
    if (outcome !== undefined) this.#waiting.get(Number(id))?.resolve(outcome)
  }
}

interface Service {
  readonly database: PostgresServer
  readonly instances: readonly Instance[]
}

export class Shop {
  readonly cluster: Cluster
  readonly services: Readonly<Record<ServiceName, Service>>
  readonly #ended: EndedOrder[] = []
  #lastId = 0

  private constructor(cluster: Cluster, services: Shop['services']) {
    this.cluster = cluster
    this.services = services
  }

  /** Everything runs until `end` is disposed. */
  static async start(end: AsyncDisposableStack): Promise<Shop> {
    const cluster = end.use(await Cluster.create())
    await cluster.start()
    const start = (name: ServiceName): Promise<Service> => startInstances(name, cluster, end)
    const [orders, stock, ledger] = await Promise.all([start('orders'), start('stock'), start('ledger')])
    return new Shop(cluster, { orders, stock, ledger })
  }

  get instances(): readonly Instance[] {
    return serviceNames.flatMap((name) => this.services[name].instances)
  }

  /** Sends an order to the given instance, or to any that is in service. */
  async place(kind: OrderKind, wanted?: Instance): Promise<EndedOrder> {
    this.#lastId += 1
    const order = { ...kind, id: this.#lastId }
    const instances = this.services[kind.at].instances.filter(({ isInService }) => isInService)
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
      const [row] = await query(this.services[name].database, text)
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
}

async function startInstances(name: ServiceName, cluster: Cluster, end: AsyncDisposableStack): Promise<Service> {
  const database = end.use(await startPostgres())
  await query(database, schema)
  const VERDICT_NATS_URL = await cluster.addressFor(name)
  const start = async (): Promise<Instance> => {
    const proxy = end.use(new DatabaseProxy())
    const instance = new Instance(name, proxy, { VERDICT_NATS_URL, DATABASE_URL: await proxy.listen(database.url) })
    end.use(instance.process)
    await instance.start()
    return instance
  }
  return { database, instances: [await start(), await start()] }
}
