import { connect, type TransactionOptions } from '@verdict/client'
import { defineParticipant, type ParticipantEvent } from '@verdict/participant'
import type { WaitForCommits } from '@verdict/protocol'
import { expect, onTestFinished, test, vi } from 'vitest'
import { memoryResource, startInProcess } from '../src/index.ts'

interface Options {
  readonly client?: WaitForCommits
  readonly service?: WaitForCommits
  readonly transaction?: WaitForCommits
  readonly joinInCallback?: WaitForCommits
  readonly joinInOperation?: WaitForCommits
  readonly locks?: true
  readonly reads?: true
}

const option = (waitForCommits: WaitForCommits | undefined) => (waitForCommits ? { waitForCommits } : {})

/** Commits an order and its payment, but keeps the payment prepared until the test ends. */
async function shopWithStuckPayment(options: Options) {
  const stack = new AsyncDisposableStack()
  onTestFinished(() => stack.disposeAsync())
  const { world } = stack.use(await startInProcess())
  const client = stack.use(await connect({ world, owner: 'shop', ...option(options.client) }))
  const orders = defineParticipant({
    name: 'orders',
    resource: memoryResource(),
    operations: {
      lock: (_: undefined, { table }) => table.add('order', 1),
      read: (_: undefined, { table }) => table.peek('order'),
    },
  })
  const resource = memoryResource()
  const late = Promise.withResolvers<void>()
  const payments = defineParticipant({
    name: 'payments',
    resource,
    operations: {
      pay: (_: undefined, { table }) => table.put('payment', 1),
      greet: () => 'hello',
      readLate: (_: undefined, { table }) => late.promise.then(() => table.peek('payment')),
      read: (_: undefined, { table }) => client.join(() => table.peek('payment'), option(options.joinInOperation)),
    },
  })
  const failures: ParticipantEvent[] = []
  const onEvent = (event: ParticipantEvent) => event.kind === 'failed' && failures.push(event)
  stack.use(await orders.serve({ world }))
  stack.use(await payments.serve({ world, onEvent, settings: { lockTimeoutMs: 90 }, ...option(options.service) }))
  stack.use(vi.spyOn(resource, 'finish').mockResolvedValue('busy'))
  await client.transaction(
    (tx) => Promise.all([tx.on<typeof orders>('orders').lock(), tx.on<typeof payments>('payments').pay()]),
    { wait: 'decided', waitForCommits: 'never' },
  )
  const observe = (reading: Promise<unknown>) =>
    reading.then(
      () => (failures.length === 0 ? 'does not wait' : 'warns'),
      (error) => (error.retryable && /waitForCommits/.test(error.message) ? error.reason.code : error),
    )
  return { client, orders, payments, observe, late }
}

test.for<readonly [Options, string]>([
  [{}, 'warns'],
  [{ transaction: 'after-locks' }, 'does not wait'],
  [{ client: 'after-locks' }, 'does not wait'],
  [{ service: 'after-locks' }, 'does not wait'],
  [{ service: 'never', transaction: 'after-calls' }, 'does not wait'],
  [{ client: 'never', transaction: 'after-calls' }, 'warns'],
  [{ locks: true }, 'warns'],
  [{ locks: true, transaction: 'after-locks', service: 'after-locks' }, 'warns'],
  [{ locks: true, transaction: 'never' }, 'does not wait'],
  [{ locks: true, client: 'never' }, 'does not wait'],
  [{ locks: true, service: 'never' }, 'does not wait'],
  [{ locks: true, client: 'always', transaction: 'after-locks' }, 'warns'],
  [{ client: 'always' }, 'lock-timeout'],
  [{ transaction: 'always', service: 'never' }, 'lock-timeout'],
  [{ transaction: 'never', service: 'always' }, 'lock-timeout'],
  [{ joinInCallback: 'always' }, 'lock-timeout'],
  [{ joinInOperation: 'always' }, 'lock-timeout'],
])('a call with %o beside a stuck commit: %s', async ([options, expected]) => {
  const { client, orders, payments, observe } = await shopWithStuckPayment(options)
  const reading = client.transaction(async (tx) => {
    if (options.locks) await tx.on<typeof orders>('orders').lock()
    await client.join(() => tx.on<typeof payments>('payments').read(), option(options.joinInCallback))
  }, option(options.transaction))
  expect(await observe(reading)).toBe(expected)
})

