import type { StatusReport } from '@verdict/protocol'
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
}

/** No request could be sent, or no replica replied. */
export interface Unreachable {
  readonly why: string
  readonly forMs: number
  /** Address of the NATS servers, if these do not answer, or refuse the login or the request. */
  readonly lostNats?: string
}

/** Deferred calls of one service, as `verdict call list --json` prints them. Without the permission for that only their number is known. */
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
  }[]
}

/** What a tool knows of one replica. */
export interface ObservedReplica extends ReplicaReply {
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
