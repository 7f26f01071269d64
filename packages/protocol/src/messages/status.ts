import { z } from 'zod'
import { about, hazards, note, type RecordedHazard } from '../model/decision-record.ts'
import { type Epoch, epoch, id, type TransactionId } from '../model/id.ts'
import { maxBranches, maxIdsPerMessage, maxMembers, maxReplicas } from '../model/limits.ts'
import { type GroupId, group, type ParticipantName, participant, replica } from '../model/names.ts'
import { type Outcome, outcome } from '../model/outcome.ts'
import { durationMs, index, label, listOf, type MessageSchema, objectOf, wholeNumber } from '../model/schema.ts'
import { type RunningInstance, runningInstance } from './instance-report.ts'

/** Why a transaction is stuck. */
export type TroubleKind =
  /** Another store prepared the branch, or the store was restored to an earlier moment, and the group has no outcome for it (rule R13). */
  | 'quarantined'
  /** The resource has refused for 30 s to end the branch. The participant goes on trying. */
  | 'failing'
  /** The branch has been prepared for a minute, and its participant does not know the outcome. */
  | 'overdue'
  /** Processing the transaction throws. It is left alone for 30 s at a time, and delays no other. */
  | 'poisoned'

/** A cause of a stuck transaction that an operator can remove. */
export type TroubleCode =
  /** A disk has no room. */
  | 'disk-full'
  /** The resource does not allow the participant what it has to do. */
  | 'no-right'
  /** Another session holds the branch, or a lock that is needed to end it. */
  | 'held'
  /** The resource does not answer, or takes no connection. */
  | 'unreachable'

/** A group's format, as the first byte of each command in its log. */
export const format: z.ZodType<number> = wholeNumber(1, 255)

/** A stuck transaction: one that does not end by itself, or has not for long. It is not recorded: the report shows the present state. */
export interface Trouble {
  readonly id: TransactionId
  /** The participant of the branch; absent when the leader itself cannot process the transaction. */
  readonly participant?: ParticipantName
  readonly kind: TroubleKind
  /**
   * The cause, if the participant's resource knows it for one of these.
   * @since 0.3
   */
  readonly code?: TroubleCode
  readonly note: string
  /** For how long it has been stuck, at least. */
  readonly ageMs: number
}

const troubleFields: { readonly [Name in 'id' | 'kind' | 'note' | 'ageMs']: z.ZodType<Trouble[Name]> } = {
  id,
  kind: z.enum(['quarantined', 'failing', 'overdue', 'poisoned']),
  note,
  ageMs: index,
}

const code: z.ZodType<TroubleCode> = z.enum(['disk-full', 'no-right', 'held', 'unreachable'])

/** A transaction that is decided and not settled. */
export interface InDoubt {
  readonly id: TransactionId
  readonly outcome: Outcome
  readonly decidedAtMs: number
  /** The participants that have not acknowledged it. Only the leader knows them exactly. */
  readonly waitingFor: readonly ParticipantName[]
  readonly hazards: readonly RecordedHazard[]
  /**
   * What its client calls the transaction.
   * @since 0.3
   */
  readonly about?: string
}

export const inDoubt: z.ZodType<InDoubt> = objectOf<InDoubt>()({
  id,
  outcome,
  decidedAtMs: index,
  waitingFor: listOf(participant, 0, maxBranches),
  hazards,
  about,
})

