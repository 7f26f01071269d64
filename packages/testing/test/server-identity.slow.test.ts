// What the SQL resources report as their running server, beside copies, restarts and read-only servers.
import { cpSync } from 'node:fs'
import { mysql } from '@verdict/mysql'
import { defineParticipant, type Resource, type StoreIdentity } from '@verdict/participant'
import { postgres } from '@verdict/postgres'
import { type Epoch, type GroupId, participantName } from '@verdict/protocol'
import { createConnection } from 'mysql2/promise'
import { expect, test } from 'vitest'
import { mariaDbPrograms, mysqlPrograms, startMysql } from '../../../infra/servers/mysql.ts'
import { startNats } from '../../../infra/servers/nats.ts'
import { pgBouncerProgram, startPgBouncer } from '../../../infra/servers/pgbouncer.ts'
import { startPostgres } from '../../../infra/servers/postgres.ts'
import { query } from '../../../infra/servers/query.ts'

/** The identity that an instance gets at its start, which a later check must confirm. */
async function identityOf(resource: Resource<object>): Promise<StoreIdentity | undefined> {
  const { store } = await resource.start({ participant: participantName('payments') })
  try {
    expect(await resource.identify?.()).toEqual(store)
    expect([store?.server, store?.isReadOnly]).toEqual([expect.any(String), undefined])
    return store
  } finally {
    await resource.stop()
  }
}

function expectSameStoreOnOtherServers(stores: readonly (StoreIdentity | undefined)[]): void {
  expect(new Set(stores.map((store) => store?.lineage)).size).toBe(1)
  expect(new Set(stores.map((store) => store?.server)).size).toBe(stores.length)
}

test('R9: the server of PostgreSQL is equal for all roles and time zones, and changes with a restart', async () => {
  await using server = await startPostgres()
  const first = await identityOf(postgres({ connectionString: server.url }))
  await query(server, `alter role postgres set timezone = 'Asia/Tokyo'`)
  await query(server, 'alter role postgres set default_transaction_read_only = on')
  expect(await identityOf(postgres({ connectionString: server.url }))).toEqual(first)
  await server.restart()
  expectSameStoreOnOtherServers([first, await identityOf(postgres({ connectionString: server.url }))])
})

test('a primary that has lost its synchronous standby reports no commit if the wait is cancelled', async () => {
  await using server = await startPostgres()
  await identityOf(postgres({ connectionString: server.url }))
  await query(server, `alter system set synchronous_standby_names = 'promoted'`)
  await server.restart()
  const resource = postgres({ connectionString: server.url })
  await resource.start({ participant: participantName('payments') })
  await using _started = { [Symbol.asyncDispose]: () => resource.stop() }
  const raised = resource.raiseFloor('probe_aaaaaaaaaaaaa' as GroupId, 1 as Epoch).catch(String)
  const cancel = `select pg_cancel_backend(pid) from pg_stat_activity where wait_event = 'SyncRep' and query like '%verdict.floor%'`
  await expect.poll(() => query(server, cancel)).toHaveLength(1)
  expect(await raised).toContain('was cancelled')
})

test('an instance behind PgBouncer has the same server as one with a direct connection', async ({ skip }) => {
  await using server = await startPostgres()
  await using pooler = await startPgBouncer(pgBouncerProgram() ?? skip(), { server: server.url, mode: 'session' })
  const direct = await identityOf(postgres({ connectionString: server.url }))
  const pooled = await identityOf(postgres({ connectionString: pooler.url, proxy: 'session', capacity: 4 }))
  expect(pooled?.server).toBe(direct?.server)
})

test.for(['MySQL', 'MariaDB'])(
  'R9: on %s, a copy, a dump and a restart have another server, and only an instance on the copy is refused',
  { timeout: 180_000 },
  async (kind, { skip }) => {
    const programs = (kind === 'MySQL' ? mysqlPrograms() : mariaDbPrograms()) ?? skip()
    await using original = await startMysql(programs)
    const at = (uri: string) => identityOf(mysql({ uri, allowRepeatableRead: true }))
    const admin = await createConnection({ uri: original.url, multipleStatements: true })
    await admin.query(`create database shop; create database preview; create user app@'127.0.0.1';
      grant all on shop.* to app@'127.0.0.1'; ${kind === 'MySQL' ? `grant xa_recover_admin on *.* to app@'127.0.0.1'` : ''}`)
    const first = await at(`${original.url}/shop`)
    await at(`${original.url}/preview`)
    await admin.query('update preview.verdict_store set id = (select id from shop.verdict_store)')
    const dump = await at(`${original.url}/preview`)
    const uptime = async (): Promise<unknown> => (await admin.query(`show global status like 'Uptime'`))[0]
    await expect.poll(uptime).not.toEqual(await uptime())
    expect(await at(`${original.url.replace('root', 'app')}/shop`)).toEqual(first)
    await admin.end()

    await using copy = await startMysql(programs)
    await Promise.all([original.kill(), copy.kill()])
    cpSync(original.data, copy.data, { recursive: true })
    await Promise.all([original.restart(), copy.restart()])
    expectSameStoreOnOtherServers([first, dump, await at(`${original.url}/shop`), await at(`${copy.url}/shop`)])

    await using nats = await startNats()
    const serveOn = ({ url }: { readonly url: string }) =>
      defineParticipant({
        name: 'payments',
        resource: mysql({ uri: `${url}/shop`, allowRepeatableRead: true }),
      }).serve({ servers: nats.url, onEvent: () => undefined })
    await using live = await serveOn(original)
    await using preview = await serveOn(copy)
    await original.restart()
    await using second = await serveOn(original)
    expect([live.isReady, preview.isReady, second.isReady]).toEqual([true, false, true])
  },
)
