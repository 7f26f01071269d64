import type { StoreIdentity } from '@verdict/participant'
import type { Connection } from '../connection/connection.ts'
import { isServerError } from '../connection/server-error.ts'
import { isWritable } from '../server/read-only.ts'
import { findMissing, readStore } from './migrate.ts'

/** The identity of the store whose table `verdict_store` has this id. A replica has the identity of its primary. */
export async function identityOf(connection: Connection, id: string): Promise<StoreIdentity> {
  const { kind, database, address } = connection
  const text = `the ${kind} database ${database.slice(1, -1)} at ${address}`
  return { place: id, lineage: id, text, ...(await readServer(connection)) }
}

interface ServerRow {
  readonly name: string | Buffer
  readonly startedS: number | string
  readonly isWritable: number | string
}

/**
 * A copy of the files may have the same server id and UUID, and in a container even the same host name, so the time of
 * the start is included. A dump may also be loaded into another database of the same server. `Uptime` is counted up to
 * the start of the statement, so the difference is constant.
 */
async function readServer(connection: Connection): Promise<Pick<StoreIdentity, 'server' | 'isReadOnly'>> {
  const { kind } = connection
  const text = `select unix_timestamp() - variable_value as startedS, ${isWritable(kind)} as isWritable,
      concat(if(@@lower_case_table_names, lower(database()), database()), ' on ', @@hostname, ':', @@port) as name
    from ${kind === 'MySQL' ? 'performance_schema' : 'information_schema'}.global_status
    where variable_name = 'Uptime' limit 1`
  const [row] = await connection.query<ServerRow>(text).catch((error: unknown) => {
    if (isServerError(error) && !connection.lost) return [] // a managed server may hide its status
    throw error
  })
  if (row === undefined) return {}
  const server = `${String(row.name)}, which started at ${new Date(Number(row.startedS) * 1_000).toISOString()}`
  return { server, ...(Number(row.isWritable) === 0 && { isReadOnly: true }) }
}

/** Reads the identity of the store that a session has reached. Undefined if that database has none. */
export async function readIdentity(connection: Connection): Promise<StoreIdentity | undefined> {
  if ((await findMissing(connection, ['verdict_store'])).length > 0) return undefined
  const store = await readStore(connection)
  return store && (await identityOf(connection, store.id))
}

/** Reads the `place` of the store that a new session has reached. */
export async function readPlace(connection: Connection): Promise<string | undefined> {
  const [store] = await connection.query<{ id: string }>(`select id from ${connection.database}.verdict_store limit 1`)
  return store?.id
}
