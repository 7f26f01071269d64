import { EventEmitter } from 'node:events'
import {
  type ClientError,
  defineParticipant,
  emitAfterCommit,
  type IdempotencyOptions,
  type IdempotentResult,
  type InDoubt,
  inTransaction,
  startService,
  type Transaction,
} from 'verdict'
import { memoryResource, type RehearsalReport, startInProcess } from 'verdict/testing'
import { afterAll, expect, expectTypeOf, test } from 'vitest'

const sold = memoryResource()
const stock = defineParticipant({
  name: 'stock',
  resource: sold,
  operations: { sell: (item: string, { table }) => table.add(item, 1) },
})
const running = new AsyncDisposableStack()
afterAll(() => running.disposeAsync())
const { world } = running.use(await startInProcess({ participants: { stock } }))
const database = memoryResource()
const settings = { keyRetentionMs: 3_600_000 }
const orders = running.use(await startService({ name: 'orders', database, world, settings, signals: [] }))
const budgetMs = 60_000

async function sell(tx: Transaction, item: string): Promise<string> {
  await tx.on<typeof stock>('stock').sell(item)
  return `sold ${item}`
}

function order(item: string, idempotencyKey: IdempotencyOptions['idempotencyKey']): Promise<IdempotentResult<string>> {
  return orders.transaction((tx) => sell(tx, item), { idempotencyKey, fingerprint: { item }, budgetMs })
}

function cancel(): never {
  throw new Error('The customer has cancelled.')
}

test('concurrent requests with one key take effect once, and return the same result', async () => {
  const [one, other] = await Promise.all([order('tea', 1), order('tea', '1')])
  expect(one.value).toBe('sold tea')
  expect(other).toMatchObject({ value: one.value, replayed: !one.replayed, receipt: { id: one.receipt.id } })
  expect(sold.value('tea')).toBe(1)
})

test('requests without a key all take effect', async () => {
  for (const key of [null, null, undefined]) await order('milk', key)
  expect(sold.value('milk')).toBe(3)
})

test('a key can be used again after an abort', async () => {
  await expect(orders.transaction(cancel, { idempotencyKey: 'aborted', budgetMs })).rejects.toThrow('cancelled')
  expect(await order('rice', 'aborted')).toMatchObject({ replayed: false })
})

test('an empty or reused key is refused with an HTTP status', async () => {
  await order('salt', 'reused')
  await expect(order('sugar', 'reused')).rejects.toMatchObject({ code: 'idempotency-key-reused', status: 422 })
  await expect(order('sugar', '')).rejects.toMatchObject({ code: 'bad-idempotency-key', status: 400 })
})

test('the types of status and of the warnings of a rehearsal do not become wider', () => {
  expectTypeOf<ClientError['status']>().toExtend<400 | 409 | 422 | 503 | undefined>()
  expectTypeOf<InDoubt['status']>().toExtend<500 | 503>()
  expectTypeOf<RehearsalReport['warnings']>().toExtend<readonly string[]>()
})

test.each([{ key: 'mug', limit: 1 }, { limit: 1 }])('the queue %j runs one callback at a time', async (queue) => {
  const steps: string[] = []
  const sellMug = async (tx: Transaction): Promise<void> => {
    steps.push('begin')
    await sell(tx, 'mug')
    steps.push('end')
  }
  await Promise.all([1, 2, 3].map(() => orders.transaction(sellMug, { queue, budgetMs })))
  expect(steps).toEqual(['begin', 'end', 'begin', 'end', 'begin', 'end'])
})

test('emitAfterCommit delivers an event after a commit, and drops it after an abort', async () => {
  const events: unknown[] = []
  const emitter = emitAfterCommit(new EventEmitter()).on('sold', (item) => events.push([item, inTransaction()]))
  const announce = async (tx: Transaction, item: string): Promise<void> => {
    emitter.emit('sold', item)
    await sell(tx, item)
    expect(events).toEqual([])
  }
  await expect(orders.transaction((tx) => announce(tx, 'cup').then(cancel), { budgetMs })).rejects.toThrow('cancelled')
  await orders.transaction((tx) => announce(tx, 'pot'), { budgetMs })
  await expect.poll(() => events).toEqual([['pot', false]])
})
