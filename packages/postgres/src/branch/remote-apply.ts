// Code that reads its own writes on a standby sets `synchronous_commit = remote_apply`. Another session commits a
// prepared branch, perhaps in another instance, so the branch carries that request as an advisory lock.
import type { TransactionId } from '@verdict/protocol'
import { BoundedMap } from '@verdict/runtime/internal'
import { attempt, type Ending } from '@verdict/sql'
import type { Connection } from '../connection/connection.ts'

export const remoteApply = 'remote_apply'

const lock = `hashtextextended('verdict remote_apply ' || $1::text, 0)`

const adoptRequest = `select set_config('synchronous_commit', '${remoteApply}', false)
  where not pg_try_advisory_xact_lock_shared(${lock})`

/** More than an instance has prepared at once. A branch that is forgotten costs one query. */
const maxKnown = 10_000

/** Passes the request from a branch to the session that commits it. */
export class ApplyRequests {
  readonly #withoutRequest = new BoundedMap<string, true>(maxKnown)

  /** Called before a branch is prepared. If the lock fails, the branch fails too. */
  note(connection: Connection, participant: string, id: TransactionId, isRequested: boolean): void {
    const statement = { text: `select pg_advisory_xact_lock(${lock})`, values: [`${participant} ${id}`] }
    if (isRequested) void attempt(connection.query(statement))
    else this.#withoutRequest.set(id, true)
  }

  /**
   * Runs `end`, and for a commit first adopts the setting that the branch has asked for.
   * @throws what the database throws
   */
  async honour<T>(
    connection: Connection,
    participant: string,
    id: TransactionId,
    ending: Ending,
    end: () => Promise<T>,
  ): Promise<T> {
    if (this.#withoutRequest.delete(id) || ending !== 'committed') return await end()
    const { rowCount } = await connection.query({ text: adoptRequest, values: [`${participant} ${id}`] })
    if (rowCount === 0) return await end()
    try {
      return await end()
    } finally {
      await connection
        .command(`set synchronous_commit = '${connection.synchronousCommit}'`)
        .catch(() => connection.destroy())
    }
  }
}
