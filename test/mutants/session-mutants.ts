import { type Catcher, type Mutant, test } from './mutant.ts'

/** A test of the clients that share the session of a branch. */
function shared(server: 'PostgreSQL' | 'MariaDB', name: string): readonly Catcher[] {
  return [{ kind: 'test', file: 'test/processes/libraries/shared-session.test.ts', name: `on ${server} > ${name}` }]
}

/** A test of routes in a real database. */
function routes(name: string): readonly Catcher[] {
  return [{ kind: 'test', file: 'test/processes/libraries/routes.slow.test.ts', name: `on postgres > ${name}` }]
}

/** The rules that make the one connection of a branch behave like a pool. */
export const sessionMutants: readonly Mutant[] = [
  {
    fault: 'the role of an operation is still set at the vote',
    package: 'postgres',
    code: 'this.#hasOtherRole ||= role !== this.#connection.roleSetting',
    replacement: '',
    caughtBy: [
      test('postgres/local-role', 'covers later statements and deferred triggers, but not the rows of Verdict'),
    ],
  },
  {
    fault: 'deferred triggers run after the role has ended',
    package: 'postgres',
    code: "['set constraints all immediate', `set role",
    replacement: '[`set role',
    caughtBy: [
      test('postgres/local-role', 'covers later statements and deferred triggers, but not the rows of Verdict'),
    ],
  },
  {
    fault: 'a role hides the write of a function',
    package: 'postgres',
    code: '{ ...state, intact: true }',
    replacement: 'state',
    caughtBy: [test('postgres/local-role', 'does not hide the write of a function')],
  },
  {
    fault: 'parallel transactions share their row locks',
    package: 'sql',
    code: 'hasTransaction(client) || this.#overlaps.hasLastingState(client)',
    replacement: 'this.#overlaps.hasLastingState(client)',
    caughtBy: shared('PostgreSQL', 'parallel transactions that lock a row and pause run one after another'),
  },
  {
    fault: 'a rollback undoes the set-up of a client that is in use',
    package: 'sql',
    code: 'this.#session.isReleased(client)',
    replacement: 'true',
    caughtBy: [
      {
        kind: 'test',
        file: 'packages/sql/test/savepoints.property.test.ts',
        name: 'a rollback must not undo the set-up of a client that is in use',
      },
    ],
  },
  {
    fault: 'a pool skips the checks for code outside of transactions',
    package: 'sql',
    code: '    if (resource === undefined) return undefined\n    try {',
    replacement: '    if (resource === undefined || surroundingWork() === undefined) return undefined\n    try {',
    caughtBy: [
      {
        kind: 'test',
        file: 'test/processes/libraries/joined-database.test.ts',
        name: 'a pool is refused in a transaction of another version of Verdict',
      },
    ],
  },
  {
    fault: 'a parallel client replaces the tenant that a function has set',
    package: 'postgres',
    code: 'this.#shared.keepSettings(client, setConfig)',
    replacement: 'void 0',
    caughtBy: [test('postgres/session-state', "beside a client whose function has changed the session's tenant")],
  },
  {
    fault: 'a parallel client replaces the tenant that a hook has set',
    package: 'sql',
    code: ' || this.#overlaps.hasLastingState(client)',
    replacement: '',
    caughtBy: shared(
      'MariaDB',
      'with mysql2 > the listeners of each checkout run for connections and for queries of the pool',
    ),
  },
  {
    fault: 'a transaction that uses the pool waits for itself',
    package: 'sql',
    code: 'resumed.by = owner',
    replacement: '',
    caughtBy: shared(
      'PostgreSQL',
      'a transaction can read through the pool without waiting for itself, also after a pause in its callback',
    ),
  },
  {
    fault: 'a write inside the transaction of another client goes unnoticed',
    package: 'sql',
    code: '(holder) && hasWorked',
    replacement: '(holder) && isInTransaction',
    caughtBy: shared('MariaDB', 'a write through the pool inside a transaction aborts the transaction'),
  },
  {
    fault: 'an independent transaction inside another one goes unnoticed',
    package: 'sql',
    code: '(holder) && hasWorked',
    replacement: '(holder) && hasWorked && !isInTransaction',
    caughtBy: shared('PostgreSQL', 'an independent transaction inside one that has read aborts the transaction'),
  },
  {
    fault: 'a rollback undoes a write that a guest has read',
    package: 'sql',
    code: '!seen.includes(savepoint)',
    replacement: 'true',
    caughtBy: [test('sql/savepoints.property', 'is gone and was not read, or the branch is refused')],
  },
  {
    fault: 'the rollback of a savepoint forgets what the reads of guests have seen',
    package: 'sql',
    code: 'savepoint.harmlessWork = ofOthers',
    replacement: 'savepoint.harmlessWork = []',
    caughtBy: shared(
      'PostgreSQL',
      'a rollback of a write that a read in a savepoint, which was rolled back first, has seen aborts the transaction',
    ),
  },
  {
    fault: 'a transaction that has sent statements is released instead of rolled back',
    package: 'sql',
    code: 'name === undefined && !isUsed &&',
    replacement: 'name === undefined &&',
    caughtBy: [test('sql/savepoints.property', 'is gone and was not read, or the branch is refused')],
  },
  {
    fault: 'the rollback of an empty transaction drops the callbacks of a second one that has committed',
    package: 'sql',
    code: ' && callbacks?.isUnused() !== false',
    replacement: '',
    caughtBy: shared(
      'PostgreSQL',
      'a rollback of an empty transaction around a second one with afterCommit aborts the transaction',
    ),
  },
  {
    fault: "a rollback undoes the write of a guest's function",
    package: 'postgres',
    code: 'if (hasUndoneEffects)',
    replacement: 'if (false)',
    caughtBy: shared(
      'PostgreSQL',
      'with a function that writes > a rollback of a call that was sent through the pool before the first query aborts the transaction',
    ),
  },
  {
    fault: "MySQL is not asked whether a guest's query has written",
    package: 'mysql',
    code: 'return isLookup ? differences.guestWrite : undefined',
    replacement: 'return undefined',
    caughtBy: shared(
      'MariaDB',
      'with a function that writes > a call through the pool inside a transaction aborts the transaction',
    ),
  },
  {
    fault: 'FOUND_ROWS() returns the rows of the query that has counted writes',
    package: 'mysql',
    code: 'this.#isAfterLookup = ifItWrites === differences.guestWrite',
    replacement: '',
    caughtBy: shared('MariaDB', 'FOUND_ROWS() after a look-up whose writes Verdict has counted aborts the transaction'),
  },
  {
    fault: 'a lasting setting of a function counts as contained in its transaction',
    package: 'postgres',
    code: '!setsOnlyLocally(settingSource)',
    replacement: 'false',
    caughtBy: [test('postgres/session-state', 'is refused if its function makes a lasting setting')],
  },
  {
    fault: 'a RESET counts as contained in its transaction',
    package: 'postgres',
    code: 'if (setsOnlyLocally(text, values))',
    replacement: 'if (true)',
    caughtBy: [test('postgres/session-state', 'is refused if it resets a setting')],
  },
  {
    fault: 'a local setting hides a lasting one of the same function',
    package: 'postgres',
    code: '!possiblyLasting.test(text) && ',
    replacement: '',
    caughtBy: [test('postgres/session-state', 'is refused if its function also sends reset role')],
  },
  {
    fault: 'a query that two clients send counts as a hook',
    package: 'sql',
    code: 'if (repeated !== undefined) inheritedSetters',
    replacement: 'if (false) inheritedSetters',
    caughtBy: [test('postgres/session-state', 'is refused although a text in its function begins with "set"')],
  },
  {
    fault: 'a local setting counts as contained although another client reads under it',
    package: 'postgres',
    code: 'this.#hasContainedSetting || settingSource !== null',
    replacement: 'false',
    caughtBy: [test('postgres/session-state', "repeats its query after select enter('ann'): select tenant()")],
  },
  {
    fault: 'a statement that has waited too long is sent without a report',
    package: 'sql',
    code: 'onStall: () => this.report(differences.stall)',
    replacement: 'onStall: () => undefined',
    caughtBy: shared('PostgreSQL', 'a query of unknown origin while a transaction pauses aborts the transaction'),
  },
  {
    fault: 'every stall of a loop takes the whole lock timeout',
    package: 'sql',
    code: 'this.#longestWaitMs /= stallDivisor',
    replacement: '',
    caughtBy: [
      test('sql/turns', 'the waits of a loop that stalls in every round add up to little more than the first'),
    ],
  },
  {
    fault: 'a call to another service in a savepoint that is rolled back goes unnoticed',
    package: 'client',
    code: 'this.#state.callbacks.noteCall(onRollback)',
    replacement: 'void 0',
    caughtBy: shared(
      'PostgreSQL',
      'a call to another service in a transaction that is rolled back aborts the transaction',
    ),
  },
  {
    fault: 'a rollback drops the afterCommit callbacks of parallel code',
    package: 'context',
    code: 'isInside() !== false && this.#callbacks.delete(callback)',
    replacement: 'this.#callbacks.delete(callback)',
    caughtBy: shared(
      'PostgreSQL',
      'a rollback drops the afterCommit callbacks of its own code, and keeps those of parallel code',
    ),
  },
  {
    fault: 'the callback of a savepoint is taken for that of its whole transaction',
    package: 'sql',
    code: 'isAtBegin && result instanceof Promise',
    replacement: 'result instanceof Promise',
    caughtBy: shared(
      'PostgreSQL',
      'the callback of a savepoint does not identify the code of the transaction around it',
    ),
  },
  {
    fault: "a connection reads another client's LAST_INSERT_ID()",
    package: 'mysql',
    code: 'if (switching.length > 0)',
    replacement: 'if (false)',
    caughtBy: shared('MariaDB', "with mysql2 > a connection has the driver's helpers, and its own LAST_INSERT_ID()"),
  },
  {
    fault: 'renewing the read view undoes a write behind a view',
    package: 'mysql',
    code: '(await hasTriedToWrite(this.#connection)) || this.#ended',
    replacement: 'this.#ended',
    caughtBy: shared(
      'MariaDB',
      'with mysql2 > a write behind a view is not dropped to give a later transaction a new read view',
    ),
  },
  {
    fault: 'statements overtake one that waits for a new read view',
    package: 'mysql',
    code: 'while (this.#preparing) await this.#preparing.promise',
    replacement: '',
    caughtBy: shared('MariaDB', 'with mysql2 > a write that is sent together with the lock follows its rollback'),
  },
  {
    fault: "a route waits for the owner's transaction, which is waiting for the route",
    package: 'sql',
    code: 'checkout.requestedBy.add(holder)',
    replacement: 'void holder',
    caughtBy: routes(
      "with pg > a route that the owner reaches inside its library's transaction sees its writes, without waiting for it",
    ),
  },
  {
    fault: 'a route enters a transaction of the owner that has not called it',
    package: 'context',
    code: ' && savepoint.calls.some(([isInside]) => isInside() === true)',
    replacement: '',
    caughtBy: routes(
      'with pg and a longer lock timeout > a route waits for a transaction of the owner that does not wait for it',
    ),
  },
  {
    fault: "a route's transaction that has made a request lets its parallel transactions in",
    package: 'context',
    code: 'callbacks !== this && ',
    replacement: '',
    caughtBy: routes(
      'with pg and a longer lock timeout > the parallel transactions of a route take turns, although one has made a request',
    ),
  },
  {
    fault: 'a direct call enters a parallel transaction of the owner',
    package: 'context',
    code: 'isInChain && callbacks',
    replacement: 'callbacks',
    caughtBy: routes(
      "with pg and a longer lock timeout > a direct call in the owner's branch waits for a transaction of the owner that has called another service",
    ),
  },
  {
    fault: 'a call commits although its savepoint was rolled back',
    package: 'context',
    code: 'for (const [, onRollback] of calls) onRollback?.()',
    replacement: '',
    caughtBy: routes(
      'with pg > a call in a savepoint commits if that is released, and aborts the transaction if it is rolled back',
    ),
  },
  {
    fault: 'a lock conflict in a route is lost behind the status 409',
    package: 'participant',
    code: 'const found = conflict ?? (',
    replacement: 'const found = (',
    caughtBy: routes(
      'with pg > a lock timeout in a route keeps its reason and holder, and is retried two services deep',
    ),
  },
  {
    fault: 'the status 500 hides that a route has used another database',
    package: 'participant',
    code: 'this.noteError(new NoSessionError(message))',
    replacement: '',
    caughtBy: routes(
      'with pg and a longer lock timeout > a route that uses the database of another participant fails with that cause',
    ),
  },
  {
    fault: 'a request reaches a NestJS application that is still starting',
    package: 'nestjs',
    code: 'listening().then(run)',
    replacement: 'run()',
    caughtBy: [test('nestjs/routes', 'on Express > a request that arrives before app.listen waits for it')],
  },
  {
    fault: 'VerdictModule ignores callers for a participant from defineParticipant',
    package: 'nestjs',
    code: 'if (duplicate === undefined) return options',
    replacement: 'if (true) return options',
    caughtBy: [test('nestjs/routes', 'the application does not start with options that would have no effect')],
  },
  {
    fault: 'a NestJS service takes calls while its providers are destroyed',
    package: 'nestjs',
    code: 'beforeClose(this.#moduleRef, () => this.pause())',
    replacement: '',
    caughtBy: [
      test(
        'nestjs/service',
        'with Verdict running > a closing application on Express serves further requests of its open branches',
      ),
    ],
  },
  {
    fault: 'a NestJS service runs an early transaction without its database',
    package: 'nestjs',
    code: 'if (!this.#factory.canRun()) throw tooEarly(stillConstructing)',
    replacement: 'if (!this.#factory.canRun()) return',
    caughtBy: [
      test(
        'nestjs/service',
        'with Verdict running > transaction is refused in the factory of a provider, where the database cannot take part',
      ),
    ],
  },
  {
    fault: 'a NestJS service closes before its open branches have ended',
    package: 'service',
    code: 'await this.#branchesFinished',
    replacement: '',
    caughtBy: [
      test(
        'nestjs/service',
        'with Verdict running > a closing application on Fastify serves further requests of its open branches',
      ),
    ],
  },
  {
    fault: 'exception filters do not get the error of a request that may succeed later',
    package: 'nestjs',
    code: " || reason.operation === '(http)'",
    replacement: '',
    caughtBy: [
      test(
        'nestjs/routes',
        "HttpService > exception filters get the caller's own error after an error response in transaction",
      ),
    ],
  },
  {
    fault: 'a lock conflict in a GET route is lost behind the status 409',
    package: 'participant',
    code: 'isRead && !hasConflict()',
    replacement: 'isRead',
    caughtBy: routes(
      'with pg and a longer lock timeout > a lock conflict that a GET route turns into 409 keeps its reason, and one that it handles does not abort',
    ),
  },
]
