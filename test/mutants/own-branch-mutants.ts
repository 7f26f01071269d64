import { type Mutant, test } from './mutant.ts'

const caught = (name: string): Mutant['caughtBy'] => [test('testing/own-branch', name)]

/** What the function of a transaction writes to its own database is a part of the transaction, and nothing else is. */
export const ownBranchMutants: readonly Mutant[] = [
  {
    fault: 'the function goes on alone after its transaction has given up',
    package: 'client',
    code: 'return this.#isOver || this.#context.world.clock.nowMs() >= this.#leftUntilMs',
    replacement: 'return this.#isOver || this.branches.rollbackReason !== undefined',
    caughtBy: caught('what the function does then is refused'),
  },
  {
    fault: 'what an aborted function left behind commits by itself',
    package: 'client',
    code: '#leftUntilMs = Math.max(this.#context.world.clock.nowMs(), this.#endsAtMs) + leftBehindMs',
    replacement: '#leftUntilMs = this.#context.world.clock.nowMs()',
    caughtBy: caught('is refused after an abort, and lives on after a commit'),
  },
  {
    fault: 'what an operation left behind commits by itself while the outcome is open',
    package: 'participant',
    code: 'return this.#isCommitted || this.#context.world.clock.nowMs() >= this.#leftUntilMs',
    replacement: 'return true',
    caughtBy: caught(
      'an error after the operation has returned, while the outcome is open, and the transaction aborts',
    ),
  },
  {
    fault: 'the own branch votes before the function has ended',
    package: 'client',
    code: '      await this.#functionEnd.promise\n',
    replacement: '',
    caughtBy: caught('aborts it while a statement has no answer'),
  },
  {
    fault: 'a commit does not wait for the end of the own branch',
    package: 'client',
    code: 'await this.#own.end()',
    replacement: 'void this.#own.end()',
    caughtBy: caught('what the function writes is committed with what it calls'),
  },
  {
    fault: 'a query that nobody awaits is left out of the commit',
    package: 'client',
    code: 'if (hasAmbientDatabase()) await new Promise(',
    replacement: 'if (hasAmbientDatabase()) void new Promise(',
    caughtBy: caught('though a library asks for its connection only after some promises'),
  },
  {
    fault: 'a call of the own service waits for the end of the function',
    package: 'client',
    code: 'return this.#hasEnded ? undefined : this.#branches.get(participant)?.branch',
    replacement: 'return this.#branches.get(participant)?.branch && undefined',
    caughtBy: caught('with a call of the own service after'),
  },
  {
    fault: 'a call of the own service goes to a process in which the function cannot work',
    package: 'client',
    code: 'beginCall(this.branches, participant, here ?? own?.instance)',
    replacement: 'beginCall(this.branches, participant, here)',
    caughtBy: caught('with a call of the own service before'),
  },
  {
    fault: 'a lock that the function waited for in vain is not retried',
    package: 'client',
    code: 'thrown?.reason ?? this.#own.explain(error) ?? reasonOf(error)',
    replacement: 'thrown?.reason ?? reasonOf(error)',
    caughtBy: caught('a lock that the function waits for in vain is told as in an operation, and retried'),
  },
  {
    fault: 'the function writes into another transaction through a session that was kept',
    package: 'participant',
    code: 'const mayBeQueue = work.operation ? work.operation.hasReturned : !hasAmbientDatabase()',
    replacement: 'const mayBeQueue = work.operation?.hasReturned ?? true',
    caughtBy: caught('a session that was kept from another transaction writes nothing for the function, which aborts'),
  },
  {
    fault: 'a transaction that an operation left behind writes into the branch of that operation',
    package: 'protocol',
    code: 'transactionScope.run(scope, () => outsideOperations(work))',
    replacement: 'transactionScope.run(scope, work)',
    caughtBy: caught('a transaction that an operation left behind which was refused is one of its own'),
  },
  {
    fault: 'a function that ignores that its database cannot take part commits the rest',
    package: 'participant',
    code: '  work.refuse(message)\n  return new NoSessionError(message)',
    replacement: '  return new NoSessionError(message)',
    caughtBy: caught('an error where this process serves nobody on it'),
  },
  {
    fault: 'a silent service takes the whole database of its callers',
    package: 'client',
    code: 'if (nth > most) giveUp(',
    replacement: 'if (nth > capacity) giveUp(',
    caughtBy: [test('client/silent-participant-limit', 'keeps a quarter of the branches, and the youngest give up')],
  },
  {
    fault: 'a branch that only read is not told that its callbacks may run',
    package: 'participant',
    code: 'this.branch.serializable || !this.callbacks.isEmpty',
    replacement: 'this.branch.serializable',
    caughtBy: [
      test('testing/after-commit', 'the callbacks of a reading one beside other branches run after its commit'),
    ],
  },
  {
    fault: 'a transaction begins inside one of a library, whose writes stay or go without it',
    package: 'client',
    code: 'const around = surroundingDatabaseTransaction()',
    replacement: 'const around = undefined',
    caughtBy: caught('that a library has begun, whose writes would stay or go without it'),
  },
  {
    fault: 'callbacks run before the own database shows the commit',
    package: 'client',
    code: 'this.#own.ended().then(() =>',
    replacement: 'Promise.resolve().then(() =>',
    caughtBy: [test('testing/after-commit', 'run once its own database shows the commit, before the caller goes on')],
  },
]
