// The guide shows crash.slow.test.ts, so this file adds the crash points that only Verdict's own tests have.
import { afterAll, test } from 'vitest'
import { crashAtEveryPoint } from '../../../test/crash-points/crash-kits.ts'
import { startDatabase } from './database.ts'
import { definePayments } from './participant.ts'

const database = await startDatabase()
afterAll(() => database.stop())

test('a charge happens once or not at all, wherever payments crashes', async () => {
  const report = await crashAtEveryPoint({
    define: () => definePayments(database.url),
    call: { operation: 'charge', input: { orderId: 'o1', account: 'anna', cents: 300 } },
    reset: () => database.query("delete from payment; delete from account; insert into account values ('anna', 1000)"),
    state: async () => [await database.query('select * from account'), await database.query('select * from payment')],
  })
  report.assert()
}, 120_000) // the service starts dozens of times, each time with new connections
