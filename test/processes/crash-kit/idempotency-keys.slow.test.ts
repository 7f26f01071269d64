import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { connect, type IdempotentResult, outside } from '@verdict/client'
import { type LmdbSession, lmdb } from '@verdict/lmdb'
import { mysql } from '@verdict/mysql'
import { defineParticipant, type Resource } from '@verdict/participant'
import { type PostgresSession, postgres } from '@verdict/postgres'
import type { Subscription, World } from '@verdict/runtime'
import { memoryResource, startInProcess } from '@verdict/testing'
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest'
import { type CrashMoment, Probe } from '../../crash-points/probe.ts'
import { overrideMembers, tapParticipant } from '../../crash-points/tapped-participant.ts'
import { isAvailable, type ServerName, serverNames, startServer } from '../differential/database.ts'

// The calling service crashes during a request with an idempotency key, and another instance gets the repeat.

/** The database of the calling service. Each order has a number. */
interface Store {
  resource(): Resource<object>
  add(session: object, number: number): Promise<unknown>
  has(session: object, number: number): Promise<boolean>
}

async function openSql(name: ServerName, stack: AsyncDisposableStack): Promise<Store> {
  const server = stack.adopt(await startServer(name), (started) => started.stop())
  const database = stack.adopt(await server.createDatabase(), (created) => created.close())
  const { url } = database
  return {
    resource: () =>
      name === 'postgres' ? postgres({ connectionString: url }) : mysql({ uri: url, allowRepeatableRead: true }),
    add: ({ sql }: PostgresSession, number) => sql.query(`insert into note values (${number})`), // as on MySQL
    has: async (_, number) =>
      Object(await outside(() => database.execute(`select step from note where step = ${number}`))).length > 0,
  }
}

function openLmdb(stack: AsyncDisposableStack): Store {
  const path = stack.adopt(mkdtempSync(join(tmpdir(), 'verdict-keys-')), (made) => rmSync(made, { recursive: true }))
  return {
    resource: () => lmdb({ path, durability: 'weak' }),
    add: ({ store }: LmdbSession, number) => store.put(`order ${number}`, true),
    has: async ({ store }: LmdbSession, number) => (await store.get(`order ${number}`)) === true,
  }
}

/** With only the stock as a writer, the key is all that the caller's branch writes. */
type Writers = 'orders' | 'orders and stock' | 'stock'

/** Whether the crashed attempt commits. After a vote that was never sent, both outcomes are correct. */
type Point = readonly [moment: CrashMoment, commits: boolean | undefined]

const onePhase: readonly Point[] = [
  ['called', false],
  ['returned', false],
  ['committing', false],
  ['committed', true],
]
const twoPhase: readonly Point[] = [
  ['returned', false],
  ['preparing', false],
  ['durable', undefined],
  ['ending', true],
  ['ended', true],
]
const cases = [
  ...onePhase.map((point) => ['orders', ...point] as const),
  ...twoPhase.map((point) => ['orders and stock', ...point] as const),
  ...twoPhase.slice(2).map((point) => ['stock', ...point] as const),
]

const settings = { inquireAfterMs: 0, inquirySpreadMs: 0, sweepMs: 200, drainMs: 5, callerGoneMs: 200 }
const onEvent = (): void => undefined // the failures are intended
const shelf = memoryResource()
const stock = defineParticipant({
  name: 'stock',
  resource: shelf,
  operations: { reserve: (number: number, { table }) => table.add(`order ${number}`, 1) },
})

/** Each run of a callback writes different rows, so that no lock or constraint can hide a second commit. */
let lastNumber = 0

interface Orders {
  /** The numbers that the callbacks of this instance have drawn. */
  readonly numbers: readonly number[]
  place(writers: Writers, idempotencyKey: string, budgetMs?: number): Promise<IdempotentResult<number>>
  has(number: number): Promise<boolean>
  crash(): Promise<void>
}

