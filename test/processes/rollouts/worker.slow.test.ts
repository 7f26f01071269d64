import { createConnection } from 'mysql2/promise'
import { expect, test } from 'vitest'
import { mariaDbPrograms, startMysql } from '../../../infra/servers/mysql.ts'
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
  const { url } = stack.use(await startMysql(mariaDbPrograms() ?? skip('MariaDB is not available')))
  const admin = stack.adopt(await createConnection(url), (connection) => connection.end())
  await admin.query('set global transaction isolation level read committed')
  await admin.query('create database billing')
  await admin.query('create table billing.entry (id int)')
  const { log } = await terminateWorker({ ...(await startServers(stack)), BILLING_URL: `${url}/billing` }, 'returns')
  expect(log).not.toContain('signals: []')
  expect((await admin.query('select id from billing.entry'))[0]).toEqual([{ id: 1 }])
})
