import type { StoreIdentity } from '@verdict/participant'
import type { Connection } from '../connection/connection.ts'
import type { ServerSettings } from '../server/durability.ts'
import { queryOf, readSettings } from '../server/server-settings.ts'
import { type JournalIdentity, readJournalIdentity } from './migrate.ts'

/** A description of a database for logs and errors. */
export function textOf(database: string, { address }: Connection): string {
  return `the PostgreSQL database ${database} at ${address}`
}

/** A journal that replaces a lost one counts as another store. */
export function lineageOf(place: string, replacement: string | null): string {
  return replacement === null ? place : `${place}/${replacement}`
}

/** The identity of a store. A physical standby has the identity of its primary, and a logical copy has its own. */
export function identityOf(
  connection: Connection,
  { place, database, isSuperuser, role, startedAt, isStandby, isReadOnlyByDefault }: ServerSettings,
  { replacement }: JournalIdentity,
): StoreIdentity {
  // Branches override a read-only default that only the service's pool or role has.
  const isReadOnly = isStandby || (isReadOnlyByDefault && !connection.hasOwnReadOnlyDefault)
  return {
    place,
    lineage: lineageOf(place, replacement),
    text: textOf(database, connection),
    owner: isSuperuser ? 'a superuser' : `the role ${role}`,
    // A copy of the files has the same identifier and timeline, so only the time of the start tells the servers apart.
    server: `the server that started at ${startedAt}`,
    ...(isReadOnly && { isReadOnly }),
  }
}

/** Reads the identity of the store that a session has reached. Undefined if that database has no journal. */
export async function readIdentity(connection: Connection): Promise<StoreIdentity | undefined> {
  const query = queryOf(connection)
  if ((await query(`select where to_regclass('verdict.branch') is not null`)).length === 0) return undefined
  return identityOf(connection, await readSettings(query, undefined), await readJournalIdentity(connection))
}
