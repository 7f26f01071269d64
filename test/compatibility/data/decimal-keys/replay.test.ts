import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { postgres } from '@verdict/postgres'
import { expect, test } from 'vitest'
import { startDatabase } from '../../../../infra/servers/fixture.ts'
import { recordedKey, sendRequests, withDecimals } from './application.ts'

test('a process that has never stored a decimal replays those of 0.14.0, and stores the same bytes', async () => {
  await using end = new AsyncDisposableStack()
  const schema = readFileSync(join(import.meta.dirname, '0.14.0.postgres.sql'), 'utf8')
  const database = await startDatabase(end, { schema })
  const responses = await sendRequests(postgres({ connectionString: database.url }), recordedKey, 'new')
  expect(responses).toEqual({ bodies: [withDecimals, withDecimals], runs: 1 })
  const rows = await database.query('select value from verdict.idempotency_key')
  expect(rows).toEqual([rows[0], rows[0]])
})
