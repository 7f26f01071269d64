import { startInProcess } from '@verdict/testing'
import { DataSource } from 'typeorm'
import { startService } from 'verdict'
import { afterAll, expect, test } from 'vitest'
import { TestDatabase } from '../../../packages/postgres/test/test-database.ts'

const running = new AsyncDisposableStack()
afterAll(() => running.disposeAsync())
const testDb = running.use(await TestDatabase.make())
for (const tenant of ['ann', 'bob'])
  await testDb.sql(`create schema ${tenant}; create table ${tenant}.document as select '${tenant}' as owner`)
const source = await new DataSource({ type: 'postgres', url: testDb.server.url, cache: true }).initialize()
running.defer(() => source.destroy())
await source.queryResultCache?.synchronize()
running.use(await startInProcess())
const verdict = running.use(await startService({ name: 'shop', database: source, signals: [] }))

async function cachedCents(id: string): Promise<number> {
  const query = source.createQueryBuilder().select('cents').from('account', 'a').where('id = :id', { id })
  return (await query.cache(60_000).getRawOne()).cents
}

test("a transaction does not get another tenant's rows from the cache", async () => {
  const ownerFor = (tenant: string) =>
    verdict.join(() =>
      source.transaction(async (manager) => {
        await manager.query(`set local search_path = ${tenant}, public`)
        return manager.createQueryBuilder().select('owner').from('document', 'd').cache(60_000).getRawOne()
      }),
    )
  expect([await ownerFor('ann'), await ownerFor('bob')]).toEqual([{ owner: 'ann' }, { owner: 'bob' }])
})

test('the cache serves other code, while a transaction reads the present rows and stores none', async () => {
  expect(await cachedCents('a1')).toBe(100)
  await testDb.sql("update account set cents = 70 where id = 'a1'")
  expect([await cachedCents('a1'), await verdict.join(() => cachedCents('a1'))]).toEqual([100, 70])
  await verdict.join(() => cachedCents('a2'))
  await testDb.sql("update account set cents = 70 where id = 'a2'")
  expect(await cachedCents('a2')).toBe(70)
})