async function startOrders(store: Store, shared: World, probe: Probe = new Probe({})): Promise<Orders> {
  const subscriptions: Subscription[] = []
  const bus = overrideMembers(shared.bus, {
    publish(...message) {
      if (!probe.isDead) shared.bus.publish(...message)
    },
    subscribe(...interest) {
      const subscription = shared.bus.subscribe(...interest)
      subscriptions.push(subscription)
      return subscription
    },
  })
  const world = { ...shared, bus }
  const tapped = tapParticipant(defineParticipant({ name: 'orders', resource: store.resource() }), probe)
  const serving = await tapped.participant.serve({ world, settings, onEvent })
  const verdict = await connect<{ stock: typeof stock }>({ owner: 'orders', world })
  const ended = new AbortController()
  onTestFinished(async () => {
    ended.abort()
    await verdict.close()
    await serving.stop()
  })
  const numbers: number[] = []
  return {
    numbers,
    place: (writers, idempotencyKey, budgetMs = 20_000) =>
      verdict.transaction(
        async (tx) => {
          lastNumber += 1
          const number = lastNumber
          numbers.push(number)
          await probe.reach('called')
          if (writers !== 'stock') await tx.local(tapped.participant, (session) => store.add(session, number))
          if (writers !== 'orders') await tx.on('stock').reserve(number)
          await probe.reach('returned')
          return number
        },
        { idempotencyKey, budgetMs, signal: ended.signal, wait: 'applied' },
      ),
    has: async (number) =>
      (await verdict.transaction((tx) => tx.local(tapped.participant, (session) => store.has(session, number)))).value,
    async crash() {
      probe.die()
      for (const subscription of subscriptions) subscription.unsubscribe()
      await tapped.disconnect()
      await serving.stop()
    },
  }
}

describe.each([...serverNames.filter(isAvailable), 'lmdb' as const])('on %s', (name) => {
  const stack = new AsyncDisposableStack()
  let store: Store
  let world: World
  beforeAll(async () => {
    store = name === 'lmdb' ? openLmdb(stack) : await openSql(name, stack)
    world = stack.use(await startInProcess()).world
    stack.use(await stock.serve({ world, settings, onEvent }))
  })
  afterAll(() => stack.disposeAsync())

  test.each(cases)(
    'a request that writes in %s takes effect once after a crash at "%s"',
    async (writers, hold, commits) => {
      const key = `${writers} ${hold}`
      const probe = new Probe({ hold })
      const crashing = await startOrders(store, world, probe)
      expect(await Promise.race([probe.held, crashing.place(writers, key, 5_000)])).toBe('held')

      // LMDB has only one instance at a time. Elsewhere, an impatient repeat also arrives before the crash.
      const other = name === 'lmdb' ? undefined : await startOrders(store, world)
      const early = await other?.place(writers, key, 200).catch((error: unknown) => error)
      const earlyRuns = other?.numbers.length ?? 0
      await crashing.crash()
      const next = other ?? (await startOrders(store, world))
      const [repeat, again] = await Promise.all([next.place(writers, key), next.place(writers, key)])

      expect(earlyRuns).toBe(0)
      if (early instanceof Error) expect(Object(early).code).toMatch(/^idempotency-key-(in-use|unchecked)$/)
      else if (early !== undefined) expect(early).toMatchObject({ replayed: true, value: repeat.value })
      if (commits !== undefined) expect(repeat.replayed).toBe(commits)
      expect(next.numbers).toEqual(repeat.replayed ? [] : [repeat.value])
      if (repeat.replayed) expect(crashing.numbers).toEqual([repeat.value])
      expect(again).toMatchObject({ replayed: true, value: repeat.value, receipt: { id: repeat.receipt.id } })
      await expect.poll(() => shelf.prepared()).toBe(0)
      for (const number of [...crashing.numbers, ...next.numbers]) {
        expect(await next.has(number)).toBe(writers !== 'stock' && number === repeat.value)
        expect(shelf.value(`order ${number}`)).toBe(writers !== 'orders' && number === repeat.value ? 1 : undefined)
      }
    },
  )
})
