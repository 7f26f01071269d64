// What `verdict service recover` checks before its first write.
import { ResourceUnfitError } from '@verdict/participant'
import { needsOwnLogin } from '@verdict/sql'
import type { Connection } from '../connection/connection.ts'
import { errorNumber, errorNumbers } from '../connection/server-error.ts'
import { seeUncommitted } from '../journal/row-lookup.ts'

/** Throws the advice to use the service's login, if the server has reported a missing privilege. */
export function refuseIfDenied(cause: unknown): void {
  const denials: unknown[] = [errorNumbers.databaseDenied, errorNumbers.tableAccessDenied, errorNumbers.noPrivilege]
  if (denials.includes(errorNumber(cause))) throw new ResourceUnfitError(needsOwnLogin, { cause })
}

/** Refuses a user who may only read, and a replica, which stops when its primary ends a branch that it has ended. */
export async function checkRecovery(connection: Connection, participant: string): Promise<void> {
  await connection.query('explain update verdict_store set flushes = 0')
  await connection.query(seeUncommitted)
  const [newest] = await connection.query<{ history: string }>(
    'select history from verdict_branch where participant = ? and history is not null order by written_at desc limit 1',
    [participant],
  )
  // A primary may replicate from another server too, but it has written the service's newest branch itself.
  if (newest !== undefined && newest.history !== connection.history && (await hasSource(connection)))
    throw new ResourceUnfitError(
      'This server is a replica, and finishing transactions here would break its replication. Nothing was changed. Use the address of the primary. If this server has been promoted, first run STOP REPLICA and RESET REPLICA ALL on it.',
    )
}

/**
 * Whether replication is configured.
 * @throws ResourceUnfitError if the user may not see that
 */
async function hasSource(connection: Connection): Promise<boolean> {
  const isMysql = connection.kind === 'MySQL'
  const sources = await connection
    .query(isMysql ? 'show replica status' : 'show all replicas status')
    .catch((cause: unknown) => {
      if (errorNumber(cause) !== errorNumbers.globalAccessDenied) throw cause
      throw new ResourceUnfitError(
        `Another server has prepared the service's last transaction, and this login may not check whether this server is a replica. Nothing was changed. Grant it ${isMysql ? 'REPLICATION CLIENT' : 'REPLICA MONITOR'} on *.*, or use an administrator's login.`,
        { cause },
      )
    })
  return sources.length > 0
}
