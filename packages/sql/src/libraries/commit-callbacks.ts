import { afterCommit } from '@verdict/protocol/internal'
import { isBranchClient } from './branch-clients.ts'

/**
 * Runs what a library does after the commit of its own transaction. In a branch that transaction is a savepoint, so the work waits for the commit of the
 * whole.
 *
 * @param client on which the library's transaction was
 */
export function afterWholeCommit<T>(client: unknown, work: () => T): T | undefined {
  if (!isBranchClient(client)) return work()
  afterCommit(work)
  return undefined
}
