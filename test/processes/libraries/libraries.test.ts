import type { OpenBranch, Resource } from '@verdict/participant'
import { type PostgresSession, postgres } from '@verdict/postgres'
import { afterAll, beforeAll, beforeEach, describe, expect, test } from 'vitest'
import { makeNote, payments, TestDatabase } from '../../../packages/postgres/test/test-database.ts'
import { oldShop, type Shop, shops, tables } from './shops.ts'

let testDb: TestDatabase
beforeAll(async () => {
  testDb = await TestDatabase.make()
  await testDb.sql(tables)
})
afterAll(() => testDb[Symbol.asyncDispose]())

const commitNote = () => ({ ...makeNote(), rowAlways: false })

describe.each(Object.entries(shops))('%s in a branch', (name, db) => {
  let resource: Resource<PostgresSession & { readonly db: Shop }>
  beforeAll(async () => {
    resource = postgres({ connectionString: testDb.server.url, db })
    await resource.start({ participant: payments })
  })
  afterAll(() => resource.stop())

  let branch: OpenBranch<PostgresSession & { readonly db: Shop }>
  let shop: Shop
  beforeEach(async () => {
    await testDb.sql('delete from entry where size = 0; update account set cents = 100')
    branch = await resource.open({ lockTimeoutMs: 200 })
    shop = branch.session.db
    return () => branch.rollback()
  })

  test('reads what it reads on its own pool', async () => {
    const old = oldShop(name, testDb.server.url)
    const expected = await old.shop.entries()
    await old.end()
    expect(expected).toHaveLength(2)
    expect(await shop.entries()).toEqual(expected)
    expect(await branch.prepare(makeNote())).toEqual({ kind: 'read-only' })
  })

  test('reads one moment in a snapshot, also in its own transactions, and cannot write there', async () => {
    const steps = branch.snapshot?.()
    await steps?.join()
    await steps?.close(20_000)
    await steps?.pin()
    await steps?.reopen()
    const pinned = await shop.entries()
    await testDb.sql('update account set cents = 1')
    expect(await shop.inside((inner) => inner.entries(), 'repeatable read')).toEqual(pinned)
    const error = await shop.inside((inner) => inner.take('a1')).catch((thrown: unknown) => thrown)
    expect(resource.explain(error, branch.session)?.message).toContain('A snapshot is read-only')
    expect(await shop.entries()).toEqual(pinned)
  })

  test('writes in the branch, and the write is visible only there', async () => {
    await shop.take('a1')
    await branch.session.sql.query("update account set cents = cents - 1 where id = 'a1'")
    expect(await shop.take('a1')).toEqual([{ id: 'a1', cents: 97 }])
    expect(await testDb.cents('a1')).toBe(100)
    const note = makeNote()
    expect(await branch.prepare(note)).toEqual({ kind: 'prepared' })
    expect(await resource.finish(note, 'committed')).toBe('done')
    expect(await testDb.cents('a1')).toBe(97)
  })

  test('has its own transactions as parts of the branch, also after one that failed', async () => {
    await shop.inside((inner) => inner.take('a1'))
    const failed = shop.inside(async (inner) => {
      await inner.take('a2')
      await inner.add('a3')
    })
    await expect(failed).rejects.toThrow()
    await shop.take('a4')
    expect(await branch.commit(commitNote())).toEqual({ kind: 'committed' })
    expect(await Promise.all(['a1', 'a2', 'a4'].map((id) => testDb.cents(id)))).toEqual([99, 100, 99])
  })

  test('has transactions side by side, and reads beside them', async () => {
    await Promise.all([
      shop.inside(async (inner) => {
        await inner.take('a1')
        await shop.entries()
        await branch.session.sql.query('select from account')
        await inner.take('a1')
      }),
      shop.inside((inner) => inner.take('a2')),
    ])
    expect(await branch.commit(commitNote())).toEqual({ kind: 'committed' })
    expect(await Promise.all(['a1', 'a2'].map((id) => testDb.cents(id)))).toEqual([98, 99])
  })

  const others = {
    kind: 'refused',
    reason: { message: expect.stringContaining('other code had worked in the same branch') },
  }

  test('refuses the branch if a transaction is rolled back after it has used the pool', async () => {
    const failing = shop.inside(async (inner) => {
      await inner.take('a1')
      await shop.entries()
      throw new Error('taken back')
    })
    await expect(failing).rejects.toThrow('taken back')
    expect(await branch.commit(commitNote())).toMatchObject(others)
  })

  test.each<[string, () => Promise<unknown>]>([
    ['through the pool', () => shop.take('a2')],
    ['in a second transaction', () => shop.inside((second) => second.take('a2'))],
  ])('refuses the branch if code writes %s while a transaction is open', async (_, write) => {
    const problem = /wrote or locked rows through the pool/
    const writing = shop.inside(async (inner) => {
      await inner.take('a1')
      await write()
    })
    await expect(writing).rejects.toSatisfy(withMessage(problem))
    expect(await branch.commit(commitNote())).toMatchObject({ reason: { message: expect.stringMatching(problem) } })
    expect(await Promise.all(['a1', 'a2'].map((id) => testDb.cents(id)))).toEqual([100, 100])
  })

  test('keeps the work of parallel transactions if one of them fails', async () => {
    await Promise.allSettled([
      shop.inside((inner) => inner.take('a1')),
      shop.inside((inner) => inner.add('a2')),
      shop.inside((inner) => inner.take('a3')),
    ])
    expect(await branch.commit(commitNote())).toEqual({ kind: 'committed' })
    expect(await Promise.all(['a1', 'a3'].map((id) => testDb.cents(id)))).toEqual([99, 99])
  })

  test('gets the isolation level that its transaction requests, or an error with the reason', async () => {
    await shop.inside((inner) => inner.take('a1'), 'repeatable read')
    const { rows } = await branch.session.sql.query('show transaction_isolation')
    expect(rows).toEqual([{ transaction_isolation: 'repeatable read' }])
    const late = await resource.open({ lockTimeoutMs: 200 })
    await late.session.db.take('a2')
    await expect(late.session.db.inside((inner) => inner.take('a2'), 'repeatable read')).rejects.toSatisfy(
      withMessage(/asks for the isolation repeatable read, but the branch has read committed/),
    )
    await late.rollback()
  })

  test("is refused with the database's error, without the values", async () => {
    const failure: unknown = await shop.add('a1', 4321).catch((error: unknown) => error)
    expect(resource.explain(failure, branch.session)).toEqual({
      code: 'resource-refused',
      message: 'A constraint was violated at account: duplicate key value violates unique constraint "account_pkey".',
      retryable: false,
    })
  })

  test('may be retried after a lock timeout', async () => {
    const other = await resource.open({ lockTimeoutMs: 200 })
    await other.session.db.take('a1')
    const failure: unknown = await shop.take('a1').catch((error: unknown) => error)
    expect(resource.explain(failure, branch.session)).toMatchObject({ code: 'lock-timeout', retryable: true })
    await other.rollback()
  })

  test('may be retried after a serialization failure, even if it has rolled back its inner transaction', async () => {
    await shop.inside((inner) => inner.entries(), 'repeatable read')
    await testDb.sql("update account set cents = 50 where id = 'a1'")
    const failure: unknown = await shop
      .inside((inner) => inner.take('a1'), 'repeatable read')
      .catch((error: unknown) => error)
    expect(resource.explain(failure, branch.session)).toMatchObject({ code: 'not-serializable', retryable: true })
  })

  test('refuses a branch whose operation left a transaction open', async () => {
    await new Promise<void>((isOpen) => {
      void shop.inside(() => new Promise(() => isOpen()))
    })
    expect(await branch.prepare(makeNote())).toMatchObject({
      kind: 'refused',
      reason: { message: expect.stringContaining('neither committed nor rolled back') },
    })
  })

  test('stops working once the branch has ended', async () => {
    await branch.rollback()
    await expect(shop.take('a1')).rejects.toSatisfy(withMessage(/The branch has ended/))
    await expect(shop.inside((inner) => inner.take('a1'))).rejects.toSatisfy(withMessage(/The branch has ended/))
  })
})

/** Whether the message of an error or of one of its causes matches. */
function withMessage(text: RegExp): (error: unknown) => boolean {
  return (error) => {
    for (let one = error; one instanceof Error; one = one.cause) if (text.test(one.message)) return true
    return false
  }
}
