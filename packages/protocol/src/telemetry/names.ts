// Every name that spans and metrics of client, coordinator, participant and resources carry; `packages/raft/src/telemetry.ts` has the
// log's own. docs/reference/telemetry.md lists them all, made of these doc comments and of what a run emits.

/** Attributes of the semantic conventions (1.45, stable), as far as they are used here. */
export const conventions = {
  /** `verdict`. */
  rpcSystem: 'rpc.system.name',
  /**
   * `<participant>/<operation>`, `coordinator/commit`, …; on metrics `_OTHER` for operations that do not exist, and at a client beyond the first 100.
   */
  rpcMethod: 'rpc.method',
  /**
   * Why a span or a measurement is a failure. On spans a code, or the name of an error; on metrics only codes that the protocol defines, and
   * `_OTHER`.
   */
  errorType: 'error.type',
  /** Host of the database. */
  serverAddress: 'server.address',
  /** Its port. */
  serverPort: 'server.port',
  /** `postgresql`, `lmdb`. */
  dbSystem: 'db.system.name',
  /** The database. */
  dbNamespace: 'db.namespace',
  /** The table. */
  dbCollection: 'db.collection.name',
  /** The statement. */
  dbOperation: 'db.operation.name',
  /** SQLSTATE. */
  dbStatus: 'db.response.status_code',
} as const

/** The value of `rpc.system.name`: calls go over the bus, under rules of their own. */
export const rpcSystem = 'verdict'

/** What a value becomes that is outside a bounded set of labels; the conventions have it for `rpc.method` and `error.type`. */
export const otherLabel = '_OTHER'

/** Verdict's own attributes of spans. They have no bound, and never label a metric. */
export const spanAttributes = {
  /** Id of the transaction. Search for it in your backend, or get the trace of an id from `verdict txn show`. */
  transaction: 'verdict.transaction.id',
  /** What the client calls the transaction: the option `about`. */
  about: 'verdict.transaction.about',
  /** Number of participants. */
  branches: 'verdict.transaction.branches',
  /** Name and incarnation of the group. */
  group: 'verdict.group',
  /** Token of the instance. */
  instance: 'verdict.instance',
  /** How often it was sent or tried, from 2. */
  attempt: 'verdict.attempt',
  /** Why it was refused or aborted: your operation's own code, or one of Verdict's (docs/reference/errors.md#reasons). */
  reasonCode: 'verdict.reason.code',
  /** The same for people. */
  reasonMessage: 'verdict.reason.message',
  /** How many branches a participant inquires about, or how many ids are looked up. */
  inquired: 'verdict.inquired',
  /** What is held: `lock/stock`, `election/billing`. */
  place: 'verdict.place',
  /** The `token` of the lease. */
  token: 'verdict.token',
} as const

/** Attributes with few values, for spans and metrics. */
export const labels = {
  /** Name of the participant. In a coordinator's metrics the first 100 names, then `_OTHER`. */
  participant: 'verdict.participant',
  /** Name of the replica. */
  replica: 'verdict.replica',
  /** `interactive`, `one-shot`. */
  mode: 'verdict.mode',
  /** `committed`, `aborted`; at a client also `in-doubt` and `hazard` (committed, but not everywhere). */
  outcome: 'verdict.outcome',
  /** How it was decided: `logged`; `lone`, in one phase by the only participant that had written; or `read-only`, which needs no record. */
  path: 'verdict.path',
  /** `prepared`, `read-only`, `refused`, `busy`. */
  vote: 'verdict.vote',
  /** `waiting`, `open`, `prepared`. */
  branchState: 'verdict.branch.state',
  /** Name of the limit or setting that was reached, as it is in the code: `maxPayloadBytes`, `maxUnderway`, … */
  limit: 'verdict.limit',
  /** What an outcome came to at a participant: `committed`, `aborted`, `discarded`, `hazard`. */
  ending: 'verdict.ending',
  /** What could not be applied: docs/operate/monitoring.md#a-hazard. */
  hazard: 'verdict.hazard',
  /**
   * Whose message could not be used: a participant, a client's owner, a replica or a group, as the message's subject names it. The first 100 names,
   * then `_OTHER`.
   */
  sender: 'verdict.sender',
  /** Why something is stuck: `quarantined`, `failing`, `overdue`, `poisoned`. */
  trouble: 'verdict.trouble',
} as const

