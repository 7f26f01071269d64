import pg from 'pg'
import { expect, test, vi } from 'vitest'
import { copyOf } from './copies.ts'
import { TestDatabase } from './test-database.ts'

test('queries outside the branch are checked in each copy of pg, in production too', async () => {
  await using testDb = await TestDatabase.make()
  const copies = [pg.Client.prototype, copyOf('pg').Client.prototype]
  const queries = () => copies.map((prototype) => Reflect.get(prototype, 'query'))
  const untouched = queries()
  expect(untouched[0]).not.toBe(untouched[1])
  vi.stubEnv('NODE_ENV', 'production')
  await testDb.start()
  vi.unstubAllEnvs()
  for (const [n, query] of queries().entries()) expect(query).not.toBe(untouched[n])
})

test('queries outside the branch are also checked for a copy of pg that is bundled into the service', async () => {
  await using testDb = await TestDatabase.make()
  const bundled = copyOf('pg')
  copyOf('pg') // the first one is no module any more
  const query = (): unknown => Reflect.get(bundled.Client.prototype, 'query')
  const untouched = query()
  await testDb.start({ pool: new bundled.Pool({ connectionString: testDb.server.url }), others: 'refuse' })
  expect(query()).not.toBe(untouched)
})
