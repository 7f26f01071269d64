import { execFile } from 'node:child_process'
import { setTimeout as sleep } from 'node:timers/promises'
import { promisify } from 'node:util'
import { expect, test } from 'vitest'
import { canRunServers } from '../../../infra/servers/cluster.ts'
import { until } from '../../../infra/servers/until.ts'
import { startCounterShop } from './counter-shop.ts'
import { root } from './program.ts'

const retryPauseMs = 100

test('the example splits its counter, and sells every mug once', { timeout: 150_000 }, async () => {
  const { stdout } = await promisify(execFile)(process.execPath, ['infra/examples/main.ts', 'counter'], { cwd: root })
  expect(stdout).toMatch(/Accepted: 50\. Sold out: 0\.\s+Sold: 100\. In stock: 100\. Parts: (?!1\.)/)
  expect(stdout).toMatch(/Accepted: 50\. Sold out: 10\.\s+Sold: 200\. In stock: 0\./)
})

test.runIf(canRunServers())(
  'the counter sells out exactly while the services, the leader and the database are killed',
  { timeout: 300_000 },
  async () => {
    await using end = new AsyncDisposableStack()
    const shop = await startCounterShop(end, ['n1', 'n2', 'n3'])
    const { cluster, databases, services } = shop
    const restart = async (name: 'orders' | 'stock'): Promise<void> => {
      await services[name].stop('SIGKILL')
      await services[name].start()
    }
    const faults = {
      stock: () => restart('stock'),
      orders: () => restart('orders'),
      async leader() {
        const { member } = await until(() => cluster.leader())
        await member.kill()
        member.start()
        await member.ready()
      },
      database: () => databases.stock.restart(),
    }
    const units = 120

    for (const [sku, fault] of Object.entries(faults)) {
      await databases.stock.query(`insert into counter_changes values ('${sku}', ${units})`)
      const confirmed: string[] = []
      const refused: string[] = []
      const underWay = Promise.withResolvers<void>()
      const buyUntilRefused = async (buyer: number): Promise<void> => {
        for (let turn = 0; !end.disposed; turn += 1) {
          const customer = `${buyer}-${turn}`
          const status = await shop.order(customer, sku, 1 + (buyer % 3))
          if (status === 409) return void refused.push(customer)
          if (status !== 201) await sleep(retryPauseMs)
          else if (confirmed.push(customer) === 20) underWay.resolve()
        }
      }
      const buyers = Array.from({ length: 8 }, (_, buyer) => buyUntilRefused(buyer))
      await Promise.all([...buyers, underWay.promise.then(fault)])

      await expect.poll(databases.stock.prepared).toEqual([])
      expect(await shop.count(sku), sku).toEqual({ sold: units, left: 0 })
      const rows = await databases.orders.query(`select customer from orders where sku = '${sku}'`)
      const customers = rows.map((row) => row['customer'])
      expect(customers, sku).toEqual(expect.arrayContaining(confirmed))
      expect(customers.filter((customer) => refused.includes(String(customer)))).toEqual([])
    }
  },
)
