import { outside, type RunningService, type Transaction } from 'verdict'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { canRunServers } from '../../../infra/servers/cluster.ts'
import { until } from '../../../infra/servers/until.ts'
import { type Services, Shop } from './shop.ts'

// The server is frozen, so its connections stay open, and only the missing replies show the outage.
describe.skipIf(!canRunServers())('R38, R42: beside a branch in doubt while no leader answers', () => {
  const end = new AsyncDisposableStack()
  let shop: Shop
  let verdict: RunningService<Services>
  /** Lets a transaction continue that has called `stock` before the outage, and returns its result. */
  let continueAfterCall: () => Promise<unknown>

  beforeAll(async () => {
    shop = await Shop.start(end, 'PostgreSQL')
    verdict = await shop.startOrders()
    const [called, continued] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()]
    const work = async (tx: Transaction<Services>): Promise<void> => {
      await tx.on('stock').record(0)
      called.resolve()
      await continued.promise
      await shop.book(shop.nextId(), 3)
    }
    const early = verdict.transaction(work, { budgetMs: 60_000 }).catch((error: unknown) => error)
    continueAfterCall = () => {
      continued.resolve()
      return early
    }
    await called.promise
    const frozen = Promise.withResolvers<void>()
    using _trap = shop.stock.proxy.before(/prepare transaction/i, async () => {
      await until(async () => (await shop.prepared('orders')).length === 1)
      shop.cluster.member('a').freeze()
      frozen.resolve()
      return 'send'
    })
    verdict.transaction((tx) => shop.order(tx, shop.nextId())).catch(() => undefined)
    await frozen.promise
  })
  afterAll(async () => {
    await using _ = end
    await endOutage()
  })

  async function endOutage(): Promise<void> {
    shop.cluster.member('a').thaw()
    await continueAfterCall()
    await until(async () => verdict.isReady && (await shop.prepared('orders')).length === 0)
  }

  test.each<[string, 'entry' | 'record', (tx: Transaction<Services>, id: number) => Promise<unknown>]>([
    ['a query', 'entry', (_, id) => shop.book(id, 1)],
    ['an operation of the service itself', 'record', (tx, id) => tx.on('orders').record(id)],
  ])('%s commits', async (_, table, work) => {
    const id = shop.nextId()
    await verdict.transaction((tx) => work(tx, id))
    expect(await shop.ids('orders', table)).toContain(id)
  })

  test('a transaction that has used another service aborts', async () => {
    expect(await continueAfterCall()).toMatchObject({ reason: { code: 'lock-timeout', retryable: true } })
  })

  test("waitForCommits: 'always' aborts", async () => {
    const booking = verdict.transaction(() => shop.book(shop.nextId(), 1), {
      waitForCommits: 'always',
      budgetMs: 4_000,
    })
    await expect(booking).rejects.toMatchObject({ reason: { code: 'lock-timeout', retryable: true } })
  })

  test('a transaction that has not waited cannot call another service, even after the outage', async () => {
    const id = shop.nextId()
    const work = async (tx: Transaction<Services>): Promise<void> => {
      await shop.book(id, 1)
      await outside(endOutage)
      await tx.on('stock').record(id)
    }
    const reason = { retryable: true, message: expect.stringContaining('cannot use another service') }
    await expect(verdict.transaction(work, { budgetMs: 60_000 })).rejects.toMatchObject({ reason })
    expect(await shop.ids('orders', 'entry')).not.toContain(id)
  })

  test('once a leader answers again, local work does not pass a stuck commit', async () => {
    await endOutage()
    const released = Promise.withResolvers<'send'>()
    using _trap = shop.orders.proxy.before(/commit prepared/i, () => released.promise)
    await verdict.transaction((tx) => shop.order(tx, shop.nextId(), 2), { wait: 'decided' })
    using _release = { [Symbol.dispose]: () => released.resolve('send') }
    // The outage ends for the client with the reply to its open `hello`, which it resends only after a pause.
    const book = () => verdict.transaction(() => shop.book(shop.nextId(), 1)).catch((error: unknown) => error)
    await expect.poll(book).toMatchObject({ reason: { code: 'lock-timeout', retryable: true } })
  })
})
