import { type Announce, type Epoch, maxTextLength, type Token } from '@verdict/protocol'
import type { Victim } from '@verdict/protocol/internal'
import { describe, expect, test } from 'vitest'
import type { LockWait } from '../src/contract/lock-waits.ts'
import { deadlockReason } from '../src/deadlocks/deadlock-reason.ts'
import { calledList, group, id, idOf, me, other, otherGroup, tokenOf } from './names.ts'
import { of, TestEnvironment } from './test-environment.ts'

const holder = idOf(2)
const wait: LockWait = { waiter: id, what: 'account', blockers: [{ transaction: holder }] }
const horizon = 0 as Epoch

function victimOf(token: Token): Victim {
  const cycle = [
    { id, participant: me, what: 'account' },
    { id: holder, participant: other, what: 'orders' },
  ]
  return { type: 'victim', id, token, cycle, length: 2, horizon }
}

/** An instance with one open branch, whose store shows `store.waits`, and whose leader detects deadlocks. */
async function setUp() {
  const env = await TestEnvironment.set({}, 0)
  const store = { waits: undefined as readonly LockWait[] | undefined, reads: 0, answer: async (): Promise<void> => {} }
  const owners = new Map([
    ['db/1', id],
    ['db/2', holder],
  ])
  env.store.lockWaits = {
    read() {
      store.reads += 1
      const { waits } = store
      return store.answer().then(() => waits)
    },
    ownerOf: (session) => owners.get(session),
  }
  await env.start('payments')
  const announce = async (fields: Partial<Announce>, from = group): Promise<void> => {
    env.control({ type: 'announce', term: 1, epoch: 7 as Epoch, horizon, ...fields }, env.instance(), from)
    await env.advance()
  }
  await announce({})
  const token = await env.opened('a', { ageMs: 500 })
  const query = (waits: NonNullable<Announce['waits']>) => announce({ waits })
  const show = async (...waits: readonly LockWait[]): Promise<void> => {
    store.waits = waits
    await env.advance(300)
  }
  return { env, store, owners, token, announce, query, show, reports: () => env.sent('lockWaits') }
}

describe('an instance', () => {
  test('sends nothing while no branch waits, and stops reading when no branch is left', async () => {
    const { env, store, token, show, reports } = await setUp()
    await env.advance(300)
    await show()
    await show({ ...wait, waiter: idOf(9) }, { ...wait, blockers: [] })
    env.release(id, token)
    await env.advance(300)
    const { reads } = store
    await env.advance(5_000)
    expect([reports(), store.reads]).toEqual([[], reads])
  })

  test('reports a wait with the age of the first attempt, and reports its end once', async () => {
    const { token, show, reports } = await setUp()
    await show(wait)
    expect(reports()[0]).toMatchObject({ n: 1, waits: [{ id, token, what: 'account', blockers: wait.blockers }] })
    expect(reports()[0]?.waits?.[0]?.ageMs).toBeGreaterThan(500)
    await show()
    await show()
    expect(reports().filter(({ waits }) => waits?.length === 0)).toEqual(reports().slice(-1))
  })

  test('repeats an unchanged report four times a second, and more often after a change', async () => {
    const { env, store, show, reports } = await setUp()
    await show(wait)
    await env.advance(1_000)
    const before = reports().length
    await env.advance(2_000)
    expect(reports().length - before).toBeOneOf([7, 8, 9])
    store.waits = [{ ...wait, blockers: [{ session: 'db/3' }] }]
    await env.advance(500)
    expect(reports().length - before).toBeGreaterThan(11)
  })

  test('reports to every group', async () => {
    const { env, announce, show, reports } = await setUp()
    const leader = env.simulation.process('other-leader')
    leader.start()
    const atOtherGroup: unknown[] = []
    leader.world.bus.subscribe(of.vote(otherGroup, me), (message) => atOtherGroup.push(message))
    await announce({}, otherGroup)
    await show(wait)
    expect([reports().length > 0, atOtherGroup.length > 0]).toEqual([true, true])
  })

  test('names a round only in a report that it began to read after the query', async () => {
    const { store, query, show, reports } = await setUp()
    const slow = Promise.withResolvers<void>()
    store.answer = () => slow.promise
    await show(wait)
    await query({ round: 5 })
    slow.resolve()
    await show(wait)
    expect(reports().slice(0, 2)).toMatchObject([{ round: 0 }, { round: 5 }])
  })

  test('replies to a query even if nothing waits, because its last report may have been lost', async () => {
    const { query, reports } = await setUp()
    await query({ round: 5 })
    expect(reports()).toMatchObject([{ round: 5, waits: [] }])
  })

  test('names the owners of the sessions of its own branches, and is silent about others', async () => {
    const { query, reports } = await setUp()
    await query({ round: 5, sessions: ['db/2', 'db/3'] })
    await query({ round: 6, sessions: ['db/1', 'db/2'] })
    expect(reports().map(({ round, owners, waits }) => [round, owners, waits])).toEqual([
      [6, [{ session: 'db/1', id }], undefined],
    ])
  })

  test('names the current owner of a session that is used again', async () => {
    const { owners, query, reports } = await setUp()
    await query({ round: 5, sessions: ['db/2'] })
    owners.set('db/2', id)
    await query({ round: 6, sessions: ['db/2'] })
    expect(reports()).toMatchObject([{ round: 6, owners: [{ session: 'db/2', id }] }])
  })

  test('logs the first failure to read the waits, and keeps trying', async () => {
    const { env, store, show, reports } = await setUp()
    const { answer } = store
    store.answer = () => {
      throw new Error('The database is down.')
    }
    await show(wait)
    store.answer = answer
    await show(wait)
    expect([env.count('failed'), reports().length > 0]).toEqual([1, true])
  })
})

