import { mkdtempSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { lmdb } from '@verdict/lmdb'
import { mysql } from '@verdict/mysql'
import type { Resource } from '@verdict/participant'
import { postgres } from '@verdict/postgres'
import { createConnection } from 'mysql2/promise'
import pg from 'pg'
import { memoryFolder } from '../../../../infra/servers/memory-folder.ts'
import { type MysqlPrograms, mariaDbPrograms, mysqlPrograms, startMysql } from '../../../../infra/servers/mysql.ts'
import { startPostgres } from '../../../../infra/servers/postgres.ts'

/**
 * A server, or a folder, with several databases. It does not wait for a disk, because that wait would hide the cost of
 * its queries.
 */
export interface BacklogStore extends AsyncDisposable {
  create(database: string): Promise<void>
  resource(database: string): Resource<object>
  /** Updates the planner's statistics, as the server would do by itself some time after a large insert. */
  analyze(database: string): Promise<void>
}

/** Starts a store of each kind. The result is undefined if its server is not available. */
export const backlogStores: Readonly<Record<string, () => Promise<BacklogStore | undefined>>> = {
  postgres: startPostgresStore,
  mysql: () => startMysqlStore(mysqlPrograms()),
  mariadb: () => startMysqlStore(mariaDbPrograms()),
  lmdb: startLmdbStore,
}

async function startPostgresStore(): Promise<BacklogStore> {
  const server = await startPostgres({ settings: { fsync: 'off' } })
  const urlOf = (database: string): string => new URL(`/${database}`, server.url).href
  const query = async (url: string, text: string): Promise<void> => {
    const client = new pg.Client(url)
    await client.connect()
    await using _ = { [Symbol.asyncDispose]: () => client.end() }
    await client.query(text)
  }
  return {
    create: (database) => query(server.url, `create database ${database}`),
    resource: (database) => postgres({ connectionString: urlOf(database), durability: 'weak' }),
    analyze: (database) => query(urlOf(database), 'vacuum analyze verdict.call'),
    [Symbol.asyncDispose]: () => server.stop(),
  }
}

async function startMysqlStore(programs: MysqlPrograms | undefined): Promise<BacklogStore | undefined> {
  if (programs === undefined) return undefined
  const server = await startMysql(programs)
  const query = async (text: string): Promise<void> => {
    const client = await createConnection({ uri: server.url })
    await using _ = { [Symbol.asyncDispose]: () => client.end() }
    await client.query(text)
  }
  return {
    create: (database) => query(`create database ${database}`),
    resource: (database) => mysql({ uri: `${server.url}/${database}`, allowRepeatableRead: true }),
    analyze: (database) => query(`analyze table ${database}.verdict_call`),
    [Symbol.asyncDispose]: () => server.stop(),
  }
}

async function startLmdbStore(): Promise<BacklogStore> {
  const folder = mkdtempSync(join(memoryFolder(), 'verdict-backlog-'))
  return {
    create: async () => undefined,
    resource: (database) => lmdb({ path: join(folder, database), durability: 'weak' }),
    analyze: async () => undefined,
    [Symbol.asyncDispose]: async () => rmSync(folder, { recursive: true, force: true }),
  }
}
