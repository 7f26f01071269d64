import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { connect, isTransactionAborted, type TransactionAborted } from '@verdict/client'
import { currentCallbacks } from '@verdict/context'
import { lmdb } from '@verdict/lmdb'
import { defineParticipant, type Observer, refuse } from '@verdict/participant'
import { afterAll, beforeAll, beforeEach, describe, expect, test, vi } from 'vitest'
import { type MemoryResource, memoryResource, startInProcess } from '../src/index.ts'

const folder = mkdtempSync(join(tmpdir(), 'verdict-after-'))
const store = lmdb({ path: join(folder, 'orders'), durability: 'weak' })

/** The messages that were published, with their keys. */
const sent: { readonly event: string; readonly key: string }[] = []
let failures = 0

const orders = defineParticipant({
  name: 'orders',
  resource: store,
  operations: {
    place: (order: string, { store }) => store.put(`order/${order}`, 'placed'),
    find: (order: string, { store }) => store.get(`order/${order}`),
    async publish(event: string, { store, key, id }) {
      sent.push({ event, key })
      if (failures > 0) {
        failures -= 1
        throw new Error('the broker is down')
      }
      await store.put(`published/${event}`, id)
    },
    async placeAndPublish(order: string, { store, after }): Promise<void> {
      await store.put(`order/${order}`, 'placed')
      after<Orders>('orders').publish(`event of ${order}`)
    },
    async publishEach([event, ...others]: readonly string[], { store, key, after }): Promise<void> {
      if (event === undefined) return
      if (others.length > 0) after<Orders>('orders').publishEach(others)
      sent.push({ event, key })
      if (failures > 0) {
        failures -= 1
        throw new Error('the broker is down')
      }
      await store.put(`published/${event}`, key)
    },
    /** Its `after` fails, which it ignores. */
    async deferWrongly(how: 'to a wrong name' | 'misspelt' | 'a function', { store, after }): Promise<void> {
      await store.put('wrong', how)
      try {
        if (how === 'to a wrong name') after<Stock>('the stock').count()
        // @ts-expect-error there is no such operation
        else if (how === 'misspelt') after<Orders>('orders').publsh('never')
        else after<Orders>('orders').publish((() => 1) as never)
      } catch {}
    },
    async answer(event: string, { store, key }) {
      sent.push({ event, key })
      await store.put(`published/${event}`, key)
      return () => 'a Response, for example, cannot travel'
    },
  },
})
type Orders = typeof orders

const shelf = memoryResource({ tea: 1 })
const stock = defineParticipant({
  name: 'stock',
  resource: shelf,
  operations: {
    take: (pieces: number, { table }) => table.add('tea', -pieces, { min: 0 }),
    left: (_: undefined, { table }) => table.get('tea'),
    count: (_: undefined, { table }) => table.add('counted', 1),
  },
})

type Stock = typeof stock

/** A resource that cannot store deferred calls. */
const simple = memoryResource()
const startSimple = simple.start.bind(simple)
simple.start = async (context) => {
  const { calls: _, ...facts } = await startSimple(context)
  return facts
}
const notes = defineParticipant({ name: 'notes', resource: simple, operations: { add(): void {} } })

let verdict: Awaited<ReturnType<typeof start>>
const start = () => startInProcess({ participants: { orders, stock, notes } })
beforeAll(async () => {
  verdict = await start()
})
afterAll(async () => {
  await verdict.stop()
  rmSync(folder, { recursive: true, force: true })
})
beforeEach(() => {
  sent.length = 0
  failures = 0
})

const published = (event: string) => store.read(`published/${event}`)
const untilPublished = (event: string) => vi.waitFor(() => expect(published(event)).toBeDefined())

async function abortedBy(work: Promise<unknown>): Promise<TransactionAborted> {
  const error = await work.then(
    () => undefined,
    (thrown: unknown) => thrown,
  )
  if (!isTransactionAborted(error)) throw new Error('expected an abort', { cause: error })
  return error
}

