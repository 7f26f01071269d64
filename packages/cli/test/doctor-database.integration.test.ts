import { expect, test } from 'vitest'
import { startNats } from '../../../infra/servers/nats.ts'
import { startPostgres } from '../../../infra/servers/postgres.ts'
import { verdictUnder } from './replica/replica.ts'

test('doctor --durability trust-storage accepts only the settings that durable storage replaces', async () => {
  await using nats = await startNats()
  await using server = await startPostgres({ settings: { fsync: 'off', synchronous_commit: 'off' } })
  const doctor = (...args: string[]) =>
    verdictUnder({ VERDICT_NATS_URL: nats.url, STOCK_URL: server.url }, 'doctor', ...args)
  expect((await doctor('--database', 'STOCK_URL')).out).toContain('fsync is off')
  const { out } = await doctor('--database', 'STOCK_URL', '--durability', 'trust-storage')
  expect(out).not.toContain('fsync is off')
  expect(out).toContain('synchronous_commit is off')
  expect(await doctor('--durability', 'trust-storage')).toMatchObject({ code: 2 })
})
