import type { Entry, HardState, LogIndex, ReplicaId, Term } from '../log/entry.ts'
import type { PlacedMembership, Unchangeable } from '../log/membership.ts'
import type { StagedChunk, StateImageHeader } from '../log/state-image.ts'
import type { Message } from './message.ts'
import type { RaftEvent } from './observer-event.ts'
import type { RaftSettings } from './settings.ts'

/**
 * Reports and drops a message that contradicts what this replica knows for certain. No correct replica sends such a
 * message. The replica keeps running, because otherwise any process that may publish on the subject could stop it.
 */
export function dropContradiction(from: ReplicaId, why: string, effects: Effect[]): void {
  effects.push({ kind: 'notice', event: { kind: 'disbelieved', replica: from, why } })
}

/** The setting whose limit was reached. */
export type OverloadLimit = keyof Pick<
  RaftSettings,
  'maxUncommittedEntries' | 'maxUncommittedBytes' | 'maxUnflushedBytes' | 'maxReadsWaiting'
>

/** Why a proposal or a read was refused. */
export type WhyRefused = 'notLeader' | OverloadLimit

/** Why a change of the membership was refused. The first six are worth a retry. */
export type ChangeRefusal =
  | 'notLeader'
  | 'changeUnderWay'
  | 'termNotOpen'
  | 'notCaughtUp'
  | 'silent'
  | 'tooFewAlive'
  | 'fixedMembers'
  | Unchangeable

/**
 * The result of a transfer. `done` means that another leader has sent a message. After any other result, this replica
 * keeps the role that it had.
 */
export type TransferOutcome = 'done' | 'notLeader' | 'underWay' | 'noVoter' | 'unreachable' | 'timedOut'

/**
 * An action for the shell. The shell performs effects in order, and need not wait between them: a message that requires
 * a flush is emitted only after the event `persisted`.
 */
export type Effect =
  | { readonly kind: 'send'; readonly to: ReplicaId; readonly message: Message }
  /**
   * Writes these fields in one batch, and reports `persisted` when it is on disk. The entries replace the log from the
   * index of the first entry on. At most one write is in progress.
   */
  | {
      readonly kind: 'persist'
      readonly write: number
      readonly hardState: HardState
      readonly entries: readonly Entry[]
      /**
       * The membership as of the last entry that was emitted for `apply`. If it is set, the write also includes the
       * state machine's changes and newly received store ages. Undefined if those are left for a later write.
       */
      readonly membership: PlacedMembership | undefined
      /** Values of a state image, to be staged in the same batch. */
      readonly chunk: StagedChunk | undefined
      /** Followers that catch up need the log after this index, so compaction must keep it. */
      readonly neededIndex: LogIndex | undefined
    }
  /**
   * Replaces the log and the space with the staged state image in one atomic write, and reports `persisted` when it is
   * on disk.
   */
  | {
      readonly kind: 'install'
      readonly write: number
      readonly hardState: HardState
      readonly header: StateImageHeader
    }
  /** Committed entries, whose commands the state machine applies now, in this order. */
  | { readonly kind: 'apply'; readonly entries: readonly Entry[] }
  /** Reads the entries after `prevIndex` from the store, and reports `loaded`, or `compacted` if they were deleted. */
  | { readonly kind: 'load'; readonly to: ReplicaId; readonly prevIndex: LogIndex }
  /**
   * Reads the values of a follower's state image after a position, and reports `stateImageRead`. Without a header, the
   * shell chooses or writes a state image, and reads its first values. The core repeats this effect if the result takes
   * too long.
   */
  | {
      readonly kind: 'readStateImage'
      readonly to: ReplicaId
      readonly header: StateImageHeader | undefined
      readonly after: string
      readonly maxBytes: number
    }
  /** This follower does not need its state image any more. */
  | { readonly kind: 'releaseStateImage'; readonly to: ReplicaId }
  | { readonly kind: 'proposalTaken'; readonly proposal: number; readonly term: Term; readonly index: LogIndex }
  | { readonly kind: 'proposalRefused'; readonly proposal: number; readonly why: WhyRefused }
  | { readonly kind: 'changeTaken'; readonly proposal: number; readonly index: LogIndex }
  | { readonly kind: 'changeRefused'; readonly proposal: number; readonly why: ChangeRefusal }
  | { readonly kind: 'transferEnded'; readonly transfer: number; readonly outcome: TransferOutcome }
  /** This replica was still the leader after the request, and has applied everything committed before it. */
  | { readonly kind: 'readConfirmed'; readonly read: number }
  | { readonly kind: 'readRefused'; readonly read: number; readonly why: WhyRefused }
  /**
   * Leadership is lost: proposals and changes of this replica that are not applied yet may still be committed by a
   * later leader.
   */
  | { readonly kind: 'proposalsUncertain' }
  /** The last write is on disk: the store may be closed. */
  | { readonly kind: 'stopped' }
  | { readonly kind: 'notice'; readonly event: RaftEvent }
