import { globSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { mysql } from '@verdict/mysql'
import { postgres } from '@verdict/postgres'
import { expect, test } from 'vitest'
import { isInstalled, startDatabase } from '../../../../infra/servers/fixture.ts'
import { recordedKey, responses, runs, sendRequests } from './application.ts'

const files = globSync('*.sql', { cwd: import.meta.dirname })

test('keys are recorded for both databases', () => {
  expect(files).toEqual(expect.arrayContaining(['0.13.0.mysql.sql', '0.13.0.postgres.sql']))
})

test.for(files)('the handlers replay the keys of %s, and store a new key', async (file, { skip }) => {
  const kind = file.endsWith('.mysql.sql') ? 'MariaDB' : 'PostgreSQL'
  skip(!isInstalled(kind))
  await using end = new AsyncDisposableStack()
  const schema = readFileSync(join(import.meta.dirname, file), 'utf8')
  const { url } = await startDatabase(end, { kind, schema, isReadCommitted: true })
  const database = kind === 'MariaDB' ? mysql({ uri: url }) : postgres({ connectionString: url })
  runs.length = 0
  expect(await sendRequests(database, recordedKey, 'new', 'new')).toEqual([responses, responses, responses])
  expect(runs).toEqual(['pay', 'charge', 'refund', 'link'])
})
