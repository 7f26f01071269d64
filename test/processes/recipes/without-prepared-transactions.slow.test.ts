import { expect, test } from 'vitest'
import { until } from '../../../infra/servers/until.ts'
import { block } from './harness/manual.ts'
import { testRecipes } from './harness/recipes.ts'
import { serveScripts, withPool } from './script-routes.ts'

const schema = 'create table orders (round int); create table notes (round int)'
const insert = "await pool.query('insert into orders values ($1)', [round])"
const start = block('docs/guides/without-prepared-transactions.md', 'preparedTransactions: false')
const deleteOldKeys = block('docs/guides/without-prepared-transactions.md', 'delete from verdict.call')
const order = `await verdict.transaction(async (tx) => {
  ${insert}
  await tx.after('orders').note(round)
}, { idempotencyKey: round + ':' + customer })`

const orders = `${withPool}
  const note = async (round) => { await pool.query('insert into notes values ($1)', [round]) }
  const verdict = ${start.replace("name: 'orders',", "$& callers: ['shop'], operations: { note },")}
  ${serveScripts({ order })}`
const shop = `${withPool}
  const verdict = await startService({ name: 'shop', database: pool })
  ${serveScripts({ order })}`

const running = testRecipes(
  {
    databases: { orders: { schema, settings: { max_prepared_transactions: '0' } }, shop: { schema } },
    services: { orders: { code: orders }, shop: { code: shop } },
  },
  [
    {
      promise: 'the only writer commits a keyed order and runs its own deferred call once',
      writes: ['orders'],
      isRepeated: true,
      request: ({ system, round }, customer) => system.post('orders', '/order', { round, customer }),
      async check({ round, replies }) {
        const { size } = new Set(replies.map(({ customer }) => customer))
        await callsDone()
        expect([await count('orders', round), await count('notes', round)]).toEqual([size, size])
      },
    },
  ],
)

async function count(table: string, round: number): Promise<number> {
  return (await running().database('orders').query(`select from ${table} where round = ${round}`)).length
}

async function callsDone(): Promise<void> {
  for (const name of ['shop', 'orders'])
    await expect
      .poll(() => running().database(name).query(`select key from verdict.call where participant = '${name}'`))
      .toEqual([])
}

test('a call that is forwarded twice runs once, and the cleanup deletes its key only when it is old', async () => {
  const [sender, receiver] = [running().database('shop'), running().database('orders')]
  using _trap = receiver.proxy.before(/with seen as/, async () => {
    // The sender fails to delete its copy, after the call has run.
    sender.proxy.before(/commit\0/i, async () => {
      await until(async () => (await count('notes', 0)) === 1)
      await receiver.query(deleteOldKeys)
      return 'cut'
    })
    return 'send'
  })
  await running().post('shop', '/order', { round: 0 })
  await callsDone()
  expect(await count('notes', 0)).toBe(1)
  expect(await receiver.query('select tries > 0 as repeated from verdict.call')).toEqual([{ repeated: true }])
  await receiver.query("update verdict.call set due = due - interval '31 days'")
  await receiver.query(deleteOldKeys)
  expect(await receiver.query('select from verdict.call')).toEqual([])
})