describe('a deferred call', () => {
  test('runs once the transaction is committed, with a unique key', async () => {
    let id = ''
    await verdict.client.transaction(async (tx) => {
      id = tx.id
      await tx.on('orders').place('7')
      await tx.on('stock').take(0)
      tx.after('orders').publish('placed 7')
      tx.after('orders').publish('counted 7')
      expect(sent).toEqual([])
    })
    await Promise.all([untilPublished('placed 7'), untilPublished('counted 7')])
    expect(sent.toSorted((a, b) => (a.key < b.key ? -1 : 1))).toEqual([
      { event: 'placed 7', key: `${id}.1` },
      { event: 'counted 7', key: `${id}.2` },
    ])
    expect(published('placed 7')).toBe(id)
  })

  test('adds its participant to the transaction, even if the participant does nothing else', async () => {
    const { receipt } = await verdict.client.transaction((tx) => tx.after('orders').publish('alone'))
    expect(receipt.participants).toEqual(['orders'])
    await untilPublished('alone')
  })

  test('runs although the transaction has only read', async () => {
    const { receipt } = await verdict.client.transaction(async (tx) => {
      await tx.on('orders').find('1')
      await tx.on('stock').left()
      tx.after('orders').publish('found')
    })
    expect(receipt).toMatchObject({ path: 'lone', readOnly: ['stock'] })
    await untilPublished('found')
  })

  test('is retried with the same key after a failure, and takes effect once', async () => {
    failures = 1
    await verdict.client.transaction((tx) => tx.after('orders').publish('again'))
    await untilPublished('again')
    expect(sent).toEqual([sent[0], sent[0]])
  })

  test('can be deferred by a one-shot transaction', async () => {
    const [calls, stockCalls] = [verdict.client.call('orders'), verdict.client.call('stock')]
    const after = [calls.publish('submitted'), calls.publish('submitted, too')]
    const { values } = await verdict.client.submit([stockCalls.take(0), calls.place('9')], { after })
    expect(values).toEqual([1, undefined])
    await Promise.all([untilPublished('submitted'), untilPublished('submitted, too')])
    const refused = verdict.client.submit([stockCalls.take(5)], { after: [calls.publish('refused')] })
    expect((await abortedBy(refused)).reason.code).toBe('resource-refused')
    expect(sent.map(({ event }) => event)).not.toContain('refused')
  })

  test('also runs on an in-memory resource', async () => {
    await verdict.client.transaction((tx) => tx.after('stock').count())
    await vi.waitFor(() => expect(shelf.value('counted')).toBe(1))
  })

  test('succeeds whatever its operation returns', async () => {
    await verdict.client.transaction((tx) => tx.after('orders').answer('answered'))
    await untilPublished('answered')
    expect(sent).toHaveLength(1)
  })

  test('can be deferred by local code of the same service', async () => {
    await verdict.client.transaction((tx) => tx.local(orders, () => tx.after('orders').publish('local')))
    await untilPublished('local')
  })

  test('to any service can be deferred through the context of local code', async () => {
    const before = shelf.value('counted') ?? 0
    await verdict.client.transaction((tx) => tx.local(orders, ({ after }) => after<Stock>('stock').count()))
    await vi.waitFor(() => expect(shelf.value('counted')).toBe(Number(before) + 1))
  })

  test('can be deferred by an operation of its service', async () => {
    await verdict.client.transaction((tx) => tx.on('orders').placeAndPublish('10'))
    await untilPublished('event of 10')
    await verdict.client.submit([verdict.client.call('orders').placeAndPublish('11')])
    await untilPublished('event of 11')
    expect(new Set(sent.map(({ key }) => key)).size).toBe(2)
  })

  test('can defer another call, which runs after it has succeeded', async () => {
    failures = 2
    await verdict.client.transaction((tx) => tx.after('orders').publishEach(['one', 'two', 'three']))
    await untilPublished('three')
    const events = sent.map(({ event }) => event)
    expect(events).toEqual(['one', 'one', 'one', 'two', 'three'])
    expect(new Set(sent.map(({ key }) => key)).size).toBe(3)
  })

  test('waits until it is due', async () => {
    const begunAtMs = Date.now()
    await verdict.client.transaction((tx) => tx.after('orders', { delayMs: 300 }).publish('later'))
    await untilPublished('later')
    expect(Date.now() - begunAtMs).toBeGreaterThanOrEqual(300)
  })
})

