import { attempt } from '@verdict/sql'
import type { BranchSession } from '../branch/session.ts'
import type { Connection } from '../connection/connection.ts'

// A job has deleted its own row, so its transaction id proves nothing. But each write keeps a strong lock on its table,
// even if it is hidden in a query or a view. Indexes and TOAST tables are locked only together with their table. Only
// PostgreSQL's own functions that are not volatile are known to have no effect.
const selectReadOnly = `
  select not exists (
    select from pg_lock_status() where pid = pg_backend_pid() and locktype in ('relation', 'object')
      and mode not in ('SIReadLock', 'AccessShareLock', 'RowShareLock')
      and relation is distinct from 'verdict.call'::regclass
      and not exists (select from pg_class where oid = relation and relkind in ('i', 't'))
  ) and not exists (
    select from pg_proc where proname = any((select $1::name[])::name[]) and (oid >= 16384 or provolatile = 'v')
  ) as "isReadOnly"`

/**
 * Whether the operation of a job has only read. Its reads are then not checked at the commit, because a retry could
 * only repeat its effect in another system, such as a mail (rule R40).
 */
export async function hasOnlyRead(connection: Connection, session: BranchSession): Promise<boolean> {
  if (session.wrote || session.hasEffects) return false
  const statement = { name: 'verdict_job_read', text: selectReadOnly, values: [session.called] }
  const found = await attempt(connection.query<{ readonly isReadOnly: boolean }>(statement))
  return !(found instanceof Error) && found.rows[0]?.isReadOnly === true
}
