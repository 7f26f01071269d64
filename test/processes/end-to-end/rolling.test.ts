import { connect } from '@verdict/client'
import { beforeEach, expect, test } from 'vitest'
import { whyNoNatsServer } from '../../../infra/servers/nats.ts'
import { System } from './rolling/system.ts'
import { Transfers } from './rolling/transfers.ts'
import { until } from './until.ts'

beforeEach(({ skip }) => {
  const missing = whyNoNatsServer()
  skip(missing !== undefined, missing)
})

test('a rolling restart of everything under load fails no transaction', async () => {
  await using system = await System.start()
  await using verdict = await connect({ servers: system.nats.url, owner: 'teller' })
  const transfers = new Transfers(verdict)
  /** Nothing is restarted before transfers of all kinds have met what was restarted last. */
  const goOn = async (): Promise<void> => {
    const { least } = transfers
    await until(() => transfers.least > least + 1)
  }
  await goOn()
  for (const restart of system.restarts) {
    await restart()
    await goOn()
  }
  await transfers.stop()

  expect(transfers.failures).toEqual([])
  const committed = [...transfers.committed.values()].flat()
  const entries = await system.query('select transfer, cents from entry')
  expect(entries).toHaveLength(2 * committed.length)
  expect(new Set(entries.map(({ transfer }) => transfer))).toEqual(new Set(committed))
  const accounts = await system.query('select cents from account')
  expect(accounts.reduce((sum, { cents }) => sum + Number(cents), 0)).toBe(0)
  await until(async () => (await system.query('select gid from pg_prepared_xacts')).length === 0)
})
