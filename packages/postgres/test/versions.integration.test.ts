import type { OpenBranch, Resource } from '@verdict/participant'
import type pg from 'pg'
import { afterAll, beforeAll, describe, expect, test, vi } from 'vitest'
import type { PostgresSession } from '../src/resource.ts'
import { copyOf } from './copies.ts'
import { debit, makeNote, opened, payments, TestDatabase } from './test-database.ts'

const versions = ['pg-8-11', 'pg-8-16', 'pg-8-20', 'pg'] as const

let testDb: TestDatabase
beforeAll(async () => {
  testDb = await TestDatabase.make()
})
afterAll(() => testDb[Symbol.asyncDispose]())

type Db = { readonly db: pg.Pool }

describe.each(versions)('with %s', (version) => {
  const copy = copyOf(version)

  describe.each(['has it for its pool', 'has no other copy'])('where the service %s', (whose) => {
    let resource: Resource<PostgresSession & Db>
    let pool: pg.Pool
    beforeAll(async () => {
      vi.resetModules()
      if (whose === 'has no other copy') vi.doMock('pg', () => ({ ...copy, default: copy }))
      const { postgres } = await import('../src/index.ts')
      vi.doUnmock('pg')
      pool = new copy.Pool({ connectionString: testDb.server.url, types: numbers(copy) })
      resource = postgres({ pool, capacity: 1, db: (own) => own }) as typeof resource
      await resource.start({ participant: payments })
    })
    afterAll(async () => {
      await resource.stop()
      await pool.end()
    })

    /** Runs each in the one session that exists. */
    const inBranch = async <T>(work: (branch: OpenBranch<PostgresSession & Db>) => Promise<T>): Promise<T> => {
      const branch = await resource.open({ lockTimeoutMs: 200 })
      try {
        return await work(branch)
      } finally {
        await branch.rollback()
      }
    }

    test('branches are prepared, committed and rolled back', async () => {
      for (const outcome of ['committed', 'aborted'] as const) {
        const before = await testDb.cents('a1')
        const note = makeNote()
        await inBranch(async (branch) => {
          expect(await debit(branch, 'a1')).toBe(1)
          expect(await branch.prepare(note)).toEqual({ kind: 'prepared' })
        })
        expect(await resource.finish(note, outcome)).toBe('done')
        expect(await testDb.cents('a1')).toBe(Number(before) - (outcome === 'committed' ? 1 : 0))
      }
    })

    test('values arrive as the pool reads them, and settings end with their branch', async () => {
      for (const _ of ['first', 'second']) {
        await inBranch(async ({ session: { sql, db } }) => {
          expect((await sql.query('select 5::bigint as n')).rows).toEqual([{ n: 5 }])
          expect((await db.query("select 5::bigint as n, current_setting('search_path') as path")).rows).toEqual([
            { n: 5, path: '"$user", public' },
          ])
          await sql.query('set search_path = nowhere')
        })
      }
    })

    test('an error of the server is recognised, whichever copy of pg made it', async () => {
      const holder = await testDb.start()
      const other = await opened(holder)
      await debit(other, 'a2')
      const failed = await inBranch((branch) => debit(branch, 'a2').catch((error: unknown) => error))
      expect(resource.explain(failed)).toMatchObject({ code: 'lock-timeout', retryable: true })
      const doubled = "insert into account values ('a5', 1)"
      await inBranch(async (branch) => {
        await branch.session.db.query(doubled).catch(() => undefined)
        expect(await branch.prepare(makeNote())).toMatchObject({
          kind: 'refused',
          reason: { message: expect.stringContaining('A constraint was violated at account') },
        })
      })
      await other.rollback()
    })

    test('transactions of a library run in parallel', async () => {
      const before = await testDb.cents('a1')
      const note = makeNote()
      await inBranch(async (branch) => {
        const pay = async (): Promise<void> => {
          const client = await branch.session.db.connect()
          for (const text of ['begin', "update account set cents = cents - 1 where id = 'a1'", 'commit']) {
            await client.query(text)
          }
          client.release()
        }
        await Promise.all([pay(), pay()])
        expect(await branch.prepare(note)).toEqual({ kind: 'prepared' })
      })
      expect(await resource.finish(note, 'committed')).toBe('done')
      expect(await testDb.cents('a1')).toBe(Number(before) - 2)
    })

    test('no second statement hides behind a semicolon', async () => {
      await inBranch(async (branch) => {
        await debit(branch, 'a3')
        await expect(branch.session.sql.query('select 1; commit')).rejects.toMatchObject({ code: '42601' })
      })
      expect(await testDb.cents('a3')).toBe(100)
    })

    test('values that cannot be sent block no other statement', async () => {
      const knot: { self?: object } = {}
      knot.self = knot
      const query = inBranch(({ session }) => session.sql.query('select $1::jsonb', [knot]))
      await expect(query).rejects.toThrow('circular')
      expect(await inBranch((branch) => debit(branch, 'a4'))).toBe(1)
    })
  })
})

/** Reads int8 as a number. */
function numbers({ types }: typeof pg): pg.CustomTypesConfig {
  return { getTypeParser: (type, format) => (type === 20 ? Number : types.getTypeParser(type, format)) }
}
