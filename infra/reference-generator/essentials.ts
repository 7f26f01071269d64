// What a typical service needs. The reference describes these in full, and the others in one sentence.

/** Functions and methods. */
export const essentialFunctions: readonly string[] = [
  'startService',
  'Verdict.transaction',
  'Verdict.join',
  'Transaction.on',
  'Transaction.after',
  'refuse',
  'allowRefusal',
  'afterCommit',
  'emitAfterCommit',
  'outside',
]

/** Options, by the type that heads their table. */
export const essentialOptions: Readonly<Record<string, readonly string[]>> = {
  ServiceOptions: ['name', 'database', 'http', 'routes', 'callers', 'calls', 'operations', 'migrate'],
  TransactionOptions: ['id', 'budgetMs', 'retry', 'about', 'signal', 'wait'],
  ParticipantSettings: ['lockTimeoutMs', 'drainMs', 'callsAtOnce', 'totalCallsAtOnce', 'callBudgetMs'],
  DeferredCallOptions: ['concurrency', 'budgetMs', 'attempts'],
  PostgresOptions: ['db', 'pool', 'connectionString', 'capacity'],
  MysqlOptions: ['uri', 'capacity', 'allowRepeatableRead'],
  Rehearsal: ['reset', 'run', 'check', 'repeat'],
  CrashTest: ['define', 'call', 'reset', 'state'],
}

const addressOptions = ['host', 'port', 'user', 'password', 'database', 'ssl']

/** Options that have no row, because the text of their page explains them. */
export const omittedOptions: Readonly<Record<string, readonly string[]>> = {
  ServiceOptions: ['servers', 'credentials', 'tls', 'group', 'namespace'],
  PostgresOptions: addressOptions,
  MysqlOptions: [...addressOptions, 'db', 'pool', 'idleSessionMs', 'durability', 'others'],
  InProcessOptions: ['group', 'namespace'],
  CrashTest: ['standIns', 'owner', 'caller', 'metadata', 'accept'],
}

/** Metrics for a first dashboard. telemetry.json describes all of them. */
export const essentialMetrics: readonly string[] = [
  'rpc.client.call.duration',
  'verdict.client.overloads',
  'verdict.client.results',
  'verdict.client.transaction.duration',
  'verdict.coordinator.hazards.open',
  'verdict.coordinator.in_doubt.age',
  'verdict.limit.refusals',
  'verdict.participant.branches',
  'verdict.participant.calls.due.age',
  'verdict.participant.calls.failed',
  'verdict.participant.deadlocks',
  'verdict.participant.in_doubt.age',
  'verdict.raft.flush.duration',
  'verdict.raft.leading',
  'verdict.server.backup.age',
  'verdict.warnings',
]
