// A claim is an advisory lock of the session, so it outlasts the local transaction in which it is taken. The branch
// then begins again, without a read view and without the predicate locks that would make SERIALIZABLE branches
// conflict. `keyInsertion` or the reset of the session releases the lock.

import type { KeyClaim } from '@verdict/participant'
import type { Payload, TransactionId } from '@verdict/protocol'
import type { Connection } from '../connection/connection.ts'
import { type BranchStart, beginBranch } from '../journal/journal.ts'
import { confirmSeen, hasStandby } from '../journal/row-lookup.ts'
import { workSavepoint } from '../serializable/statements.ts'
import { claimSession } from '../server/session-proxy.ts'
import { lockOf } from './key-rows.ts'

function keepForSession(setting: string): string {
  return `set_config('${setting}', current_setting('${setting}'), false)`
}

// A failed statement undoes the local timeouts of `beginBranch`, but does not release the lock. So the session gets
// them too, until its reset, or else a lost host could hold the key for hours.
// The subquery fails before the lock is taken if the table cannot be read. Unlike `limit 0`, its condition leaves no
// scan in the plan, which the server would compile if the role has `enable_seqscan = off`.
// Sequential scans are off because the plan of the look-up may be cached while the table is still empty.
const takeLock = `
  select pg_try_advisory_lock(${lockOf('$1')}) as "isLocked",
    ${keepForSession('idle_in_transaction_session_timeout')},
    set_config('idle_session_timeout', current_setting('idle_in_transaction_session_timeout'), false),
    case when $2::boolean then
      ${['tcp_user_timeout', 'tcp_keepalives_idle', 'tcp_keepalives_interval'].map(keepForSession).join(' || ')} end,
    (select id from verdict.idempotency_key where false), set_config('enable_seqscan', 'off', true)`

const selectKey = `select id, encode(fingerprint, 'hex') as fingerprint, encode(value, 'base64') as value,
  ${hasStandby} as "hasStandby" from verdict.idempotency_key where hash = decode($1::text, 'hex')`

interface KeyRow {
  readonly id: TransactionId
  readonly fingerprint: string
  readonly value: string
  readonly hasStandby: boolean
}

/**
 * Claims a key in a branch that has only begun. The look-up is a separate statement at READ COMMITTED, so that it sees
 * the commit of the lock's previous holder (rule K2). The claim is undefined if the key needs `confirmKey`.
 * @throws what the database throws. The branch has begun again in that case, too.
 */
export async function claimKey(
  connection: Connection,
  start: BranchStart,
  hash: string,
): Promise<{ readonly claim: KeyClaim | undefined; readonly isLocked: boolean }> {
  const { keepsReadView, hasTcpTimeout, proxied } = connection
  const release = start.serializable ? [`release ${workSavepoint}`] : []
  const [, lock, found] = await Promise.all([
    keepsReadView ? connection.script([...release, 'set transaction isolation level read committed']) : undefined,
    connection.query<{ isLocked: boolean }>({
      name: 'verdict_key_lock',
      text: takeLock,
      values: [hash, hasTcpTimeout],
    }),
    connection.query<KeyRow>({ name: 'verdict_key', text: selectKey, values: [hash] }),
    // One message, so that a proxy cannot change the session in between.
    connection.script(['commit', ...(proxied ? claimSession(proxied) : []), ...beginBranch(connection, start)]),
  ])
  const isLocked = lock.rows[0]?.isLocked === true
  const [row] = found.rows
  if (row === undefined) return { isLocked, claim: { kind: isLocked ? 'claimed' : 'busy' } }
  return { isLocked, claim: row.hasStandby ? undefined : storedKey(row) }
}

/**
 * Returns a stored key once the synchronous standby has it, because a replay reports a commit (rule R13). It reads the
 * row again, since this session may have reached a new primary that never received the key.
 */
export async function confirmKey(connection: Connection, hash: string): Promise<KeyClaim> {
  const [row] = (await connection.query<KeyRow>({ text: selectKey, values: [hash] })).rows
  return row !== undefined && (await confirmSeen(connection)) ? storedKey(row) : { kind: 'busy' }
}

function storedKey({ id, fingerprint, value }: KeyRow): KeyClaim {
  return { kind: 'stored', id, fingerprint, value: new Uint8Array(Buffer.from(value, 'base64')) as Payload }
}
