// An outage of the servers in the middle of a load, beside a branch in doubt, and the audit that follows it.

import { afterCommit, isTransactionAborted, type RunningService } from 'verdict'
import { expect } from 'vitest'
import type { DatabaseKind } from '../../../infra/servers/fixture.ts'
import type { Member } from '../../../infra/servers/member.ts'
import { until } from '../../../infra/servers/until.ts'
import { type Services, Shop } from './shop.ts'

const localWork = ['plain', 'serializable', 'key', 'afterCommit', 'deferred'] as const
type Work = (typeof localWork)[number] | 'remote'

/** Each kind of local work has an account, for which this many clients compete. The order in doubt locks account 0. */
const clients = 2
const spareAccount = localWork.length + 1

/** Clients that run each kind of work in a loop, and record the outcomes. */
class Load {
  readonly committed: { readonly work: Work; readonly id: number }[] = []
  /** The ids for which `afterCommit` has run. */
  readonly confirmed: number[] = []
  /** The errors of local work, of which there must be none. */
  readonly failures: string[] = []
  /** The remote orders that may have committed or not. */
  readonly doubted: number[] = []
  readonly #shop: Shop
  readonly #verdict: RunningService<Services>
  readonly #loops: Promise<void>[] = []
  #isOver = false

  constructor(shop: Shop, verdict: RunningService<Services>) {
    this.#shop = shop
    this.#verdict = verdict
    for (const work of localWork) for (let n = 0; n < clients; n += 1) this.#loops.push(this.#repeat(work))
  }

  idsOf(...works: Work[]): number[] {
    return sorted(this.committed.filter(({ work }) => works.includes(work)).map(({ id }) => id))
  }

  /** Waits until each kind of local work has committed this many more times. */
  async advance(commits: number): Promise<void> {
    const goals = localWork.map((work) => ({ work, goal: this.idsOf(work).length + commits }))
    await until(() => this.failures.length > 0 || goals.every(({ work, goal }) => this.idsOf(work).length >= goal))
    expect(this.failures).toEqual([])
  }

  /** Places an order that needs `stock`, on the account 0. Returns its error, if it has one. */
  async order(budgetMs: number): Promise<unknown> {
    const id = this.#shop.nextId()
    try {
      await this.#verdict.transaction((tx) => this.#shop.order(tx, id, 0), { budgetMs })
      this.committed.push({ work: 'remote', id })
      return undefined
    } catch (error) {
      if (!isTransactionAborted(error)) this.doubted.push(id)
      return error
    }
  }

  async stop(): Promise<void> {
    this.#isOver = true
    await Promise.all(this.#loops)
  }

  async #repeat(work: (typeof localWork)[number]): Promise<void> {
    while (!this.#isOver && this.failures.length === 0) {
      const id = this.#shop.nextId()
      await this.#run(work, id).then(
        () => this.committed.push({ work, id }),
        (error: unknown) => this.failures.push(`${work}: ${String(error)}`),
      )
    }
  }

  async #run(work: (typeof localWork)[number], id: number): Promise<void> {
    const [shop, verdict] = [this.#shop, this.#verdict]
    const account = 1 + localWork.indexOf(work)
    if (work === 'serializable') {
      await verdict.transaction(() => shop.bookFromRead(id, account), {
        isolationLevel: 'serializable',
        retry: 'contention',
        budgetMs: 30_000,
      })
    } else if (work === 'key') {
      const send = () =>
        verdict.transaction(() => shop.book(id, account).then(() => id), { idempotencyKey: `order-${id}` })
      expect(await send()).toMatchObject({ replayed: false, value: id })
      expect(await send()).toMatchObject({ replayed: true, value: id })
    } else {
      await verdict.transaction(async (tx) => {
        await shop.book(id, account)
        if (work === 'afterCommit') afterCommit(() => this.confirmed.push(id))
        if (work === 'deferred') tx.after('stock').record(id)
      })
    }
  }
}

function sorted(ids: readonly number[]): number[] {
  return ids.toSorted((a, b) => a - b)
}

