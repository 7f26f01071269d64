// Every name that spans and metrics of client, coordinator, participant and resources carry;
// `packages/raft/src/telemetry.ts` has the log's own. docs/telemetry.json lists them all, made of these doc
// comments and of what a run emits.

/** Attributes of the semantic conventions (1.45, stable), as far as they are used here. */
export const conventions = {
  /** Always `verdict`. */
  rpcSystem: 'rpc.system.name',
  /**
   * `<participant>/<operation>`, `coordinator/commit`, and so on. An HTTP request in a transaction is
   * `<participant>/(http)`, whatever its path is. Metrics use `_OTHER` for operations that do not exist and, on a
   * client, for all operations after the first 100.
   */
  rpcMethod: 'rpc.method',
  /**
   * Why a span or measurement counts as a failure. On spans it is a code or the name of an error. On metrics it is a
   * code that the protocol defines, or `_OTHER`.
   */
  errorType: 'error.type',
  /** Host of the database. */
  serverAddress: 'server.address',
  /** Port of the database. */
  serverPort: 'server.port',
  /** The database system, such as `postgresql`, `mysql` or `lmdb`. */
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

/** The value of `rpc.system.name`: calls go over the bus, under Verdict's rules. */
export const rpcSystem = 'verdict'

/**
 * What a value becomes that is outside a bounded set of labels; the conventions have it for `rpc.method` and
 * `error.type`.
 */
export const otherLabel = '_OTHER'

/** Verdict's own attributes of spans. They have no bound, and never label a metric. */
export const spanAttributes = {
  /** Id of the transaction. Search for it in your backend, or get the trace of an id from `verdict txn show`. */
  transaction: 'verdict.transaction.id',
  /** The label that the client gave the transaction with the option `about`. */
  about: 'verdict.transaction.about',
  /** Number of participants. */
  branches: 'verdict.transaction.branches',
  /** `true` if an earlier request with the same key or id had committed. The span has the id of that transaction. */
  replayed: 'verdict.transaction.replayed',
  /** What a `wait` span waits for: docs/reference/traces.md#waits. */
  waitFor: 'verdict.wait.for',
  /** The participants that a snapshot reads. */
  snapshotParticipants: 'verdict.snapshot.participants',
  /** How many attempts it took to open a snapshot. */
  snapshotAttempts: 'verdict.snapshot.attempts',
  /** How long the last attempt of a snapshot held commits back, in milliseconds. */
  snapshotHeldMs: 'verdict.snapshot.held_ms',
  /** Name and incarnation of the group. */
  group: 'verdict.group',
  /** Token of the instance. */
  instance: 'verdict.instance',
  /**
   * In a delegated call, the participant whose operation or route has made it. It is absent if the owner of the
   * transaction has made the call.
   */
  caller: 'verdict.caller',
  /** The number of the attempt or resend. It is set from the second attempt on. */
  attempt: 'verdict.attempt',
  /** The operation of a deferred call as it is stored, even if the instance does not have that operation. */
  callOperation: 'verdict.call.operation',
  /**
   * The key of a deferred call, which is the same in every attempt. The log and `verdict call list` show the same key.
   */
  callKey: 'verdict.call.key',
  /**
   * Why the branch was refused or the transaction aborted: your operation's own code, or one of Verdict's
   * (docs/reference/errors.md#reasons).
   */
  reasonCode: 'verdict.reason.code',
  /** The human-readable message of the reason. */
  reasonMessage: 'verdict.reason.message',
  /** How many branches a participant inquires about, or how many ids are being looked up. */
  inquired: 'verdict.inquired',
  /** The lock or election that is held, such as `lock/stock` or `election/billing`. */
  place: 'verdict.place',
  /** The `token` of the lease. */
  token: 'verdict.token',
} as const

/** Attributes with few values, for spans and metrics. */
export const labels = {
  /**
   * Name of the participant. The metrics of coordinators and clients use the first 100 names, and `_OTHER` for the
   * rest.
   */
  participant: 'verdict.participant',
  /**
   * Method and pattern of the route that began the transaction, such as `POST /orders/:id`. It is `_OTHER` outside a
   * known route, and for all routes after the first 100.
   */
  route: 'verdict.route',
  /** The code of a warning, such as `VERDICT_AFTER_COMMIT`. */
  warning: 'verdict.warning',
  /** Name of the replica. */
  replica: 'verdict.replica',
  /** Name of a server in `--peers`. */
  server: 'verdict.server',
  /** Name of another server in `--peers`. */
  peer: 'verdict.peer',
  /** `interactive`, `one-shot`. */
  mode: 'verdict.mode',
  /**
   * `committed` or `aborted`. On a client it can also be `in-doubt`, or `hazard` (committed, but not applied
   * everywhere). The client's metric counts a replay as `replayed`.
   */
  outcome: 'verdict.outcome',
  /**
   * How the transaction was decided: `logged` (in the coordinator group's log), `lone` (one-phase commit by the only
   * writer) or `read-only` (no record needed).
   */
  path: 'verdict.path',
  /** `prepared`, `read-only`, `refused`, `busy`. */
  vote: 'verdict.vote',
  /** `waiting`, `open`, `prepared`. */
  branchState: 'verdict.branch.state',
  /**
   * Name of the limit or setting that was reached, as spelled in the code, such as `maxPayloadBytes` or `maxUnderway`.
   */
  limit: 'verdict.limit',
  /** The result of applying an outcome at a participant: `committed`, `aborted`, `discarded` or `hazard`. */
  ending: 'verdict.ending',
  /** The kind of hazard: docs/operate/runbooks/hazard.md. */
  hazard: 'verdict.hazard',
  /**
   * The sender of a message that could not be used, taken from the message's subject: a participant, an owner, a
   * replica or a group. The first 100 names are used, and `_OTHER` for the rest.
   */
  sender: 'verdict.sender',
  /** Why something is stuck: `quarantined`, `failing`, `overdue`, `poisoned`. */
  trouble: 'verdict.trouble',
  /** A health check of an instance: `database` or `nats`. */
  check: 'verdict.check',
} as const

/** Spans that are no calls. A call is named by its method, `<service>/<method>`. */
export const spanNames = {
  /**
   * A whole `transaction()` or `submit()` on the client. This span is active while your callback runs. It has error
   * status if the transaction aborted, is in doubt or has a hazard. Each retry has its own span, but a request with an
   * `idempotencyKey` has only one.
   */
  transaction: 'transaction',
  /** Verdict delays a transaction or a deferred call. The attribute `verdict.wait.for` has the cause. */
  wait: 'wait',
  /**
   * A root span that lasts as long as this client holds a lock or leadership. It has error status if the lease was
   * lost.
   */
  hold: 'hold',
  /**
   * A whole `snapshot()` on the client. This span is active while your callback runs. Each attempt adds a child for
   * each of its steps: `snapshot join`, `snapshot hold`, `snapshot close`, `snapshot pin`, `snapshot lift` and
   * `snapshot reopen`.
   */
  snapshot: 'snapshot',
  /** The leader holds a commit back while a snapshot opens. This span lies between `votes` and `decide`. */
  barrier: 'barrier',
  /** The leader collects votes, from when they are requested until the last vote that it needs. */
  votes: 'votes',
  /** The leader records the decision, from proposing the log entry until the entry is applied. */
  decide: 'decide',
  /**
   * A root span. After an inquiry from a participant, a later leader completes a transaction whose original leader or
   * client is gone.
   */
  takeUp: 'take up',
  /** Shows in the transaction's original trace which outcome `take up` has decided. */
  recovered: 'recovered',
  /**
   * Shows in the transaction's original trace that no participant is waiting for the outcome any more. It exists only
   * if the outcome was resent, was sent by a later leader, or had a hazard. After a hazard, it has error status and the
   * attribute `verdict.hazard`.
   */
  settled: 'settled',
  /** The branch waits for the resource to admit it, and begins its local transaction. */
  open: 'open',
  /** One write to the embedded store, until the data is on disk. */
  flush: 'flush',
} as const

/** Moments within a span. */
export const spanEvents = {
  /** Your code threw an error that is not a refusal. */
  exception: 'exception',
  /**
   * The message was sent again. In a `submit`, one resend of a prepare is normal if its branch votes more than 25 ms
   * after another branch.
   */
  resent: 'resent',
  /** A duplicate of the request arrived and was merged with the original. */
  repeated: 'repeated',
  /** Verdict rolled the branch back to break a deadlock. The span's `verdict.reason.message` describes the cycle. */
  deadlock: 'deadlock',
} as const

/** The service in the methods that a group answers. */
export const coordinatorService = 'coordinator'

/** Methods that the protocol itself calls. */
export const methods = {
  /**
   * A one-phase commit, from the request until the outcome. The resource's work appears as children of the
   * participant's span. An abort is a normal outcome and does not set error status.
   */
  alone: 'alone',
  /**
   * The request to end a read-only branch before another branch commits, until the reply arrives. The resource's work
   * appears as children of the participant's span.
   */
  finish: 'finish',
  /**
   * The commit request, until the client continues. By default that is when the changes are visible; see the option
   * `wait`. If the leader changed in the meantime, the client's span has a child span from each leader. An abort is a
   * normal outcome and does not set error status.
   */
  commit: 'commit',
  /** An owner's request to abort a transaction whose branch list is already final (sealed). */
  abort: 'abort',
  /**
   * A lookup of a transaction's record. It is made by `look()`, and at the start of a transaction that has an
   * id from `newId()`.
   */
  look: 'look',
  /**
   * A root span. A participant with branches in doubt requests their outcomes. The span ends when the inquiry is sent.
   */
  inquiry: 'inquiry',
  /**
   * The request for one vote, until the vote arrives. The resource's work appears as children of the participant's
   * span. If the client has asked for the vote itself, the participant's span is a child of the client's
   * `coordinator/commit`.
   */
  prepare: 'prepare',
  /**
   * Delivery of the outcome, until the participant has applied it durably and acknowledged it. This span may end after
   * its parent. A redelivery, or a delivery caused by an inquiry, is a separate, linked trace.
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
  | 'clientResults'
  | 'clientLockTimeouts'
  | 'warnings'
  | 'clientOverloads'
  | 'clientUnapplied'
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
  | 'peerSilence'
  | 'backupAge'
  | 'backupFailing'
  | 'participantCall'
  | 'participantVotes'
  | 'participantPrepare'
  | 'participantApply'
  | 'participantLone'
  | 'participantEndings'
  | 'participantDeadlocks'
  | 'participantBranches'
  | 'participantInDoubt'
  | 'participantInDoubtAge'
  | 'participantTroubled'
  | 'participantFailingChecks'
  | 'participantFailedCalls'
  | 'participantDueCallsAge'
  | 'participantStrandedCallsAge'
  | 'participantFailedAttempts'
  | 'participantFailingCall'
  | 'refusals'
  | 'unusable'

export const metrics: Readonly<Record<MetricKey, MetricDefinition>> = {
  clientTransaction: duration(
    'verdict.client.transaction.duration',
    'Duration of transactions, with one value for each `transaction` span. A replay has the outcome `replayed`.',
  ),
  clientCall: duration(
    'rpc.client.call.duration',
    'Duration of calls to operations and to the coordinator group, measured by the caller.',
  ),
  clientWaiting: amount('verdict.client.requests.waiting', '{request}', 'Requests that are waiting for a reply.'),
  clientResults: amount(
    'verdict.client.results',
    '{result}',
    'Results of transactions after their retries. A commit counts for each of its participants, and an abort for the one that caused it, if any. A business refusal has no error type.',
  ),
  clientLockTimeouts: amount(
    'verdict.client.lock.timeouts',
    '{attempt}',
    'Attempts to acquire a lock that waited and timed out.',
  ),
  clientUnapplied: amount(
    'verdict.client.unapplied',
    '{transaction}',
    'Commits and replays that returned with `applied: false`, although the caller had waited for them to be applied.',
  ),
  warnings: amount(
    'verdict.warnings',
    '{occurrence}',
    'Occurrences of the warnings that can mean wrong data or lost work, including the repeats that are not logged.',
  ),
  clientOverloads: amount(
    'verdict.client.overloads',
    '{transaction}',
    'Transactions that the queue has refused, or whose HTTP client left while they waited.',
  ),

  coordinatorCommit: duration('verdict.coordinator.commit.duration', 'Time from the commit request to the decision.'),
  coordinatorDecisions: amount('verdict.coordinator.decisions', '{transaction}', 'Decisions recorded by this leader.'),
  coordinatorVotes: amount('verdict.coordinator.votes', '{vote}', 'Votes received by this leader.'),
  coordinatorHazards: amount('verdict.coordinator.hazards', '{hazard}', 'Outcomes that a participant could not apply.'),
  coordinatorUnderway: amount(
    'verdict.coordinator.underway',
    '{transaction}',
    'Transactions for which this leader is collecting votes.',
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
    'Clients that hold locks, leaderships or registrations in this group.',
  ),
  coordinatorClaims: amount(
    'verdict.coordinator.claims',
    '{claim}',
    'Locks, leaderships and registrations that clients hold or are waiting for.',
  ),
  peerSilence: amount(
    'verdict.server.peer.silence',
    's',
    'Time since this `verdict server` last heard another one, which sends it a message twice a second.',
  ),
  backupAge: amount(
    'verdict.server.backup.age',
    's',
    'Age of the newest scheduled backup of this `verdict server`. Absent if it has none.',
  ),
  backupFailing: amount(
    'verdict.server.backup.failing',
    '1',
    '1 if the last scheduled backup of this `verdict server` has failed or the next is overdue, otherwise 0. Absent without `--backups`.',
  ),

  participantCall: duration('rpc.server.call.duration', 'Duration of operations, including the wait for admission.'),
  participantVotes: amount('verdict.participant.votes', '{vote}', 'Votes sent by this instance.'),
  participantPrepare: duration(
    'verdict.participant.prepare.duration',
    'Time that the resource takes to make a branch durable.',
  ),
  participantApply: duration(
    'verdict.participant.apply.duration',
    'Time from the arrival of an outcome until it is applied.',
  ),
  participantLone: duration(
    'verdict.participant.lone.duration',
    'Duration of one-phase commits, from the request to the reply.',
  ),
  participantEndings: amount('verdict.participant.endings', '{branch}', 'Prepared branches that have finished.'),
  participantDeadlocks: amount(
    'verdict.participant.deadlocks',
    '{branch}',
    'Branches that Verdict rolled back to break a deadlock. Deadlocks that the database breaks by itself are not counted.',
  ),
  participantBranches: amount(
    'verdict.participant.branches',
    '{branch}',
    'Branches that are waiting, open or prepared.',
  ),
  participantInDoubt: amount(
    'verdict.participant.in_doubt',
    '{branch}',
    'Prepared branches whose outcome this instance does not know.',
  ),
  participantInDoubtAge: amount(
    'verdict.participant.in_doubt.age',
    's',
    'Age of the oldest branch in doubt. Such a branch holds its locks.',
  ),

  participantTroubled: amount('verdict.participant.troubles', '{branch}', 'Branches that are stuck at this instance.'),
  participantFailingChecks: amount(
    'verdict.participant.check.failing',
    '1',
    '1 while this instance cannot use its database, lacks a connection or a permission in NATS, or sees an old anchor of serializable transactions. The database is checked at most every 30 seconds.',
  ),

  participantFailedCalls: amount(
    'verdict.participant.calls.failed',
    '{call}',
    'Deferred calls that have failed permanently. The count is capped at 100.',
  ),
  participantDueCallsAge: amount(
    'verdict.participant.calls.due.age',
    's',
    'How long the oldest due deferred call has been waiting for an instance to run it, or for its commit to be applied.',
  ),
  participantStrandedCallsAge: amount(
    'verdict.participant.calls.stranded.age',
    's',
    'How long the oldest deferred call has been due that this instance cannot run, because it lacks the operation or has not heard from the group.',
  ),
  participantFailedAttempts: amount(
    'verdict.participant.calls.failed_attempts',
    '{attempt}',
    'Attempts of deferred calls that failed or were refused. The error type `interrupted` counts attempts that a crash ended.',
  ),
  participantFailingCall: amount(
    'verdict.participant.calls.failing.attempts',
    '{attempt}',
    'The highest number of failed attempts that this instance has found among the deferred calls that are still being retried.',
  ),

  /** Of every role, each by its own meter. */
  refusals: amount('verdict.limit.refusals', '{refusal}', 'Refusals because a limit was reached.'),
  /** Of every role, each by its own meter. */
  unusable: amount(
    'verdict.messages.unusable',
    '{message}',
    'Messages that could not be read, or were not valid for their purpose.',
  ),
}
