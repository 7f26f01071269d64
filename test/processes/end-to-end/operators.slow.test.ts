import { afterAll, afterEach, beforeAll, describe, expect, test } from 'vitest'
import { freePort } from '../../../infra/servers/port.ts'
import { query } from '../../../infra/servers/query.ts'
import { until } from '../../../infra/servers/until.ts'
import type { Shop } from '../../../infra/shop/shop.ts'
import { verdictUnder } from '../../../packages/cli/test/replica/replica.ts'
import { Books } from './books.ts'
import { armCrash } from './crash-point.ts'
import { newKey, submitOrder } from './customer.ts'
import { documentedCommands, run } from './documented-commands.ts'
import { newOrder } from './order.ts'
import { startPartsShop } from './parts-shop/start.ts'

let shop: Shop
let books: Books

beforeAll(async () => {
  shop = await startPartsShop({ preload: `${import.meta.dirname}/crash-points.ts` })
  books = new Books(shop)
})
afterEach(async () => {
  const gone = shop.services().filter(({ isRunning }) => !isRunning)
  await Promise.all(gone.map((service) => service.start()))
})
afterAll(() => shop.stop())

/** The commands of docs/operate under this name, one after another; each must end with 0. */
async function follow(name: string, id?: string): Promise<string> {
  let out = ''
  for (const command of documentedCommands(name, id)) {
    const printed = await run(shop, command)
    expect(printed, command.join(' ')).toMatchObject({ code: 0 })
    out += printed.out
  }
  return out
}

/** The name of the transaction that orders holds prepared. */
async function heldByOrders(id: string): Promise<string> {
  const [[, , , text] = []] = documentedCommands('prepared')
  const gid = await until(async () => {
    const rows = await query(shop.ordersDatabase, text ?? '')
    return rows.map((row) => String(row['gid'])).find((found) => found.includes(id))
  })
  return gid
}

async function hazards(): Promise<{ hazardous: number; hazards: { id: string; kind: string; participant: string }[] }> {
  return JSON.parse((await run(shop, ['verdict', 'hazards', '--json'])).out)
}

async function hazardOf(id: string): Promise<{ kind: string; participant: string }> {
  return until(async () => (await hazards()).hazards.find((hazard) => hazard.id === id))
}

describe('R16: a branch that was ended by hand against the outcome', () => {
  test('is a hazard if it was rolled back although committed, until an operator records the repair', async () => {
    const order = newOrder()
    const key = await newKey(shop)
    const crash = armCrash([shop.orders], 'after vote')
    const placing = submitOrder(shop, key, order)
    await crash.victim()
    expect(await placing).toMatchObject({ outcome: 'committed' })
    await query(shop.ordersDatabase, `rollback prepared '${await heldByOrders(key)}'`)
    await shop.orders.start()

    expect(await hazardOf(key)).toMatchObject({ participant: 'orders', kind: 'effects-lost' })
    expect(await follow('look')).toContain('effects-lost')
    expect((await run(shop, ['verdict', 'txn', 'show', key])).out).toMatch(/^settled +no/m)
    const { orderId, customer, sku, quantity, cents } = order
    await query(
      shop.ordersDatabase,
      `insert into placed_order values ('${orderId}', '${customer}', '${sku}', ${quantity}, ${cents})`,
    )
    const out = await follow('resolve', key)
    expect(out).toMatch(/^resolved at orders: effects-lost/m)
    expect(out).toMatch(/^ +by alice \(as ops\) at .*: entered order again from the customer's mail$/m)
    expect((await hazards()).hazardous).toBe(0)
    await books.closed()
    expect(await submitOrder(shop, key, order)).toMatchObject({ outcome: 'committed', replayed: true })
  })

  test('is a hazard if it was committed although an operator has aborted it', async () => {
    const order = newOrder()
    const key = await newKey(shop)
    const crash = armCrash([shop.inventory], 'before vote')
    const placing = submitOrder(shop, key, order)
    await crash.victim()
    await query(shop.ordersDatabase, `commit prepared '${await heldByOrders(key)}'`)
    expect(await follow('abort', key)).toMatch(/^by +alice, an operator \(as ops\)$/m)
    expect(await placing).toMatchObject({ outcome: 'refused', code: 'operator-aborted', tryAgain: 'no' })
    await shop.inventory.start()
    expect(await hazardOf(key)).toMatchObject({ participant: 'orders', kind: 'aborted-met-committed' })
    await query(shop.ordersDatabase, `delete from placed_order where id = '${order.orderId}'`)
    await follow('resolve', key)
    await books.closed()
    expect(await books.storesWith(order.orderId)).toEqual([])
  })
})

test("R16: an operator's abort of a committed transaction is refused, and the outcome is shown", async () => {
  const key = await newKey(shop)
  await submitOrder(shop, key, newOrder())
  const [command = []] = documentedCommands('abort', key)
  const { code, out, err } = await run(shop, command)
  expect(code).toBe(5)
  expect(out).toMatch(/^outcome +committed$/m)
  expect(err).toContain('A recorded outcome is final')
  await books.closed()
})

test('R16: the group stops waiting for a lost participant once an operator resolves its branch', async () => {
  const order = newOrder()
  const key = await newKey(shop)
  const crash = armCrash([shop.orders], 'after vote')
  const placing = submitOrder(shop, key, order)
  await crash.victim()
  expect(await placing).toMatchObject({ outcome: 'committed' })
  expect(await follow('gone', key)).toContain('resolved at orders: never-acknowledged')
  await until(async () => (await run(shop, ['verdict', 'txn', 'show', key])).out.match(/^settled +yes$/m) !== null)
  await shop.orders.start()
  await books.closed()
  expect(await books.storesWith(order.orderId)).toContain('orders')
})

test('`verdict doctor` finds problems of replicas and databases, and finds none after they are fixed', async () => {
  const address = `postgres://shop:s3cret@127.0.0.1:${await freePort()}/shop`
  const environment = { VERDICT_NATS_URL: shop.nats.url, VERDICT_OWNER: 'ops', NO_COLOR: '1', LOST_URL: address }
  const leader = await shop.leader()
  const [follower] = shop.replicas.filter(({ name }) => name !== leader?.service.name)
  await follower?.kill()
  await query(shop.paymentsDatabase, 'alter system set full_page_writes = off')
  await query(shop.paymentsDatabase, 'select pg_reload_conf()')
  const sick = await verdictUnder(environment, 'doctor', '--database', 'LOST_URL')
  expect(sick.code).toBe(1)
  expect(sick.out).toMatch(/^✗ payments: full_page_writes is off.*\n {2}Run ALTER SYSTEM SET full_page_writes = on/m)
  expect(sick.out).toMatch(/^✗ LOST_URL: The database cannot be checked\.\n.*could not be reached/m)
  expect(sick.out).toMatch(/^! n\d does not answer\. The group works without it\.\n {2}Start n\d/m)
  expect(sick.out + sick.err).not.toContain('s3cret')
  await query(shop.paymentsDatabase, 'alter system reset full_page_writes')
  await query(shop.paymentsDatabase, 'select pg_reload_conf()')
  await follower?.start()
  await until(async () => (await verdictUnder(environment, 'doctor')).code === 0)
})
