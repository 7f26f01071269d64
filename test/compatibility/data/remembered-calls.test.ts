// A receiver recognises a repeated call by a stored hash (rule R31). If a later release computed that hash differently,
// a sender that is restored after the upgrade would make its calls again. So the formulas are written out here.

import { hash } from 'node:crypto'
import { mkdtempDisposableSync, readFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { lmdb } from '@verdict/lmdb'
import { mysql } from '@verdict/mysql'
import { defineParticipant, type Resource } from '@verdict/participant'
import { postgres } from '@verdict/postgres'
import { encodePayload } from '@verdict/protocol'
import { startInProcess } from '@verdict/testing'
import { createConnection } from 'mysql2/promise'
import pg from 'pg'
import { startService } from 'verdict'
import { beforeAll, expect, test } from 'vitest'
import { mariaDbPrograms } from '../../../infra/servers/mysql.ts'
import { startMysqlDatabase } from '../../../infra/servers/mysql-database.ts'
import { type PostgresServer, startPostgres } from '../../../infra/servers/postgres.ts'
import { query } from '../../../infra/servers/query.ts'

let server: PostgresServer

beforeAll(async () => {
  server = await startPostgres()
  await query(server, 'create table placed (sku text)')
  return () => server.stop()
})

/** Relays one call to a mailer on this resource, and returns the text that identifies the call. */
async function relayOneCall(resource: Resource<object>): Promise<string> {
  await using end = new AsyncDisposableStack()
  const verdict = end.use(await startInProcess())
  const pool = end.adopt(new pg.Pool({ connectionString: server.url }), (each) => each.end())
  const keys: unknown[] = []
  const mailer = defineParticipant({
    name: 'mailer',
    resource,
    operations: { send: (_: string, { key }) => void keys.push(key) },
  })
  end.use(await mailer.serve(verdict))
  const orders = end.use(await startService({ name: 'orders', database: pool, world: verdict.world, signals: [] }))
  await orders.transaction(async (tx) => {
    await pool.query("insert into placed values ('mug')")
    tx.after<typeof mailer>('mailer').send('mug')
  })
  await verdict.idle()
  expect(keys).toEqual([expect.any(String)])
  return `${String(keys[0])} send ${hash('sha256', encodePayload('mug', 'The input'), 'base64url')}`
}

/** What the row of a call has in every SQL database. The tests add the columns by which an expired row is found. */
function rowOf(call: string): object {
  const key = hash('sha256', `mailer ${call}`, 'base64url').slice(0, 22)
  return { participant: '(received)', key, state: 'discarded' }
}

test('PostgreSQL remembers a relayed call by the hash that 0.10.0 stores', async () => {
  const call = await relayOneCall(postgres({ connectionString: server.url }))
  expect(await query(server, 'select participant, key, state, begun, called from verdict.call')).toEqual([
    { ...rowOf(call), begun: true, called: '' },
  ])
})

test('MariaDB remembers a relayed call by the hash that 0.10.0 stores', async ({ skip }) => {
  await using end = new AsyncDisposableStack()
  const programs = mariaDbPrograms() ?? skip('MariaDB is not available.')
  const { url } = end.adopt(await startMysqlDatabase(programs, 'mailer'), (each) => each.stop())
  const call = await relayOneCall(mysql({ uri: url, allowRepeatableRead: true }))
  const connection = end.adopt(await createConnection(url), (each) => each.end())
  const columns = 'participant, call_key as `key`, state, begun, called, group_id'
  const [rows] = await connection.query(`select ${columns} from verdict_call`)
  expect(rows).toEqual([{ ...rowOf(call), begun: 0, called: '-', group_id: '-' }])
})

test('LMDB remembers a relayed call by the hash that 0.10.0 stores', async () => {
  using folder = mkdtempDisposableSync(join(tmpdir(), 'verdict-remembered-'))
  const call = await relayOneCall(lmdb({ path: folder.path, durability: 'weak' }))
  expect(readFileSync(join(folder.path, 'data.mdb')).includes(hash('sha256', `(received) ${call}`))).toBe(true)
})
