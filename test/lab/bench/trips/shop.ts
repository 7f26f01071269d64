import { EventEmitter, once } from 'node:events'
import { join } from 'node:path'
import type { Cluster, Leader } from '../../../../infra/servers/cluster.ts'
import { freePort } from '../../../../infra/servers/port.ts'
import { nodeCommand, Process } from '../../../../infra/servers/process.ts'
import type { Delays } from '../delays/delays.ts'
import type { Database } from './databases.ts'
import type { OrderKind } from './service.ts'

/**
 * What an order can wait for. `network` is a NATS message of any process but the leader, or without Verdict an HTTP
 * request. `leader` is a message of the leader.
 */
export type Wait = 'database' | 'network' | 'leader' | 'flush'

/** The milliseconds until the customer has the response, and for which stock's row is locked. */
export type Times = Readonly<Record<'response' | 'locked', number>>

/** What the shops of a run share. Only one shop runs at a time. */
export interface Servers {
  readonly delays: Delays
  readonly cluster: Cluster
  readonly leader: Leader
  readonly databases: Readonly<Record<'orders' | 'stock', Database>>
}

export interface ShopOptions {
  readonly system: 'verdict' | 'saga' | 'plain'
  /** The name of the database driver's package. */
  readonly driver: string
  /** The checkout whose Verdict and driver the services load. */
  readonly checkout: string
}

/** The services orders and stock. This process is their customer, and is never delayed. */
export interface Shop {
  /** @throws Error if the order fails */
  order(sku: number, kind: OrderKind): Promise<void>
  /** Places an order, and measures it. No other order for the item may be in flight. */
  timeOrder(sku: number, kind: OrderKind): Promise<Times>
  /** Sets the delays of the services and of all servers, in milliseconds. */
  setDelays(delayMs: Readonly<Record<Wait, number>>): void
}

/** Starts both services, which the stack stops again. */
export async function startShop(
  stack: AsyncDisposableStack,
  { delays, cluster, leader, databases }: Servers,
  { system, driver, checkout }: ShopOptions,
): Promise<Shop> {
  const urls = { ORDERS_URL: `http://127.0.0.1:${await freePort()}`, STOCK_URL: `http://127.0.0.1:${await freePort()}` }
  const output = new EventEmitter()
  const startService = async (role: 'orders' | 'stock') => {
    const database = databases[role]
    const environment = {
      ...delays.environment,
      ...urls,
      NODE_ENV: 'production',
      ROLE: role,
      SYSTEM: system,
      DRIVER: driver,
      CHECKOUT: checkout,
      DATABASE_URL: database.url,
      ...(system === 'verdict' && { VERDICT_NATS_URL: await cluster.addressFor(role) }),
    }
    const command = nodeCommand(join(import.meta.dirname, 'service.ts'))
    const service = new Process({ name: role, command, environment, onLine: (line) => output.emit(line) })
    stack.defer(async () => void (await service.terminate()))
    await service.start()
    return { service, database }
  }
  const services = await Promise.all([startService('orders'), startService('stock')])

  async function order(sku: number, kind: OrderKind): Promise<void> {
    const response = await fetch(`${urls.ORDERS_URL}/orders/${sku}/${kind}`, { method: 'POST' })
    await response.arrayBuffer()
    if (response.status === 201) return
    const logs = services.map(({ service }) => `--- ${service.name}\n${service.lastLines}`)
    throw new Error(`An order failed with status ${response.status}.\n${logs.join('\n')}`)
  }

  return {
    order,
    async timeOrder(sku, kind) {
      const beganMs = performance.now()
      const [locked, response] = await Promise.all([
        once(output, `updated ${sku}`).then(() => databases.stock.timeLock(sku)),
        order(sku, kind).then(() => performance.now() - beganMs),
      ])
      return { response, locked }
    },
    setDelays(delayMs) {
      const usual = { flushMs: delayMs.flush, roundTripMs: delayMs.network }
      for (const member of cluster.members)
        delays.set(
          member.process.runningPid,
          member === leader.member ? { ...usual, roundTripMs: delayMs.leader } : usual,
        )
      for (const { service, database } of services) {
        const destination = { port: Number(new URL(database.url).port), roundTripMs: delayMs.database }
        delays.set(service.runningPid, { ...usual, destination })
        delays.set(database.pid, usual)
      }
    },
  }
}
