// What a typical service needs. The reference shows these names and options first, and marks the others as advanced.

/** Exported names, by package. */
export const essentialNames: Readonly<Record<string, readonly string[]>> = {
  service: ['startService', 'RunningService'],
  client: [
    'connect',
    'Verdict',
    'Transaction',
    'Contract',
    'afterCommit',
    'outside',
    'TransactionAborted',
    'InDoubt',
    'isTransactionAborted',
    'isInDoubt',
  ],
  participant: ['defineParticipant', 'operation', 'refuse', 'OperationContext'],
  postgres: ['postgres'],
  mysql: ['mysql'],
  lmdb: ['lmdb'],
  http: ['joinHttp'],
  nestjs: ['VerdictModule', 'InjectVerdict'],
  testing: ['startInProcess', 'rehearse', 'crashTest'],
  telemetry: ['startTelemetry'],
}

/** Options, by the type that heads their table. The options of other types are not divided. */
export const essentialOptions: Readonly<Record<string, readonly string[]>> = {
  ServiceOptions: ['name', 'database', 'http', 'routes', 'callers', 'calls', 'migrate', 'paused'],
  ConnectOptions: ['owner', 'servers', 'credentials', 'tls'],
  TransactionOptions: ['id', 'budgetMs', 'retry', 'about', 'signal'],
  ServeOptions: ['servers', 'credentials', 'tls', 'migrate', 'onEvent', 'settings'],
  ParticipantSettings: ['lockTimeoutMs', 'idleMs', 'drainMs', 'callsAtOnce', 'callBudgetMs'],
  PostgresOptions: ['db', 'pool', 'connectionString', 'capacity', 'strict'],
  MysqlOptions: ['db', 'pool', 'uri', 'capacity', 'strict'],
}
