import { connect } from '@verdict/client'
import { outside } from '@verdict/participant'
import type { Bus, Subscription } from '@verdict/runtime'
import { memoryResource, startInProcess } from '@verdict/testing'
import { expect, test } from 'vitest'
import { startService } from '../src/index.ts'

/** Returns a bus whose subscriptions can all end at once, as those of a killed process do. */
function mortal(bus: Bus) {
  const subscriptions: Subscription[] = []
  const own: Bus = {
    maxPayloadBytes: bus.maxPayloadBytes,
    publish: (...message) => bus.publish(...message),
    subscribe(...interest) {
      const subscription = bus.subscribe(...interest)
      subscriptions.push(subscription)
      return subscription
    },
    flush: () => bus.flush(),
    close: async () => undefined,
    [Symbol.asyncDispose]: async () => undefined,
  }
  return { bus: own, kill: () => subscriptions.map((each) => each.unsubscribe()) }
}

test('a service releases the locks of a killed caller by default', async () => {
  await using verdict = await startInProcess()
  const forever = 600_000
  await using stock = await startService({
    name: 'stock',
    database: memoryResource({ pens: 5 }),
    callers: ['orders', 'shop'],
    operations: { take: (item: string, { table }) => table.add(item, -1) },
    settings: { idleMs: forever, lockTimeoutMs: forever },
    onEvent: () => undefined,
  })
  const { bus, kill } = mortal(verdict.world.bus)
  await using killed = await connect<{ stock: typeof stock }>({ owner: 'orders', world: { ...verdict.world, bus } })
  await using next = await connect<{ stock: typeof stock }>({ owner: 'shop' })
  const second = async () => await next.transaction((tx) => tx.on('stock').take('pens'), { budgetMs: forever })
  const first = killed.transaction(
    async (tx) => {
      await tx.on('stock').take('pens')
      kill()
      throw new Error(`The next transaction left ${(await outside(second)).value}.`)
    },
    { budgetMs: forever },
  )
  await expect(first).rejects.toThrow('The next transaction left 4.')
})
