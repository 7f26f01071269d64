import { connect, type Transaction } from '@verdict/client'
import {
  decodePacket,
  type Epoch,
  encodePacket,
  type InstanceReport,
  namespace,
  type Reason,
  subjects,
} from '@verdict/protocol'
import type { AbortCount } from '@verdict/protocol/internal'
import type { Clock, World } from '@verdict/runtime'
import { expect, onTestFinished, test } from 'vitest'
import { type Context, call, open, start } from './services.ts'

/**
 * Runs a transaction in which `orders` calls `stock`, and returns the services that the client and the instances report
 * as failing.
 */
async function blamed(
  inStock: (context: Context) => unknown,
  { afterwards = (): void => undefined, budgetMs = 30_000 } = {},
) {
  const { world, coordinator, idle } = await start({ orders: open, stock: open })
  const aborts: AbortCount[] = []
  const reports = new Map<string | undefined, InstanceReport>()
  const subscription = world.bus.subscribe('>', ({ subject, payload }) => {
    if (!/\.(hello|vote)\./.test(subject)) return
    const { message } = decodePacket(payload)
    if (message.type === 'hello') aborts.push(...(message.activity?.aborts ?? []))
    if (message.type === 'instanceReport') reports.set(subject.split('.').at(-1), message)
  })
  onTestFinished(() => subscription.unsubscribe())
  const client = await connect({ world: { ...world, process: 'here' }, owner: 'shop' })
  const place = (orders: Context) => call(orders, 'stock', inStock).then(afterwards)
  await expect(client.transaction((tx) => call(tx, 'orders', place), { budgetMs })).rejects.toThrow()
  await client.close()
  await idle()
  const { group, term } = coordinator.status()
  const message = { type: 'announce', term, epoch: 0 as Epoch, horizon: 0 as Epoch, report: true } as const
  world.bus.publish(subjects(namespace()).news(group), encodePacket({ request: 0, message }))
  await expect.poll(() => reports.size).toBe(2)
  return {
    byClient: aborts.map(({ participant }) => participant),
    byInstances: [...reports].filter(([, { branches }]) => branches?.failed).map(([name]) => name),
  }
}

function fail(): never {
  throw new Error('a bug')
}

const hang = ({ signal }: Pick<Context, 'signal'>): Promise<never> =>
  new Promise((_, reject) => signal.addEventListener('abort', () => reject(signal.reason)))

test('an error in a nested call counts only against the service that has thrown it', async () => {
  expect(await blamed(fail)).toEqual({ byClient: ['stock'], byInstances: ['stock'] })
})

test('an error after a nested call has returned counts against the caller', async () => {
  expect(await blamed(() => 1, { afterwards: fail })).toEqual({ byClient: ['orders'], byInstances: ['orders'] })
})

test('a nested call that hangs does not count against the service that waits for it', async () => {
  const { byClient, byInstances } = await blamed(hang, { budgetMs: 1_500 })
  expect(byClient).toEqual(['stock'])
  expect(byInstances).not.toContain('orders')
})

/**
 * Returns the reason of a transaction that never returns, and whose budget timer fires only after `work` has failed.
 */
async function reasonOfLateTimer(world: World, work: (tx: Transaction) => Promise<unknown>): Promise<Reason> {
  const failed = Promise.withResolvers<void>()
  const after: Clock['after'] = (delayMs, callback) =>
    world.clock.after(delayMs, delayMs > 2_000 ? () => void failed.promise.then(callback) : callback)
  await using client = await connect({ world: { ...world, clock: { ...world.clock, after } }, owner: 'shop' })
  const callback = async (tx: Transaction) => {
    await work(tx).catch(failed.resolve)
    await new Promise(() => undefined)
  }
  return (await client.transaction(callback, { budgetMs: 3_000 }).catch((error) => error)).reason
}

test("the reason names the service that hangs, although its reply arrives before the client's timer fires", async () => {
  const { world } = await start({ orders: open, stock: open })
  const reason = await reasonOfLateTimer(world, (tx) => call(tx, 'orders', (orders) => call(orders, 'stock', hang)))
  expect([reason.code, reason.participant ?? reason.waitingFor]).toEqual(['budget-spent', 'stock'])
})

test("the reason names a callback that hangs, although the caller's own branch expires first", async () => {
  const { world, services } = await start({ orders: open })
  const { message } = await reasonOfLateTimer(world, (tx) => tx.local(services.orders, hang))
  expect(message).toContain('was spent before the transaction callback had returned')
})

test("the reason names the service that hangs, although the caller's own branch expires first", async () => {
  const { world, services } = await start({ orders: open })
  // Stands for an instance that receives the call and never replies.
  const silent = world.bus.subscribe('>', () => undefined)
  onTestFinished(() => silent.unsubscribe())
  // The client's timers never fire, so the participant is the first to notice the end of the budget.
  let isStopped = false
  const after: Clock['after'] = (delayMs, callback) => world.clock.after(delayMs, () => isStopped || callback())
  await using client = await connect({ world: { ...world, clock: { ...world.clock, after } }, owner: 'shop' })
  const work = (tx: Transaction) =>
    tx.local(services.orders, (context) => {
      isStopped = true
      return Promise.race([call(tx, 'stock', hang), hang(context)])
    })
  const { reason } = await client.transaction(work, { budgetMs: 1_500 }).catch((error) => error)
  isStopped = false
  expect([reason.code, reason.participant ?? reason.waitingFor]).toEqual(['budget-spent', 'stock'])
})
