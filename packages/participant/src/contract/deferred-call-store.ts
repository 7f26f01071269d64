import type {
  CallKey,
  CallReport,
  GroupId,
  ListedCall,
  ParticipantName,
  PassedCall,
  Payload,
  Reason,
  RetriedCalls,
  TraceContext,
} from '@verdict/protocol'
import type { Destination, FoundDestination } from '../core/call-passing.ts'
import type { CallBacklog, CallState, DueCalls } from '../core/deferred-calls.ts'
import type { OpenOptions } from './open-options.ts'

/** A deferred call, as a branch keeps it: the store writes it with the row of the branch (rule R29). */
export interface NewCall {
  readonly key: CallKey
  readonly operation: string
  readonly input: Payload
  /** No instance tries the call before this time. */
  readonly at?: Date
  /** No instance tries the call before so long has passed. */
  readonly delayMs?: number
  /** The call may be made at once, by the instance that keeps it: others do not find it for so long. */
  readonly leaseMs?: number
  /**
   * The participant that makes the call, if it is another one. Such a call is due at once, whatever its time: it waits where it is made.
   * @default the participant of the branch
   */
  readonly called?: ParticipantName
  /**
   * The trace of the transaction that has deferred the call, if another one has passed it on.
   * @default that of the branch
   */
  readonly trace?: TraceContext
  /** Its undo or, if it is one itself, the refusal: an encoded `UndoNote`, which the store keeps as it is. */
  readonly undo?: Payload
}

/** Which calls `take` deletes. */
export interface TakeOptions extends Destination {
  readonly limit: number
  /** How many of the first ones stay, in an order that is the store's own. */
  readonly skip: number
  /** Bytes of their inputs. The first call is taken in any case. */
  readonly maxBytes: number
}

/** One try of a deferred call. */
export interface CallTry {
  readonly key: CallKey
  /** How often the call was tried, this time included. It only grows, so that each try has a number of its own. */
  readonly tries: number
  /** The tries before an operator had the call tried again. They do not count. */
  readonly forgiven: number
  /** Whether the store has counted this try already. It has not if the instance that kept the call tries it for the first time. */
  readonly isCounted: boolean
  /** Whether the call has failed for good. Only an operator ends such a call. */
  readonly hasFailed?: boolean
}

/** The row of a deferred call, for an operator. */
export interface FoundCall extends Omit<ListedCall, 'state'> {
  readonly state: ListedCall['state'] | 'discarded'
  /** Ends the call by `open` or `settle`, unless another try begins before. */
  readonly last: CallTry
  readonly trace?: TraceContext
  readonly undo?: Payload
}

/** Which calls an instance may try. */
export interface DueOptions {
  /** Those that transactions of these groups have deferred. */
  readonly groups: readonly GroupId[]
  /** Those of these operations. */
  readonly operations: readonly string[]
}

/** What `claim` takes. */
export interface ClaimOptions extends DueOptions {
  /** Whether the last try of the call has begun and has no end. */
  readonly isInterrupted: boolean
  /** How long no other instance finds the call, in ms. */
  readonly leaseMs: number
}

/**
 * The deferred calls that a store keeps. Each is a row, written by `prepare` or `commit` of a branch whose note has it, and deleted by the local
 * transaction that does its work. Nothing else remembers that it is done. A row is `waiting`, `failed` or `discarded`. A row that exists under the key of a new call stays
 * in its place: only a store that was restored from a backup is given such a call.
 */
export interface DeferredCallStore {
  /** Counts calls that are due now, up to `limit`, and tells whether one of the interrupted ones is. It changes nothing. */
  look(options: DueOptions, limit: number): Promise<DueCalls & CallBacklog>

  /**
   * Takes the first call that is due, by the clock of the store, and counts the try before it resolves: so a call that ends its process is not tried
   * without end. Of several instances one gets the call. Undefined if none is due.
   */
  claim(options: ClaimOptions): Promise<CallTry | undefined>

  /**
   * Opens the local transaction in which the call is made, and locks its row. Undefined if there is no such call, it does not wait, another
   * instance has it, or another try has begun since.
   * @throws ResourceRefusal if there is no room for another branch
   */
  open(of: CallTry, options: OpenOptions): Promise<OpenCall | undefined>

  /** The participants for which calls are due to be passed on, of transactions of these groups. At most `limit`. */
  destinations(groups: readonly GroupId[], limit: number): Promise<readonly FoundDestination[]>

  /**
   * Deletes calls to another participant in an open branch, and returns them. They are back if the branch is rolled back. A call that another branch has
   * deleted is left out until that has its outcome, also while it is prepared: two branches never take the same one (rule R31).
   * @param session that of the branch
   */
  take(session: object, options: TakeOptions): Promise<readonly PassedCall[]>

  /**
   * Stores calls that another participant passes on, in a local transaction of its own, for a resource that cannot prepare (rule R31). The calls are
   * durable when this resolves. The sender may repeat a call, so the store remembers each key, also after the call was made, and skips known keys.
   * Without this method the calls are written with the branch that receives them.
   * @returns the keys that were new
   * @since 0.4
   */
  receive?(calls: readonly NewCall[], group: GroupId): Promise<readonly CallKey[]>

  /**
   * Sets what becomes of a call whose try has failed, or that an operator stops or discards. Returns false, and changes nothing, if another try has begun since, or has
   * locked the row: that one decides then.
   */
  settle(of: CallTry, state: CallState): Promise<boolean>

  /** The call with this key, also if it was discarded, or is being made. It locks nothing. Undefined if there is none. */
  find(key: CallKey): Promise<FoundCall | undefined>

  /**
   * Counts the calls that were not discarded, and lists up to `maxReportedCalls`: those that have failed first, then the ones that are due first.
   * @param group the others are foreign
   */
  list(group: GroupId): Promise<CallReport>

  /**
   * Has calls tried again now, but never before their `at`, by instances of this group. It leaves out calls that are being made. Returns how many.
   * @param calls names them, or all of this group, or those of them that have failed, or all of other groups. Discarded calls are left out.
   */
  retry(calls: RetriedCalls, group: GroupId): Promise<number>

  /** Makes the calls of these groups due that wait until this time or an earlier one, and are not being made. Only tests let time pass like this. */
  advance(groups: readonly GroupId[], upTo: Date): Promise<void>

  /** Deletes the calls of groups that are gone, if they have been due for so long. Only tests leave such calls behind. */
  drop(isGone: (group: GroupId) => boolean, dueForMs: number): Promise<void>
}

/** The local transaction in which a deferred call is made. It has locked the row of the call until its end. */
export interface OpenCall {
  readonly operation: string
  /** The group of the row: an operator may have given the call to another one than that of its key. */
  readonly group: GroupId
  readonly input: Payload
  /** The trace of the transaction that has deferred the call. */
  readonly trace?: TraceContext
  readonly undo?: Payload
  /** What the operation works with, as that of a branch. */
  readonly session: object
  /**
   * Commits what the operation did, deletes the row, and writes the calls that the operation has deferred, in one step. `refused`: nothing of that happened.
   * `busy`: it is unknown whether it did. If not, the call still waits, and is found when its lease has ended.
   * @param deferred they get the group and the trace of this call
   */
  commit(
    deferred?: readonly NewCall[],
  ): Promise<{ readonly kind: 'committed' | 'busy' } | { readonly kind: 'refused'; readonly reason: Reason }>
  /** Ends the transaction without effect. The call still waits. Idempotent, never rejects, harmless after `commit`. */
  rollback(): Promise<void>
}
