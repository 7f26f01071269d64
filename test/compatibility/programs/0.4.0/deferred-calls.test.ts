import { connect, defineParticipant, refuse } from 'verdict'
import { memoryResource, startInProcess } from 'verdict/testing'
import { expect, test } from 'vitest'

test('calls of one operation wait for each other, and not for the calls of another operation', async () => {
  const answered = Promise.withResolvers<void>()
  const started: string[] = []
  const resource = memoryResource({})
  const mailer = defineParticipant({
    name: 'mailer',
    resource,
    operations: {
      async notify(url: string, { table }) {
        started.push(url)
        await answered.promise
        await table.add('notified', 1)
      },
      send: (to: string, { table }) => table.add(to, 1),
    },
    outbox: { notify: { concurrency: 1, budgetMs: 600_000 } },
  })
  await using verdict = await startInProcess({ participants: {} })
  await using _serving = await mailer.serve({ settings: { totalCallsAtOnce: 8 } })
  await using client = await connect<{ mailer: typeof mailer }>({ owner: 'shop' })
  try {
    await client.transaction(async (tx) => {
      for (const url of ['a', 'b', 'c']) tx.after('mailer').notify(url)
      tx.after('mailer').send('anna')
    })
    await expect.poll(() => [resource.value('anna'), started.length]).toEqual([1, 1])
  } finally {
    answered.resolve()
  }
  await expect.poll(() => resource.value('notified')).toBe(3)
  await verdict.idle()
  expect(started.toSorted()).toEqual(['a', 'b', 'c'])
})

test('a deferred call knows its attempt and its caller, and its compensation knows which call was refused', async () => {
  const seen: { charge?: { readonly key: string }; cancel?: unknown } = {}
  const cards = defineParticipant({
    name: 'cards',
    resource: memoryResource({}),
    operations: {
      charge(_order: number, { key, attempt, caller, owner, metadata }) {
        seen.charge = Object.assign({ key }, { attempt, caller, owner, metadata })
        throw refuse('declined')
      },
      cancel(_order: number, { refusal }) {
        seen.cancel = refusal
      },
    },
  })
  await using verdict = await startInProcess({ participants: { cards } })
  await using client = await connect<{ cards: typeof cards }>({ owner: 'shop' })
  await client.transaction(async (tx) => tx.after('cards', { otherwise: client.call('cards').cancel(7) }).charge(7))
  await verdict.idle()
  expect(seen.charge).toEqual({ key: expect.any(String), attempt: 1, caller: 'shop', owner: 'shop', metadata: {} })
  expect(seen.cancel).toMatchObject({
    code: 'declined',
    participant: 'cards',
    operation: 'charge',
    key: seen.charge?.key,
    deferredBy: 'shop',
    byOperator: false,
  })
})
