import { setTimeout as pause } from 'node:timers/promises'
import pg from 'pg'
import { beforeAll, describe, expect, onTestFinished, test } from 'vitest'
import { postgres } from '../src/resource.ts'
import { makeNote, payments, TestDatabase } from './test-database.ts'

let testDb: TestDatabase
beforeAll(async () => {
  testDb = await TestDatabase.make()
  return () => testDb[Symbol.asyncDispose]()
})

describe('the statement of a listener at a checkout', () => {
  /** Opens an inner transaction that is idle. The budget includes the 2 seconds by which a `prepare` may be late. */
  async function holding(budgetMs: number) {
    const own = new pg.Pool({ connectionString: testDb.server.url })
    own.on('acquire', (client) => void client.query('select 1').catch(() => undefined))
    const resource = postgres({ pool: own, db: (pool) => pool })
    await resource.start({ participant: payments })
    const branch = await resource.open({ lockTimeoutMs: 1, budgetMs })
    onTestFinished(async () => {
      await branch.rollback()
      await resource.stop()
      await own.end()
    })
    const pool = branch.session.db
    const holder = await pool.connect()
    await holder.query('begin')
    await pause(1) // so that the next statement is not taken for work of the open transaction
    return { branch, pool, holder }
  }

  test('waits for its turn beyond the lock timeout', async () => {
    const { branch, pool, holder } = await holding(60_000)
    const waiting = pool.connect().then((other) => other.query('begin').then(() => other))
    await pause(20)
    await holder.query('commit')
    await (await waiting).query('commit')
    expect(await branch.commit({ ...makeNote(), rowAlways: true })).toMatchObject({ kind: 'committed' })
  })

  test('stops waiting at half of the budget, so that the error can name the cause', async () => {
    const { branch, pool, holder } = await holding(8_000)
    const sinceMs = performance.now()
    await pool.query('select 2')
    expect(performance.now() - sinceMs).toBeLessThan(5_900)
    await holder.query('commit')
    expect(await branch.commit({ ...makeNote(), rowAlways: true })).toMatchObject({
      reason: { message: expect.stringContaining('waited too long for its turn') },
    })
  })
})
