// Two services with a database each. `orders` has the option `duringOutage`, and keeps books that can be audited.
import { type Contract, type RunningService, type ServiceOptions, startService, type Transaction } from 'verdict'
import { expect } from 'vitest'
import { Cluster } from '../../../infra/servers/cluster.ts'
import { DatabaseProxy } from '../../../infra/servers/database-proxy.ts'
import { mariaDbPrograms, mysqlPrograms } from '../../../infra/servers/mysql.ts'
import { startMysqlDatabase } from '../../../infra/servers/mysql-database.ts'
import { startPostgres } from '../../../infra/servers/postgres.ts'
import { patienceMs, until } from '../../../infra/servers/until.ts'
import { type Database, openDatabase } from '../races/database.ts'

export type Kind = 'PostgreSQL' | 'MySQL' | 'MariaDB'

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
]

/** A service's database, through the service's pool and through one that Verdict does not know. */
interface Store {
  readonly url: string
  readonly own: Database
  readonly outside: Database
  readonly proxy: DatabaseProxy
}

export class Shop {
  readonly cluster: Cluster
  readonly orders: Store
  readonly stock: Store
  readonly #kind: Kind
  readonly #end: AsyncDisposableStack
  #lastId = 0

  private constructor(end: AsyncDisposableStack, kind: Kind, cluster: Cluster, orders: Store, stock: Store) {
    this.#end = end
    this.#kind = kind
    this.cluster = cluster
    this.orders = orders
    this.stock = stock
  }

  /** Starts the servers, the databases and `stock`. They run until `end` is disposed. */
  static async start(end: AsyncDisposableStack, kind: Kind, servers: readonly string[] = ['a']): Promise<Shop> {
    const cluster = end.use(await Cluster.create(servers))
    const [orders, stock] = await Promise.all([startStore(end, kind), startStore(end, kind), cluster.start()])
    const shop = new Shop(end, kind, cluster, orders, stock)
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
    const text = this.#kind === 'PostgreSQL' ? 'select gid as data from pg_prepared_xacts' : 'xa recover'
    return (await this[service].outside.query(text))
      .map(({ data }) => String(data))
      .filter((name) => !name.includes('anchor'))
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

/** Whether this machine has the database server. */
export function isInstalled(kind: Kind): boolean {
  return kind === 'PostgreSQL' || (kind === 'MySQL' ? mysqlPrograms() : mariaDbPrograms()) !== undefined
}

async function startStore(end: AsyncDisposableStack, kind: Kind): Promise<Store> {
  const url = await startDatabase(end, kind)
  const outside = end.use(openDatabase(url))
  for (const text of schema) await outside.query(text)
  const proxy = end.use(new DatabaseProxy())
  return { url, outside, proxy, own: end.use(openDatabase(await proxy.listen(url))) }
}

async function startDatabase(end: AsyncDisposableStack, kind: Kind): Promise<string> {
  // A serializable scan of a small table would also read the row that is in doubt. The cost that forbids
  // such scans would make the server compile other queries, which takes seconds.
  const withIndexes = { enable_seqscan: 'off', jit: 'off' }
  if (kind === 'PostgreSQL') return end.use(await startPostgres({ settings: withIndexes })).url
  const programs = kind === 'MySQL' ? mysqlPrograms() : mariaDbPrograms()
  if (programs === undefined) throw new Error(`${kind} is not installed: see infra/servers/README.md.`)
  const settings = [...programs.settings, '--transaction-isolation=READ-COMMITTED']
  return end.adopt(await startMysqlDatabase({ ...programs, settings }, 'shop'), (server) => server.stop()).url
}
