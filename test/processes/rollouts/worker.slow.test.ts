import { expect, test } from 'vitest'
import { isInstalled, startDatabase } from '../../../infra/servers/fixture.ts'
import { startServers, terminateWorker } from './workers.ts'

const options = { timeout: 150_000 }

test('the log names signals: [] before Verdict ends a worker whose job takes too long', options, async () => {
  await using stack = new AsyncDisposableStack()
  const { code, log } = await terminateWorker(await startServers(stack), 'hangs')
  expect(log).toContain('pass signals: [] to startService')
  expect(code).toBe(0)
})

test('connections to MariaDB do not delay the exit of a worker that has finished', options, async ({ skip }) => {
  await using stack = new AsyncDisposableStack()
  skip(!isInstalled('MariaDB'), 'MariaDB is not available')
  const schema = 'create table entry (id int)'
  const billing = await startDatabase(stack, { kind: 'MariaDB', schema, isReadCommitted: true })
  const { log } = await terminateWorker({ ...(await startServers(stack)), BILLING_URL: billing.url }, 'returns')
  expect(log).not.toContain('signals: []')
  expect(await billing.query('select id from entry')).toEqual([{ id: 1 }])
})
