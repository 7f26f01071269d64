import type { Connection } from '../connection/connection.ts'
import { isServerError } from '../connection/server-error.ts'

// MariaDB shows its status to every login. In Group Replication, the primary has an applier too.
const selectAppliers = {
  MariaDB: `select 1 from information_schema.global_status where variable_name = 'Slaves_running' and variable_value > 0 limit 1`,
  MySQL: `select 1 from performance_schema.replication_applier_status
    where service_state = 'ON' and channel_name not like 'group_replication%' limit 1`,
}

/** Whether the server applies the changes of another one, however late. False if the login may not see that. */
export async function isReplicating(connection: Connection): Promise<boolean> {
  const appliers = await connection.query(selectAppliers[connection.kind]).catch((error: unknown) => {
    if (isServerError(error) && !connection.lost) return []
    throw error
  })
  return appliers.length > 0
}
