import type { ParticipantName } from '@verdict/protocol'
import { gidPrefix } from '../branch/gid.ts'
import type { Connection } from '../connection/connection.ts'
import type { ServerSettings } from './durability.ts'
import { mayTake, preparedBy } from './roles.ts'

/** Runs a statement, and returns its rows. */
export type Query = <Row extends object>(text: string, values?: readonly unknown[]) => Promise<readonly Row[]>

export function queryOf(connection: Connection): Query {
  return async <Row extends object>(text: string, values: readonly unknown[] = []) =>
    (await connection.query<Row>({ text, values })).rows
}

// Where a table is missing, the right to use it is null.
const selectSettings = `
  select current_setting('server_version_num')::int as version, current_setting('fsync') as fsync,
    current_setting('full_page_writes') as "fullPageWrites", current_setting('synchronous_commit') as "synchronousCommit",
    current_setting('synchronous_standby_names') as "synchronousStandbyNames",
    current_setting('max_prepared_transactions')::int as "maxPreparedTransactions",
    current_setting('max_connections')::int as "maxConnections", current_user as role,
    (select rolsuper from pg_roles where rolname = current_user) as "isSuperuser",
    (select min(${preparedBy}) from pg_prepared_xacts
      where database = current_database() and starts_with(gid, $1) and owner is distinct from current_user
        and ${mayTake('owner')} is not true) as "foreignOwner",
    has_table_privilege(to_regclass('verdict.branch'), 'insert') and has_table_privilege(to_regclass('verdict.branch'), 'select')
      and has_table_privilege(to_regclass('verdict.branch'), 'delete') and has_table_privilege(to_regclass('verdict.floor'), 'insert')
      and has_table_privilege(to_regclass('verdict.floor'), 'select') and has_table_privilege(to_regclass('verdict.floor'), 'update') as "mayWrite",
    current_database() as database, pg_is_in_recovery() as "isStandby",
    current_setting('default_transaction_read_only')::boolean as "isReadOnlyByDefault",
    to_char(pg_postmaster_start_time() at time zone 'UTC', 'YYYY-MM-DD"T"HH24:MI:SS.US"Z"') as "startedAt",
    (select system_identifier from pg_control_system()) || '/' ||
      (select oid from pg_database where datname = current_database()) as place`

/** @param participant whose prepared branches the role has to be able to end, if there is one */
export async function readSettings(query: Query, participant: ParticipantName | undefined): Promise<ServerSettings> {
  const prefix = participant === undefined ? null : gidPrefix(participant)
  const [settings] = await query<ServerSettings>(selectSettings, [prefix])
  if (!settings) throw new Error('broken invariant: the settings are one row')
  return settings
}
