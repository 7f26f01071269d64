import { crashTest } from 'verdict/testing'
import { afterAll, test } from 'vitest'
import { startDatabase } from './database.ts' // a server with the tables of payments
import { definePayments } from './participant.ts'

const database = await startDatabase()
afterAll(() => database.stop())

test('a charge happens once or not at all, wherever payments crashes', async () => {
  const report = await crashTest({
    define: () => definePayments(database.url),
    call: { operation: 'charge', input: { orderId: 'o1', account: 'anna', cents: 300 } },
    reset: () => database.query("delete from payment; delete from account; insert into account values ('anna', 1000)"),
    state: async () => [await database.query('select * from account'), await database.query('select * from payment')],
  })
  report.assert()
}, 120_000) // the service starts several times, each time with new connections
