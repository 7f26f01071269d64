import { AsyncLocalStorage } from 'node:async_hooks'
import { connect, type Metadata } from '@verdict/client'
import { type CallContext, defineParticipant, type Resource, refuse } from '@verdict/participant'
import { systemClock } from '@verdict/runtime'
import { describe, expect, test, vi } from 'vitest'
import { memoryDatabase, memoryResource, startInProcess } from '../../src/index.ts'
import { SimulatedDatabase } from '../../src/simulated-resource/database.ts'
import { AmbientStore } from '../ambient-store.ts'
import { call, open, type Service, start, step } from './services.ts'

const origin = ({ caller, owner, metadata }: CallContext) => ({ caller, owner, metadata })

const metadata = { tenant: 'acme' }

const withMetadata = { metadata: () => metadata }

describe('caller, owner and metadata', () => {
  test('describe each call of a chain', async () => {
    const { client } = await start({ orders: open, stock: open, ledger: open }, withMetadata)
    const { value } = await client.transaction((tx) =>
      call(tx, 'orders', async (orders) => [
        origin(orders),
        await call(orders, 'stock', async (stock) => [origin(stock), await call(stock, 'ledger', origin)]),
      ]),
    )
    expect([value].flat(3)).toEqual(['shop', 'orders', 'stock'].map((caller) => ({ caller, owner: 'shop', metadata })))
  })

  test("describe direct and delegated calls in the owner's own branch", async () => {
    const store = new AmbientStore()
    const { client } = await start({ orders: { ...open, store }, stock: open }, withMetadata)
    const { value } = await client.transaction(async (tx) => {
      await store.add('n')
      return [await call(tx, 'orders', origin), await call(tx, 'stock', (stock) => call(stock, 'orders', origin))]
    })
    expect(value).toEqual(['shop', 'stock'].map((caller) => ({ caller, owner: 'shop', metadata })))
  })

  test('name the owner in a one-shot, which has no metadata', async () => {
    const { client } = await start({ stock: open, ledger: open }, withMetadata)
    const planned = ['stock', 'ledger'].map((name) => client.call<Service>(name).run(step(origin)))
    const expected = { caller: 'shop', owner: 'shop', metadata: {} }
    expect((await client.submit(planned)).values).toEqual([expected, expected])
  })

  test('name the service that deferred, forwarded or refused a call, without metadata', async () => {
    const { client, services, idle } = await start({ orders: open, stock: open, ledger: open }, withMetadata)
    const seen: Record<string, unknown> = {}
    const note = (what: string) =>
      step((context) => {
        seen[what] = origin(context)
      })
    await client.transaction(async (tx) => {
      await tx.local(services.orders, ({ table }) => table.add('n', 1))
      tx.after<Service>('ledger').run(note("forwarded from the owner's database"))
      const otherwise = client.call<Service>('orders').run(note('compensation'))
      tx.after<Service>('stock', { otherwise }).run(step(() => Promise.reject(refuse('sold-out'))))
      tx.after<Service>('stock').run(note('deferred by the owner'))
      await call(tx, 'stock', ({ after }) => {
        after<Service>('stock').run(note('deferred by an operation'))
        after<Service>('ledger').run(note('forwarded for an operation'))
      })
    })
    await idle()
    const by = (caller: string) => ({ caller, owner: caller, metadata: {} })
    expect(seen).toEqual({
      'deferred by the owner': by('shop'),
      'deferred by an operation': by('stock'),
      "forwarded from the owner's database": by('orders'),
      'forwarded for an operation': by('stock'),
      compensation: by('stock'),
    })
  })

  test('name the participant itself in a scheduled call, which needs no entry in callers', async () => {
    const wallMs = vi.fn<() => number>().mockReturnValue(Date.UTC(2026, 0, 1, 2, 59, 59, 990))
    const clock = { ...systemClock, wallMs }
    await using verdict = await startInProcess()
    const faults = { latencyMs: [0, 0], flushMs: [0, 0], noticeMs: [0, 0] } as const
    const seen = Promise.withResolvers<unknown>()
    const books = defineParticipant({
      name: 'books',
      resource: memoryResource(new SimulatedDatabase({ clock, random: verdict.world.random, faults })),
      callers: [],
      operations: { close: (_: undefined, context) => seen.resolve(origin(context)) },
      schedules: { close: '0 3 * * *' },
    })
    await using _served = await books.serve({ world: { ...verdict.world, clock } })
    // The clock stands still until the service has looked at its schedule more than once, and so has stored it.
    const reads = wallMs.mock.calls.length
    await vi.waitFor(() => expect(wallMs.mock.calls.length).toBeGreaterThan(reads + 20))
    wallMs.mockReturnValue(Date.UTC(2026, 0, 1, 3, 0, 1))
    expect(await seen.promise).toEqual({ caller: 'books', owner: 'books', metadata: {} })
  })

  test('give way to members of the same names in the session of a custom resource', async () => {
    const own = { on: 1, caller: 2, owner: 3, metadata: 4 }
    const inner = memoryResource(memoryDatabase())
    const openBranch = inner.open.bind(inner)
    inner.open = async (options) => {
      const branch = await openBranch(options)
      Object.assign(branch.session, own)
      return branch
    }
    const custom = defineParticipant({
      name: 'custom',
      resource: inner as unknown as Resource<typeof own>,
      operations: { sum: (_: undefined, { on, caller, owner, metadata }) => on + caller + owner + metadata },
    })
    await using verdict = await startInProcess({ participants: { custom } })
    expect((await verdict.client.transaction((tx) => tx.on('custom').sum())).value).toBe(10)
  })
})

