// Verdict writes only where the service's own pool could. An operator makes a database read-only before its address
// moves, so later writes would be lost.
import { ResourceRefusal } from '@verdict/participant'
import { type Reason, reasonCodes } from '@verdict/protocol'
import { reason } from '../connection/error-reason.ts'
import type { PooledConnection } from '../connection/pool.ts'
import type { SessionPools } from '../connection/session-pools.ts'

/** @param cause the setting, as in `read_only is ON` */
export function readOnlyReason(cause: string): Reason {
  return reason(
    reasonCodes.resourceRefused,
    `The database is read-only (${cause}), as during a switchover. Try again when it accepts writes, or when its address leads to the new primary.`,
    true,
  )
}

type Method<Args extends readonly unknown[], T> = (...args: Args) => Promise<T>

/** Wraps the methods of an outbox that write on sessions of phase two, which a read-only database may not stop. */
export interface WriteGuard {
  /** Returns the reason if the database is read-only, and then closes the sessions of branches. */
  readonly check: () => Promise<Reason | undefined>
  /** While the database is read-only, the method claims nothing, so jobs keep their attempts. */
  claim<Args extends readonly unknown[], T>(method: Method<Args, T>): Method<Args, T | undefined>
  /** While the database is read-only, the method rejects with a `ResourceRefusal`. */
  write<Args extends readonly unknown[], T>(method: Method<Args, T>): Method<Args, T>
}

/** @param findReadOnly asks the server whether the database is read-only, and returns the reason */
export function writeGuard<Connection extends PooledConnection>(
  sessions: () => SessionPools<Connection>,
  findReadOnly: (connection: Connection) => Promise<Reason | undefined>,
): WriteGuard {
  // The session that finds a read-only database is closed, so it is not one of those that finish prepared branches.
  const find = async (): Promise<Reason | undefined> => {
    const found = await sessions().runLookup(findReadOnly)
    if (found !== undefined) sessions().renewBranches()
    return found
  }
  return {
    check: find,
    claim:
      (method) =>
      async (...args) =>
        (await find()) === undefined ? method(...args) : undefined,
    write:
      (method) =>
      async (...args) => {
        const refusal = await find()
        if (refusal !== undefined) throw new ResourceRefusal(refusal)
        return method(...args)
      },
  }
}
