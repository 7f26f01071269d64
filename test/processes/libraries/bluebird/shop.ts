import { createRequire } from 'node:module'
import { setImmediate } from 'node:timers/promises'
import { startInProcess } from '@verdict/testing'
import createKnex, { type Knex } from 'knex'
import { startService } from 'verdict'
import { expect } from 'vitest'
import { type ServerName, startServer } from '../../differential/database.ts'

/** The part of a Bookshelf model that the tests use. Bookshelf has no types for the current Knex. */
type Model = new (attributes: object) => Record<'save' | 'fetch', (...args: unknown[]) => PromiseLike<unknown>>
type Bookshelf = (knex: Knex) => { model(name: string, options: object): Model }

export const declined: Error = new Error('declined')

/** Starts a service whose database is a Knex instance. */
export async function startShop(end: AsyncDisposableStack, serverName: ServerName) {
  const server = end.adopt(await startServer(serverName), (started) => started.stop())
  const database = end.adopt(await server.createDatabase('read committed'), (created) => created.close())
  const client = serverName === 'postgres' ? 'pg' : 'mysql2'
  const knex = end.adopt(createKnex({ client, connection: database.url, log: { warn() {} } }), (one) => one.destroy())
  end.use(await startInProcess({ participants: {} }))
  const verdict = end.use(await startService({ name: 'shop', database: knex, signals: [] }))
  const bookshelf: Bookshelf = createRequire(import.meta.url)('bookshelf')
  const Note = bookshelf(knex).model('Note', { tableName: 'note', idAttribute: 'step' })
  const transaction = (work: () => unknown) =>
    verdict.transaction(async () => void (await work()), { wait: 'applied', budgetMs: 60_000 })
  /** Returns a query, which is sent only when its `then` is called. */
  const insert = (step: number): PromiseLike<unknown> => knex('note').insert({ step })
  return { database, verdict, Note, transaction, insert }
}

export type Shop = Awaited<ReturnType<typeof startShop>>

const [aborts, commits, hasNone] = [1, 2, 3]
const orders = [
  [aborts, commits, hasNone],
  [aborts, hasNone, commits],
  [commits, aborts, hasNone],
  [commits, hasNone, aborts],
  [hasNone, aborts, commits],
  [hasNone, commits, aborts],
]

/**
 * Runs a step of three requests in the same turn, in each order: one aborts, one commits, and one has no transaction.
 * Each request must write its number as a note, either in that step or in `before`.
 */
export async function expectSeparateRequests(
  shop: Shop,
  act: (step: number) => unknown,
  before?: (step: number) => unknown,
): Promise<void> {
  for (const order of orders) {
    const [start, finish] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()]
    const requests = []
    for (const step of order) {
      const [ready, acted] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()]
      const work = async (): Promise<void> => {
        await before?.(step)
        ready.resolve()
        await start.promise
        await act(step)
        acted.resolve()
        await finish.promise
        if (step === aborts) throw declined
      }
      const running = step === hasNone ? work() : shop.transaction(work)
      const outcome = running.then(
        () => 'done',
        (error: Error) => (error.cause === declined ? 'declined' : String(error)),
      )
      await Promise.race([ready.promise, outcome])
      requests.push({ acted: Promise.race([acted.promise, outcome]), outcome })
    }
    await setImmediate() // Bluebird's queue is empty now, so the first request wakes it
    start.resolve()
    await Promise.all(requests.map(({ acted }) => acted))
    finish.resolve()
    const outcomes = await Promise.all(requests.map(({ outcome }) => outcome))
    expect({ order, outcomes, rows: await shop.database.takeChanges() }).toEqual({
      order,
      outcomes: order.map((step) => (step === aborts ? 'declined' : 'done')),
      rows: [`note ${commits}`, `note ${hasNone}`],
    })
  }
}

/** Checks that a save stays in the transaction of its request, and that a fetch sees what its request has written. */
export async function expectSeparateModels(shop: Shop): Promise<void> {
  await expectSeparateRequests(shop, (step) => new shop.Note({ step }).save(null, { method: 'insert' }))
  await expectSeparateRequests(shop, (step) => new shop.Note({ step }).fetch(), shop.insert)
}
