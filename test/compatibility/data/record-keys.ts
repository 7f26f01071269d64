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
  const [postgresIds, postgresSql] = await recordPostgres(commitRequests)
  const [mariaDbIds, mariaDbSql] = await recordMariaDb(commitRequests)
  recording.writeText('keys.sql', postgresSql)
  recording.writeText('mysql-keys.sql', mariaDbSql)
  recording.writeJson<RecordedKeys>('keys.json', {
    PostgreSQL: postgresIds,
    MariaDB: mariaDbIds,
    LMDB: await recordLmdb(recording, join(draft, 'keys')),
  })
}

/** Stores keys in a new database. */
type Commit<T> = (database: object) => Promise<T>

/** Returns the result of `commit`, and the SQL that restores its keys. */
export async function recordPostgres<T>(commit: Commit<T>): Promise<[T, string]> {
  await using end = new AsyncDisposableStack()
  const { url: connectionString } = end.use(await startPostgres())
  const ids = await commit(postgres({ connectionString }))
  const client = end.adopt(new pg.Client({ connectionString }), (each) => each.end())
  await client.connect()
  return [ids, await journalText(client)]
}

export async function recordMariaDb<T>(commit: Commit<T>): Promise<[T, string]> {
  const programs = mariaDbPrograms()
  if (programs === undefined) throw new Error('Recording needs MariaDB, which was not found. Install it.')
  await using end = new AsyncDisposableStack()
  const { url: uri } = end.adopt(await startMysqlDatabase(programs, 'orders'), (each) => each.stop())
  const ids = await commit(mysql({ uri, allowRepeatableRead: true }))
  const connection = end.adopt(await createConnection({ uri, dateStrings: true }), (each) => each.end())
  const table = 'verdict_idempotency_key'
  const [[created]] = await connection.query<RowDataPacket[]>(`show create table ${table}`)
  const [rows] = await connection.query<RowDataPacket[]>(`select * from ${table}`)
  const inserts = rows.map((row) => connection.format(`insert into ${table} set ?`, [row]))
  return [ids, `${[created?.['Create Table'], ...inserts].join(';\n')};\n`]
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
