import { type LockHolder, parseId, type TransactionId } from '@verdict/protocol'

/** The transaction that each session of this instance works for, by the session's id at the server. */
export type SessionOwners = ReadonlyMap<number, TransactionId>

/** The session owners of each database. Services in one process may share a database, and block each other there. */
const owners = new Map<string, Map<number, TransactionId>>()

/**
 * The transactions that sessions of this process work for, at one database.
 * @param place the identity of the store
 * @param address distinguishes a server from its clones, which have the same identity and use the same session ids
 */
export function ownersAt(place: string, address: string): Map<number, TransactionId> {
  return owners.getOrInsertComputed(`${place} ${address}`, () => new Map())
}

/** The server's description of a session. A field is null if the role may not see it. */
export interface DescribedSession {
  /** The transaction id with which `SessionTag` has labelled the session. */
  readonly marked: string | null
  readonly application: string | null
  readonly role: string | null
  readonly address: string | null
}

/**
 * Names a session as precisely as possible: by its transaction, its program, or its role and address.
 * @param waiter the transaction that waits for it
 */
export function nameSession(
  pid: number | null,
  session: DescribedSession | undefined,
  owners: SessionOwners,
  waiter: TransactionId | undefined,
): Pick<LockHolder, 'transaction' | 'other'> {
  const transaction = pid === null ? undefined : owners.get(pid)
  if (transaction !== undefined) return { transaction }
  const { marked = null, application = null } = session ?? {}
  const name = `session ${pid ?? 'without a process'}`
  // An earlier copy of a call is not another branch, so the transaction does not wait for itself.
  if (marked !== null && marked === waiter) return { other: `${name} of an earlier copy of this call` }
  if (marked !== null && isId(marked)) return { transaction: marked }
  if (application !== null && application !== '') return { other: `${name} of ${JSON.stringify(application)}` }
  if (!session?.role) return { other: name }
  return { other: `${name} of the role ${session.role}${session.address ? `, connected from ${session.address}` : ''}` }
}

/** Whether a text is the id of a transaction. */
export function isId(text: string): text is TransactionId {
  try {
    parseId(text)
    return true
  } catch {
    return false
  }
}
