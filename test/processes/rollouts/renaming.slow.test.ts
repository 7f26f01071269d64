import { outside, startService } from 'verdict'
import { expect, test } from 'vitest'
import { startNats } from '../../../infra/servers/nats.ts'
import { verdictUnder } from '../../../packages/cli/test/replica/replica.ts'
import { createReplica } from './group.ts'
import { kinds, startPools } from './pools.ts'

test.for(kinds)('the calls of a renamed service are reported on %s', { timeout: 120_000 }, async (kind, { skip }) => {
  await using stack = new AsyncDisposableStack()
  const openPool = (await startPools(kind, stack)) ?? skip(`${kind} is not available.`)
  const { url: servers } = stack.use(await startNats())
  await (await createReplica(servers, stack)).start()
  const remindedBy: string[] = []
  const start = async (name: string) => {
    const remind = (): void => void remindedBy.push(name)
    const operations = { remind, discarded: remind, foreign: remind }
    return stack.use(await startService({ name, servers, database: openPool(), signals: [], callers: [], operations }))
  }
  const run = (...words: string[]) => verdictUnder({ VERDICT_NATS_URL: servers }, ...words)

  const orders = await start('orders')
  await start('checkout')
  for (const operation of ['remind', 'remind', 'discarded', 'foreign'])
    await orders.transaction((tx) => tx.after('orders', { delayMs: 3_600_000 })[operation]?.({}))
  await orders[Symbol.asyncDispose]()
  const pool = openPool()
  const table = kind === 'PostgreSQL' ? 'verdict.call' : 'verdict_call'
  await pool.query(`update ${table} set state = 'discarded' where operation = 'discarded'`)
  await pool.query(`update ${table} set group_id = concat('x', group_id) where operation = 'foreign'`)
  await pool.query(`update ${table} set due = due - interval '2' hour`)
  // So far, this may be a restart.
  expect(await run('status')).toMatchObject({ code: 0, out: expect.not.stringContaining('deferred') })

  const report = expect.stringContaining('checkout holds at least 2 deferred calls of orders')
  const retired = await run('service', 'retire', 'orders', '--by', 'alice', '--because', 'renamed', '--yes')
  expect(retired).toMatchObject({ code: 0, err: report })
  expect(await run('status')).toMatchObject({ out: report })
  expect(await run('doctor')).toMatchObject({ code: 1, out: report })

  const again = await start('orders')
  await expect.poll(() => remindedBy, { timeout: 30_000 }).toEqual(['orders', 'orders'])
  await again[Symbol.asyncDispose]()
  expect(await run('doctor')).toMatchObject({ code: 0, out: expect.not.stringContaining('deferred') })
})

test.for(kinds)(
  'a request that is repeated across a rename runs once on %s',
  { timeout: 120_000 },
  async (kind, { skip }) => {
    await using stack = new AsyncDisposableStack()
    const openPool = (await startPools(kind, stack)) ?? skip(`${kind} is not available.`)
    const { url: servers } = stack.use(await startNats())
    await (await createReplica(servers, stack)).start()
    const start = async (options: { name: string; formerName?: string }) =>
      stack.use(await startService({ ...options, servers, database: openPool(), signals: [] }))
    const [orders, checkout] = [
      await start({ name: 'orders' }),
      await start({ name: 'checkout', formerName: 'orders' }),
    ]
    const place = async (service: typeof orders, idempotencyKey: string): Promise<unknown> =>
      (await service.transaction(() => (service === orders ? 'old' : 'new'), { idempotencyKey })).value
    expect([await place(orders, 'anna'), await place(checkout, 'anna')]).toEqual(['old', 'old'])
    expect([await place(checkout, 'ben'), await place(orders, 'ben')]).toEqual(['new', 'new'])
    expect(await place(await start({ name: 'stock' }), 'anna')).toBe('new')

    // This instance was renamed without the option (K9).
    const forgetful = await start({ name: 'checkout' })
    await forgetful.transaction(() => 'between', { idempotencyKey: 'cleo' })
    expect(await place(checkout, 'cleo')).toBe('between')
    const reused = checkout.transaction(() => 'new', { idempotencyKey: 'cleo', fingerprint: 'other' })
    await expect(reused).rejects.toMatchObject({ code: 'idempotency-key-reused' })
    const repeat = () => checkout.transaction(() => 'new', { idempotencyKey: 'dan', budgetMs: 1_000 })
    await forgetful.transaction(
      () =>
        expect(outside(repeat))
          .rejects.toMatchObject({ code: 'idempotency-key-in-use' })
          .then(() => 'between'),
      { idempotencyKey: 'dan' },
    )
    expect(await place(checkout, 'dan')).toBe('between')
  },
)
