import { startInProcess } from '@verdict/testing'
import pg from 'pg'
import { expect, test, vi } from 'vitest'
import { TestDatabase } from '../../../packages/postgres/test/test-database.ts'

test("two copies of Verdict on one database do not take each other's branch for a stray connection", async () => {
  await using end = new AsyncDisposableStack()
  const testDb = end.use(await TestDatabase.make())
  const { world } = end.use(await startInProcess())
  /** Loads Verdict again, as another bundle of the process would. */
  const load = async (name: string) => {
    vi.resetModules()
    const { connect } = await import('@verdict/client')
    const { defineParticipant } = await import('@verdict/participant')
    const { postgres } = await import('@verdict/postgres')
    const pool = end.adopt(new pg.Pool({ connectionString: testDb.server.url }), (one) => one.end())
    end.use(await defineParticipant({ name, resource: postgres(pool) }).serve({ world, onEvent() {} }))
    return { pool, client: end.use(await connect({ world, owner: name })) }
  }
  const [first, second] = [await load('first'), await load('second')]
  const debit = () => second.pool.query("update account set cents = cents - 1 where id = 'a1'")
  await first.client.transaction(async () => void (await debit()))
  await expect(first.client.transaction((tx) => debit().then(() => tx.abort()))).rejects.toThrow('aborted')
  expect(await testDb.cents('a1')).toBe(99)
})