/** The reply to `status`. */
export interface StatusReport {
  readonly type: 'statusReport'
  readonly group: GroupId
  /** The replica that replies. */
  readonly replica: string
  readonly role: 'leader' | 'follower' | 'candidate' | 'pre-candidate'
  /** The leader, if the replica knows one. */
  readonly leader?: string
  readonly term: number
  readonly lastIndex: number
  readonly commitIndex: number
  readonly appliedIndex: number
  /**
   * The leader's commit index, while this replica lacks entries that were committed a second ago. Absent once it has caught up.
   * @since 0.3
   */
  readonly catchingUpTo?: number
  readonly epoch: Epoch
  readonly horizon: Epoch
  /** The replica's release. */
  readonly version: string
  /**
   * The clock of the replica's machine, in milliseconds since 1970.
   * @since 0.3
   */
  readonly wallMs?: number
  /**
   * The disk of the replica's store.
   * @since 0.3
   */
  readonly disk?: DiskSpace
  /**
   * How long a flush to that disk takes: an average of the last ones, in which the latest count most.
   * @since 0.3
   */
  readonly flushMs?: number
  /**
   * The NATS permissions that the replica lacks, in words; absent if it has all.
   * @since 0.3
   */
  readonly lacking?: string
  /**
   * What starts the replica's process again: `systemd` or `kubernetes`. Absent for anything else.
   * @since 0.3
   */
  readonly startedBy?: string
  /** The group's format, by the entries that this replica has applied; 1 when absent. */
  readonly format?: number
  /** The newest format that this replica reads; 1 when absent. */
  readonly newestFormat?: number
  /**
   * Sessions of clients, and all their claims; none when absent.
   * @since 0.2
   */
  readonly sessions?: number
  /** @since 0.2 */
  readonly claims?: number
  /** Transactions that are decided and not settled. */
  readonly unsettled: number
  /**
   * The participants that have not acknowledged all outcomes, as far as the leader has read these from its store. The one with the oldest comes first,
   * a bounded number. Absent if there is none, and at followers.
   * @since 0.3
   */
  readonly awaited?: readonly AwaitedParticipant[]
  /** Transactions that the leader collects votes for. */
  readonly underway: number
  /**
   * The oldest of those, a bounded number; none when absent.
   * @since 0.2
   */
  readonly collecting?: readonly Collecting[]
  /** Transactions with an open hazard. */
  readonly hazardous: number
  /** The oldest unsettled transactions, a bounded number. */
  readonly inDoubt: readonly InDoubt[]
  /** Some transactions with an open hazard. */
  readonly withHazards: readonly InDoubt[]
  /**
   * How many transactions the leader knows to be stuck, up to a limit; as many as `troubles` has when absent.
   * @since 0.2
   */
  readonly troubled?: number
  /** The transactions that the leader knows to be stuck, the oldest first, a bounded number. */
  readonly troubles: readonly Trouble[]
  /**
   * Replicas that the leader has received nothing from for long; none when absent.
   * @since 0.2
   */
  readonly silent?: readonly SilentReplica[]
  /**
   * The voters of the group, by this replica's log.
   * @since 0.2
   */
  readonly voters?: readonly string[]
  /**
   * The learners of the group, by this replica's log.
   * @since 0.2
   */
  readonly learners?: readonly string[]
  /**
   * Participants whose instances were refused lately, because they use another store than the group remembers (rule R9). Only the leader knows them.
   * @since 0.3
   */
  readonly refusedStores?: readonly RefusedStore[]
  /**
   * The instances of all participants that have described themselves to the leader within the last seconds, a bounded number. Only if `status` requests
   * them, which also makes the leader request new descriptions: so the first reply may have none.
   * @since 0.3
   */
  readonly instances?: readonly RunningInstance[]
  /**
   * Of a restored group: prepared branches whose outcome it does not know. The first ones, a bounded number.
   * @since 0.2
   */
  readonly unaccounted?: readonly Unaccounted[]
}

/** A transaction that may have been decided after the backup which its group was restored from. */
export interface Unaccounted {
  readonly id: TransactionId
  /** The participants that hold a prepared branch of it. */
  readonly heldBy: readonly ParticipantName[]
  /** The other participants, which have reported no prepared branch; absent when the list is lost. */
  readonly missing?: readonly ParticipantName[]
  /**
   * It is as old as commits whose records were deleted before the backup. If a holder's store was restored, the other participants may have committed
   * it and deleted their rows.
   */
  readonly mayBeForgotten?: true
  /**
   * The outcome in the log of the store that the group was restored from. Its entry may have been committed, and then the client received this
   * outcome. Absent when the log has none.
   * @since 0.3
   */
  readonly inLog?: Outcome
  /** How long ago the leader learned of it, or of the last other commit that was missing in the backup. */
  readonly ageMs: number
}

