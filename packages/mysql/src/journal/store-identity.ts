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
