import type { RunningInstance, StatusReport, Viewed } from '@verdict/protocol'
import type { ActivitySummary, ServiceSurvey } from '@verdict/protocol/internal'
import { type GroupReports, membersOf, type ReplicaReply } from '../requests/reports.ts'

/** What a tool knows of a group at one moment. */
export interface Observation {
  readonly atMs: number
  /** Why nothing is known of the group. */
  readonly unreachable?: Unreachable
  /** The members of the group. */
  readonly replicas: readonly ObservedReplica[]
  /** For how long no replica has led. Absent if that is not known. */
  readonly leaderlessMs?: number
  /** Replicas that reply, and are no members any more. */
  readonly removed?: readonly string[]
  /** Deferred calls of the services that were queried. */
  readonly calls?: readonly ObservedCalls[]
  readonly nats?: NatsFacts
  /** The running instances of all services, as they have described themselves. */
  readonly instances?: readonly RunningInstance[]
  /** The services that the group knows. Without it their state is unknown. */
  readonly survey?: ServiceSurvey
  /** The results of transactions, as clients have reported them. */
  readonly activity?: ActivitySummary
  /** Locks of the group, with their holders and waiters. */
  readonly locks?: readonly Viewed[]
  /** The group has more locks than were read. */
  readonly hasMoreLocks?: true
}

/** What a connection shows of the NATS server. */
export interface NatsFacts {
  readonly maxPayloadBytes: number
  /** When the first certificate of the connection ends, in ms since 1970. Absent without TLS. */
  readonly certificateEndsMs?: number
}

/** No request could be sent, or no replica replied. */
export interface Unreachable {
  readonly why: string
  readonly forMs: number
  /** Address of the NATS servers, if these do not answer. */
  readonly lostNats?: string
  /** What the servers refuse, if they answer. */
  readonly refused?: 'login' | 'request'
}

/**
 * Deferred calls of one service, as `verdict call list --json` prints them. Without the permission for that only their
 * number is known.
 */
export interface ObservedCalls {
  readonly participant: string
  /** Why the last request for them failed. The rest is then what was known before. */
  readonly unknown?: string
  readonly failed: number
  readonly calls: readonly {
    readonly key: string
    readonly operation: string
    readonly state: 'waiting' | 'failed'
    readonly reason: string | null
    readonly operatorNote?: string | null
  }[]
}

/** What a tool knows of one replica. */
export interface ObservedReplica extends ReplicaReply {
  /** The name of its server, as it was reported earlier. */
  readonly name?: string
  /** Whether it has no vote. */
  readonly isLearner: boolean
  /** For how long it has not replied. Absent if that is not known. */
  readonly silentMs?: number
}

/** Returns what one request to each replica shows. */
export function observe({ answered }: Pick<GroupReports, 'answered'>, atMs: number): Observation {
  const { all, learners } = membersOf(answered)
  const isMember = ({ replica }: ReplicaReply): boolean => all.length === 0 || all.includes(replica)
  const replicas = answered.filter(isMember).map((reply) => ({ ...reply, isLearner: learners.includes(reply.replica) }))
  const removed = answered.filter((reply) => reply.report !== undefined && !isMember(reply))
  return { atMs, replicas, ...(removed.length > 0 && { removed: removed.map(({ replica }) => replica) }) }
}

/** The status of the leader of the highest term: one that was disconnected does not know its successor yet. */
export function leaderReport({ replicas }: Observation): StatusReport | undefined {
  return replicas
    .flatMap(({ report }) => (report?.role === 'leader' ? [report] : []))
    .toSorted((one, other) => other.term - one.term)[0]
}

/** The deferred calls of each service: in detail if it was queried, and otherwise as its instances count them. */
export function callsOf({ calls = [], instances = [] }: Observation): readonly ObservedCalls[] {
  const counted = instances
    .flatMap(({ participant, calls: found }) => (found ? [{ participant, failed: found.failed, calls: [] }] : []))
    .toSorted((one, other) => one.failed - other.failed)
  return [...new Map([...counted, ...calls].map((each) => [each.participant, each])).values()]
}