describe('a victim', () => {
  test('is rolled back, and its running call is refused as deadlock', async () => {
    const { env, token, show } = await setUp()
    env.call({ operation: 'gated', n: 2, token }, { gate: 'lock' }, env.instance())
    await show(wait)
    env.control(victimOf(token), env.instance())
    await env.advance()
    expect(env.results.at(-1)).toEqual({ kind: 'refused', reason: deadlockReason(victimOf(token)) })
    expect(env.store.open.size).toBe(0)
  })

  test('is spared if it is another branch of the transaction, or no longer waits', async () => {
    const { env, token, show } = await setUp()
    await show(wait)
    env.control(victimOf(tokenOf(9)), env.instance())
    await show()
    env.control(victimOf(token), env.instance())
    await env.advance()
    expect(env.store.open.size).toBe(1)
  })

  test('is spared once it is being prepared, and is then reported without its token', async () => {
    const { env, token, show, reports } = await setUp()
    await show(wait)
    const prepared = env.store.hold('prepare')
    env.prepare(calledList(env.instance(), token, 1), { to: env.instance() })
    await env.advance(10)
    env.control(victimOf(token), env.instance())
    await show(wait)
    expect(
      reports()
        .at(-1)
        ?.waits?.map((each) => each.token),
    ).toEqual([undefined])
    prepared()
    await env.advance()
    expect(env.sent('vote')).toMatchObject([{ vote: { kind: 'prepared' } }])
  })
})

describe('the reason of a victim', () => {
  test('names the remedy, and the transactions, services and tables of the cycle', () => {
    expect(deadlockReason(victimOf(tokenOf(1)))).toEqual({
      code: 'deadlock',
      message: `This transaction was rolled back to break a deadlock of 2 transactions. To avoid deadlocks, call services and lock rows in the same order in all transactions. A submit needs ordered: true, which calls services in the order of their names. This transaction waits in payments (account) for ${holder}, which waits in orders (orders) for this transaction.`,
      retryable: true,
      heldBy: [{ what: 'account', transaction: holder }],
    })
  })

  test('keeps the remedy and its size limit for a long cycle', () => {
    const long = (what: string): string => {
      const cycle = Array.from({ length: 8 }, (_, n) => ({ id: idOf(n), participant: me, what }))
      return deadlockReason({ ...victimOf(tokenOf(1)), cycle, length: 20 }).message
    }
    expect(long('t')).toMatch(/of 20 transactions.*for further transactions\.$/)
    expect(long('t'.repeat(128))).toContain('ordered: true')
    expect(long('t'.repeat(128))).toHaveLength(maxTextLength)
  })
})
