import type { Resource } from '@verdict/participant'
import { participantName, type Reason } from '@verdict/protocol'
import { createConnection } from 'mysql2/promise'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { type MysqlServer, mariaDbPrograms, mysqlPrograms, startMysql } from '../../../infra/servers/mysql.ts'
import { makeNote } from '../../participant/test/make-note.ts'
import { type MysqlSession, mysql } from '../src/index.ts'

const lockTimeoutMs = 1_000

/** Changes a row, and returns why that failed. */
async function change(
  resource: Resource<MysqlSession>,
  { sql }: MysqlSession,
  name: string,
): Promise<Reason | undefined> {
  return sql.query('update entry set value = value + 1 where name = ?', [name]).then(
    () => undefined,
    (error: unknown) => resource.explain(error),
  )
}

/** Repeats what fails until the reason has the holders. The server has half a second to name them, which a busy machine may need for itself. */
async function withHolders(fail: () => Promise<Reason | undefined>): Promise<Reason | undefined> {
  let reason: Reason | undefined
  for (let n = 0; n < 5 && reason?.heldBy === undefined; n += 1) reason = await fail()
  return reason
}

describe.each([
  ['MySQL', mysqlPrograms()],
  ['MariaDB', mariaDbPrograms()],
] as const)('on %s', (kind, programs) => {
  if (programs === undefined) {
    test.skip('there is no server')
    return
  }
  let server: MysqlServer
  let resource: Resource<MysqlSession>
  const open = (given: object = {}) => resource.open({ lockTimeoutMs, ...given })
  beforeAll(async () => {
    server = await startMysql(programs)
    await server.restart({ settings: ['--performance-schema=ON'] })
    const admin = await createConnection({ uri: server.url, multipleStatements: true })
    await admin.query(`create database shop; create table shop.entry (name varchar(9) primary key, value int);
      insert into shop.entry values ('a', 0), ('b', 0); create user app@'%'; create user app@localhost;
      grant all on shop.* to app@'%'; grant all on shop.* to app@localhost`)
    if (kind === 'MySQL') await admin.query(`grant xa_recover_admin on *.* to app@'%', app@localhost`)
    await admin.end()
    resource = mysql({ uri: `${server.url}/shop` })
    await resource.start({ participant: participantName('payments') })
  })
  afterAll(async () => {
    await resource.stop()
    await server.stop()
  })

  test('a lock time-out names the transaction that holds the row, and reports when that transaction is prepared', async () => {
    const note = makeNote()
    const [holder, waiter] = [await open({ id: note.id }), await open()]
    await change(resource, holder.session, 'a')
    const reason = await withHolders(() => change(resource, waiter.session, 'a'))
    const held = { what: 'a row of shop.entry', mode: 'X' }
    expect(reason).toMatchObject({ code: 'lock-timeout', retryable: true, heldBy: [{ ...held, transaction: note.id }] })
    expect(reason?.message).toContain(`There a row of shop.entry is held by transaction ${note.id} (X).`)
    expect((await holder.prepare(note)).kind).toBe('prepared')
    const later = await withHolders(() => change(resource, waiter.session, 'a'))
    // MariaDB keeps the session until the outcome.
    const owner = kind === 'MySQL' ? { other: 'a prepared transaction' } : { transaction: note.id }
    expect(later?.heldBy).toEqual([{ ...held, ...owner }])
    await waiter.rollback()
    expect(await resource.finish(note, 'aborted')).toBe('done')
  })

  test('a lock time-out names a session of another program by its user', async () => {
    const other = await createConnection({ uri: `${server.url}/shop` })
    await other.query(`begin`)
    await other.query(`update entry set value = 7 where name = 'a'`)
    const waiter = await open()
    const reason = await withHolders(() => change(resource, waiter.session, 'a'))
    expect(reason?.heldBy?.[0]?.other).toMatch(/^session \d+ of "root@.*"$/)
    await waiter.rollback()
    await other.end()
  })

  test('a deadlock names the transaction on the other side', async () => {
    const ids = [makeNote().id, makeNote().id] as const
    let victim = -1
    const reason = await withHolders(async () => {
      const [one, two] = [await open({ id: ids[0] }), await open({ id: ids[1] })]
      await change(resource, one.session, 'a')
      await change(resource, two.session, 'b')
      const reasons = await Promise.all([change(resource, one.session, 'b'), change(resource, two.session, 'a')])
      await Promise.all([one.rollback(), two.rollback()])
      victim = reasons.findIndex((found) => found?.code === 'deadlock')
      return reasons[victim]
    })
    const heldBy = [{ what: 'a row of shop.entry', mode: 'X', transaction: ids[victim === 0 ? 1 : 0] }]
    expect(reason).toMatchObject({ code: 'deadlock', retryable: true, heldBy })
  })

  test('a user gets the errors without holders, until it has the rights', async () => {
    const { id } = makeNote()
    const holder = await open({ id })
    await change(resource, holder.session, 'a')
    const reasonForUser = async (): Promise<Reason | undefined> => {
      const ordinary = mysql({ uri: `${server.url.replace('root', 'app')}/shop` })
      await ordinary.start({ participant: participantName('orders') })
      const waiter = await ordinary.open({ lockTimeoutMs })
      const reason = await change(ordinary, waiter.session, 'a')
      await waiter.rollback()
      await ordinary.stop()
      return reason
    }
    const without = await reasonForUser()
    expect(without).toMatchObject({ code: 'lock-timeout', retryable: true })
    expect(without).not.toHaveProperty('heldBy')
    const admin = await createConnection({ uri: server.url })
    await admin.query(`grant process on *.* to app@'%', app@localhost`)
    const tables = kind === 'MySQL' ? ['data_locks', 'data_lock_waits'] : []
    for (const table of tables)
      await admin.query(`grant select on performance_schema.${table} to app@'%', app@localhost`)
    await admin.end()
    expect((await withHolders(reasonForUser))?.heldBy).toMatchObject([{ transaction: id }])
    await holder.rollback()
  })
})
