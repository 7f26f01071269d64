import { participantName } from '@verdict/protocol'
import { createConnection, createPool } from 'mysql2/promise'
import { describe, expect, test } from 'vitest'
import { mariaDbPrograms, mysqlPrograms, startMysql } from '../../../infra/servers/mysql.ts'
import { mysql } from '../src/index.ts'

describe.each([
  ['MariaDB', mariaDbPrograms(), "change master to master_host = '127.0.0.1', master_port = PORT", true],
  ['MySQL', mysqlPrograms(), "change replication source to source_host = '127.0.0.1', source_port = PORT", false],
] as const)('%s', (kind, programs, configure, isShownToAll) => {
  test.skipIf(!programs)('reports whether replication is running, and needs no privilege for that', async () => {
    await using end = new AsyncDisposableStack()
    if (!programs) return
    const server = end.use(await startMysql(programs))
    const admin = await createConnection({ uri: server.url, multipleStatements: true })
    end.defer(() => admin.end())
    const users = "app@'127.0.0.1', app@localhost"
    await admin.query(`set global transaction isolation level read committed; create database shop;
      create user ${users}; grant all on shop.* to ${users}`)
    if (kind === 'MySQL') await admin.query(`grant xa_recover_admin on *.* to ${users}`)
    const resources = ['root', 'app'].map((user) =>
      mysql({ pool: end.adopt(createPool(`${server.url.replace('root', user)}/shop`), (pool) => pool.end()) }),
    )
    for (const resource of resources) {
      await resource.start({ participant: participantName('shop') })
      end.defer(() => resource.stop())
    }
    const ask = () => Promise.all(resources.map(async (resource) => await resource.isReplicating?.()))

    expect(await ask()).toEqual([false, false])
    // The server has no such user, so the replica keeps trying to connect, as it does while its primary is down.
    const user = `${kind === 'MySQL' ? 'source' : 'master'}_user = 'nobody'`
    await admin.query(`${configure.replace('PORT', String(server.port))}, ${user}; start replica`)
    await expect.poll(ask).toEqual([true, isShownToAll])
    await admin.query('stop replica')
    expect(await ask()).toEqual([false, false])
  })
})
