import { join } from 'node:path'
import { lmdb } from '@verdict/lmdb'
import { mysql } from '@verdict/mysql'
import { postgres } from '@verdict/postgres'
import { createConnection, type RowDataPacket } from 'mysql2/promise'
import pg from 'pg'
import { mariaDbPrograms } from '../../../infra/servers/mysql.ts'
import { startMysqlDatabase } from '../../../infra/servers/mysql-database.ts'
import { startPostgres } from '../../../infra/servers/postgres.ts'
import { journalText } from './journal-text.ts'
import { keyedRequests, type RecordedKeys, type RequestIds, resultOf, startKeyedService } from './keyed-requests.ts'
import type { Recording } from './recording.ts'

/** Records the idempotency keys that a service stores in each kind of database. */
export async function recordKeys(recording: Recording, draft: string): Promise<void> {
  recording.writeJson<RecordedKeys>('keys.json', {
    PostgreSQL: await recordPostgres(recording),
    MariaDB: await recordMariaDb(recording),
    LMDB: await recordLmdb(recording, join(draft, 'keys')),
  })
}

async function recordPostgres(recording: Recording): Promise<RequestIds> {
  await using end = new AsyncDisposableStack()
  const { url: connectionString } = end.use(await startPostgres())
  const ids = await commitRequests(postgres({ connectionString }))
  const client = end.adopt(new pg.Client({ connectionString }), (each) => each.end())
  await client.connect()
  recording.writeText('keys.sql', await journalText(client))
  return ids
}

async function recordMariaDb(recording: Recording): Promise<RequestIds> {
  const programs = mariaDbPrograms()
  if (programs === undefined) throw new Error('Recording needs MariaDB, which was not found. Install it.')
  await using end = new AsyncDisposableStack()
  const { url: uri } = end.adopt(await startMysqlDatabase(programs, 'orders'), (each) => each.stop())
  const ids = await commitRequests(mysql({ uri, allowRepeatableRead: true }))
  const connection = end.adopt(await createConnection({ uri, dateStrings: true }), (each) => each.end())
  const table = 'verdict_idempotency_key'
  const [[created]] = await connection.query<RowDataPacket[]>(`show create table ${table}`)
  const [rows] = await connection.query<RowDataPacket[]>(`select * from ${table}`)
  const inserts = rows.map((row) => connection.format(`insert into ${table} set ?`, [row]))
  recording.writeText('mysql-keys.sql', `${[created?.['Create Table'], ...inserts].join(';\n')};\n`)
  return ids
}

async function recordLmdb(recording: Recording, path: string): Promise<RequestIds> {
  const ids = await commitRequests(lmdb({ path, durability: 'weak' }))
  recording.writeStore('keys', path)
  return ids
}

async function commitRequests(database: object): Promise<RequestIds> {
  await using end = new AsyncDisposableStack()
  const service = await startKeyedService(database, end)
  const ids: Record<string, string> = {}
  for (const [name, request] of Object.entries(keyedRequests)) {
    const { receipt } = await service.transaction(() => resultOf(name), { ...request, budgetMs: 60_000 })
    ids[name] = receipt.id
  }
  return ids
}
