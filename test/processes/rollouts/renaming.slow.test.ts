import { createPool } from 'mysql2/promise'
import pg from 'pg'
import { startService } from 'verdict'
import { expect, test } from 'vitest'
import { mariaDbPrograms, mysqlPrograms, startMysql } from '../../../infra/servers/mysql.ts'
import { startNats } from '../../../infra/servers/nats.ts'
import { startPostgres } from '../../../infra/servers/postgres.ts'
import { verdictUnder } from '../../../packages/cli/test/replica/replica.ts'
import { createReplica } from './group.ts'

interface Pool {
  query(text: string): Promise<unknown>
  end(): Promise<void>
}

/** Starts a server, and returns a function that opens a pool. Undefined if the server is not available. */
async function startDatabase(kind: string, stack: AsyncDisposableStack): Promise<(() => Pool) | undefined> {
  const own = (pool: Pool): Pool => stack.adopt(pool, () => pool.end())
  if (kind === 'PostgreSQL') {
    const { url } = stack.adopt(await startPostgres(), (server) => server.stop())
    return () => own(new pg.Pool({ connectionString: url }))
  }
  const programs = kind === 'MySQL' ? mysqlPrograms() : mariaDbPrograms()
  if (programs === undefined) return undefined
  const { url } = stack.adopt(await startMysql(programs), (server) => server.stop())
  const admin = own(createPool(url))
  await admin.query('create database shop')
  await admin.query('set global transaction isolation level read committed')
  return () => own(createPool(new URL('/shop', url).href))
}

const kinds = ['PostgreSQL', 'MySQL', 'MariaDB']

test.for(kinds)('the calls of a renamed service are reported on %s', { timeout: 120_000 }, async (kind, { skip }) => {
  await using stack = new AsyncDisposableStack()
  const openPool = (await startDatabase(kind, stack)) ?? skip(`${kind} is not available.`)
  const { url: servers } = stack.use(await startNats())
  await (await createReplica(servers, stack)).start()
  const remindedBy: string[] = []
  const start = async (name: string) => {
    const remind = (): void => void remindedBy.push(name)
    const operations = { remind, discarded: remind, foreign: remind }
    return stack.use(await startService({ name, servers, database: openPool(), signals: [], operations }))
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
