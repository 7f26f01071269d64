// Verdict's sessions set `default_transaction_read_only` for their own purposes. This file finds the value that a new
// connection of the service would have.
import type { Reason } from '@verdict/protocol'
import { readOnlyReason } from '@verdict/sql'
import type { Connection } from '../connection/connection.ts'

export const databaseReadOnly: Reason = readOnlyReason('default_transaction_read_only is on')

/**
 * SQL: whether a new connection of the service would be read-only. The sources are in the server's order of precedence.
 * ALTER DATABASE and ALTER ROLE do not affect open sessions, so their catalog is read. A null value makes `set_config`
 * return the default, which follows the server's configuration.
 * @param ofPool the parameter that has `Connection.readOnlyOfPool`
 */
export function isReadOnlyNow(ofPool: string): string {
  return `coalesce(${ofPool}::boolean,
    (select split_part(setting, '=', 2)::boolean from pg_catalog.pg_db_role_setting, unnest(setconfig) as setting
      where starts_with(setting, 'default_transaction_read_only=') and setrole in (0, to_regrole(quote_ident(session_user))::oid)
        and setdatabase in (0, (select oid from pg_catalog.pg_database where datname = current_database()))
      order by setrole desc, setdatabase desc limit 1),
    set_config('default_transaction_read_only', null, true)::boolean)`
}

const selectReadOnly = `select where ${isReadOnlyNow('$1')}`

/** Returns the reason if the database is read-only. The session is then not reused. */
export async function findReadOnly(connection: Connection): Promise<Reason | undefined> {
  const statement = { name: 'verdict_read_only', text: selectReadOnly, values: [connection.readOnlyOfPool] }
  if ((await connection.query(statement)).rows.length === 0) return undefined
  connection.foundReadOnly = true
  return databaseReadOnly
}