describe('metadata', () => {
  test('is read once in the context of the caller, also if the transaction is retried', async () => {
    const tenant = new AsyncLocalStorage<string>()
    const read = vi.fn<() => Metadata>(() => ({ tenant: tenant.getStore() }))
    const { client } = await start({ stock: open }, { metadata: read })
    const seen: unknown[] = []
    const work = ({ metadata }: CallContext): void => {
      if (seen.push(metadata) === 1) throw refuse('later', undefined, { retryable: true })
    }
    await tenant.run('acme', () => client.transaction((tx) => call(tx, 'stock', work), { retry: 'retryable' }))
    expect(seen).toEqual([metadata, metadata])
    expect(read).toHaveBeenCalledOnce()
  })

  test('cannot be changed by the callback, or by a service in between', async () => {
    const mutable = { tenant: 'acme' }
    const { client } = await start({ orders: open, stock: open }, { metadata: () => mutable })
    const { value } = await client.transaction((tx) => {
      mutable.tenant = 'callback'
      return call(tx, 'orders', (orders) => {
        Object.assign(orders.metadata, { tenant: 'orders' })
        return call(orders, 'stock', (stock) => stock.metadata)
      })
    })
    expect(value).toEqual(metadata)
  })

  test('reaches the transactions of a lease', async () => {
    const { client } = await start({ stock: open }, withMetadata)
    await using lease = await client.lock('stock')
    expect((await lease.transaction((tx) => call(tx, 'stock', (stock) => stock.metadata))).value).toEqual(metadata)
  })

  test('is empty if the option returns undefined', async () => {
    const { client } = await start({ stock: open }, { metadata: () => undefined })
    expect((await client.transaction((tx) => call(tx, 'stock', (stock) => stock.metadata))).value).toEqual({})
  })

  test('that is no plain object, or cannot be sent, is refused before the callback runs', async () => {
    const read = vi.fn<() => Metadata>()
    const { client } = await start({ stock: open }, { metadata: read })
    const work = vi.fn<() => void>()
    const cases: readonly (readonly [unknown, string])[] = [
      ['acme', 'The metadata option returned a string: expected a plain object'],
      [null, 'returned null'],
      [['acme'], 'returned a list'],
      [Promise.resolve(metadata), 'returned a Promise'],
      [new Map([['tenant', 'acme']]), 'expected a plain object'],
      [{ user: () => 'ada' }, 'The metadata cannot be sent'],
      [{ user: 'x'.repeat(70_000) }, 'but the limit is 65536'],
    ]
    for (const [value, message] of cases) {
      read.mockReturnValue(value as Metadata)
      await expect(client.transaction(work)).rejects.toThrow(message)
    }
    expect(work).not.toHaveBeenCalled()
  })

  test('must be given to connect as a function', async () => {
    await using verdict = await startInProcess()
    await expect(connect({ world: verdict.world, owner: 'shop', metadata: metadata as never })).rejects.toThrow(
      'metadata is an object: expected a function',
    )
  })
})