/** Spans that are no calls. A call is named by its method, `<service>/<method>`. */
export const spanNames = {
  /** A client's whole transaction, `transaction()` or `submit()`. It is active while your function runs. Red: aborted, in doubt or a hazard. */
  transaction: 'transaction',
  /** A root: a lock or a leadership, as long as this client holds it. Red: it was lost. */
  hold: 'hold',
  /** At the leader, from the first `prepare` until the last vote that was needed. */
  votes: 'votes',
  /** The decision at the leader, from its proposal until the log has applied it. */
  decide: 'decide',
  /** A root: a later leader finishes a transaction whose leader or client is gone, because a participant inquired. */
  takeUp: 'take up',
  /** Waiting for admission at the resource, and beginning the local transaction. */
  open: 'open',
  /** One write of the embedded store, until it is on disk. */
  flush: 'flush',
} as const

/** Moments within a span. */
export const spanEvents = {
  /** Your code threw an error that is no refusal. */
  exception: 'exception',
  /** The message was sent again. */
  resent: 'resent',
  /** The same request came again, and joined the first. */
  repeated: 'repeated',
} as const

/** The service in the methods that a group answers. */
export const coordinatorService = 'coordinator'

/** Methods that the protocol itself calls. */
export const methods = {
  /**
   * A one-phase commit, from the request to the outcome. What the resource does are children of the participant's span. An abort is an outcome, and
   * not red.
   */
  alone: 'alone',
  /**
   * The request to end a branch that has only read, before another branch commits, until its reply. What the resource does are children of the
   * participant's span.
   */
  finish: 'finish',
  /**
   * The request to commit, until the client goes on: when the effects are visible, unless `wait` says otherwise. The client's span has two of leaders
   * below it if the leader changed meanwhile. An abort is an outcome, and not red.
   */
  commit: 'commit',
  /** An owner's request to abort a sealed transaction. */
  abort: 'abort',
  /** A look-up of what is recorded, by `look()`, or first of all under an id of your own. */
  look: 'look',
  /** A root: a participant in doubt inquires about outcomes. It ends when it is sent. */
  inquiry: 'inquiry',
  /** The request for one vote, until it arrives. What the resource does are children of the participant's span. */
  prepare: 'prepare',
  /**
   * The outcome, until the participant has applied it durably and acknowledged it; it may end after its parent. Another attempt, or one that an
   * inquiry brought, is a trace of its own, linked.
   */
  outcome: 'outcome',
} as const

/** `<service>/<method>`, as the conventions spell a call's method. */
export function methodName(service: string, method: string): string {
  return `${service}/${method}`
}

/** Bounds of buckets for durations, in seconds: a flush takes half a millisecond, a budget ten seconds. */
export const durationBounds: number[] = [0.0005, 0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10]

/** How an instrument is made: `meter.createHistogram(name, options)`. */
export interface MetricDefinition {
  readonly name: string
  readonly options: {
    readonly unit: string
    readonly description: string
    readonly advice?: { readonly explicitBucketBoundaries: number[] }
  }
}

function duration(name: string, description: string): MetricDefinition {
  return { name, options: { unit: 's', description, advice: { explicitBucketBoundaries: durationBounds } } }
}

function amount(name: string, unit: string, description: string): MetricDefinition {
  return { name, options: { unit, description } }
}

/** What the metrics are called in this code. */
export type MetricKey =
  | 'clientTransaction'
  | 'clientCall'
  | 'clientWaiting'
  | 'coordinatorCommit'
  | 'coordinatorDecisions'
  | 'coordinatorVotes'
  | 'coordinatorHazards'
  | 'coordinatorUnderway'
  | 'coordinatorInDoubt'
  | 'coordinatorInDoubtAge'
  | 'coordinatorHazardous'
  | 'coordinatorTroubled'
  | 'coordinatorSessions'
  | 'coordinatorClaims'
  | 'participantCall'
  | 'participantVotes'
  | 'participantPrepare'
  | 'participantApply'
  | 'participantLone'
  | 'participantEndings'
  | 'participantBranches'
  | 'participantInDoubt'
  | 'participantInDoubtAge'
  | 'participantTroubled'
  | 'participantFailedCalls'
  | 'participantDueCallsAge'
  | 'refusals'
  | 'unusable'

