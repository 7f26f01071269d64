import { groupOf, parseId } from '@verdict/protocol'
import { expect, test, vi } from 'vitest'
import { canRunServers } from '../../../infra/servers/cluster.ts'
import { Shop } from './shop.ts'
import { startCutOff } from './start-cut-off.ts'

test.skipIf(!canRunServers())(
  'R42: an instance that is cut off stops once the floor has reached its epoch',
  async () => {
    await using end = new AsyncDisposableStack()
    const shop = await Shop.start(end, 'PostgreSQL')
    const verdict = await startCutOff(shop)
    const book = vi.fn(() => shop.book(shop.nextId()))
    const { id } = (await verdict.transaction(book)).receipt
    const before = await shop.ids('orders', 'entry')
    // Another instance, which the group still reaches, would write this row after the retention period (R12).
    const floor = parseId(id).epoch.toString(32).padStart(7, '0')
    await shop.orders.outside.query(`insert into verdict.floor values ('orders', '${groupOf(id)}', '${floor}')
    on conflict (participant, group_id) do update set epoch = excluded.epoch`)

    await expect(verdict.transaction(book)).rejects.toMatchObject({ name: 'InDoubt', expired: true })
    await expect(verdict.transaction(book)).rejects.toMatchObject({ name: 'ClientError', code: 'unavailable' })
    expect(book).toHaveBeenCalledTimes(2)
    expect(await shop.ids('orders', 'entry')).toEqual(before)
  },
)

test.skipIf(!canRunServers())('R42: without the option no callback begins, and the error names it', async () => {
  await using end = new AsyncDisposableStack()
  const shop = await Shop.start(end, 'PostgreSQL')
  const verdict = await startCutOff(shop, undefined, { duringOutage: undefined, connectAtStart: true })
  const work = vi.fn()
  const refusal = { code: 'unavailable', message: expect.stringContaining("duringOutage: 'local'") }
  await expect(verdict.transaction(work)).rejects.toMatchObject(refusal)
  expect(work).not.toHaveBeenCalled()
})
