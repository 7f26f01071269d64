import type { LockWait, LockWaitSource, Resource } from '@verdict/participant'
import { participantName, type Reason, type TransactionId } from '@verdict/protocol'
import { createConnection } from 'mysql2/promise'
import { afterAll, beforeAll, describe, expect, test, vi } from 'vitest'
import {
  type MysqlServer,
  mariaDbPrograms,
  mysqlPrograms,
  startMysql,
  withPerformanceSchema,
} from '../../../infra/servers/mysql.ts'
import { makeNote } from '../../participant/test/make-note.ts'
import { Connection } from '../src/connection/connection.ts'
import { type MysqlSession, mysql } from '../src/index.ts'
import { stallsToListLocks } from '../src/server/server-kind.ts'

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

/**
 * Repeats what fails until the reason has the holders. The server has half a second to name them, which a busy machine
 * may need for itself.
 */
async function withHolders(fail: () => Promise<Reason | undefined>): Promise<Reason | undefined> {
  let reason: Reason | undefined
  for (let n = 0; n < 5 && reason?.heldBy === undefined; n += 1) reason = await fail()
  return reason
}

async function start(resource: Resource<MysqlSession>): Promise<LockWaitSource> {
  const { lockWaits } = await resource.start({ participant: participantName('payments') })
  return lockWaits ?? expect.unreachable('the server shows its lock waits')
}

/** The blockers of each waiting transaction. */
async function blockersIn(source: LockWaitSource): Promise<Record<string, LockWait['blockers']>> {
  return Object.fromEntries(((await source.read(0)) ?? []).map(({ waiter, blockers }) => [waiter, blockers]))
}

