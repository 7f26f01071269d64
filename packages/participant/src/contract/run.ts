import type { CallKey, CallRefusal, GroupId, Operation, Payload, Reason, TransactionId } from '@verdict/protocol'
import type { CommitCallbacks, LocalBranch } from '@verdict/protocol/internal'
import type { NewCall } from './deferred-call-store.ts'

/** One run of an operation in its branch. */
export interface Run {
  readonly id: TransactionId
  readonly session: object
  readonly operation: Operation
  readonly leftMs: number
  /** Aborted when the call's time limit passes, or the branch ends. */
  readonly signal: AbortSignal
  readonly branch: BranchLife
  /** What the operation gets in a deferred call, in place of what others get. */
  readonly given?: DeferredContext
  /** The group whose transaction has deferred the call, if it is a deferred one. */
  readonly group?: GroupId
}

/** What an operation gets only in a deferred call. */
export interface DeferredContext {
  /** The transaction that has deferred the call. */
  readonly id: TransactionId
  readonly key: CallKey
  readonly attempt: number
  readonly dueAt?: Date
  /** Why the operation was refused that this one undoes. */
  readonly refusal?: CallRefusal
}

/** What operations see of their branch besides its session. */
export interface BranchLife {
  /** Whether code that its operations left behind may use the database by itself. */
  readonly isOver: boolean
  /** Whether it has only read, and has ended without learning the outcome. */
  readonly isDetached?: boolean
  /** Resolves once the branch has ended in the resource. */
  readonly ended: Promise<void>
  readonly callbacks: CommitCallbacks
  /** Ends the branch if it has only read, for a client of this process. */
  readonly finish: LocalBranch['finish']
  /** The deferred calls that are written with the branch, and made once it is committed. */
  readonly deferred: NewCall[]
}

/** An operation that ran, and whether its service refused for good: another run would be refused as well. */
export interface Ran {
  readonly result: RunResult
  readonly isRefusal: boolean
  /** What a deferred call threw. The outbox reports it, because it knows when the call is retried. */
  readonly thrown?: { readonly error: unknown }
}

export type RunResult =
  | { readonly kind: 'value'; readonly value: Payload }
  | { readonly kind: 'refused'; readonly reason: Reason }
