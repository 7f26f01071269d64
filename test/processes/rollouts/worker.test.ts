import { afterAll, expect, test } from 'vitest'
import { query } from '../../../infra/servers/query.ts'
import { startServers, terminateWorker } from './workers.ts'

const stack = new AsyncDisposableStack()
afterAll(() => stack.disposeAsync())
const servers = await startServers(stack)

function takeEntries(): Promise<number[]> {
  const take = async (url: string) => (await query({ url }, 'delete from entry returning id')).length
  return Promise.all([servers.SHOP_URL, servers.BILLING_URL].map(take))
}

test('a running transaction can use a second database after SIGTERM', async () => {
  const { code, log } = await terminateWorker(servers, 'none')
  expect(await takeEntries(), log).toEqual([1, 1])
  expect(code).toBe(0)
})

test('a shutdown also waits for a transaction of connect', async () => {
  const { code, log } = await terminateWorker({ ...servers, FROM_PARTS: 'yes' }, 'none')
  expect(await takeEntries(), log).toEqual([1, 1])
  expect(code).toBe(0)
})

test.for([
  ['exits', 7],
  ['returns', 0],
] as const)('a pg-boss job can begin a transaction after SIGTERM, until the listener %s', async ([listener, exit]) => {
  const { code, log } = await terminateWorker(servers, listener)
  const jobs = await query({ url: servers.SHOP_URL }, `select state, output from pgboss.job where name = '${listener}'`)
  expect(jobs).toEqual([{ state: 'completed', output: null }])
  expect(await takeEntries()).toEqual([1, 1])
  expect(log).not.toContain('signals: []')
  expect(code).toBe(exit)
})

test.for(['leads', 'watches'] as const)('a worker that %s exits before the time limit', async (listener) => {
  const { code, log } = await terminateWorker(servers, listener)
  expect(log).not.toContain('signals: []')
  expect(code).toBe(0)
})
