import { participantName } from '@verdict/protocol'
import { createConnection } from 'mysql2/promise'
import { describe, expect, test } from 'vitest'
import { mariaDbPrograms, mysqlPrograms } from '../../../infra/servers/mysql.ts'
import { startMysqlDatabase } from '../../../infra/servers/mysql-database.ts'
import { mysql } from '../src/index.ts'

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
    const resource = stack.adopt(mysql({ uri: url, db: (pool) => pool.promise() }), (started) => started.stop())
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
})