export const metrics: Readonly<Record<MetricKey, MetricDefinition>> = {
  clientTransaction: duration('verdict.client.transaction.duration', 'Transactions, from begin to outcome.'),
  clientCall: duration('rpc.client.call.duration', 'Calls of operations and of the group, as the caller sees them.'),
  clientWaiting: amount('verdict.client.requests.waiting', '{request}', 'Requests that wait for a reply.'),

  coordinatorCommit: duration('verdict.coordinator.commit.duration', 'From the request to commit to the decision.'),
  coordinatorDecisions: amount('verdict.coordinator.decisions', '{transaction}', 'Decisions recorded by this leader.'),
  coordinatorVotes: amount('verdict.coordinator.votes', '{vote}', 'Votes received by this leader.'),
  coordinatorHazards: amount('verdict.coordinator.hazards', '{hazard}', 'Outcomes that a participant could not apply.'),
  coordinatorUnderway: amount(
    'verdict.coordinator.underway',
    '{transaction}',
    'Transactions that this leader collects votes for.',
  ),
  coordinatorInDoubt: amount(
    'verdict.coordinator.in_doubt',
    '{transaction}',
    'Transactions that are decided and not yet acknowledged by every branch.',
  ),
  coordinatorInDoubtAge: amount(
    'verdict.coordinator.in_doubt.age',
    's',
    'Age of the oldest transaction that is decided and not settled.',
  ),

  coordinatorHazardous: amount(
    'verdict.coordinator.hazards.open',
    '{transaction}',
    'Transactions with an open hazard.',
  ),
  coordinatorTroubled: amount(
    'verdict.coordinator.troubles',
    '{transaction}',
    'Transactions that this leader knows to be stuck.',
  ),

  coordinatorSessions: amount(
    'verdict.coordinator.sessions',
    '{session}',
    'Clients that have locks, leaderships or registrations in this group.',
  ),
  coordinatorClaims: amount(
    'verdict.coordinator.claims',
    '{claim}',
    'Claims of these clients, those that wait included.',
  ),

  participantCall: duration('rpc.server.call.duration', 'Operations, with the time that they waited for admission.'),
  participantVotes: amount('verdict.participant.votes', '{vote}', 'Votes given.'),
  participantPrepare: duration(
    'verdict.participant.prepare.duration',
    'Time in which the resource makes a branch durable.',
  ),
  participantApply: duration(
    'verdict.participant.apply.duration',
    'From the arrival of an outcome until it is applied.',
  ),
  participantLone: duration('verdict.participant.lone.duration', 'One-phase commits, from the request to the reply.'),
  participantEndings: amount('verdict.participant.endings', '{branch}', 'Branches that were prepared and have ended.'),
  participantBranches: amount('verdict.participant.branches', '{branch}', 'Branches that are waiting, open, prepared.'),
  participantInDoubt: amount(
    'verdict.participant.in_doubt',
    '{branch}',
    'Prepared branches whose outcome is not known here.',
  ),
  participantInDoubtAge: amount(
    'verdict.participant.in_doubt.age',
    's',
    'Age of the oldest branch in doubt. It holds locks.',
  ),

  participantTroubled: amount('verdict.participant.troubles', '{branch}', 'Branches that are stuck here.'),

  participantFailedCalls: amount(
    'verdict.participant.calls.failed',
    '{call}',
    'Deferred calls that have failed for good. It stops counting at 100.',
  ),
  participantDueCallsAge: amount(
    'verdict.participant.calls.due.age',
    's',
    'How long the first deferred call has been due that no instance makes.',
  ),

  /** Of every role, each by its own meter. */
  refusals: amount('verdict.limit.refusals', '{refusal}', 'Refusals because a limit was reached.'),
  /** Of every role, each by its own meter. */
  unusable: amount(
    'verdict.messages.unusable',
    '{message}',
    'Messages that could not be read, or did not fit what they were sent for.',
  ),
}