test.for<readonly [Options, string]>([
  [{}, 'does not wait'],
  [{ reads: true }, 'warns'],
  [{ reads: true, transaction: 'after-locks' }, 'does not wait'],
  [{ reads: true, service: 'after-locks' }, 'does not wait'],
  [{ reads: true, service: 'always', transaction: 'after-calls' }, 'warns'],
  [{ locks: true }, 'warns'],
  [{ transaction: 'always' }, 'lock-timeout'],
  [{ service: 'always' }, 'lock-timeout'],
  [{ transaction: 'never', service: 'always' }, 'does not wait'],
])('a local read with %o beside a stuck commit, whose error is caught: %s', async ([options, expected]) => {
  const { client, orders, payments, observe } = await shopWithStuckPayment(options)
  const reading = client.transaction(
    (tx) =>
      tx.local(payments, async ({ table }) => {
        if (options.locks) await tx.on<typeof orders>('orders').lock()
        if (options.reads) await tx.on<typeof orders>('orders').read()
        await table.peek('payment').catch(() => undefined)
      }),
    option(options.transaction),
  )
  expect(await observe(reading)).toBe(expected)
})

test('a call without a statement does not warn', async () => {
  const { client, payments, observe } = await shopWithStuckPayment({})
  const greeting = client.transaction((tx) => tx.on<typeof payments>('payments').greet())
  // This wait begins later, so the first has ended by the time it has.
  const later = greeting.then(() =>
    client.transaction((tx) => tx.on<typeof payments>('payments').read(), { waitForCommits: 'always' }),
  )
  expect(await observe(later.catch(() => undefined))).toBe('does not wait')
})

test('a late first statement still warns', async () => {
  const { client, payments, observe, late } = await shopWithStuckPayment({})
  const reading = client.transaction((tx) => tx.on<typeof payments>('payments').readLate())
  const strict = () =>
    client.transaction((tx) => tx.on<typeof payments>('payments').read(), { waitForCommits: 'always' })
  await expect(strict()).rejects.toThrow('waitForCommits')
  late.resolve()
  expect(await observe(reading)).toBe('warns')
})

test('a local branch that opens after a call waits', async () => {
  const { client, orders, payments, observe } = await shopWithStuckPayment({})
  const reading = client.transaction(async (tx) => {
    await tx.on<typeof orders>('orders').read()
    await tx.local(payments, ({ table }) => table.peek('payment'))
  })
  expect(await observe(reading)).toBe('warns')
})

test.for<readonly [Options, string]>([
  [{}, 'does not wait'],
  [{ client: 'always' }, 'does not wait'],
  [{ service: 'always' }, 'lock-timeout'],
])('a submit with %o beside a stuck commit: %s', async ([options, expected]) => {
  const { client, payments, observe } = await shopWithStuckPayment(options)
  expect(await observe(client.submit([client.call<typeof payments>('payments').read()]))).toBe(expected)
})

test('a value that cannot take effect is refused', async () => {
  await using verdict = await startInProcess()
  const { world } = verdict
  await using client = await connect({ world, owner: 'shop' })
  const stock = defineParticipant({ name: 'stock', resource: memoryResource(), operations: { take: () => 1 } })
  const bad = { waitForCommits: true } as unknown as Pick<TransactionOptions, 'waitForCommits'>
  const message = /waitForCommits is true: expected/
  await expect(connect({ world, owner: 'shop', ...bad })).rejects.toThrow(message)
  await expect(stock.serve({ world, ...bad })).rejects.toThrow(message)
  await expect(client.transaction(() => 1, bad)).rejects.toThrow(message)
  await expect(client.transaction(() => client.join(() => 1, bad))).rejects.toThrow(message)
  const calls = [client.call<typeof stock>('stock').take()]
  await expect(client.submit(calls, { waitForCommits: 'always' })).rejects.toThrow(/submit cannot honour/)
})

test('a misspelled option is not taken for `wait`', async () => {
  await using verdict = await startInProcess()
  await using client = await connect({ world: verdict.world, owner: 'shop' })
  const misspelled = client.transaction(() => 1, { waitForCommit: 'always' } as TransactionOptions)
  await expect(misspelled).rejects.toThrow('Did you mean waitForCommits?')
})
