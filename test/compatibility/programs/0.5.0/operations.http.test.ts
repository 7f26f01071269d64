// Services with operations. `startService` joins the HTTP clients of its process, so this file needs its own.

import { connect, currentSession, defineParticipant, type ParticipantEvent, startService } from 'verdict'
import { memoryResource, startInProcess } from 'verdict/testing'
import { expect, test, vi } from 'vitest'

test('a service migrates, and then runs its operations inside around, with refusals and metadata', async () => {
  class SoldOut extends Error {}
  await using inProcess = await startInProcess()
  const [ofStock, ofOrders] = [memoryResource({ pens: 1 }), memoryResource({ count: 0 })]
  const steps: unknown[] = []
  await using stock = await startService({
    name: 'stock',
    database: ofStock,
    callers: ['orders'],
    migrate: () => steps.push('migrated'),
    around: (_call, run) => {
      steps.push('around')
      return run()
    },
    operations: {
      async take(item: string, { table, metadata }) {
        steps.push(metadata)
        const left = await table.add(item, -1)
        if (left < 0) throw new SoldOut('Sold out.')
        return left
      },
    },
    refusals: SoldOut,
    signals: [],
  })
  await using orders = await startService<{ stock: typeof stock }>({
    name: 'orders',
    database: ofOrders,
    metadata: () => ({ tenant: 'acme' }),
    signals: [],
  })
  const order = () =>
    orders.transaction(async (tx) => {
      await tx.local(orders, () => currentSession(ofOrders).table.add('count', 1))
      return await tx.on('stock').take('pens')
    })

  expect((await order()).value).toBe(0)
  expect(steps).toEqual(['migrated', 'around', { tenant: 'acme' }])
  await expect(order()).rejects.toMatchObject({
    reason: { participant: 'stock', message: 'Sold out.', retryable: false },
  })
  await using stranger = await connect({ owner: 'stranger' })
  await expect(stranger.transaction((tx) => tx.on<typeof stock>('stock').take('pens'))).rejects.toMatchObject({
    reason: { code: 'call-not-allowed' },
  })
  await inProcess.idle()
  expect([ofStock.value('pens'), ofOrders.value('count')]).toEqual([0, 1])
})

test('a paused service begins transactions, and runs their deferred calls after it resumes', async () => {
  await using inProcess = await startInProcess()
  const database = memoryResource({ mails: 0 })
  const events: ParticipantEvent[] = []
  await using mailer = await startService({
    name: 'mailer',
    database,
    paused: true,
    connectAtStart: true,
    operations: { send: (count: number, { table }) => table.add('mails', count) },
    outbox: { send: { attempts: 3 } },
    onEvent: (event) => events.push(event),
    signals: [],
  })
  await mailer.transaction(
    async (tx) => {
      await tx.local(mailer, ({ table }) => table.add('mails', 10))
      tx.after<typeof mailer>('mailer').send(1)
    },
    { id: mailer.newId() },
  )
  await inProcess.idle()
  expect(database.value('mails')).toBe(10)
  mailer.resume()
  await inProcess.idle()
  expect(database.value('mails')).toBe(11)
  expect(events).not.toEqual([])
})

test('an instance of serve that starts paused takes calls only after it resumes', async () => {
  await using _inProcess = await startInProcess()
  await using client = await connect({ owner: 'orders' })
  const stock = defineParticipant({ name: 'stock', resource: memoryResource(), operations: { count: () => 3 } })
  await using serving = await stock.serve({ paused: true })
  const count = () => client.transaction((tx) => tx.on<typeof stock>('stock').count())
  await expect(count()).rejects.toMatchObject({ reason: { retryable: true } })
  serving.resume()
  expect(await vi.waitFor(count)).toMatchObject({ value: 3 })
})

test('a reloaded service takes over from its previous version, and is closed after stop', async () => {
  await using _inProcess = await startInProcess()
  await using client = await connect({ owner: 'orders' })
  const start = (version: number) =>
    startService({
      name: 'stock',
      database: memoryResource(),
      operations: { version: () => version },
      takeOver: true,
      signals: [],
    })
  await using _first = await start(1)
  const second = await start(2)
  expect((await client.transaction((tx) => tx.on<typeof second>('stock').version())).value).toBe(2)
  await second.stop()
  await expect(second.transaction(() => 1)).rejects.toMatchObject({ code: 'closed' })
})

test('a misspelled option fails the start', async () => {
  await using _inProcess = await startInProcess()
  const options = { name: 'stock', database: memoryResource(), pasued: true }
  await expect(startService(options)).rejects.toMatchObject({ code: 'bad-option' })
})
