import type { StoreCondition } from '@verdict/protocol'
import type { Query } from './server-settings.ts'

/**
 * SQL: the limits of the server, the database and the role on sessions. It reads the function behind pg_stat_activity once: a new session needs
 * twice as long for the view.
 */
export const selectLimits = `
  select what, taken, most from (
    select count(datid)::int as "atServer", count(*) filter (where datid = own.database)::int as "inDatabase",
      count(*) filter (where usesysid = own.role)::int as "ofRole", datconnlimit, rolconnlimit
    from pg_stat_get_activity(null), (
      select pg_database.oid as database, datconnlimit, pg_roles.oid as role, rolconnlimit
      from pg_database, pg_roles where datname = current_database() and rolname = session_user
    ) own group by datconnlimit, rolconnlimit
  ) sessions, lateral (values
    ('max_connections', "atServer", current_setting('max_connections')::int - current_setting('superuser_reserved_connections')::int),
    ('the connection limit of the database', "inDatabase", datconnlimit),
    ('the connection limit of the role', "ofRole", rolconnlimit)
  ) limits (what, taken, most) where most >= 0`

// The start time identifies the server, because copies of one server share their system identifier.
const selectServer = `
  select extract(epoch from pg_postmaster_start_time())::text as server, current_setting('max_connections')::int as limit`

/** Reads what `verdict doctor` needs to add up the connections of all instances on this server. */
export async function readDemand(query: Query, peak: number): Promise<Pick<StoreCondition, 'connections'>> {
  const [found] = await query<{ server: string; limit: number }>(selectServer)
  return found ? { connections: { ...found, peak } } : {}
}
