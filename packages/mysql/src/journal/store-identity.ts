import type { StoreIdentity } from '@verdict/participant'
import type { Connection } from '../connection/connection.ts'
import { findMissing, readStore } from './migrate.ts'

/** The identity of the store whose table `verdict_store` has this id. A replica has the identity of its primary. */
export function identityOf({ kind, database, address }: Connection, id: string): StoreIdentity {
  return { place: id, lineage: id, text: `the ${kind} database ${database.slice(1, -1)} at ${address}` }
}

/** Reads the identity of the store that a session has reached. Undefined if that database has none. */
export async function readIdentity(connection: Connection): Promise<StoreIdentity | undefined> {
  if ((await findMissing(connection, ['verdict_store'])).length > 0) return undefined
  const store = await readStore(connection)
  return store && identityOf(connection, store.id)
}

/** Reads the `place` of the store that a new session has reached. */
export async function readPlace(connection: Connection): Promise<string | undefined> {
  const [store] = await connection.query<{ id: string }>(`select id from ${connection.database}.verdict_store limit 1`)
  return store?.id
}
