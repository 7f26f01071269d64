import { type MysqlSession, mysql } from '@verdict/mysql'
import { defineParticipant } from '@verdict/participant'
import type { CrashReport } from '@verdict/testing'
import { createPool, type Pool } from 'mysql2/promise'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { z } from 'zod'
import { type CrashKit, crashKits } from '../../../../test/crash-points/crash-kits.ts'

type Debiting = (cents: number, context: MysqlSession) => Promise<unknown>

const update = "update account set cents = cents - ? where id = 'anna'"
const insert = 'insert into entry (cents) values (?)'

/**
 * The crash kit with a service on a server. Its operation is called after the commit, which has the fewest crash
 * points.
 */
export function describeCrashKit(name: string, urlOf: () => string): void {
  describe(`the crash kit with ${name}`, () => {
    let pool: Pool
    beforeAll(async () => {
      const admin = createPool({ uri: urlOf() })
      await admin.query('create database bank')
      await admin.end()
      pool = createPool({ uri: `${urlOf()}/bank` })
      await pool.query('create table account (id varchar(9) primary key, cents integer not null)')
      await pool.query('create table entry (n serial, cents integer not null)')
    })
    afterAll(() => pool.end())

    const tryBank = (kit: CrashKit, debit: Debiting): Promise<CrashReport> =>
      kit({
        define: () =>
          defineParticipant({
            name: 'bank',
            resource: mysql({ uri: `${urlOf()}/bank`, allowRepeatableRead: true }),
            operations: { debit: { input: z.number(), run: (cents, { sql }) => debit(cents, { sql }) } },
          }),
        call: { operation: 'debit', input: 30 },
        deferred: true,
        async reset() {
          await pool.query('delete from account')
          await pool.query('delete from entry')
          await pool.query("insert into account values ('anna', 100)")
        },
        state: async () => [
          (await pool.query('select * from account'))[0],
          (await pool.query('select cents from entry order by n'))[0],
        ],
      })

    test.for(crashKits)('a correct operation passes every crash point ($name)', async ({ kit }) => {
      const report = await tryBank(kit, async (cents, { sql }) => {
        await sql.query(update, [cents])
        await sql.query('savepoint before_entry')
        await sql.query(insert, [cents])
        await sql.query('rollback to savepoint before_entry')
        await sql.query({ sql: insert, values: [cents] })
      })
      report.assert()
    })

    test.for(crashKits)('an operation that sends COMMIT is reported ($name)', async ({ kit }) => {
      const report = await tryBank(kit, async (cents, { sql }) => {
        await sql.query(update, [cents])
        await sql.query('commit')
      })
      expect(report.faults.map(({ kind }) => kind)).toEqual(['ended'])
    })
  })
}