describe('the transaction aborts, and no deferred call runs,', () => {
  const expectNone = async () => {
    // A call that is deferred later runs, so an earlier call would have run too.
    await verdict.client.transaction((tx) => tx.after('orders').publish(`marker ${sent.length}`))
    await vi.waitFor(() => expect(sent).toHaveLength(1))
  }

  test('if another service refuses', async () => {
    const work = verdict.client.transaction(async (tx) => {
      tx.after('orders').publish('never')
      await tx.on('stock').take(5)
    })
    await abortedBy(work)
    await expectNone()
  })

  test('if the operation is misspelt', async () => {
    const work = verdict.client.transaction((tx) => {
      // @ts-expect-error there is no such operation
      tx.after('orders').publsh('never')
    })
    expect((await abortedBy(work)).reason).toMatchObject({
      code: 'unknown-operation',
      message: expect.stringMatching(/Did you mean publish\?(?!.*did not await)/),
    })
  })

  test.each([
    ['to a wrong name', 'cannot be the name of a participant'],
    ['misspelt', 'Did you mean publish?'],
    ['a function', 'cannot be sent'],
  ] as const)('if an operation defers a call wrongly (%s), although it ignores the error', async (how, message) => {
    const work = verdict.client.transaction((tx) => tx.on('orders').deferWrongly(how))
    expect((await abortedBy(work)).message).toContain(message)
    expect(store.read('wrong')).toBeUndefined()
  })

  test('if the call may belong to a nested transaction that was rolled back', async () => {
    const work = verdict.client.transaction(async (tx) => {
      tx.after('orders').publish('before')
      const savepoint = currentCallbacks()?.openSavepoint(() => () => true)
      tx.after('orders').publish('inside')
      savepoint?.rollBack()
    })
    expect((await abortedBy(work)).message).toContain('orders.publish was deferred while a nested transaction')
    await expectNone()
  })

  test('if the input cannot be serialized, although the error is caught', async () => {
    const work = verdict.client.transaction(async (tx) => {
      await tx.on('orders').place('8')
      try {
        tx.after('orders').publish((() => 1) as never)
      } catch {}
    })
    expect((await abortedBy(work)).message).toContain('cannot be sent')
    expect(store.read('order/8')).toBeUndefined()
  })

  test('if the call has arguments that its operation would not receive', async () => {
    const publish = (tx: { after(name: 'orders'): unknown }) =>
      (tx.after('orders') as { publish: (...input: readonly unknown[]) => void }).publish
    const deferring = verdict.client.transaction((tx) => publish(tx)('never', 7))
    await expect(deferring).rejects.toThrow('orders.publish was given 2 arguments, but takes only one')
    await verdict.client.transaction((tx) => ['each', 'of two'].forEach(publish(tx)))
    await verdict.idle()
    expect(sent.map(({ event }) => event).toSorted()).toEqual(['each', 'of two'])
  })

  test('if the resource of the called service cannot store deferred calls', async () => {
    const work = verdict.client.transaction((tx) => tx.after('notes').add())
    expect((await abortedBy(work)).reason.code).toBe('keeps-no-calls')
  })

  test.each([
    [{ delayMs: -1 }, 'delayMs is -1'],
    [{ delayMs: 1e15 }, 'a year'],
    [{ at: new Date(Number.NaN) }, 'expected a valid Date'],
    [{ at: new Date(), delayMs: 1 }, 'Remove one of them'],
  ])('for the options %j', async (options, message) => {
    const work = verdict.client.transaction((tx) => tx.after('orders', options).publish('never'))
    expect((await abortedBy(work)).message).toContain(message)
  })
})

describe('idle', () => {
  const hoursFromNow = (hours: number) => new Date(Date.now() + hours * 3_600_000)

  test('waits until all deferred calls have run, including the calls that they defer', async () => {
    await verdict.client.transaction((tx) => tx.after('orders').publishEach(['first', 'second', 'third']))
    await verdict.idle()
    expect(sent.map(({ event }) => event)).toEqual(['first', 'second', 'third'])
  })

  test('runs calls that are delayed until the given time', async () => {
    const counted = () => Number(shelf.value('counted') ?? 0)
    const before = counted()
    await verdict.client.transaction((tx) => {
      tx.after('orders', { delayMs: 3_600_000 }).publish('in an hour')
      tx.after('stock', { at: hoursFromNow(48) }).count()
    })
    await verdict.idle()
    expect(sent).toEqual([])
    await verdict.idle({ upTo: hoursFromNow(2) })
    expect([published('in an hour'), counted()]).toEqual([expect.any(String), before])
    await verdict.idle({ upTo: hoursFromNow(72) })
    expect(counted()).toBe(before + 1)
  })

  test('reaches one attempt for each documented pause, also the last', async () => {
    let attempts = 0
    const send = () => Promise.reject(new Error(`attempt ${++attempts}`))
    const mailer = defineParticipant({
      name: 'down',
      resource: memoryResource(),
      operations: { send },
      outbox: { send: { attempts: 5 } },
    })
    await using _serving = await mailer.serve()
    await verdict.client.transaction((tx) => (tx.after as (name: string) => { send(): void })('down').send())
    await verdict.idle()
    for (const seconds of [1, 2, 4, 8]) await verdict.idle({ upTo: new Date(Date.now() + seconds * 1_000) })
    expect(attempts).toBe(5)
  })

  test('skips the pause after a failure', async () => {
    failures = 1
    await verdict.client.transaction((tx) => tx.after('orders').publish('once more'))
    await verdict.idle()
    expect([sent.length, published('once more')]).toEqual([1, undefined])
    await verdict.idle({ upTo: hoursFromNow(1) })
    expect(published('once more')).toEqual(expect.any(String))
  })
})

