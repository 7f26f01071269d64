import { fork } from 'node:child_process'
import { once } from 'node:events'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { Cluster } from '../../../../infra/servers/cluster.ts'
import { freePort } from '../../../../infra/servers/port.ts'
import { cleanEnvironment, type Environment, ended, Guard } from '../../../../infra/servers/process.ts'
import { Customers, startClock } from './customers.ts'
import { createDatabase, type DatabaseServer, hasPrepared, rowsOf, startDatabaseServer } from './databases.ts'

export type Variant = 'default' | 'option' | 'limit' | 'plain'

export interface Settings {
  readonly variant?: Variant
  readonly isSale?: boolean
  readonly callsFirst?: boolean
  /** A slow step before the query of a called service. */
  readonly sleepMs?: number
}

/** Orders that one process starts at the same moment. */
export interface Job {
  readonly count: number
  readonly tries?: number
  readonly options?: { readonly budgetMs: number }
}

export interface JobResult {
  readonly codes: readonly string[]
  /** The longest time in which no timer ran. */
  readonly blockedMs: number
}

/** The reply to a job is its result. The other replies are the number of running requests. */
export type Command =
  | { readonly kind: 'set'; readonly settings: Settings }
  | { readonly kind: 'job'; readonly job: Job }
  | { readonly kind: 'count' }

export interface Service {
  readonly pid: number | undefined
  readonly port: number
  readonly databaseUrl: string
  /** Takes one command at a time. */
  ask<Reply = number>(command: Command): Promise<Reply>
}

export interface ShopOptions {
  readonly isPlain: boolean
  readonly isMysql: boolean
  /** Puts all databases on one server with 100 connections. */
  readonly sharesServer: boolean
  readonly keepsConnections: boolean
  readonly instances: number
}

export interface Shop {
  readonly orders: readonly [Service, ...Service[]]
  readonly stock: Service
  readonly points: Service
  readonly stockServer: DatabaseServer
  readonly customers: Customers
  readonly bystanders: Customers
}

/** Starts a shop with its own servers. The stack stops them. */
export async function startShop(stack: AsyncDisposableStack, options: ShopOptions): Promise<Shop> {
  const { isPlain, isMysql, sharesServer, keepsConnections, instances } = options
  const cluster = isPlain ? undefined : stack.use(await Cluster.create(sharesServer ? ['n1'] : undefined))
  const startServer = async (): Promise<DatabaseServer> =>
    stack.use(await startDatabaseServer(isMysql, sharesServer ? 100 : 200 + 100 * instances))
  const [server] = await Promise.all([startServer(), cluster?.start()])
  const stockServer = sharesServer ? server : await startServer()
  const prepare = async (role: string): Promise<Environment> => ({
    ROLE: role,
    DATABASE_URL: await createDatabase(role === 'stock' ? stockServer : server, role),
    ...(cluster ? { VERDICT_NATS_URL: await cluster.addressFor(role) } : { SYSTEM: 'plain' }),
  })
  const start = (environment: Environment): Promise<Service> => startProcess(stack, environment)
  const [stock, points, common] = await Promise.all([
    prepare('stock').then(start),
    prepare('points').then(start),
    prepare('orders'),
  ])
  const startOrders = (): Promise<Service> =>
    start({ ...common, STOCK_URL: `http://127.0.0.1:${stock.port}`, POINTS_URL: `http://127.0.0.1:${points.port}` })
  const orders = await Promise.all([startOrders(), ...Array.from({ length: instances - 1 }, startOrders)])
  const ports = orders.map(({ port }) => port)
  const newCustomers = (): Customers => stack.use(new Customers(ports, keepsConnections))
  return { orders, stock, points, stockServer, customers: newCustomers(), bystanders: newCustomers() }
}

async function startProcess(stack: AsyncDisposableStack, environment: Environment): Promise<Service> {
  const port = await freePort()
  const child = fork(join(import.meta.dirname, 'service.ts'), {
    execArgv: ['--conditions=@verdict/source'],
    stdio: ['ignore', 'ignore', 'pipe', 'ipc'],
    env: cleanEnvironment({ ...environment, NODE_ENV: 'production', PORT: String(port) }),
  })
  const guard = new Guard('KILL')
  guard.watch(child)
  stack.defer(async () => {
    child.kill('SIGKILL')
    await ended(child)
    guard.release()
  })
  let log = ''
  child.stderr?.on('data', (data: Buffer) => {
    log = (log + data.toString()).slice(-2_000)
  })
  const exit = ended(child).then(() => Promise.reject(new Error(`${environment['ROLE']} has ended:\n${log}`)))
  const reply = async <Reply>(): Promise<Reply> => (await Promise.race([exit, once(child, 'message')]))[0]
  await reply()
  const ask = <Reply>(command: Command): Promise<Reply> => {
    child.send(command)
    return reply<Reply>()
  }
  return { pid: child.pid, port, databaseUrl: environment['DATABASE_URL'] ?? '', ask }
}

/** Waits until all orders have ended, including those of customers who have left. */
export async function drain({ orders, stock }: Shop): Promise<void> {
  const clock = startClock()
  for (const service of [...orders, stock])
    while ((await service.ask({ kind: 'count' })) > 0 || (await hasPrepared(service.databaseUrl))) {
      if (clock() > 120) throw new Error('The shop still has open transactions 120 s after the load ended.')
      await sleep(200)
    }
}

/** @throws unless each called service has as many reservations as there are orders for it */
export async function audit(shop: Shop): Promise<void> {
  await drain(shop)
  const count = async ({ databaseUrl }: Service, text: string): Promise<number> =>
    Number((await rowsOf(databaseUrl, text))[0]?.['n'])
  for (const name of ['stock', 'points'] as const) {
    const orders = await count(shop.orders[0], `select count(*) as n from orders where service = '${name}'`)
    const reserved = await count(shop[name], 'select -sum(free) as n from items')
    if (orders !== reserved) throw new Error(`${name} has ${reserved} reservations for ${orders} orders.`)
    console.log(`audit: ${name} has a reservation for each of ${orders} orders`)
  }
}
