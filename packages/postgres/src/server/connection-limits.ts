/**
 * SQL: the limits of the server, the database and the role on sessions. It reads the function behind pg_stat_activity
 * once: a new session needs twice as long for the view. Since PostgreSQL 16, `reserved_connections` lowers the server's
 * limit for every role that may not use those connections.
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
    ('max_connections', "atServer", current_setting('max_connections')::int - current_setting('superuser_reserved_connections')::int
      - case when to_regrole('pg_use_reserved_connections') is null then 0
        when pg_has_role(session_user, to_regrole('pg_use_reserved_connections')::oid, 'usage') then 0
        else current_setting('reserved_connections', true)::int end),
    ('the connection limit of the database', "inDatabase", datconnlimit),
    ('the connection limit of the role', "ofRole", rolconnlimit)
  ) limits (what, taken, most) where most >= 0`
