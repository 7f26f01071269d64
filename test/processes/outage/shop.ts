// Two services with a database each. `orders` has the option `duringOutage`, and keeps books that can be audited.
import { type Contract, type RunningService, type ServiceOptions, startService, type Transaction } from 'verdict'
import { expect } from 'vitest'
import { Cluster } from '../../../infra/servers/cluster.ts'
import type { DatabaseProxy } from '../../../infra/servers/database-proxy.ts'
import { behindProxy, type DatabaseKind, startDatabase } from '../../../infra/servers/fixture.ts'
import { patienceMs, until } from '../../../infra/servers/until.ts'
import { type Database, openDatabase } from '../races/database.ts'

type Recorder = Contract<{ record(id: number): void }>
export type Services = { orders: Recorder; stock: Recorder }

/** The options in which tests differ. */
export type Choices = Pick<ServiceOptions, 'servers' | 'duringOutage' | 'connectAtStart'>

const accounts = 7

const schema = [
  'create table account (id int primary key, total int)',
  `insert into account values ${Array.from({ length: accounts }, (_, id) => `(${id}, 0)`).join()}`,
  // These have no unique key, so that they show whatever takes effect twice.
  'create table entry (id int, account int)',
  'create table record (id int)',
].join(';')

/** A service's database, through the service's pool and through one that Verdict does not know. */
interface Store {
  readonly url: string
  readonly own: Database
  readonly outside: Database
  readonly proxy: DatabaseProxy
  prepared(): Promise<string[]>
}

export class Shop {
  readonly cluster: Cluster
  readonly orders: Store
  readonly stock: Store
  readonly #end: AsyncDisposableStack
  #lastId = 0

  private constructor(end: AsyncDisposableStack, cluster: Cluster, orders: Store, stock: Store) {
    this.#end = end
    this.cluster = cluster
    this.orders = orders
    this.stock = stock
  }

  /** Starts the servers, the databases and `stock`. They run until `end` is disposed. */
  static async start(end: AsyncDisposableStack, kind: DatabaseKind, servers: readonly string[] = ['a']): Promise<Shop> {
    const cluster = end.use(await Cluster.create(servers))
    const [orders, stock] = await Promise.all([startStore(end, kind), startStore(end, kind), cluster.start()])
    const shop = new Shop(end, cluster, orders, stock)
    await shop.#serve('stock', {})
    return shop
  }

  /** Starts `orders`, and waits until it commits together with `stock`. */
  async startOrders(options: Choices = {}): Promise<RunningService<Services>> {
    const verdict = await this.#serve('orders', { duringOutage: 'local', ...options })
    await until(() => verdict.isReady, patienceMs)
    return verdict
  }

  nextId(): number {
    this.#lastId += 1
    return this.#lastId
  }

  /** The local part of an order. */
  async book(id: number, account = 0): Promise<void> {
    await this.orders.own.query(`update account set total = total + 1 where id = ${account}`)
    await this.orders.own.query(`insert into entry values (${id}, ${account})`)
  }

  /** Like `book`, but loses updates unless its transaction is serializable. */
  async bookFromRead(id: number, account: number): Promise<void> {
    const [row] = await this.orders.own.query(`select total from account where id = ${account}`)
    await this.orders.own.query(`update account set total = ${Number(row?.['total']) + 1} where id = ${account}`)
    await this.orders.own.query(`insert into entry values (${id}, ${account})`)
  }

  /** An order that needs both services. */
  async order(tx: Transaction<Services>, id: number, account?: number): Promise<void> {
    await this.book(id, account)
    await tx.on('stock').record(id)
  }

  async ids(service: keyof Services, table: 'entry' | 'record'): Promise<number[]> {
    const rows = await this[service].outside.query(`select id from ${table} order by id`)
    return rows.map(({ id }) => Number(id))
  }

  /** The names of the prepared branches, without the anchors of serializable transactions. */
  async prepared(service: keyof Services): Promise<string[]> {
    return (await this[service].prepared()).filter((name) => !name.includes('anchor'))
  }

  /** Expects that the total of each account is the number of its entries. */
  async expectBalance(): Promise<void> {
    const counted = '(select count(*) from entry where entry.account = account.id)'
    expect(await this.orders.outside.query(`select id from account where total <> ${counted}`)).toEqual([])
  }

  async #serve(name: keyof Services, options: Choices): Promise<RunningService<Services>> {
    const { own } = this[name]
    const record = async (id: number): Promise<void> => void (await own.query(`insert into record values (${id})`))
    const servers = options.servers ?? (await this.cluster.addressFor(name))
    const usual = { name, servers, database: own.pool, operations: { record }, signals: [], onEvent() {} }
    const all = { ...usual, callers: ['orders'], ...options }
    return this.#end.use(await startService<Services>(all as ServiceOptions))
  }
}

async function startStore(end: AsyncDisposableStack, kind: DatabaseKind): Promise<Store> {
  // A serializable scan of a small table would also read the row that is in doubt. The cost that forbids
  // such scans would make the server compile other queries, which takes seconds.
  const settings = { enable_seqscan: 'off', jit: 'off' }
  const database = await startDatabase(end, { kind, schema, settings, isReadCommitted: true })
  const outside = end.use(openDatabase(database.url))
  const { url, proxy } = await behindProxy(end, database)
  return { ...database, outside, proxy, own: end.use(openDatabase(url)) }
}
