import { type ChildProcess, spawn } from 'node:child_process'
import { mkdtempDisposableSync } from 'node:fs'
import { join } from 'node:path'
import { connect, isTransactionAborted, type Verdict } from '@verdict/client'
import { expect, vi } from 'vitest'
import { startConfiguredNats } from '../../../infra/servers/configured-nats.ts'
import { type Database, startDatabases } from '../../../infra/servers/fixture.ts'
import { memoryFolder } from '../../../infra/servers/memory-folder.ts'
import type { PostgresServer } from '../../../infra/servers/postgres.ts'
import { cleanEnvironment, ended, Guard, lineOf, type Process, startOptions } from '../../../infra/servers/process.ts'
import { replicaInGroup } from '../../../infra/servers/verdict.ts'
import { verdictUnder } from '../../../packages/cli/test/replica/replica.ts'
import { startConsole } from './console-process.ts'
import { configurationOf, type IsWithdrawn } from './nats-users.ts'
import type { ServiceAddresses, ShopService } from './shop-services.ts'

/** Services with a process of their own, so that they can be killed or paused. */
const separate = ['coupons', 'payments', 'shipping'] as const

/** Services that share a process. */
const together = ['stock', 'invoices', 'archive', 'ratings', 'loyalty', 'counters', 'mailer'] as const

const services = [...separate, ...together]

export type ServiceName = (typeof services)[number]

/**
 * Services that get orders in turn. Their number is odd, so each gets both kinds. Every order also writes in `stock`.
 */
const ordered = ['payments', 'shipping', 'invoices', 'archive', 'ratings', 'loyalty', 'counters'] as const

/**
 * NATS with the generated permissions, three replicas, services with a database each, a client under a light load, and
 * the console.
 */
export interface FaultyShop {
  /** The address of NATS with the login of an operator. */
  readonly operatorUrl: string
  readonly consoleLink: string
  readonly replicas: readonly Process[]
  readonly checkout: Verdict
  /** A second client, which places no orders. */
  readonly reports: Verdict
  /** How many orders have committed, and how many were refused as sold out. */
  readonly orders: { readonly committed: number; readonly soldOut: number }
  /** Places three more orders with a service, because fewer failures are not reported. */
  rush(service: ServiceName): void
  /** Changes the time between two orders, or restores the usual one. */
  orderEvery(pauseMs?: number): void
  /** `invoices` and `archive` each have a server of their own. */
  serverOf(service: ServiceName): PostgresServer
  databaseOf(service: ServiceName): Database
  processOf(service: ServiceName): ChildProcess
  start(service: ServiceName): Promise<void>
  /** Replaces the permissions that are withdrawn from a user. */
  withdraw(user: ServiceName, isWithdrawn: (subject: string, use: 'publish' | 'subscribe') => boolean): Promise<void>
}

