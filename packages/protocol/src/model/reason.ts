import { z } from 'zod'
import { id, type TransactionId } from './id.ts'
import { maxLabelLength, maxLockHolders, maxTextLength, maxWhatLength } from './limits.ts'
import { participant } from './names.ts'
import { boundedText, label, listOf, objectOf, wholeNumber } from './schema.ts'

/** The holders of a lock in words, for the message of a reason; empty when there is none. */
export function describeHolders(holders: readonly LockHolder[]): string {
  return holders.map(describeHolder).join('; ')
}

function describeHolder({ what, mode, transaction, other }: LockHolder): string {
  const who = transaction === undefined ? (other ?? 'an unknown holder') : `transaction ${transaction}`
  return `${what} is held by ${who}${mode === undefined ? '' : ` (${mode})`}`
}

/** A text that may travel and stay in the log: cut to the length that the protocol allows. */
export function cutText(text: string): string {
  return text.length <= maxTextLength ? text : `${text.slice(0, maxTextLength - 1)}…`
}

/** A reason that fits into a message. Every reason with a user's words passes through here, since a longer one would be refused as malformed. */
export function cutReason(reason: Reason): Reason {
  const { code, message, heldBy } = reason
  const cut = { ...reason, code: code.slice(0, maxLabelLength), message: cutText(message) }
  return heldBy === undefined ? cut : { ...cut, heldBy: heldBy.slice(0, maxLockHolders).map(cutHolder) }
}

function cutHolder({ what, mode, transaction, other }: LockHolder): LockHolder {
  return {
    what: what.slice(0, maxWhatLength),
    ...(mode === undefined ? {} : { mode: mode.slice(0, maxLabelLength) }),
    ...(transaction === undefined ? {} : { transaction }),
    ...(other === undefined ? {} : { other: other.slice(0, maxWhatLength) }),
  }
}

/** The HTTP status of an error by which a service refuses a request; undefined when it has none, or none from 400 to 499. */
export function refusingStatus(error: unknown): number | undefined {
  const { status, statusCode }: { readonly status?: unknown; readonly statusCode?: unknown } = Object(error)
  return [status, statusCode].find(
    (one): one is number => Number.isInteger(one) && Number(one) >= 400 && Number(one) <= 499,
  )
}

/**
 * The protocol's own reasons for `refused` and `aborted`. An operation's own codes may be anything else.
 *
 * A new one that tells of contention needs a place in the client's retry.ts. No message changes:
 * a release that does not know a code goes by `retryable`.
 */
