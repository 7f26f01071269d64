// Phase two: applies the outcome to a prepared branch with XA COMMIT or XA ROLLBACK, and writes tombstones.
import type { BranchKey } from '@verdict/participant'
import type { Digest, TransactionId } from '@verdict/protocol'
import { afterTombstone, type Ending, type FinishResult, type TombstoneResult, throwStoreError } from '@verdict/sql'
import type { Connection } from '../connection/connection.ts'
import { errorNumber, errorNumbers } from '../connection/server-error.ts'
import { isExpired } from '../journal/floor.ts'
import { findRow, flush, historyOf } from '../journal/row-lookup.ts'
import { operations } from '../tracing.ts'
import type { PreparedBranches } from './prepared-branches.ts'

/** Ends a prepared branch (rule R14), whichever instance has prepared it. */
export async function finish(
  connection: Connection,
  branches: PreparedBranches,
  key: BranchKey,
  ending: Ending,
): Promise<FinishResult> {
  const { id, digest } = key
  const remembered = ending === 'discarded' ? undefined : branches.takeName(key)
  const xa = remembered ?? (await findName(connection, branches, key, ending))
  if (xa === 'absent' || xa === 'busy') return xa
  try {
    const ended = await branches.end(connection, xa, ending === 'committed' ? 'commit' : 'rollback')
    if (ended === false) return 'busy'
    if (ended === 'unproven' && ending === 'committed') await proveCommit(connection, branches, id, xa)
  } catch (error) {
    // Another session has ended it meanwhile, or is about to. The retry finds out.
    if (errorNumber(error) === errorNumbers.unknownBranch) return 'busy'
    throw error
  }
  // A crash would undo the rollback.
  if (ending === 'discarded' && connection.kind === 'MariaDB') await flush(connection)
  if (ending !== 'aborted') return 'done'
  return afterTombstone(await tombstone(connection, branches, id, digest))
}

/** Finds the name of a branch's XA transaction at the server. */
async function findName(
  connection: Connection,
  branches: PreparedBranches,
  { id, digest, token }: BranchKey,
  ending: Ending,
): Promise<string> {
  const found = await findRow(connection, branches, id)
  if (found.kind === 'underway') return 'busy'
  if (found.kind !== 'prepared' || found.row.digest !== digest || found.row.token !== token) return 'absent'
  // After a failover only an outcome may end the branch (rule R13).
  if (ending === 'discarded' && historyOf(connection, found.row) === 'changed') return 'busy'
  const { xa } = found.row
  if (xa === null) throw new Error('broken invariant: a prepared branch has an XA transaction')
  return xa
}

/** @throws Error if MariaDB has falsely reported that it committed a transaction whose session had just ended */
async function proveCommit(
  connection: Connection,
  branches: PreparedBranches,
  id: TransactionId,
  xa: string,
): Promise<void> {
  if ((await findRow(connection, branches, id)).kind === 'final') return
  const message = `MariaDB reported that it committed ${xa}, but it did not. The rows stay locked until you restart the server, and Verdict then finishes the transaction`
  throwStoreError(new Error(message))
}

/** Writes a row `aborted`, unless there is a row or a prepared branch, or the id is at or below the floor. */
export async function tombstone(
  connection: Connection,
  branches: PreparedBranches,
  id: TransactionId,
  digest: Digest,
): Promise<TombstoneResult> {
  const { participant } = branches
  // The insertion would wait for a prepared row until its time-out.
  const found = await findRow(connection, branches, id)
  if (found.kind !== 'nothing') return found.kind === 'underway' ? 'busy' : 'exists'
  await connection.query('begin')
  try {
    const text = `insert into verdict_branch (id, participant, state, digest) values (?, ?, 'aborted', ?)`
    await connection.change(text, [id, participant, digest], operations.insertRow)
    // The floor is read after the insert. Otherwise cleanup could raise it and delete an old row between the two
    // statements (rule R12).
    const expired = await isExpired(connection, participant, id)
    await connection.query(expired ? 'rollback' : 'commit')
    return expired ? 'expired' : 'done'
  } catch (error) {
    if (!connection.lost) await connection.query('rollback')
    if (errorNumber(error) === errorNumbers.duplicateKey) return 'exists'
    throw error
  }
}