export interface SilentReplica {
  readonly replica: string
  readonly silentMs: number
  /**
   * Why it has stopped by itself, if it could say so: the code of a `StoreError`, as `full` or `failed`, or `other`. Its own log has the message.
   * @since 0.3
   */
  readonly farewell?: string
}

/** A participant that outcomes wait for. */
export interface AwaitedParticipant {
  readonly participant: ParticipantName
  /** The outcomes that it has not acknowledged, those with an open hazard included. */
  readonly count: number
  /** Age of the oldest. It is too high for a moment after that one was acknowledged. */
  readonly oldestMs: number
  /** How long ago the leader received the last message of any of its instances; absent if it has received none. */
  readonly heardMs?: number
  /** When the next outcome is sent to it again, about. */
  readonly nextTryMs: number
}

/** Free and total bytes of a disk, as far as the process may use them. */
export interface DiskSpace {
  readonly freeBytes: number
  readonly totalBytes: number
}

/** A participant whose instance reported another store than the group remembers. */
export interface RefusedStore {
  readonly participant: ParticipantName
  /** The remembered store, and the reported one, in words. */
  readonly known: string
  readonly found: string
  /** How long ago an instance was first refused for it. */
  readonly ageMs: number
}

/** A transaction that the leader collects votes for. */
export interface Collecting {
  readonly id: TransactionId
  /** How long ago the leader learned of it. */
  readonly ageMs: number
  /** The participants that have not voted. Empty when all have, or when the leader does not know the branch list. */
  readonly waitingFor: readonly ParticipantName[]
  /**
   * What its client calls the transaction.
   * @since 0.3
   */
  readonly about?: string
}

export const statusReport: MessageSchema<StatusReport> = objectOf<StatusReport>()({
  type: z.literal('statusReport'),
  group,
  replica,
  role: z.enum(['leader', 'follower', 'candidate', 'pre-candidate']),
  leader: z.exactOptional(replica),
  term: index,
  lastIndex: index,
  commitIndex: index,
  appliedIndex: index,
  catchingUpTo: z.exactOptional(index),
  epoch,
  horizon: epoch,
  version: label(),
  wallMs: z.exactOptional(index),
  disk: z.exactOptional(objectOf<DiskSpace>()({ freeBytes: index, totalBytes: index })),
  flushMs: z.exactOptional(durationMs),
  lacking: z.exactOptional(note),
  startedBy: z.exactOptional(label()),
  format: z.exactOptional(format),
  newestFormat: z.exactOptional(format),
  sessions: z.exactOptional(index),
  claims: z.exactOptional(index),
  unsettled: index,
  awaited: z.exactOptional(
    listOf(
      objectOf<AwaitedParticipant>()({
        participant,
        count: index,
        oldestMs: index,
        heardMs: z.exactOptional(index),
        nextTryMs: index,
      }),
      0,
      maxIdsPerMessage,
    ),
  ),
  underway: index,
  collecting: z.exactOptional(
    listOf(
      objectOf<Collecting>()({ id, ageMs: index, waitingFor: listOf(participant, 0, maxBranches), about }),
      0,
      maxIdsPerMessage,
    ),
  ),
  hazardous: index,
  inDoubt: listOf(inDoubt, 0, maxIdsPerMessage),
  withHazards: listOf(inDoubt, 0, maxIdsPerMessage),
  troubled: z.exactOptional(index),
  troubles: listOf(
    objectOf<Trouble>()({ ...troubleFields, code: z.exactOptional(code), participant: z.exactOptional(participant) }),
    0,
    maxIdsPerMessage,
  ),
  silent: z.exactOptional(
    listOf(objectOf<SilentReplica>()({ replica, silentMs: index, farewell: z.exactOptional(label()) }), 0, maxReplicas),
  ),
  voters: z.exactOptional(listOf(replica, 0, maxMembers)),
  learners: z.exactOptional(listOf(replica, 0, maxMembers)),
  refusedStores: z.exactOptional(
    listOf(objectOf<RefusedStore>()({ participant, known: note, found: note, ageMs: index }), 0, maxIdsPerMessage),
  ),
  instances: z.exactOptional(listOf(runningInstance, 0, maxIdsPerMessage)),
  unaccounted: z.exactOptional(
    listOf(
      objectOf<Unaccounted>()({
        id,
        heldBy: listOf(participant, 1, maxBranches),
        missing: z.exactOptional(listOf(participant, 0, maxBranches)),
        mayBeForgotten: z.exactOptional(z.literal(true)),
        inLog: z.exactOptional(outcome),
        ageMs: index,
      }),
      0,
      maxIdsPerMessage,
    ),
  ),
})