export const reasonCodes = {
  /** The client gave up: its function threw, or it requested the abort. */
  clientAborted: 'client-aborted',
  /** An operator aborted it by hand; the message is the reason. Ask there before it is tried again. */
  operatorAborted: 'operator-aborted',
  /**
   * Time ran out before every branch had voted, or every call had a reply. The message says which participants were missing, and what is known of
   * them. Or a participant had no call for longer than it waits: docs/guides/transactions.md#limits.
   */
  budgetSpent: 'budget-spent',
  /** A branch was not there as the list names it: it had timed out, or had executed other calls. */
  unknownBranch: 'unknown-branch',
  /** A branch was prepared under another list, or the transaction was decided under one. */
  conflict: 'conflict',
  /** The participant's process that held the unprepared branch is gone. */
  instanceGone: 'instance-gone',
  /** No instance of the participant is connected, or NATS does not let this client send to them. */
  unreachable: 'unreachable',
  /** Recovery found a prepared branch, but not the branch list. */
  listLost: 'list-lost',
  /** The operation's code threw something that is not a refusal. */
  operationFailed: 'operation-failed',
  /**
   * The instance does not have the operation; the message names those that it has. It is `retryable`, since another instance may have it while a new
   * release is rolled out.
   */
  unknownOperation: 'unknown-operation',
  /** The operation's input did not pass its schema. The HTTP status is 400. */
  invalidInput: 'invalid-input',
  /**
   * The resource waited too long for a lock. `heldBy` says who held it, as far as the resource can tell. It is not `retryable` if that is the
   * transaction itself: two of its participants use one database, and change the same row. Let one of them do it.
   */
  lockTimeout: 'lock-timeout',
  /** The resource chose the branch as the victim of a deadlock inside it; `heldBy` as with `lock-timeout`. */
  deadlock: 'deadlock',
  /** The resource could not serialize the branch with others. */
  notSerializable: 'not-serializable',
  /**
   * The resource refused a statement or the branch: a table or column that does not exist, a constraint, no free slot, an effect that it cannot
   * prepare (`NOTIFY`, a foreign table). The message says what to do; the log of the service has the stack of a statement.
   */
  resourceRefused: 'resource-refused',
  /** A limit of the participant or of the group was reached. */
  overloaded: 'overloaded',
  /** The instance that held the branch had to stop, and has waited for it as long as it may (`drainMs`). Another one takes the next attempt. */
  draining: 'draining',
  /** An operation called another participant inside the transaction. */
  nestedCall: 'nested-call',
  /** The id's epoch lies beyond the group's: the id was not made for this group. */
  futureEpoch: 'future-epoch',
  /** The id is older than what its group and this participant remember. If commit was never requested, run the transaction again under a new id. */
  expired: 'expired',
  /** A lock or a leadership that the transaction requires was not held any more when the group decided it. Nothing was written, anywhere. */
  leaseLost: 'lease-lost',
  /** A setting that the transaction has read was changed before it could commit. `retry: 'contention'` runs it again. */
  settingChanged: 'setting-changed',
  /** The participant cannot keep calls that wait for the commit: its resource has no place for them. */
  keepsNoCalls: 'keeps-no-calls',
  /**
   * The participant would keep a deferred call for another one, and NATS does not let it begin the transaction that passes the call on:
   * `verdict group permissions --clients NAME`.
   */
  mayNotPassOn: 'may-not-pass-on',
  /** All had voted, but commit was not requested in time with the leases and settings of the transaction: its client had died. */
  stepsLost: 'steps-lost',
} as const

/** The holder of a lock. */
export interface LockHolder {
  /** The locked object, as its resource names it: a table, a key. */
  readonly what: string
  /** The mode of the lock, in the resource's own words. */
  readonly mode?: string
  /** The transaction that holds it, where that is known. */
  readonly transaction?: TransactionId
  /** Any other holder: a session of the database, for example. */
  readonly other?: string
}

const holder: z.ZodType<LockHolder> = objectOf<LockHolder>()({
  what: boundedText(0, maxWhatLength),
  mode: z.exactOptional(label()),
  transaction: z.exactOptional(id),
  other: z.exactOptional(boundedText(0, maxWhatLength)),
})

/** Why something was refused or aborted, for the program or person that has to act on it. */
export interface Reason {
  /** Stable, for programs: the operation's own code (`insufficient-funds`), or one of the protocol's (`budget-spent`). */
  readonly code: string
  /** For people. */
  readonly message: string
  /** Whether a new attempt may succeed without any change by the caller. */
  readonly retryable: boolean
  /**
   * The HTTP status with which a server refuses the request, from 400 to 499; 409 when absent.
   * @since 0.2
   */
  readonly status?: number
  /** The participant that refused. */
  readonly participant?: string
  /**
   * The operation that refused.
   * @since 0.2
   */
  readonly operation?: string
  /** The holders of the lock that the branch waited for in vain, as far as its resource knows them. */
  readonly heldBy?: readonly LockHolder[]
}

export const reason: z.ZodType<Reason> = objectOf<Reason>()({
  code: label(),
  message: boundedText(0, maxTextLength),
  retryable: z.boolean(),
  status: z.exactOptional(wholeNumber(400, 499)),
  participant: z.exactOptional(participant),
  operation: z.exactOptional(label()),
  heldBy: z.exactOptional(listOf(holder, 0, maxLockHolders)),
})

/** Whether a transaction is known to have held the lock that it waited for: in another branch, or in another copy of this one. */
export function waitedForItself(id: TransactionId, { heldBy }: Reason): boolean {
  return heldBy?.some(({ transaction }) => transaction === id) ?? false
}
