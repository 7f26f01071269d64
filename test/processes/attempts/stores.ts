import { mkdtempDisposableSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { lmdb } from '@verdict/lmdb'
import { mysql } from '@verdict/mysql'
import { currentSession, type Resource } from '@verdict/participant'
import { postgres } from '@verdict/postgres'
import { memoryResource } from '@verdict/testing'
import { createPool, type RowDataPacket } from 'mysql2/promise'
import pg from 'pg'
import { type DatabaseKind, startDatabase } from '../../../infra/servers/fixture.ts'
import { type MysqlServer, performanceSchema } from '../../../infra/servers/mysql.ts'

/** Counters in the database of a service. */
export interface Store {
  readonly resource: Resource<object>
  /** Adds 1 to a counter, in the branch of the running code. */
  add(name: string): Promise<unknown>
  /** Reads a counter in the branch of the running code, without a lock if the database can. */
  get(name: string): Promise<number>
  /** Reads a counter outside of branches. */
  value(name: string): Promise<number>
}

/** Creates the store of one service. It lasts until `end` is disposed. */
export type CreateStore = (end: AsyncDisposableStack) => Store

/** Starts the server of a kind of store, if it needs one. */
export type StartStores = (end: AsyncDisposableStack) => Promise<CreateStore>

export function memoryStore(): Store {
  const resource = memoryResource({})
  return {
    resource,
    add: async (name) => await currentSession(resource).table.add(name, 1),
    get: async (name) => Number((await currentSession(resource).table.peek(name)) ?? 0),
    value: async (name) => Number(resource.value(name) ?? 0),
  }
}

export const inMemory: StartStores = async () => memoryStore

export const onLmdb: StartStores = async () => (end) => {
  const { path } = end.use(mkdtempDisposableSync(join(tmpdir(), 'verdict-attempts-')))
  const resource = lmdb({ path, durability: 'weak' })
  return {
    resource,
    async add(name) {
      const { store } = currentSession(resource)
      await store.put(name, Number((await store.getForUpdate(name)) ?? 0) + 1)
    },
    get: async (name) => Number((await currentSession(resource).store.get(name)) ?? 0),
    value: async (name) => Number(resource.read(name) ?? 0),
  }
}

const schema = 'create table counter (name varchar(99) primary key, n int not null)'

export const onPostgres: StartStores = async (endOfServer) => {
  const { url } = await startDatabase(endOfServer, { schema })
  return (end) => {
    const pool = end.adopt(new pg.Pool({ connectionString: url }), (one) => one.end())
    const get = async (name: string): Promise<number> =>
      (await pool.query<{ n: number }>('select n from counter where name = $1', [name])).rows[0]?.n ?? 0
    const add = 'insert into counter values ($1, 1) on conflict (name) do update set n = counter.n + 1'
    return { resource: postgres(pool, { capacity: 8 }), add: (name) => pool.query(add, [name]), get, value: get }
  }
}

export function onMysql(kind: Exclude<DatabaseKind, 'PostgreSQL'>): StartStores {
  return async (endOfServer) => {
    const { url, server } = await startDatabase(endOfServer, { kind, schema, isReadCommitted: true })
    // MySQL shows its lock waits only in the performance schema.
    if (kind === 'MySQL') await (server as MysqlServer).restart({ settings: performanceSchema })
    return (end) => {
      const pool = end.adopt(createPool({ uri: url }), (one) => one.end())
      const get = async (name: string): Promise<number> =>
        (await pool.query<RowDataPacket[]>('select n from counter where name = ?', [name]))[0][0]?.['n'] ?? 0
      const add = 'insert into counter values (?, 1) on duplicate key update n = n + 1'
      return { resource: mysql(pool, { capacity: 8 }), add: (name) => pool.query(add, [name]), get, value: get }
    }
  }
}