test('lock waits are not read from versions of MySQL that stall while they list them', () => {
  const versions = ['8.0.39', '8.0.40', '8.3.0', '8.4.2', '8.4.3-log', '9.0.1', '9.1.0']
  expect(versions.filter(stallsToListLocks)).toEqual(['8.0.39', '8.3.0', '8.4.2', '9.0.1'])
})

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
  let waits: LockWaitSource
  const open = (given: object = {}) => resource.open({ lockTimeoutMs, ...given })
  beforeAll(async () => {
    server = await startMysql(withPerformanceSchema(programs))
    const admin = await createConnection({ uri: server.url, multipleStatements: true })
    await admin.query(`create database shop; create table shop.entry (name varchar(9) primary key, value int);
      insert into shop.entry values ('a', 0), ('b', 0); create user app@'%'; create user app@localhost;
      grant all on shop.* to app@'%'; grant all on shop.* to app@localhost`)
    if (kind === 'MySQL') await admin.query(`grant xa_recover_admin on *.* to app@'%', app@localhost`)
    await admin.end()
    resource = mysql({ uri: `${server.url}/shop`, allowRepeatableRead: true })
    waits = await start(resource)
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

  /**
   * Opens a branch whose statements outwait the test. `run` ignores the error with which a rollback ends a statement.
   */
  async function patient(at = resource) {
    const note = makeNote()
    const branch = await at.open({ id: note.id, lockTimeoutMs: 120_000 })
    const run = (text: string): Promise<unknown> => branch.session.sql.query(text).catch(() => undefined)
    return { note, id: note.id, branch, run }
  }
  const update = (name: string): string => `update entry set value = value + 1 where name = '${name}'`
  const heldBy = (transaction: TransactionId): LockWait['blockers'] => [{ transaction }]

  test.each([
    ['updated', update('a'), update('a')],
    ['inserted', `insert into entry values ('c', 0)`, update('c')],
    ['only read', `select * from entry where name = 'a' lock in share mode`, update('a')],
  ])('lock waits name the holder of a row that it has %s, and no waiter ahead in the queue', async (_, hold, wait) => {
    const [holder, first, second] = [await patient(), await patient(), await patient()]
    await holder.run(hold)
    void first.run(wait)
    void second.run(wait)
    await expect
      .poll(() => blockersIn(waits))
      .toEqual({ [first.id]: heldBy(holder.id), [second.id]: heldBy(holder.id) })
    for (const { branch } of [second, first, holder]) await branch.rollback()
  })

  test('lock waits name a waiter if only its request blocks the statement, and never an unrelated reader', async () => {
    const [holder, writer, reader, other] = [await patient(), await patient(), await patient(), await patient()]
    const share = (name: string): string => `select * from entry where name = '${name}' lock in share mode`
    await holder.run(share('a'))
    await other.run(share('b'))
    void writer.run(update('a'))
    const selectWaiting = `show global status like 'Innodb_row_lock_current_waits'`
    await expect
      .poll(async () => (await other.branch.session.sql.query(selectWaiting))[0])
      .toMatchObject([{ Value: '1' }])
    void reader.run(share('a'))
    const certain = kind === 'MySQL' ? { [writer.id]: heldBy(holder.id) } : {}
    await expect.poll(() => blockersIn(waits)).toEqual({ ...certain, [reader.id]: heldBy(writer.id) })
    for (const { branch } of [reader, writer, holder, other]) await branch.rollback()
  })

  test('lock waits name each prepared holder, and not the branch that uses its session now', async () => {
    const prepared = []
    for (const name of ['a', 'b']) {
      const { note, branch, run } = await patient()
      await run(update(name))
      expect((await branch.prepare(note)).kind).toBe('prepared')
      prepared.push(note)
    }
    const [next, ofA, ofB] = [await patient(), await patient(), await patient()]
    await next.run(`insert into entry values ('c', 0)`)
    void ofA.run(update('a'))
    void ofB.run(update('b'))
    const [a, b] = prepared.map(({ id }) => heldBy(id))
    await expect.poll(() => blockersIn(waits)).toEqual({ [ofA.id]: a, [ofB.id]: b })
    for (const { branch } of [next, ofA, ofB]) await branch.rollback()
    for (const note of prepared) expect(await resource.finish(note, 'aborted')).toBe('done')
  })

  test('two instances that read lock waits without a pause still see a change of the holder', async () => {
    const second = mysql({ uri: `${server.url}/shop`, allowRepeatableRead: true })
    const ofSecond = await start(second)
    const [holder, here, there] = [await patient(), await patient(), await patient(second)]
    await holder.run(update('a'))
    const granted = here.run(update('a'))
    await expect.poll(() => blockersIn(waits)).toEqual({ [here.id]: heldBy(holder.id) })
    void there.run(update('a'))
    const stopped = new AbortController()
    const reading = (async () => {
      while (!stopped.signal.aborted) await waits.read(0).then(() => new Promise(setImmediate))
    })()
    await expect.poll(() => blockersIn(ofSecond)).toEqual({ [there.id]: heldBy(holder.id) })
    await holder.branch.rollback()
    await granted
    void here.run('do sleep(120)') // which keeps the first instance reading
    await expect.poll(() => blockersIn(ofSecond)).toEqual({ [there.id]: heldBy(here.id) })
    stopped.abort()
    await reading
    for (const { branch } of [there, here]) await branch.rollback()
    await second.stop()
  })

  test('lock waits are never older than the call, even if another program keeps the cache of the server stale', async () => {
    const [holder, waiter] = [await patient(), await patient()]
    await holder.run(update('a'))
    const granted = waiter.run(update('a'))
    await expect.poll(() => blockersIn(waits)).toEqual({ [waiter.id]: heldBy(holder.id) })
    const monitor = await createConnection({ uri: server.url })
    const stopped = new AbortController()
    const polling = (async () => {
      while (!stopped.signal.aborted)
        await monitor.query('select sleep(0.01), count(*) from information_schema.innodb_trx')
    })()
    await holder.branch.rollback()
    await granted
    void waiter.run('do sleep(120)')
    expect(await waits.read(0)).toEqual([])
    stopped.abort()
    await polling
    await Promise.all([monitor.end(), waiter.branch.rollback()])
  })

  test('a user without the privileges sees no lock waits, and asks for them only once', async () => {
    const ordinary = mysql({ uri: `${server.url.replace('root', 'app')}/shop`, allowRepeatableRead: true })
    const source = await start(ordinary)
    const [holder, waiter] = [await patient(), await patient(ordinary)]
    await holder.run(update('a'))
    void waiter.run(update('a'))
    await expect.poll(() => source.read(0)).toEqual([])
    using query = vi.spyOn(Connection.prototype, 'query')
    expect(await source.read(0)).toEqual([])
    expect(query).not.toHaveBeenCalled()
    for (const { branch } of [waiter, holder]) await branch.rollback()
    await ordinary.stop()
  })

  test('a user gets the errors without holders, until it has the rights', async () => {
    const { id } = makeNote()
    const holder = await open({ id })
    await change(resource, holder.session, 'a')
    const reasonForUser = async (): Promise<Reason | undefined> => {
      const ordinary = mysql({ uri: `${server.url.replace('root', 'app')}/shop`, allowRepeatableRead: true })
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