describe('an instance', () => {
  const defineMailer = (resource: MemoryResource) =>
    defineParticipant({
      name: 'mailer',
      resource,
      operations: {
        send(): void {
          throw refuse('declined', 'card 4711\nof anna')
        },
      },
    })

  test('does not log a call as failed if a later attempt has already begun', async () => {
    const resource = memoryResource()
    const start = resource.start.bind(resource)
    const settle = vi.fn(() => Promise.resolve(false))
    resource.start = async (context) => {
      const { calls, ...facts } = await start(context)
      return { ...facts, ...(calls && { calls: { ...calls, settle } }) }
    }
    const send = (): never => {
      throw refuse('closed')
    }
    const late = defineParticipant({ name: 'late', resource, operations: { send } })
    const events: string[] = []
    const onEvent: Observer = (event) => void events.push(event.kind)
    await using serving = await late.serve({ world: verdict.world, onEvent })
    await verdict.client.transaction((tx) => tx.after<typeof late>('late').send())
    await vi.waitFor(() => expect(settle).toHaveBeenCalledOnce())
    await serving.stop()
    expect(events).not.toContain('failed')
  })

  test('logs a call that has failed permanently, without the text of the refusal', async () => {
    const failed = Promise.withResolvers<string>()
    const mailer = defineMailer(memoryResource())
    const onEvent: Observer = (event) => {
      if (event.kind === 'failed') failed.resolve(String(event.error))
    }
    await using _serving = await mailer.serve({ world: verdict.world, onEvent })
    await using client = await connect<{ mailer: typeof mailer }>({ owner: 'shop', world: verdict.world })
    await client.transaction((tx) => tx.after('mailer').send())
    expect(await failed.promise).toMatch(
      /^Error: "declined" in mailer\.send\. Run `verdict call show mailer \S+` to see the reason\. .*$/,
    )
  })

  test('reports an attempt that threw or timed out, with its call and the pause until the next attempt', async () => {
    const [thrown, late] = [Promise.withResolvers<unknown>(), Promise.withResolvers<unknown>()]
    const mailer = defineParticipant({
      name: 'mailer',
      resource: memoryResource(),
      operations: {
        send(): void {
          throw new Error('the mail server is down')
        },
        hang: () => new Promise<void>(() => {}),
      },
    })
    const onEvent: Observer = (event) => {
      if (event.kind === 'failed') (event.what === 'mailer.send' ? thrown : late).resolve(event)
    }
    await using _serving = await mailer.serve({ world: verdict.world, onEvent, settings: { callBudgetMs: 100 } })
    await using client = await connect<{ mailer: typeof mailer }>({ owner: 'shop', world: verdict.world })
    const { receipt } = await client.transaction((tx) => {
      tx.after('mailer').send()
      tx.after('mailer').hang()
    })
    const { id } = receipt
    const message = expect.stringContaining('callBudgetMs')
    const retryInMs: unknown = expect.toSatisfy((ms: number) => ms >= 250 && ms <= 1_000)
    expect(await thrown.promise).toMatchObject({ id, call: `${id}.1`, retryInMs })
    expect(await late.promise).toMatchObject({ id, call: `${id}.2`, retryInMs, error: { message } })
  })

  test('runs the calls that it has just stored before it stops', async () => {
    const mailed: number[] = []
    const mailer = defineParticipant({
      name: 'mailer',
      resource: memoryResource(),
      operations: { send: (mail: number) => void mailed.push(mail) },
    })
    const serving = await mailer.serve({ world: verdict.world, settings: { callsAtOnce: 1 } })
    await using client = await connect<{ mailer: typeof mailer }>({ owner: 'shop', world: verdict.world })
    await client.transaction((tx) => {
      for (const mail of [1, 2, 3]) tx.after('mailer').send(mail)
    })
    await serving.stop()
    expect(mailed.toSorted((one, other) => one - other)).toEqual([1, 2, 3])
  })

  test('stops although its store does not reply during an attempt', async () => {
    const silent = memoryResource()
    const startSilent = silent.start.bind(silent)
    const requested = Promise.withResolvers<void>()
    silent.start = async (context) => {
      const { calls, ...facts } = await startSilent(context)
      if (calls === undefined) throw new Error('the store keeps no deferred calls')
      const open = () => {
        requested.resolve()
        return new Promise<never>(() => {})
      }
      return { ...facts, calls: { ...calls, open } }
    }
    const mailer = defineMailer(silent)
    const serving = await mailer.serve({ world: verdict.world, settings: { drainMs: 50 } })
    await using client = await connect<{ mailer: typeof mailer }>({ owner: 'shop', world: verdict.world })
    await client.transaction((tx) => tx.after('mailer').send())
    await requested.promise
    await serving.stop()
  })
})

test('a call that is not deferred has no key', async () => {
  const work = verdict.client.transaction((tx) => tx.on('orders').publish('now'))
  expect((await abortedBy(work)).message).toContain('tx.after')
})
