import type {
  CallEnd,
  CallKey,
  Digest,
  GroupId,
  Outcome,
  OwnerName,
  Reason,
  ReportedHazard,
  Token,
  TransactionId,
  TroubleKind,
} from '@verdict/protocol'

/** An event that an instance passes to `onEvent`, for logs and metrics. */
export type ParticipantEvent =
  | { readonly kind: 'opened'; readonly id: TransactionId; readonly token: Token }
  /** User code threw an error that is not a refusal, or the resource failed unexpectedly. */
  | {
      readonly kind: 'failed'
      readonly id?: TransactionId
      readonly what: string
      readonly error: unknown
      /** The deferred call that failed, if the failure happened in one. */
      readonly call?: CallKey
      /** The number of the attempt that failed, from 1. */
      readonly attempt?: number
      /** The delay until the call is retried. Absent if it is not retried, or if the delay is unknown. */
      readonly retryInMs?: number
    }
  /** A branch was rolled back before it voted, or voted `refused`. */
  | { readonly kind: 'refused'; readonly id: TransactionId; readonly reason: Reason }
  | { readonly kind: 'prepared'; readonly id: TransactionId; readonly digest: Digest; readonly token: Token }
  | { readonly kind: 'read-only'; readonly id: TransactionId }
  /** An outcome is applied and durable. */
  | { readonly kind: 'finished'; readonly id: TransactionId; readonly outcome: Outcome }
  /** A prepared branch was rolled back, because its group has no record of the transaction. */
  | { readonly kind: 'discarded'; readonly id: TransactionId }
  /** An outcome cannot be applied here. An operator has to correct the data. */
  | { readonly kind: 'hazard'; readonly id: TransactionId; readonly hazard: ReportedHazard }
  /**
   * The history of the store has changed since the branch was prepared, for example by a failover. The branch remains
   * until an outcome arrives or an operator resolves it.
   */
  | { readonly kind: 'quarantined'; readonly id: TransactionId }
  /** A message from a group does not match the branch that is prepared here. */
  | {
      readonly kind: 'ignored'
      readonly id: TransactionId
      readonly told: Outcome | 'discard' | 'expired' | 'released'
    }
  /** A branch is stuck and needs an operator's attention. */
  | { readonly kind: 'trouble'; readonly id: TransactionId; readonly trouble: TroubleKind; readonly note: string }
  /** An outcome could not be applied yet. It is retried without limit. */
  | { readonly kind: 'retrying'; readonly id: TransactionId; readonly attempt: number; readonly error: unknown }
  /** The instance asked the group for the outcomes of these transactions. */
  | { readonly kind: 'in-doubt'; readonly group: GroupId; readonly ids: readonly TransactionId[] }
  /**
   * An operator has stopped, compensated or discarded a deferred call. `owner` is the name that NATS authenticated, and
   * `by` is the name that the operator entered.
   */
  | ({
      readonly kind: 'call-ended'
      readonly id: TransactionId
      readonly key: CallKey
      readonly owner: OwnerName
    } & CallEnd)
  /** Rows at or below the group's floor were deleted. */
  | { readonly kind: 'forgot'; readonly group: GroupId; readonly rows: number }
  /**
   * A message that cannot be decoded, or that its sender may not send. `sender` is the name in its subject, if there is
   * one.
   */
  | { readonly kind: 'rejected'; readonly subject: string; readonly why: string; readonly sender?: string }

/** The type of an `onEvent` callback. */
export type Observer = (event: ParticipantEvent) => void

/** Counts of events since the instance started. */
export interface Counters {
  opened: number
  prepared: number
  readOnly: number
  refused: number
  committed: number
  aborted: number
  discarded: number
  hazards: number
  failed: number
  rejected: number
  /** Rows of old transactions that were deleted. */
  forgotten: number
  /** Messages that were dropped because a limit was reached. Their senders retry. */
  dropped: number
}

export function noCounters(): Counters {
  return {
    opened: 0,
    prepared: 0,
    readOnly: 0,
    refused: 0,
    committed: 0,
    aborted: 0,
    discarded: 0,
    hazards: 0,
    failed: 0,
    rejected: 0,
    forgotten: 0,
    dropped: 0,
  }
}

/** Counts an event. */
export function count(counters: Counters, event: ParticipantEvent): void {
  switch (event.kind) {
    case 'opened':
    case 'prepared':
    case 'refused':
    case 'discarded':
    case 'failed':
    case 'rejected':
      counters[event.kind] += 1
      return
    case 'read-only':
      counters.readOnly += 1
      return
    case 'finished':
      counters[event.outcome] += 1
      return
    case 'hazard':
      counters.hazards += 1
      return
    case 'forgot':
      counters.forgotten += event.rows
      return
    case 'quarantined':
    case 'ignored':
    case 'retrying':
    case 'trouble':
    case 'in-doubt':
    case 'call-ended':
      return
  }
}
