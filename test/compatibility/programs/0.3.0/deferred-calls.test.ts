import { connect, type DeferredCallContext, defineParticipant, refuse } from 'verdict'
import { lmdb } from 'verdict/lmdb'
import { systemClock } from 'verdict/runtime'
import { memoryResource, startInProcess } from 'verdict/testing'
import { expect, test } from 'vitest'
import { temporaryFolder } from '../surroundings.ts'

const patiently = { timeout: 30_000 }

/** A shop whose operations append what they do to `done`. */
function defineShop() {
  const done: string[] = []
  const mailer = defineParticipant({
    name: 'mailer',
    resource: memoryResource({}),
    operations: { send: (text: string, { key }) => void done.push(`mail: ${text}${key ? '' : ', without a key'}`) },
  })
  const cards = defineParticipant({
    name: 'cards',
    resource: memoryResource({}),
    operations: {
      charge(cents: number) {
        if (cents > 100) throw refuse('declined')
        done.push(`charged ${cents}`)
      },
    },
  })
  const orders = defineParticipant({
    name: 'orders',
    resource: memoryResource({}),
    operations: {
      place: (order: string, { table }) => table.put(order, 'placed'),
      ship: (order: string, { after }) => after<typeof mailer>('mailer').send(`${order} is shipped`),
      cancel: (order: string, { refusal }: DeferredCallContext) =>
        void done.push(`${order} cancelled: ${refusal?.code} by ${refusal?.participant}`),
    },
  })
  return { done, participants: { mailer, cards, orders } }
}

test('a deferred call is made after a commit, and never after an abort', async () => {
  const { done, participants } = defineShop()
  await using verdict = await startInProcess({ participants })
  const order = (name: string) =>
    verdict.client.transaction(async (tx) => {
      await tx.on('orders').place(name)
      tx.after('mailer').send(name)
      if (name === 'plate') throw new Error('There are no plates.')
    })
  await expect(order('plate')).rejects.toMatchObject({ name: 'TransactionAborted' })
  await order('mug')
  await verdict.idle()
  expect(done).toEqual(['mail: mug'])
})

test('a deferred call waits for its delay or its date', async () => {
  const { done, participants } = defineShop()
  await using verdict = await startInProcess({ participants })
  const inDays = (days: number): Date => new Date(Date.now() + days * 86_400_000)
  await verdict.client.transaction(async (tx) => {
    tx.after('mailer', { delayMs: 86_400_000 }).send('tomorrow')
    tx.after('mailer', { at: inDays(7) }).send('next week')
  })
  await verdict.idle()
  expect(done).toEqual([])
  await verdict.idle({ upTo: inDays(2) })
  expect(done).toEqual(['mail: tomorrow'])
  await verdict.idle({ upTo: inDays(8) })
  expect(done).toEqual(['mail: tomorrow', 'mail: next week'])
})

test('an operation defers a call to another service', async () => {
  const { done, participants } = defineShop()
  await using verdict = await startInProcess({ participants })
  await verdict.client.transaction((tx) => tx.on('orders').ship('mug'))
  await verdict.idle()
  expect(done).toEqual(['mail: mug is shipped'])
})

test('a compensation runs only if the deferred call refuses', async () => {
  const { done, participants } = defineShop()
  await using verdict = await startInProcess({ participants })
  const { client } = verdict
  for (const [order, cents] of [
    ['mug', 90],
    ['vase', 900],
  ] as const) {
    await client.transaction(async (tx) => {
      await tx.on('orders').place(order)
      tx.after('cards', { otherwise: client.call('orders').cancel(order) }).charge(cents)
    })
    await verdict.idle()
  }
  expect(done).toEqual(['charged 90', 'vase cancelled: declined by cards'])
})

test("the caller's database stores a call for a service that is down", async () => {
  const { done, participants } = defineShop()
  await using verdict = await startInProcess({ participants: { orders: participants.orders } })
  const { world } = verdict
  await using client = await connect<typeof participants>({ world, owner: 'orders' })
  await client.transaction(async (tx) => {
    await tx.local(participants.orders, ({ table }) => table.put('mug', 'placed'))
    tx.after('mailer').send('mug')
  })
  await using _mailer = await participants.mailer.serve({ world })
  await verdict.idle()
  await expect.poll(() => done, patiently).toEqual(['mail: mug'])
})

test('schedules call operations at their times, in their time zones', async () => {
  using folder = temporaryFolder()
  let wallMs = Date.parse('2026-01-01T02:59:59.950Z')
  const clock = { ...systemClock, wallMs: () => wallMs }
  const resource = lmdb({ path: folder.path, durability: 'weak', clock })
  const books = defineParticipant({
    name: 'books',
    resource,
    operations: {
      close: (_: undefined, { store, dueAt }) => store.put('closed', dueAt?.toISOString().slice(11)),
      report: (_: undefined, { store, dueAt }) => store.put('reported', dueAt?.toISOString().slice(11)),
    },
    // Lagos is one hour ahead of UTC all year.
    schedules: { close: '0 3 * * *', report: { cron: '0 4 * * *', zone: 'Africa/Lagos', missed: 'newest' } },
  })
  await using verdict = await startInProcess()
  await using _serving = await books.serve({ world: { ...verdict.world, clock } })
  const afterAnotherDay = () => {
    wallMs += 86_400_000
    return [resource.read('closed'), resource.read('reported')]
  }
  await expect.poll(afterAnotherDay, { ...patiently, interval: 200 }).toEqual(['03:00:00.000Z', '03:00:00.000Z'])
})
