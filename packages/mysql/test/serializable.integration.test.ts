import { participantName } from '@verdict/protocol'
import { isFromNowait } from '@verdict/protocol/internal'
import { createConnection } from 'mysql2/promise'
import { describe, expect, test } from 'vitest'
import { mariaDbPrograms, mysqlPrograms, startMysql } from '../../../infra/servers/mysql.ts'
import { startMysqlDatabase } from '../../../infra/servers/mysql-database.ts'
import { mysql } from '../src/index.ts'
import { passFence } from '../src/serializable/fence.ts'

/** Passes the fence on a new session, after these statements. Returns the branch's name without its random end. */
async function generationOf(url: string, ...statements: readonly string[]): Promise<string> {
  await using stack = new AsyncDisposableStack()
  const client = stack.adopt(await createConnection(url), (connection) => connection.end())
  for (const statement of statements) await client.query(statement)
  const connection = { history: '', query: async (text: string) => (await client.query(text))[0] }
  return (await passFence(connection as never, participantName('bank'), async () => [])).slice(0, -12)
}

describe.each([
  ['MariaDB', mariaDbPrograms()],
  ['MySQL', mysqlPrograms()],
])('on %s', (_, programs) => {
  test('R40: a serializable branch keeps what a rolled back inner transaction has read', async ({ skip }) => {
    if (programs === undefined) return skip('the server is not available')
    await using stack = new AsyncDisposableStack()
    const { url } = stack.adopt(await startMysqlDatabase(programs, 'bank'), (server) => server.stop())
    const other = stack.adopt(await createConnection(url), (connection) => connection.end())
    await other.query('create table account (id int primary key, cents int)')
    await other.query('insert into account values (1, 50), (2, 50)')
    const resource = stack.adopt(
      mysql({ uri: url, db: (pool) => pool.promise(), allowRepeatableRead: true }),
      (started) => started.stop(),
    )
    await resource.start({ participant: participantName('bank') })
    const branch = await resource.open({ lockTimeoutMs: 1_000, serializable: 'shared' })
    stack.defer(() => branch.rollback())
    const client = await branch.session.db.getConnection()
    await client.query('set transaction isolation level read committed')
    await client.beginTransaction()
    await client.query('select cents from account where id = 1')
    await client.query('update account set cents = 0 where id = 2')
    await client.rollback()
    client.release()
    await expect(other.query('select * from account where id = 1 for update nowait')).rejects.toThrow(/lock/i)
    await other.query('select * from verdict_store for update nowait')
    expect(await branch.validate?.()).toBeUndefined()
  })

  test('the error of NOWAIT is distinguished from a lock timeout', async ({ skip }) => {
    if (programs === undefined) return skip('the server is not available')
    await using stack = new AsyncDisposableStack()
    const { url } = stack.adopt(await startMysqlDatabase(programs, 'bank'), (server) => server.stop())
    const holder = stack.adopt(await createConnection(url), (connection) => connection.end())
    const waiter = stack.adopt(await createConnection(url), (connection) => connection.end())
    await holder.query('create table account (id int primary key)')
    await holder.query('begin')
    await holder.query('insert into account values (1)')
    await waiter.query('set innodb_lock_wait_timeout = 1')
    const lock = 'select * from account for update'
    await expect(waiter.query(`${lock} NOWAIT`)).rejects.toSatisfy(isFromNowait)
    await expect(waiter.execute(`${lock} nowait`)).rejects.toSatisfy(isFromNowait)
    await expect(waiter.query(lock)).rejects.toSatisfy((error) => error.errno === 1205 && !isFromNowait(error))
  })

  test('only a write of the branch itself counts as a change of data, even in a function', async ({ skip }) => {
    if (programs === undefined) return skip('the server is not available')
    await using stack = new AsyncDisposableStack()
    const { url } = stack.adopt(await startMysqlDatabase(programs, 'bank'), (server) => server.stop())
    const other = stack.adopt(await createConnection(url), (connection) => connection.end())
    await other.query('create table account (id int primary key)')
    await other.query(
      'create function opened() returns int deterministic begin insert into account values (1); return 1; end',
    )
    const resource = stack.adopt(
      mysql({ uri: url, db: (pool) => pool.promise(), allowRepeatableRead: true }),
      (started) => started.stop(),
    )
    await resource.start({ participant: participantName('bank') })
    const changes = []
    for (const statement of ['select * from account', 'select opened()', 'select * from account']) {
      const branch = await resource.open({ lockTimeoutMs: 1_000, serializable: 'shared' })
      await branch.session.db.query(statement)
      changes.push(await branch.hasChangedData?.())
      await branch.rollback()
    }
    expect(changes).toEqual([false, true, false])
  })

  test('R40: no serializable branch begins in the second in which the server has started', async ({ skip }) => {
    if (programs === undefined) return skip('the server is not available')
    await using stack = new AsyncDisposableStack()
    const { url } = stack.adopt(await startMysql(programs), (server) => server.stop())
    const startedMs = performance.now()
    const first = await generationOf(url, 'set timestamp = uuid_short() >> 24 & 0xffffffff')
    expect(performance.now() - startedMs).toBeGreaterThan(990)
    expect(await generationOf(url)).toBe(first)
  })
})

test('R40: each run of MariaDB has its own generation, however fast it restarts', async ({ skip }) => {
  const programs = mariaDbPrograms()
  if (programs === undefined) return skip('the server is not available')
  await using stack = new AsyncDisposableStack()
  const server = stack.adopt(await startMysql(programs), (started) => started.stop())
  const generations = new Set<string>()
  for (let run = 0; run < 3; run += 1) {
    await server.restart()
    generations.add(await generationOf(server.url))
  }
  expect(generations.size).toBe(3)
})
