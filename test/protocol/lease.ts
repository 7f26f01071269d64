import { type Command, holdersOf } from '@verdict/coordinator/internal'
import {
  encodeLogOperations,
  type Key,
  makeKey,
  type Operation,
  type OwnerName,
  ownerName,
  ownerOf,
  type Revision,
} from '@verdict/protocol'
import { applied, newSpace, over, type Space } from './log.ts'
import { idOf } from './names.ts'

const lock: Key = makeKey('lock', 'desk')

// The clock stands still: the tests compare revisions.
const clockUs = 0

/** A log in which the client holds a lock, and another client waits for it. */
export const leased: Space = claimed(claimed(newSpace(), ownerOf(idOf('once'))), ownerName('next'))

const [first] = holdersOf(over(leased), lock)
if (first === undefined) throw new Error('Broken invariant: the claimed lock has no holder.')
const { token, session } = first

/** The log operations of a transaction that commits under the lock (rule R20). */
export const logOperationsUnderLease: readonly Operation[] = encodeLogOperations([{ kind: 'hold', place: lock, token }])

/** Gives the lock to the next one, as after a long silence of the client. */
export const passing: Command = { kind: 'end', sessions: [session], clockUs }

/** Whether the client still holds the lock. */
export function holdsLease(space: Space): boolean {
  return holdersOf(over(space), lock).some((holder) => holder.token === token)
}

/** The log after a client has created a session and claimed the lock in it. */
function claimed(space: Space, owner: OwnerName): Space {
  const { result, space: entered } = applied(space, { kind: 'enter', owner, inbox: owner, ttlMs: 1_000, clockUs })
  const session = (result.kind === 'entered' ? result.session : undefined) as Revision
  const deeds = [{ kind: 'claim', place: lock, permits: 1 } as const]
  return applied(entered, { kind: 'act', session, n: 1, deeds, clockUs }).space
}
