import { connect, type TransactionOptions } from '@verdict/client'
import { outside } from '@verdict/context'
import { defineParticipant } from '@verdict/participant'
import type { WaitForCommits } from '@verdict/protocol'
import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { memoryResource, startInProcess } from '../src/index.ts'

interface Options {
  readonly client?: WaitForCommits
  readonly service?: WaitForCommits
  readonly transaction?: WaitForCommits
  readonly joinInCallback?: WaitForCommits
  readonly joinInOperation?: WaitForCommits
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
      place: (_: undefined, { table }) => table.add('order', 1),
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
  stack.use(await orders.serve({ world }))
  stack.use(await payments.serve({ world, onEvent() {}, settings: { lockTimeoutMs: 90 }, ...option(options.service) }))
  stack.use(vi.spyOn(resource, 'finish').mockResolvedValue('busy'))
  await client.transaction(
    (tx) => Promise.all([tx.on<typeof orders>('orders').place(), tx.on<typeof payments>('payments').pay()]),
    { wait: 'decided', waitForCommits: 'never' },
  )
  const observe = (reading: Promise<unknown>) =>
    reading.then(
      () => 'does not wait',
      (error) => (error.retryable && /waitForCommits/.test(error.message) ? error.reason.code : error),
    )
  return { client, orders, payments, observe, late }
}

test.for<readonly [Options, string]>([
  [{}, 'lock-timeout'],
  [{ transaction: 'never' }, 'does not wait'],
  [{ client: 'never' }, 'does not wait'],
  [{ service: 'never' }, 'does not wait'],
  [{ client: 'always', transaction: 'never' }, 'lock-timeout'],
  [{ client: 'always' }, 'lock-timeout'],
  [{ transaction: 'always', service: 'never' }, 'lock-timeout'],
  [{ transaction: 'never', service: 'always' }, 'lock-timeout'],
  [{ joinInCallback: 'always', service: 'never' }, 'lock-timeout'],
  [{ joinInOperation: 'always', transaction: 'never' }, 'lock-timeout'],
])('a call with %o beside a stuck commit: %s', async ([options, expected]) => {
  const { client, payments, observe } = await shopWithStuckPayment(options)
  const reading = client.transaction(async (tx) => {
    await client.join(() => tx.on<typeof payments>('payments').read(), option(options.joinInCallback))
  }, option(options.transaction))
  expect(await observe(reading)).toBe(expected)
})

test.for<readonly [Options, string]>([
  [{}, 'lock-timeout'],
  [{ reads: true }, 'lock-timeout'],
  [{ reads: true, transaction: 'never' }, 'does not wait'],
  [{ reads: true, service: 'never' }, 'does not wait'],
  [{ transaction: 'always' }, 'lock-timeout'],
  [{ service: 'always' }, 'lock-timeout'],
  [{ transaction: 'never', service: 'always' }, 'lock-timeout'],
])('a local read with %o beside a stuck commit, whose error is caught: %s', async ([options, expected]) => {
  const { client, orders, payments, observe } = await shopWithStuckPayment(options)
  const reading = client.transaction(
    (tx) =>
      tx.local(payments, async ({ table }) => {
        if (options.reads) await tx.on<typeof orders>('orders').read()
        await table.peek('payment').catch(() => undefined)
      }),
    option(options.transaction),
  )
  expect(await observe(reading)).toBe(expected)
})

test('a call without a statement succeeds, although the wait that began with it fails', async () => {
  const { client, payments, observe } = await shopWithStuckPayment({})
  const greeting = client.transaction(async (tx) => {
    await tx.on<typeof payments>('payments').greet()
    // This wait begins later, so the first has ended by the time it has.
    const later = outside(() => client.transaction((other) => other.on<typeof payments>('payments').read()))
    expect(await observe(later)).toBe('lock-timeout')
  })
  expect(await observe(greeting)).toBe('does not wait')
})

test('a first statement after a failed wait waits again', async () => {
  const { client, payments, observe, late } = await shopWithStuckPayment({})
  const reading = observe(client.transaction((tx) => tx.on<typeof payments>('payments').readLate()))
  await expect(client.transaction((tx) => tx.on<typeof payments>('payments').read())).rejects.toThrow('waitForCommits')
  late.resolve()
  expect(await reading).toBe('lock-timeout')
})