/** Starts the shop, which ends with `stack`. */
export async function startFaultyShop(stack: AsyncDisposableStack): Promise<FaultyShop> {
  const folder = stack.use(mkdtempDisposableSync(join(memoryFolder(), 'verdict-faults-'))).path
  const manifest = join(folder, 'manifest.json')
  await verdictUnder({}, 'group', 'init', '--name', 'main', '--replicas', 'n1,n2,n3', '--folder', folder)
  const names = ['--participants', services.join(), '--clients', 'checkout,reports,ops', '--operators', 'ops']
  const users = await verdictUnder({}, 'group', 'permissions', '--json', '--manifest', manifest, ...names)
  const nats = stack.use(await startConfiguredNats(configurationOf(users)))
  const login = (user: string): string => `nats://${user}:secret@127.0.0.1:${nats.port}`

  const replicas = ['n1', 'n2', 'n3'].map((name) =>
    stack.use(replicaInGroup(folder, name, { VERDICT_NATS_URL: login(`main-${name}`) })),
  )
  const schema = 'create table sale (); create table counter as select 0 as sales'
  const sharing = services.filter((name) => name !== 'invoices' && name !== 'archive')
  const [shared, invoices, archive, consoleLink] = await Promise.all([
    startDatabases(stack, sharing, { schema }),
    startDatabases(stack, ['invoices'], { schema }),
    startDatabases(stack, ['archive'], { schema }),
    startConsole(stack, { VERDICT_NATS_URL: login('ops'), VERDICT_OWNER: 'ops' }),
    ...replicas.map((replica) => replica.start()),
  ])
  const databases = { ...shared, ...invoices, ...archive }

  const processes = new Map<ServiceName, ChildProcess>()
  const start = async (...started: readonly ServiceName[]): Promise<void> => {
    const addresses = started.map((name) => ({ name, database: databases[name].url, servers: login(name) }))
    const child = await startServices(stack, addresses)
    for (const name of started) processes.set(name, child)
  }
  await Promise.all([start(...together), ...separate.map((service) => start(service))])

  const checkout = stack.use(await connect({ servers: login('checkout'), owner: 'checkout' }))
  const reports = stack.use(await connect({ servers: login('reports'), owner: 'reports' }))
  await Promise.all(services.map((service) => vi.waitFor(() => order(checkout, service, false))))

  const withdrawn = new Map<string, Parameters<FaultyShop['withdraw']>[1]>()
  const isWithdrawn: IsWithdrawn = (user, subject, use) => withdrawn.get(user)?.(subject, use) ?? false
  let reloaded = Promise.resolve()
  return {
    operatorUrl: login('ops'),
    consoleLink,
    replicas,
    serverOf: (service) => databases[service].server,
    checkout,
    reports,
    ...placeOrders(stack, checkout),
    databaseOf: (service) => databases[service],
    processOf: (service) => processes.get(service) ?? expect.fail(`${service} was not started`),
    start,
    withdraw(user, test) {
      withdrawn.set(user, test)
      reloaded = reloaded.then(() => nats.reconfigure(configurationOf(users, isWithdrawn)))
      return reloaded
    },
  }
}

async function startServices(stack: AsyncDisposableStack, all: readonly ServiceAddresses[]): Promise<ChildProcess> {
  const guard = new Guard('KILL')
  const program = join(import.meta.dirname, 'shop-services.ts')
  const child = spawn(process.execPath, [...startOptions, '--no-warnings', program, JSON.stringify(all)], {
    env: cleanEnvironment(),
    stdio: ['ignore', 'pipe', 'inherit'],
  })
  guard.watch(child)
  stack.defer(async () => {
    child.kill('SIGKILL')
    await ended(child)
    guard.release()
  })
  await lineOf(child.stdout, /^serving$/, 'the services')
  return child
}

/** Places five orders a second, however long they take. `stock` refuses every second one as sold out. */
function placeOrders(
  stack: AsyncDisposableStack,
  checkout: Verdict,
): Pick<FaultyShop, 'orders' | 'rush' | 'orderEvery'> {
  const orders = { committed: 0, soldOut: 0 }
  let placed = 0
  const place = async (): Promise<void> => {
    placed += 1
    try {
      await order(checkout, ordered[placed % ordered.length] ?? 'stock', placed % 2 === 0)
      orders.committed += 1
    } catch (error) {
      if (isTransactionAborted(error) && error.reason.code === 'sold-out') orders.soldOut += 1
    }
  }
  let timer: NodeJS.Timeout | undefined
  const orderEvery = (pauseMs = 200): void => {
    clearInterval(timer)
    timer = setInterval(() => void place(), pauseMs)
  }
  orderEvery()
  stack.defer(() => clearInterval(timer))
  const rush = (service: ServiceName): void => {
    for (let count = 0; count < 3; count += 1) order(checkout, service, false).catch(() => undefined)
  }
  return { orders, rush, orderEvery }
}

async function order(checkout: Verdict, service: ServiceName, isSoldOut: boolean): Promise<void> {
  await checkout.transaction(async (tx) => {
    await tx.on<ShopService>('stock').record(isSoldOut)
    await (service === 'counters' ? tx.on<ShopService>(service).count(null) : tx.on<ShopService>(service).record(false))
  })
}