/** Looks for a group by its name. */
export interface Hello {
  readonly type: 'hello'
  /**
   * Whether followers may reply, too, while the group has no leader. A tool sets it. A client does not, since it needs the leader.
   * @since 0.3
   */
  readonly leaderless?: true
}

export const hello: MessageSchema<Hello> = objectOf<Hello>()({
  type: z.literal('hello'),
  leaderless: z.exactOptional(z.literal(true)),
})

/** The reply to `hello`. */
export interface Welcome {
  readonly type: 'welcome'
  readonly group: GroupId
  /** The group's replicas, so that a tool can request the status of each; of more than seven, the voters first. */
  readonly replicas: readonly string[]
  readonly epoch: Epoch
  readonly horizon: Epoch
  /** How long an id can be used, at the pace of the group's epochs. A transaction's budget is at most a third of it (rule R11). */
  readonly retentionMs: number
  /**
   * The group's format; 1 or 2 when absent.
   * @since 0.2
   */
  readonly format?: number
  /**
   * `false` in the reply of a follower that has known no leader for a second: a group that has one may have other replicas by now. Only sent if
   * `hello` has `leaderless`.
   * @since 0.3
   */
  readonly leads?: false
}

export const welcome: MessageSchema<Welcome> = objectOf<Welcome>()({
  type: z.literal('welcome'),
  group,
  replicas: listOf(replica, 1, maxReplicas),
  epoch,
  horizon: epoch,
  retentionMs: wholeNumber(1),
  format: z.exactOptional(format),
  leads: z.exactOptional(z.literal(false)),
})

/** Requests the status of one replica. */
export interface Status {
  readonly type: 'status'
  /**
   * Requests the running instances of all participants, too. Only the leader knows them.
   * @since 0.3
   */
  readonly instances?: true
}

export const status: MessageSchema<Status> = objectOf<Status>()({
  type: z.literal('status'),
  instances: z.exactOptional(z.literal(true)),
})

/** A participant reports the branches that it cannot end, and repeats that while it cannot. The reports are only shown. */
export interface TroubleReport {
  readonly type: 'trouble'
  readonly branches: readonly Omit<Trouble, 'participant'>[]
}

export const troubleReport: MessageSchema<TroubleReport> = objectOf<TroubleReport>()({
  type: z.literal('trouble'),
  branches: listOf(
    objectOf<TroubleReport['branches'][number]>()({ ...troubleFields, code: z.exactOptional(code) }),
    1,
    maxIdsPerMessage,
  ),
})

/**
 * A leader announces itself, and each new epoch. Participants in doubt then inquire, and all of them learn the horizon, up to which they may delete
 * old rows.
 */
export interface Announce {
  readonly type: 'announce'
  /** A higher one is another leader. */
  readonly term: number
  readonly epoch: Epoch
  readonly horizon: Epoch
  /**
   * Requests an `instanceReport` of each instance, for people.
   * @since 0.3
   */
  readonly report?: true
  /**
   * Requests a `commitFound` of each instance whose journal has a one-phase commit with this id.
   * @since 0.4
   */
  readonly search?: TransactionId
}

export const announce: MessageSchema<Announce> = objectOf<Announce>()({
  type: z.literal('announce'),
  term: index,
  epoch,
  horizon: epoch,
  report: z.exactOptional(z.literal(true)),
  search: z.exactOptional(id),
})
