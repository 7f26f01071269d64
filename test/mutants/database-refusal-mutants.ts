import { inFile, type Mutant } from './mutant.ts'

/** The rules by which a database gives the right result or refuses, where it could commit a wrong one. */
export const databaseRefusalMutants: readonly Mutant[] = [
  {
    fault: "database: a transaction reads TypeORM's cache",
    package: 'sql',
    code: "['getFromCache', 'storeInCache'] as const",
    replacement: "['storeInCache'] as const",
    caughtBy: [inFile('test/processes/libraries/typeorm-cache', 'reads the present rows and stores none')],
  },
  {
    fault: "database: a transaction fills TypeORM's cache",
    package: 'sql',
    code: "['getFromCache', 'storeInCache'] as const",
    replacement: "['getFromCache'] as const",
    caughtBy: [inFile('test/processes/libraries/typeorm-cache', 'reads the present rows and stores none')],
  },
  {
    fault: 'database: a refusal cannot be stored in LATIN1',
    package: 'postgres',
    code: "json.replaceAll(notAscii, '?')",
    replacement: 'json',
    caughtBy: [inFile('packages/postgres/test/encodings', 'LATIN1 stores the records of a call with any text')],
  },
  {
    fault: 'database: the tracestate of a request fails a commit in LATIN1',
    package: 'postgres',
    code: 'tracestate.search(notAscii) < 0 ? trace : { traceparent }',
    replacement: 'trace',
    caughtBy: [inFile('packages/postgres/test/encodings', 'LATIN1 stores the records of a call with any text')],
  },
  {
    fault: 'database: a service starts although a changed library can make data wrong',
    package: 'protocol',
    code: 'throw new effect.Refusal(describe(effect.result))',
    replacement: 'return',
    caughtBy: [
      inFile('test/processes/libraries/changed-members', 'each change that can make data wrong refuses the start'),
    ],
  },
  {
    fault: 'database: a write to a second database outlives an abort',
    package: 'sql',
    code: '  if (!query.isWrite) return undefined\n  return `to another',
    replacement: '  if (query) return undefined\n  return `to another',
    caughtBy: [
      inFile('test/processes/libraries/second-database', "with nothing committed: insert into log values ('order')"),
    ],
  },
  {
    fault: 'database: a deferred call cannot write to a second database',
    package: 'sql',
    code: '  if (isDeferredCall(work)) return undefined\n',
    replacement: '',
    caughtBy: [
      inFile(
        'test/processes/libraries/second-database',
        'a deferred call may write to a second database, but not to its own through another connection',
      ),
    ],
  },
  {
    fault: 'database: a job of graphile-worker in a second database outlives an abort',
    package: 'sql',
    code: ' || writingFunction.test(bare)',
    replacement: '',
    caughtBy: [inFile('test/processes/libraries/second-database', "add_job('mail')")],
  },
  {
    fault: "database: allow exempts the service's own database",
    package: 'sql',
    code: 'databases.length > 0 ? faultAtOwnDatabase',
    replacement: 'databases.length > 0 && !overlap(allowedEndpoints(), query.endpoints) ? faultAtOwnDatabase',
    caughtBy: [inFile('test/processes/libraries/second-database', "nor the service's own")],
  },
  {
    fault: 'database: a transaction commits beside a write of a second postgres.js client',
    package: 'sql',
    code: 'else if (query.isWrite)',
    replacement: 'else if (false)',
    caughtBy: [inFile('test/processes/libraries/second-database', 'unless its database is allowed')],
  },
  {
    fault: 'database: a service with an address writes through a pool',
    package: 'sql',
    code: 'const isRefused = query.isWrite || ',
    replacement: 'const isRefused = ',
    caughtBy: [inFile('test/processes/libraries/second-database', 'and allows a read')],
  },
  {
    fault: 'database: a transaction reads from a replica of Prisma that cannot join',
    package: 'postgres',
    code: '    refuseInTransactions(replica, error)\n',
    replacement: '',
    caughtBy: [inFile('test/processes/libraries/replicas/replicas', 'is refused only in transactions')],
  },
  {
    fault: 'database: two SERIALIZABLE pools commit without the option',
    package: 'client',
    code: 'isolated.length < 2',
    replacement: 'isolated.length < 3',
    caughtBy: [inFile('test/processes/serializable/anomalies', 'is refused if two pools use serializable')],
  },
  {
    fault: 'database: SERIALIZABLE pools of PostgreSQL and MySQL commit without the option',
    package: 'client',
    code: 'one.isolatedByPool || one.lockedByPool',
    replacement: 'one.isolatedByPool',
    caughtBy: [
      inFile(
        'test/processes/serializable/unprotected',
        'a SERIALIZABLE MySQL pool is refused beside a PostgreSQL one, but not beside its own kind',
      ),
    ],
  },
  {
    fault: 'database: a serializable service calls another one in a transaction without the option',
    package: 'participant',
    code: 'if (branch.isSerializableAlone)',
    replacement: 'if (false)',
    caughtBy: [inFile('test/processes/serializable/anomalies', 'unless that service calls another one')],
  },
  {
    fault: 'database: code that sets the level of its session runs at another one',
    package: 'postgres',
    code: 'else this.#shared.check(ignoredSessionLevel)',
    replacement: '',
    caughtBy: [inFile('packages/postgres/test/session-state', 'read committed"]')],
  },
  {
    fault: 'database: a branch commits although a client had the settings of another one',
    package: 'sql',
    code: 'this.#doubt ??= difference',
    replacement: '',
    caughtBy: [inFile('packages/postgres/test/session-state', 'a setting of an overlapping client is refused')],
  },
  {
    fault: "database: a client replaces the transaction's local role",
    package: 'postgres',
    code: 'this.#shared.reportLater(replacedByClient)',
    replacement: 'return',
    caughtBy: [inFile('packages/postgres/test/session-state', '["set local role clerk"], ["reset role"]')],
  },
  {
    fault: "database: a route's local setting lingers",
    package: 'postgres',
    code: "changes && inRoute === 'plain'",
    replacement: 'false',
    caughtBy: [
      inFile('test/processes/libraries/route-settings', "would linger is refused: set local app.tenant = 'ann'"),
    ],
  },
  {
    fault: "database: the local setting of a route's function lingers",
    package: 'postgres',
    code: "source && inRoute === 'plain'",
    replacement: 'false',
    caughtBy: [inFile('test/processes/libraries/route-settings', "would linger is refused: select enter('ann')")],
  },
  {
    fault: 'database: a local setting outlasts its verdict.join in a route',
    package: 'postgres',
    code: '      await this.endScope(part, true)\n',
    replacement: '',
    caughtBy: [
      inFile('test/processes/libraries/route-settings', 'ends with its verdict.join, as without a transaction'),
    ],
  },
  {
    fault: 'database: a statement gets the setting of a verdict.join beside it',
    package: 'postgres',
    code: 'this.#shared.check(besideJoin)',
    replacement: 'return',
    caughtBy: [inFile('test/processes/libraries/route-settings', 'beside a verdict.join with a setting is refused')],
  },
  {
    fault: 'database: the unawaited update of a wrapper commits beside an inner transaction',
    package: 'sql',
    code: '(is && isLog) ||',
    replacement: 'is ||',
    caughtBy: [inFile('packages/sql/test/wrapper-statements', 'any other write of a wrapper refuses the branch')],
  },
  {
    fault: "database: a MySQL branch lacks a variable of the pool's connections",
    package: 'mysql',
    code: 'if (number === errorNumbers.globalVariable ||',
    replacement: 'if (true ||',
    caughtBy: [inFile('packages/mysql/test/session-state', 'would lack one of its variables')],
  },
  {
    fault: "database: MikroORM's commit hook runs before the outcome",
    package: 'postgres',
    code: 'event !== commitEvent ||',
    replacement: 'true ||',
    caughtBy: [
      inFile(
        'test/processes/libraries/commit-callbacks',
        'subscribers of MikroORM > are notified once the whole transaction is committed',
      ),
    ],
  },
]
