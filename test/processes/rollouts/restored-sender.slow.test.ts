import { encodePayload } from '@verdict/protocol'
import { startService } from 'verdict'
import { expect, test } from 'vitest'
import { startNats } from '../../../infra/servers/nats.ts'
import { createReplica } from './group.ts'
import { kinds, startPools } from './pools.ts'

const patience = { timeout: 45_000 }

test.for(kinds)('R31: a restored sender does not repeat a call on %s', { timeout: 120_000 }, async (kind, { skip }) => {
  await using stack = new AsyncDisposableStack()
  const openPool = (await startPools(kind, stack)) ?? skip(`${kind} is not available.`)
  const { url: servers } = stack.use(await startNats())
  await (await createReplica(servers, stack)).start()
  const refunded: string[] = []
  const operations = { refund: (customer: string): void => void refunded.push(customer) }
  const start = async (name: string, database = openPool()) =>
    stack.use(await startService({ name, servers, database, signals: [], callers: ['orders'], operations }))
  const pool = openPool()
  const table = kind === 'PostgreSQL' ? 'verdict.call' : 'verdict_call'
  const waiting = async (): Promise<unknown> => {
    const result = await pool.query(`select operation from ${table} where state <> 'discarded'`)
    return Array.isArray(result) ? result[0] : (result as { rows: unknown }).rows
  }

  await pool.query('create table cancellation (id integer)')
  const database = openPool()
  const orders = await start('orders', database)
  await orders.transaction(async (tx) => {
    await database.query('insert into cancellation values (1)')
    tx.after('payments').refund?.('anna')
  })
  await orders[Symbol.asyncDispose]()
  await pool.query(`create table saved as select * from ${table}`)
  await start('payments')
  for (const isRestored of [false, true]) {
    if (isRestored) await pool.query(`insert into ${table} select * from saved`)
    expect(await waiting()).toHaveLength(1)
    await using _sender = await start('orders')
    await expect.poll(() => refunded, patience).toContain('anna')
    await expect.poll(waiting, patience).toEqual([])
  }
  // A job that runs again may defer another call under the same key.
  const ben = Buffer.from(encodePayload('ben', 'an input')).toString('hex')
  await pool.query(`update saved set input = ${kind === 'PostgreSQL' ? `'\\x${ben}'` : `x'${ben}'`}`)
  await pool.query(`insert into ${table} select * from saved`)
  await start('orders')
  await expect.poll(() => refunded, patience).toEqual(['anna', 'ben'])
})
