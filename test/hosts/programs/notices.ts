// A deferred call that stays in the outbox until another release runs it.
import type { OperationContract } from '@verdict/protocol'
import type { Pool } from 'pg'
import type { DeferredCallContext } from 'verdict'

export const ordersPerNotice = 20

/** Each release runs its own copy of this file. */
const release = import.meta.dirname

interface Notice {
  readonly id: number
  /** The release that has stored the call. */
  readonly writer: string
}

type Notify = (notice: Notice, context: DeferredCallContext) => Promise<void>

export interface Notifying {
  readonly name: string
  readonly operations: { readonly notify: OperationContract<Notice, void> }
}

export function newNotice(id: number): Notice {
  return { id, writer: release }
}

/** Records a notice of another release. Its own notices are deferred again, until the table `closed` has a row. */
export function notifyOperation(service: string, pool: Pool): Notify {
  return async (notice, { after }) => {
    const isOwn = notice.writer === release
    if (isOwn && (await pool.query('select from closed')).rowCount === 0)
      after<Notifying>(service, { delayMs: 2_000 }).notify(notice)
    else await pool.query('insert into notice values ($1, $2, $3)', [notice.id, notice.writer, release])
  }
}
