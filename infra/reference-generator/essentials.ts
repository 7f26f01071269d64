// What a typical service needs. The reference shows these options first, and marks the others as advanced.

/** Options, by the type that heads their table. The options of other types are not divided. */
export const essentialOptions: Readonly<Record<string, readonly string[]>> = {
  ServiceOptions: ['name', 'database', 'http', 'routes', 'callers', 'calls', 'operations', 'migrate', 'paused'],
  TransactionOptions: ['id', 'budgetMs', 'retry', 'about', 'signal'],
  ParticipantSettings: [
    'lockTimeoutMs',
    'idleMs',
    'drainMs',
    'callerGoneMs',
    'maxWaitingForRoom',
    'callsAtOnce',
    'totalCallsAtOnce',
    'callBudgetMs',
  ],
  PostgresOptions: ['db', 'pool', 'connectionString', 'capacity'],
  MysqlOptions: ['db', 'pool', 'uri', 'capacity'],
}