/** Stops the only server, or the leader and one more of three. */
async function stopMajority({ cluster }: Shop): Promise<Member[]> {
  const leader = await until(() => cluster.leader())
  const stopped = [leader.member, ...cluster.members.filter((one) => one !== leader.member).slice(1)]
  await Promise.all(stopped.map((member) => member.kill()))
  return stopped
}

/**
 * Counts the branches of `orders` that wait for an outcome. MySQL and MariaDB also list a local transaction as prepared
 * while it commits, so a branch counts only if it is still prepared after the local work has moved on.
 */
async function countInDoubt(shop: Shop, load: Load): Promise<number> {
  const before = await shop.prepared('orders')
  await load.advance(clients)
  return (await shop.prepared('orders')).filter((name) => before.includes(name)).length
}

/**
 * Stops the servers before `stock` votes on two transactions that `orders` has prepared: an order, and the transaction
 * that hands deferred calls over.
 */
async function stopDuringCommit(shop: Shop, load: Load): Promise<Member[]> {
  const stopped = Promise.withResolvers<Member[]>()
  const areBothPrepared = async (): Promise<boolean> => (await countInDoubt(shop, load)) === 2
  using _trap = shop.stock.proxy.before(/prepare transaction|xa prepare/i, async () => {
    stopped.resolve(until(areBothPrepared, 10_000).then(() => stopMajority(shop)))
    await stopped.promise
    return 'send'
  })
  expect(await load.order(8_000)).toMatchObject({ code: 'in-doubt' })
  return await stopped.promise
}

async function expectQuickAborts(shop: Shop, verdict: RunningService<Services>): Promise<void> {
  // All orders use one row, so each shows that the one before it has released its lock.
  for (let orders = 0; orders < 10; orders += 1) {
    const ordering = verdict.transaction((tx) => shop.order(tx, shop.nextId(), spareAccount))
    const error: unknown = await ordering.catch((thrown: unknown) => thrown)
    expect(error).toMatchObject({ name: 'TransactionAborted', status: 503, answer: { code: 'unavailable' } })
    expect(String(error)).toContain('stock cannot be used')
  }
}

async function audit(shop: Shop, load: Load): Promise<void> {
  await until(async () => [...(await shop.prepared('orders')), ...(await shop.prepared('stock'))].length === 0)
  const entries = await shop.ids('orders', 'entry')
  const tookEffect = load.doubted.filter((id) => entries.includes(id))
  expect(entries).toEqual(sorted([...load.idsOf(...localWork, 'remote'), ...tookEffect]))
  await shop.expectBalance()
  expect(sorted(load.confirmed)).toEqual(load.idsOf('afterCommit'))
  const atStock = sorted([...load.idsOf('deferred', 'remote'), ...tookEffect])
  await expect.poll(() => shop.ids('stock', 'record')).toEqual(atStock)
}

/** @param commits how often each kind of local work commits before, during and after the outage */
export async function runOutageUnderLoad(
  kind: DatabaseKind,
  servers: readonly string[],
  commits: number,
): Promise<void> {
  await using end = new AsyncDisposableStack()
  const shop = await Shop.start(end, kind, servers)
  const verdict = await shop.startOrders()
  const load = new Load(shop, verdict)
  end.defer(() => load.stop())
  expect(await load.order(30_000)).toBeUndefined()
  await load.advance(commits)

  const stopped = await stopDuringCommit(shop, load)
  await load.advance(commits)
  // With a server left, NATS is reachable, and a remote order waits for the leader as it does without the option.
  if (servers.length === 1) await expectQuickAborts(shop, verdict)
  await load.advance(commits)
  expect(await countInDoubt(shop, load)).toBe(2)

  for (const member of stopped) member.start()
  await until(async () => (await countInDoubt(shop, load)) < 2)
  await until(async () => (await load.order(10_000)) === undefined)
  await load.advance(commits)
  await load.stop()
  expect(load.failures).toEqual([])
  await audit(shop, load)
}
