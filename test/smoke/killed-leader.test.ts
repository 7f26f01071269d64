import { join } from 'node:path'
import { expect, test, vi } from 'vitest'
import { Cluster, canRunServers } from '../../infra/servers/cluster.ts'
import { startNats } from '../../infra/servers/nats.ts'
import { freePort } from '../../infra/servers/port.ts'
import { startPostgres } from '../../infra/servers/postgres.ts'
import { query } from '../../infra/servers/query.ts'
import { root, startProgram } from '../processes/readme/program.ts'

const mugs = 100_000

test("the README's orders commit in both databases or in neither, and continue, when the leader is killed", async () => {
  await using orders = await startPostgres()
  await query(orders, 'create database stock')
  await query(orders, 'create table orders (sku text)')
  const stock = { url: orders.url.replace(/postgres$/, 'stock') }
  await query(stock, `create table items as select 'mug' as sku, ${mugs} as free`)
  await using broker = canRunServers() ? undefined : await startNats()
  await using cluster = await Cluster.create(['n1', 'n2', 'n3'], { natsUrl: broker?.url })
  await cluster.start()

  const ports = { stock: await freePort(), orders: await freePort() }
  const start = async (name: keyof typeof ports) =>
    startProgram([join(root, `test/processes/readme/front-page/${name}.ts`)], /started|listens/, {
      VERDICT_NATS_URL: await cluster.addressFor(name),
      STOCK_DATABASE_URL: stock.url,
      ORDERS_DATABASE_URL: orders.url,
      STOCK_URL: `http://localhost:${ports.stock}`,
      PORT: `${ports[name]}`,
    })
  await using _stock = await start('stock')
  await using _orders = await start('orders')

  const seen = { committed: 0, inDoubt: 0 }
  let isOpen = true
  const customers = Array.from({ length: 3 }, async () => {
    while (isOpen) {
      const response = await fetch(`http://localhost:${ports.orders}/orders`, { method: 'POST' })
      if (response.status === 201) seen.committed += 1
      if ((await response.text()).includes('in-doubt')) seen.inDoubt += 1
    }
  })
  try {
    await expect.poll(() => seen.committed).toBeGreaterThan(10)
    const leader = await vi.waitUntil(() => cluster.leader(), 60_000)
    await leader.member.kill()
    const before = seen.committed
    await expect.poll(() => seen.committed).toBeGreaterThan(before + 10)
  } finally {
    isOpen = false
    await Promise.all(customers)
  }

  await expect.poll(() => query(orders, 'select gid from pg_prepared_xacts')).toEqual([])
  const stored = (await query(orders, 'select from orders')).length
  expect(await query(stock, 'select free from items')).toEqual([{ free: mugs - stored }])
  expect(stored).toBeGreaterThanOrEqual(seen.committed)
  expect(stored).toBeLessThanOrEqual(seen.committed + seen.inDoubt)
})
