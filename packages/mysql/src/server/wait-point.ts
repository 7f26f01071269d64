// With its default wait point, MariaDB confirms XA PREPARE before a semi-synchronous replica has the branch, so a
// failover could lose a vote. An ordinary commit does wait, and the replica gets the binary log in order (rule R13).

/** SQL for MariaDB: returns a row if only commits wait for the replica. The settings may change at any time. */
export const selectLateWaitPoint = `select 1 from dual
  where @@rpl_semi_sync_master_enabled and @@rpl_semi_sync_master_wait_point <> 'AFTER_SYNC' limit 1`

/**
 * Lets concurrent votes share one commit, so that they occupy only one session. Each call gets the result of a commit
 * that has begun after the call.
 */
export function sharedCommit<T>(commit: () => Promise<T>): () => Promise<T> {
  let running: Promise<unknown> = Promise.resolve()
  let next: Promise<T> | undefined
  return () => {
    next ??= running.then(() => {
      next = undefined
      const result = commit()
      running = result.catch(() => undefined) // the callers get the error
      return result
    })
    return next
  }
}
