import { type Mutant, test } from './mutant.ts'

const caught = (name: string): Mutant['caughtBy'] => [test('testing/own-branch', name)]

/** What a transaction callback writes to its own database is a part of the transaction, and nothing else is. */
export const ownBranchMutants: readonly Mutant[] = [
  {
    fault: 'the first database of a process explains the errors of the second',
    package: 'sql',
    code: 'origins.set(error, database)',
    replacement: '',
    caughtBy: [{ kind: 'test', file: 'test/processes/libraries/several-databases.test.ts', name: 'or in neither' }],
  },
  {
    fault: 'the first database of a process hides a deadlock in the second',
    package: 'client',
    code: 'reasons.find(({ code }) => code === reasonCodes.deadlock) ?? reasons[0]',
    replacement: 'reasons[0]',
    caughtBy: [test('client/own-branches', 'gets the reason deadlock')],
  },
  {
    fault: 'connect does not know the request that its transaction answers',
    package: 'client',
    code: '  trackRoutes()\n  let ignoreShutdown',
    replacement: '  let ignoreShutdown',
    caughtBy: [test('service/parts.http', 'does not retry a callback while a multipart form is arriving')],
  },
  {
    fault: 'a shutdown does not wait for the transactions of connect',
    package: 'client',
    code: 'if (defaultsFor(options).world === undefined)\n    ignoreShutdown',
    replacement: 'if (false)\n    ignoreShutdown',
    caughtBy: [{ kind: 'test', file: 'test/processes/rollouts/worker.test.ts', name: 'a transaction of connect' }],
  },
  {
    fault: 'a shutdown stops the second database while a transaction needs it',
    package: 'participant',
    code: 'const closing = forAllServices((service) => service.closeClient())',
    replacement: 'const closing = forAllServices((service) => service.stop?.())',
    caughtBy: [
      { kind: 'test', file: 'test/processes/rollouts/worker.test.ts', name: 'can use a second database after SIGTERM' },
    ],
  },
  {
    fault: 'a transaction in onModuleInit commits in the second database by itself',
    package: 'nestjs',
    code: 'this.#startups.map((each) => each.joinDatabase())',
    replacement: '[own?.joinDatabase()]',
    caughtBy: [
      {
        kind: 'test',
        file: 'test/processes/libraries/several-databases.test.ts',
        name: 'a transaction in onModuleInit covers all databases (0)',
      },
    ],
  },
  {
    fault: 'a transaction runs before Nest has constructed a later import, whose database commits by itself',
    package: 'nestjs',
    code: 'this.#pendingImports > 0',
    replacement: 'false',
    caughtBy: [
      {
        kind: 'test',
        file: 'packages/nestjs/test/startup.test.ts',
        name: 'a later import still waits for its options',
      },
    ],
  },
  {
    fault: 'Nest merges two imports of the module, so the second database commits by itself',
    package: 'nestjs',
    code: 'imports += 1',
    replacement: '',
    caughtBy: [
      { kind: 'test', file: 'test/processes/libraries/several-databases.test.ts', name: 'identified by deep-hash' },
    ],
  },
  {
    fault: 'the callback goes on alone after its transaction has given up',
    package: 'client',
    code: 'return this.#state.context.world.clock.nowMs() >= this.#refuseUntilMs',
    replacement: 'return this.#state.branches.rollbackReason !== undefined',
    caughtBy: [test('http/requests', 'is refused with the remedy, and may only read after a minute')],
  },
  {
    fault: 'what an aborted function left behind commits by itself',
    package: 'client',
    code: '#refuseUntilMs = Math.max(context.world.clock.nowMs(), plan.endsAtMs) + leftBehindMs',
    replacement: '#refuseUntilMs = context.world.clock.nowMs()',
    caughtBy: [test('http/requests', 'is refused with the remedy, and may only read after a minute')],
  },
  {
    fault: 'what an operation left behind commits by itself while the outcome is open',
    package: 'participant',
    code: "return this.unit.outcome === 'committed'",
    replacement: 'return true',
    caughtBy: caught(
      'an error after the operation has returned, while the outcome is open, and the transaction aborts',
    ),
  },
  {
    fault: 'the own branch votes before the callback has ended',
    package: 'client',
    code: `      await this.#callbackEnd.promise
`,
    replacement: '',
    caughtBy: caught('aborts the transaction while a statement has no reply'),
  },
  {
    fault: 'a commit does not wait for the end of the own branch',
    package: 'client',
    code: 'await own.end()',
    replacement: 'void own.end()',
    caughtBy: caught('the writes of a transaction callback commit together with its calls'),
  },
  {
    fault: 'a query that is not awaited is left out of the commit',
    package: 'client',
    code: 'if (hasAmbientDatabase() || joinedHttp.isActive) await new Promise(',
    replacement: 'if (hasAmbientDatabase() || joinedHttp.isActive) void new Promise(',
    caughtBy: caught(
      'is not left out of a commit, even if a library requests its connection only after several promises',
    ),
  },
  {
    fault: 'a call of the own service waits for the end of the callback',
    package: 'client',
    code: 'return this.#hasEnded ? undefined : this.#branches.get(participant)?.branch',
    replacement: 'return this.#branches.get(participant)?.branch && undefined',
    caughtBy: caught('with a call of the own service after'),
  },
  {
    fault: 'a call of the own service goes to a process in which the callback cannot work',
    package: 'client',
    code: 'beginCall(branches, participant, here ?? own?.instance)',
    replacement: 'beginCall(branches, participant, here)',
    caughtBy: caught('with a call of the own service before'),
  },
  {
    fault: 'a lock that the callback waited for in vain is not retried',
    package: 'client',
    code: 'thrown?.reason ?? this.#calls.own.explain(error) ?? this.#reasonOfCallbackError(error)',
    replacement: 'thrown?.reason ?? reasonOf(error)',
    caughtBy: caught('a lock timeout in the transaction callback is reported as in an operation, and retried'),
  },
  {
    fault: 'the callback writes into another transaction through a saved session',
    package: 'participant',
    code: 'const mayBeQueue = work.operation ? work.operation.hasReturned : !hasAmbientDatabase()',
    replacement: 'const mayBeQueue = work.operation?.hasReturned ?? true',
    caughtBy: caught(
      'a session that was retained from another transaction writes nothing for the callback, whose transaction aborts',
    ),
  },
  {
    fault: 'a transaction that an operation left behind writes into the branch of that operation',
    package: 'context',
    code: 'transactionScope.run(scope, () => outsideOperations(work))',
    replacement: 'transactionScope.run(scope, work)',
    caughtBy: caught('a transaction that an operation leaves running is independent if the operation was refused'),
  },
  {
    fault: 'a function that ignores that its database cannot take part commits the rest',
    package: 'participant',
    code: '  work.refuse(message)\n  const error = new NoSessionError(message)',
    replacement: '  const error = new NoSessionError(message)',
    caughtBy: caught('an error if this process serves no participant on that database'),
  },
  {
    fault: 'a silent service takes the whole database of its callers',
    package: 'client',
    code: 'if (nth > limit) giveUp(',
    replacement: 'if (nth > capacity) giveUp(',
    caughtBy: [test('client/silent-participant-limit', 'keeps a quarter of the branches, and the youngest give up')],
  },
  {
    fault: 'a branch that only read is not notified that its callbacks may run',
    package: 'participant',
    code: 'this.branch.serializable || this.#needsOutcome',
    replacement: 'this.branch.serializable',
    caughtBy: [
      test('testing/after-commit', 'the callbacks of a reading operation beside other branches run after its commit'),
    ],
  },
  {
    fault: 'a transaction begins inside one of a library, whose writes stay or go without it',
    package: 'client',
    code: 'const around = surroundingDatabaseTransaction()',
    replacement: 'const around = undefined',
    caughtBy: caught(
      'the own branch is refused inside a transaction of a library, whose writes would commit or roll back independently',
    ),
  },
  {
    fault: 'callbacks run before the own database shows the commit',
    package: 'client',
    code: 'own.ended().then(() =>',
    replacement: 'Promise.resolve().then(() =>',
    caughtBy: [
      test(
        'testing/after-commit',
        'afterCommit in a transaction callback runs once the own database shows the commit, before the caller continues',
      ),
    ],
  },
  {
    fault: 'polling the journal runs the callbacks of another opening',
    package: 'participant',
    code: 'if (runner.branch.token === row.token) ',
    replacement: '',
    caughtBy: [test('participant/one-phase', 'drops its callbacks if the journal later shows another opening')],
  },
]
