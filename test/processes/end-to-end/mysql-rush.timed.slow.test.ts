import { setTimeout as sleep } from 'node:timers/promises'
import { connect, TransactionAborted } from '@verdict/client'
import { mysql } from '@verdict/mysql'
import { defineParticipant } from '@verdict/participant'
import { startInProcess } from '@verdict/testing'
import { type Connection, createConnection } from 'mysql2/promise'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { mariaDbPrograms, mysqlPrograms, startMysql, withPerformanceSchema } from '../../../infra/servers/mysql.ts'

const programs = [mysqlPrograms(), mariaDbPrograms()].filter((found) => found !== undefined)

/** The queue of a rush lasts for more than two lock timeouts. */
const [buyers, holdMs, lockTimeoutMs] = [24, 150, 1_000]

describe.each(programs)('on $kind', (found) => {
  const stack = new AsyncDisposableStack()
  let url: string
  let admin: Connection

  beforeAll(async () => {
    url = stack.use(await startMysql(found.kind === 'MySQL' ? withPerformanceSchema(found) : found)).url
    admin = stack.adopt(await createConnection({ uri: url, multipleStatements: true }), (one) => one.end())
    await admin.query(`create user app@'%', app@localhost`)
    if (found.kind === 'MySQL') await admin.query(`grant xa_recover_admin on *.* to app@'%', app@localhost`)
  })
  afterAll(() => stack.disposeAsync())

  /** Serves a new database with two items. The user `app` may not list lock waits. */
  async function openShop(name: string, user: 'root' | 'app', moreSql = '') {
    await admin.query(`create database ${name}; use ${name}; grant all on ${name}.* to app@'%', app@localhost;
      create table item (id int primary key, sold int, buyer int); insert into item values (1, 0, 0), (2, 0, 0); ${moreSql}`)
    const stock = defineParticipant({
      name,
      resource: mysql({ uri: `${url.replace('root', user)}/${name}`, allowRepeatableRead: true }),
      operations: {
        async take({ id, buyer }: { id: number; buyer: number }, { sql }) {
          await sql.query('update item set sold = sold + 1, buyer = ? where id = ?', [buyer, id])
        },
      },
    })
    const { world } = stack.use(await startInProcess())
    stack.use(await stock.serve({ world, settings: { lockTimeoutMs }, onEvent() {} }))
    const verdict = stack.use(await connect({ world, owner: 'shop' }))
    const buy = (id: number, buyer = 0, hold = (): Promise<void> => sleep(holdMs)): Promise<unknown> =>
      verdict
        .transaction((tx) => tx.on<typeof stock>(name).take({ id, buyer }).then(hold), {
          retry: 'never',
          budgetMs: 30_000,
        })
        .then(
          () => 'committed',
          (error: unknown) => (error instanceof TransactionAborted ? error.reason.code : error),
        )
    const rush = async (buyerOf: (n: number) => number = () => 0): Promise<readonly unknown[]> => [
      ...new Set(await Promise.all(Array.from({ length: buyers }, (_, n) => buy(1, buyerOf(n))))),
    ]
    return { buy, rush }
  }

  test.each([
    ['different statements, if the server shows its lock waits', 'root', (n: number) => n],
    ['equal statements, without the optional privileges', 'app', () => 0],
  ] as const)('a rush is served, while a wait for a stuck holder times out: %s', async (_, user, buyerOf) => {
    const { buy, rush } = await openShop(`shop${user}`, user)
    const [locked, released] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()]
    const stuck = buy(2, 0, () => {
      locked.resolve()
      return released.promise
    })
    await locked.promise
    const served = rush(buyerOf)
    expect(await Promise.race([Promise.all([buy(2), buy(2), buy(2)]), served])).toEqual(Array(3).fill('lock-timeout'))
    released.resolve()
    expect([await served, await stuck]).toEqual([['committed'], 'committed'])
    expect((await admin.query('select sold from item order by id'))[0]).toEqual([{ sold: buyers }, { sold: 1 }])
  })

  test('no statement is repeated in a database with a table that cannot roll back', async () => {
    const { rush } = await openShop('mixed', 'root', 'create table audit (n int) engine = MyISAM')
    expect(await rush()).toContain('lock-timeout')
  })
})
