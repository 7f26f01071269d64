import { connect } from '@verdict/client'
import { beforeEach, expect, test } from 'vitest'
import { whyNoNatsServer } from '../../../infra/servers/nats.ts'
import { until } from '../../../infra/servers/until.ts'
import { System } from './rolling/system.ts'
import { Transfers } from './rolling/transfers.ts'

beforeEach(({ skip }) => {
  const skipReason = whyNoNatsServer()
  skip(skipReason !== undefined, skipReason)
})

test('a rolling restart of everything under load fails no transaction', async () => {
  await using end = new AsyncDisposableStack()
  const system = await System.start(end)
  await using verdict = await connect({ servers: system.nats.url, owner: 'teller' })
  const transfers = new Transfers(verdict)
  /** Waits until transfers of every kind have committed since the last restart. */
  const waitForTransfers = async (): Promise<void> => {
    const { least } = transfers
    await until(() => transfers.least > least + 1)
  }
  await waitForTransfers()
  for (const restart of system.restarts) {
    await restart()
    await waitForTransfers()
  }
  await transfers.stop()

  expect(transfers.failures).toEqual([])
  // A caller waits only half a second for its commit to become visible, so the last transfers may still be prepared.
  await until(async () => (await system.query('select gid from pg_prepared_xacts')).length === 0)
  const committed = [...transfers.committed.values()].flat()
  const entries = await system.query('select transfer, cents from entry')
  expect(entries).toHaveLength(2 * committed.length)
  expect(new Set(entries.map(({ transfer }) => transfer))).toEqual(new Set(committed))
  const accounts = await system.query('select cents from account')
  expect(accounts.reduce((sum, { cents }) => sum + Number(cents), 0)).toBe(0)
})
