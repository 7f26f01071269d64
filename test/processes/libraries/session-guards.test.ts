// Verdict's own statements share the sessions of branches, whose settings the application or the server chooses.
import { createConnection, createPool } from 'mysql2/promise'
import { startService } from 'verdict'
import { startInProcess } from 'verdict/testing'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { type MysqlServer, mariaDbPrograms, mysqlPrograms, startMysql } from '../../../infra/servers/mysql.ts'

const guards = 'sql_safe_updates = 1, sql_select_limit = 1, max_join_size = 1000'

describe.each([
  ['MySQL', mysqlPrograms()],
  ['MariaDB', mariaDbPrograms()],
] as const)('on %s', (_, programs) => {
  describe.skipIf(programs === undefined)('with the settings of a careful team', () => {
    const running = new AsyncDisposableStack()
    let server: MysqlServer
    let count = 0
    beforeAll(async () => {
      server = running.use(await startMysql(programs as NonNullable<typeof programs>))
    })
    afterAll(() => running.disposeAsync())

    /** Starts a service that stores its deferred calls, and one that runs them. */
    async function start(stack: AsyncDisposableStack, setting: string) {
      const admin = stack.adopt(await createConnection({ uri: server.url, multipleStatements: true }), (one) =>
        one.end(),
      )
      const inProcess = stack.use(await startInProcess({ participants: {} }))
      const serve = async (name: string) => {
        const database = `${name}_${++count}`
        await admin.query(`create database ${database}; create table ${database}.entry (n int primary key)`)
        const pool = stack.adopt(createPool({ uri: `${server.url}/${database}`, multipleStatements: true }), (one) =>
          one.end(),
        )
        pool.pool.on('connection', (one) => {
          one.query('set session transaction isolation level read committed')
          if (!setting.startsWith('global')) one.query(`set ${setting}`)
        })
        const add = async (n: number) => void (await pool.query('insert into entry values (?)', [n]))
        const service = stack.use(
          await startService({ name, database: pool, callers: ['orders'], operations: { add }, signals: [] }),
        )
        const total = async () => Object((await admin.query(`select count(*) as n from ${database}.entry`))[0])[0].n
        return { service, pool, add, total }
      }
      if (setting.startsWith('global')) {
        await admin.query(`set ${setting}`)
        stack.defer(async () => void (await admin.query(`set ${setting.replaceAll(/= \w+/g, '= default')}`)))
      }
      return { inProcess, orders: await serve('orders'), mailer: await serve('mailer') }
    }

    test.for([
      guards,
      `global ${guards.replaceAll(', ', ', global ')}`,
      "sql_mode = 'ANSI,NO_BACKSLASH_ESCAPES,TRADITIONAL,PAD_CHAR_TO_FULL_LENGTH', time_zone = '+09:00', div_precision_increment = 0",
    ])('keys, snapshots and deferred calls work after SET %s', async (setting) => {
      await using stack = new AsyncDisposableStack()
      const { inProcess, orders, mailer } = await start(stack, setting)
      const order = (n: number) =>
        orders.service.transaction(
          async (tx) => {
            await orders.add(n)
            for (const offset of [10, 20, 30]) for (const name of ['orders', 'mailer']) tx.after(name).add?.(n + offset)
            if (n === 2) await tx.on('mailer').add?.(n)
          },
          { idempotencyKey: n },
        )
      const results = [await order(1), await order(2), await order(3), await order(1)]
      expect(results.map(({ replayed }) => replayed)).toEqual([false, false, false, true])
      await inProcess.idle()
      expect([await orders.total(), await mailer.total()]).toEqual([12, 10])
      await orders.service.snapshot(['orders', 'mailer'], () => orders.pool.query('select n from entry where n = 1'))
    })

    test.for([
      ["load data local infile 'lines' into table entry", 'Verdict turns LOAD DATA LOCAL off'],
      ['insert into entry values (1); insert into entry values (2)', /Verdict turns multipleStatements off|one by one/],
    ] as const)('the error of %s names the option that Verdict overrides', async ([text, message]) => {
      await using stack = new AsyncDisposableStack()
      const { orders } = await start(stack, 'sql_safe_updates = 0')
      await expect(orders.service.transaction(() => orders.pool.query(text))).rejects.toThrow(message)
    })
  })
})
