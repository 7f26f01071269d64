// The services of examples/counter, and customers who buy from them.
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { Cluster } from '../../../infra/servers/cluster.ts'
import { type Database, Fixture, startDatabases } from '../../../infra/servers/fixture.ts'
import { freePort } from '../../../infra/servers/port.ts'
import { nodeCommand, type Process } from '../../../infra/servers/process.ts'
import { root } from './program.ts'

export interface CounterShop {
  readonly cluster: Cluster
  readonly databases: Readonly<Record<'orders' | 'stock', Database>>
  readonly services: Readonly<Record<'orders' | 'stock', Process>>
  /** Returns the status of the response, or 0 if there is none. */
  order(customer: string, sku: string, quantity: number): Promise<number>
  /** The units of an item that are ordered, and those that are in stock. */
  count(sku: string): Promise<{ readonly sold: number; readonly left: number }>
}

/** Starts the shop, which runs until the stack is disposed. */
export async function startCounterShop(end: AsyncDisposableStack, servers: readonly string[]): Promise<CounterShop> {
  const databases = await startDatabases(end, ['orders', 'stock'])
  const cluster = end.use(await Cluster.create(servers))
  const fixture = new Fixture(end, cluster, databases)
  await cluster.start()
  const ports = { orders: await freePort(), stock: await freePort() }
  const start = async (name: 'orders' | 'stock'): Promise<Process> => {
    const path = join(root, 'examples/counter', name)
    await databases[name].query(readFileSync(`${path}.sql`, 'utf8'))
    const environment = { PORT: `${ports[name]}`, STOCK_URL: `http://localhost:${ports.stock}` }
    const options = { command: nodeCommand(`${path}.ts`), environment, ready: /listens$/ }
    const service = await fixture.createInstance(name, options)
    await service.start()
    return service
  }
  const [orders, stock] = await Promise.all([start('orders'), start('stock')])
  const sum = async (database: Database, column: string, rows: string): Promise<number> =>
    Number((await database.query(`select sum(${column}) from ${rows}`))[0]?.['sum'])

  return {
    cluster,
    databases,
    services: { orders, stock },
    async order(customer, sku, quantity) {
      const request = { method: 'POST', headers: { 'content-type': 'application/json' } }
      const body = JSON.stringify({ customer, sku, quantity })
      const response = await fetch(`http://localhost:${ports.orders}/orders`, { ...request, body }).catch(() => {})
      await response?.body?.cancel()
      return response?.status ?? 0
    },
    count: async (sku) => ({
      sold: await sum(databases.orders, 'quantity', `orders where sku = '${sku}'`),
      left: await sum(databases.stock, 'value', `counters where name = '${sku}'`),
    }),
  }
}