describe.for(['one service', 'two services'])('a submit in %s', (size) => {
  test.for<readonly [Options, string]>([
    [{}, 'lock-timeout'],
    [{ transaction: 'never' }, 'does not wait'],
    [{ service: 'never' }, 'does not wait'],
    [{ client: 'always', service: 'never' }, 'lock-timeout'],
    [{ client: 'always', transaction: 'never' }, 'lock-timeout'],
    [{ transaction: 'always', service: 'never' }, 'lock-timeout'],
    [{ transaction: 'never', service: 'always' }, 'lock-timeout'],
  ])('with %o beside a stuck commit: %s', async ([options, expected]) => {
    const { client, orders, payments, observe } = await shopWithStuckPayment(options)
    const others = size === 'one service' ? [] : [client.call<typeof orders>('orders').read()]
    const calls = [client.call<typeof payments>('payments').read(), ...others]
    expect(await observe(client.submit(calls, option(options.transaction)))).toBe(expected)
  })
})

test.for([true, 'after-calls', 'after-locks'])('the value %s is refused', async (waitForCommits) => {
  await using verdict = await startInProcess()
  const { world } = verdict
  await using client = await connect({ world, owner: 'shop' })
  const stock = defineParticipant({ name: 'stock', resource: memoryResource(), operations: { take: () => 1 } })
  const bad = { waitForCommits } as unknown as Pick<TransactionOptions, 'waitForCommits'>
  const message = /waitForCommits is .*: expected 'always' or 'never'. Omit the option/
  await expect(connect({ world, owner: 'shop', ...bad })).rejects.toThrow(message)
  await expect(stock.serve({ world, ...bad })).rejects.toThrow(message)
  await expect(client.transaction(() => 1, bad)).rejects.toThrow(message)
  await expect(client.transaction(() => client.join(() => 1, bad))).rejects.toThrow(message)
  const calls = [client.call<typeof stock>('stock').take()]
  await expect(client.submit(calls, bad)).rejects.toThrow(message)
})

test('jobs that are claimed together share one list of the prepared branches', async () => {
  await using stack = new AsyncDisposableStack()
  const { world } = stack.use(await startInProcess())
  const client = stack.use(await connect({ world, owner: 'shop' }))
  const resource = memoryResource()
  const send = vi.fn<(n: number) => void>()
  const mailer = defineParticipant({ name: 'mailer', resource, operations: { send: (n: number) => send(n) } })
  stack.use(await mailer.serve({ world }))
  const inDoubt = vi.spyOn(resource, 'inDoubt')
  await client.transaction(
    (tx) => {
      for (const n of [1, 2, 3, 4]) tx.after<typeof mailer>('mailer').send(n)
    },
    { waitForCommits: 'never' },
  )
  await expect.poll(() => send).toHaveBeenCalledTimes(4)
  expect(inDoubt.mock.calls.filter(([minAgeMs]) => minAgeMs === 0)).toHaveLength(1)
})

test('a misspelled option is not taken for `wait`', async () => {
  await using verdict = await startInProcess()
  await using client = await connect({ world: verdict.world, owner: 'shop' })
  const misspelled = client.transaction(() => 1, { waitForCommit: 'always' } as TransactionOptions)
  await expect(misspelled).rejects.toThrow('Did you mean waitForCommits?')
})

test('a lock timeout of 0 does not abort a transaction whose database needs time to list its branches', async () => {
  await using verdict = await startInProcess()
  const { world } = verdict
  const resource = memoryResource()
  const stock = defineParticipant({
    name: 'stock',
    resource,
    operations: { take: (_: undefined, { table }) => table.add('mug', 1) },
  })
  await using _ = await stock.serve({ world, settings: { lockTimeoutMs: 0 } })
  const list = resource.inDoubt.bind(resource)
  const roundTrip = () => new Promise<void>((resolve) => world.clock.after(20, resolve))
  using _slow = vi.spyOn(resource, 'inDoubt').mockImplementation((...call) => roundTrip().then(() => list(...call)))
  await using client = await connect({ world, owner: 'shop' })
  expect((await client.transaction((tx) => tx.on<typeof stock>('stock').take())).value).toBe(1)
})
