import { defineParticipant } from '@verdict/participant'
import { postgres } from '@verdict/postgres'
import createKnex, { type Knex } from 'knex'
import { afterAll, beforeAll, expect, test, vi } from 'vitest'
import { z } from 'zod'
import { TestDatabase } from '../../../packages/postgres/test/test-database.ts'
import { crashKits } from '../../crash-points/crash-kits.ts'

vi.setConfig({ testTimeout: 120_000 }) // the service starts about seventy times, with new connections each time

let testDb: TestDatabase
beforeAll(async () => {
  testDb = await TestDatabase.make()
})
afterAll(() => testDb[Symbol.asyncDispose]())

test.each(crashKits)(
  'the crash kit sees what a library sends, and leaves the library as it is ($name)',
  async ({ kit }) => {
    const take = (db: Knex): Promise<unknown> =>
      db.transaction((trx) =>
        trx('account')
          .where({ id: 'a1' })
          .update({ cents: db.raw('cents - ?', [1]) }),
      )
    const report = await kit({
      define: () =>
        defineParticipant({
          name: 'bank',
          resource: postgres({
            connectionString: testDb.server.url,
            db: (pool) => createKnex({ client: 'pg', version: '18', connectionPool: pool }),
          }),
          operations: { take: { input: z.null(), run: async (_, { db }) => void (await take(db)) } },
        }),
      call: { operation: 'take', input: null },
      reset: () => testDb.sql('update account set cents = 100'),
      state: () => testDb.sql('select * from account where cents <> 100 order by id'),
    })
    report.assert()
    expect(String(report)).toContain('update "account"')
  },
)
