import { ResourceUnfitError } from '@verdict/participant'
import {
  type GroupId,
  groupOf,
  type OldBranches,
  type StoreCondition,
  type StoreFinding,
  type TransactionId,
} from '@verdict/protocol'
import { within } from '../connection/deadline.ts'
import type { PooledConnection } from '../connection/pool.ts'
import { type ErrorMeanings, isStoreError } from '../connection/store-error.ts'
import type { AllowedDurability } from '../database-options.ts'
import type { Fault } from './server-settings.ts'

/**
 * Examines a server for an operator. One that does not reply is a finding, too.
 * @param open opens a session for this alone: those of branches cannot be opened while the server is weak
 */
export async function examineOn<Connection extends { end(): Promise<void> }>(
  open: () => Promise<Connection>,
  examine: (connection: Connection) => Promise<StoreCondition>,
  reasonOf: ErrorMeanings['reasonOf'],
): Promise<StoreCondition> {
  let connection: Connection | undefined
  try {
    connection = await open()
    return await examine(connection)
  } catch (error) {
    if (!isStoreError(error)) throw error
    const cure =
      error instanceof ResourceUnfitError
        ? 'The server is running, but is not suitable. Make the change that this message describes.'
        : 'Fix the cause that this message names. Check that the server is running and reachable if it gave no answer.'
    return { findings: [{ severity: 'error', what: reasonOf(error).message, cure }] }
  } finally {
    await connection?.end()
  }
}

const readTimeoutMs = 5_000 // as for connecting

/**
 * Runs `read` on a session that was opened for it, and ends the session. It fails if the server does not reply soon.
 */
export async function readOnce<Connection extends PooledConnection, T>(
  connection: Connection,
  read: (connection: Connection) => Promise<T>,
): Promise<T> {
  try {
    return await within(readTimeoutMs, connection, () => read(connection))
  } finally {
    await connection.end()
  }
}

/** A branch that has been prepared for long. */
export interface OldBranch {
  readonly id: TransactionId
  /** What the database calls it. */
  readonly name: string
  readonly ageMs: number
}

/** Counts old branches by their groups. The oldest branch comes first. */
export function countByGroup(branches: readonly OldBranch[]): readonly OldBranches[] {
  const groups = new Map<GroupId, OldBranches>()
  for (const { id, name, ageMs } of branches) {
    const group = groupOf(id)
    const counted = groups.get(group) ?? { group, count: 0, oldestMs: Math.max(0, ageMs), name }
    groups.set(group, { ...counted, count: counted.count + 1 })
  }
  return [...groups.values()]
}

/**
 * The findings for what keeps a server from being used, and for what makes its votes weak. A weakness that the
 * participant allows is only a warning.
 */
export function findingsOfSettings(
  obstacle: Fault | undefined,
  weaknesses: readonly Fault[],
  allowed: AllowedDurability,
): readonly StoreFinding[] {
  const as = (severity: StoreFinding['severity']) => (fault: Fault) => ({ severity, ...fault })
  return [...(obstacle ? [as('error')(obstacle)] : []), ...weaknesses.map(as(allowed === 'weak' ? 'warning' : 'error'))]
}

/** A standby that works confirms a commit within milliseconds, also from another region. */
export const standbyWaitSeconds = 2

/**
 * The finding for commits that a synchronous standby has not confirmed.
 * @param check how to see the standbys of this kind of server
 */
export function findingsOfStandbyWait(waiting: number, check: string): readonly StoreFinding[] {
  if (waiting === 0) return []
  const what = `${waiting === 1 ? 'A commit has' : `${waiting} commits have`} been waiting for a synchronous standby for at least ${standbyWaitSeconds} s. The server itself is running.`
  const cure = `Start the standby, or repair its replication. ${check} Do not end the waiting sessions, because that does not roll their commits back.`
  return [{ severity: 'error', what, cure }]
}
