import { createPool } from 'mysql2/promise'
import pg from 'pg'
import { type Contract, startService } from 'verdict'
import { startInProcess } from 'verdict/testing'
import { describe, expect, test } from 'vitest'
import { type Dialect, dialects, startServer } from '../0.3.0/servers.ts'

type Bank = Contract<{ balance(): Promise<number>; withdraw(cents: number): Promise<void> }>

const budgetMs = 60_000
const account = ['create table account (id int primary key, cents int)', 'insert into account values (1, 50)']

function openPool(dialect: Dialect, url: string, end: AsyncDisposableStack) {
  if (dialect === 'MariaDB') {
    const pool = end.adopt(createPool(url), (each) => each.end())
    pool.on('connection', (one) => one.query('set session transaction isolation level read committed'))
    return { pool, query: async (text: string): Promise<unknown> => (await pool.query(text))[0] }
  }
  const pool = end.adopt(new pg.Pool({ connectionString: url }), (each) => each.end())
  return { pool, query: async (text: string): Promise<unknown> => (await pool.query(text)).rows }
}

describe.each(dialects)('on %s', (dialect) => {
  test('two serializable withdrawals do not overdraw the sum of the accounts in two services', async () => {
    await using end = new AsyncDisposableStack()
    const server = end.use(await startServer(dialect))
    const { world } = end.use(await startInProcess())
    const banks = ['checking', 'savings']
    for (const name of banks) {
      const { pool, query } = openPool(dialect, (await server.create(name, ...account)).url, end)
      const operations = {
        balance: async () => ((await query('select cents from account where id = 1')) as [{ cents: number }])[0].cents,
        withdraw: async (cents: number) =>
          void (await query(`update account set cents = cents - ${cents} where id = 1`)),
      }
      const settings = { relayRetentionMs: 86_400_000 }
      end.use(await startService({ name, database: pool, operations, settings, world, signals: [] }))
    }
    const teller = end.use(await startService({ name: 'teller', isolationLevel: 'Serializable', world, signals: [] }))

    // Neither transaction writes before both have read.
    const reads = banks.map(() => Promise.withResolvers<void>())
    const withdrawals = banks.map((name, at) =>
      teller.transaction(
        async (tx) => {
          let sum = 0
          for (const each of banks) sum += await tx.on<Bank>(each).balance()
          reads[at]?.resolve()
          await Promise.all(reads.map(({ promise }) => promise))
          if (sum < 100) return 'refused'
          await tx.on<Bank>(name).withdraw(100)
          return 'paid'
        },
        { budgetMs, waitForCommits: 'after-calls', ...(at === 0 && { isolationLevel: 'serializable' }) },
      ),
    )
    expect((await Promise.all(withdrawals)).map(({ value }) => value).toSorted()).toEqual(['paid', 'refused'])
  })

  test('a service with formerName replays a request that its old name has committed', async () => {
    await using end = new AsyncDisposableStack()
    const database = await end.use(await startServer(dialect)).create('orders', ...account)
    const { world } = end.use(await startInProcess())
    async function charge(names: { readonly name: string; readonly formerName?: string }): Promise<string> {
      await using started = new AsyncDisposableStack()
      const { pool, query } = openPool(dialect, database.url, started)
      const service = started.use(await startService({ ...names, database: pool, world, signals: [] }))
      const order = async (): Promise<string> => {
        await query('update account set cents = cents - 7')
        return names.name
      }
      return (await service.transaction(order, { idempotencyKey: 'order 1', budgetMs })).value
    }
    expect(await charge({ name: 'orders' })).toBe('orders')
    expect(await charge({ name: 'checkout', formerName: 'orders' })).toBe('orders')
    expect(await database.query('select cents from account')).toEqual([{ cents: 43 }])
  })
})
