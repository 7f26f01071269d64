import { type Catcher, type Mutant, test } from './mutant.ts'

function everywhere(name: string): readonly Catcher[] {
  return [{ kind: 'test', file: 'test/processes/libraries/guards.test.ts', name }]
}

const leftRunning = (name: string): readonly Catcher[] => [test('testing/code-left-running', name)]

/** The guards that depend on the outcome of a unit of work, and the end of a job that misuses its branch. */
export const guardMutants: readonly Mutant[] = [
  {
    fault: 'guard: a late write of an operation is dropped beside the commit',
    package: 'participant',
    code: 'scope.isLate = isJoined',
    replacement: 'scope.isLate = false',
    caughtBy: everywhere('with knex > a late write runs after a commit, in: route'),
  },
  {
    fault: 'guard: a late write of Drizzle behind follow is dropped beside the commit',
    package: 'postgres',
    code: ' && canHold(own)',
    replacement: '',
    caughtBy: everywhere(
      'with Drizzle behind follow > a late write before the vote is rejected, and rolls the work back',
    ),
  },
  {
    fault: 'guard: a held write runs after an abort',
    package: 'participant',
    code: "if (unit.outcome === 'committed') {",
    replacement: 'if (unit.outcome !== undefined) {',
    caughtBy: leftRunning('too many late queries abort the transaction, instead of being dropped beside its commit'),
  },
  {
    fault: 'guard: a branch that has only read ends while it holds a write',
    package: 'participant',
    code: ' || this.unit.heldQueries > 0',
    replacement: '',
    caughtBy: leftRunning('although the client informs no reader'),
  },
  {
    fault: 'guard: a late write of a branch that has only read is dropped beside the commit',
    package: 'participant',
    code: 'this.wantsOutcome ||= result.refusal === undefined && this.#mayRefuseLateQueries(operation.name)',
    replacement: '',
    caughtBy: leftRunning('the timer of an operation that has only read can write after a commit in one phase'),
  },
  {
    fault: 'guard: a branch that has only read takes an abort for a commit',
    package: 'participant',
    code: "if (outcome === 'aborted') reader?.unit.end('aborted')",
    replacement: "if (outcome === 'aborted') reader?.unit.end('committed')",
    caughtBy: leftRunning('a write after the end of a read-only branch is held, and refused if the writer aborts'),
  },
  {
    fault: 'guard: a branch commits while a checkout waits for a listener',
    package: 'sql',
    code: 'this.#checkouts > 0 ? checkoutLeftRunning : undefined',
    replacement: 'undefined',
    caughtBy: [test('postgres/service-pool', 'refuses the branch, because its statements would be lost')],
  },
  {
    fault: 'guard: a query beyond the limit is dropped beside the commit',
    package: 'participant',
    code: 'else operation.calls?.forbidCommit(message)',
    replacement: '',
    caughtBy: leftRunning('too many late queries abort the transaction, instead of being dropped beside its commit'),
  },
  {
    fault: 'guard: code of an aborted job leaves its transaction',
    package: 'participant',
    code: "return unit.outcome === 'committed'",
    replacement: 'return unit.outcome !== undefined',
    caughtBy: leftRunning('also long after its budget'),
  },
  {
    fault: 'guard: code of an aborted callback leaves its transaction',
    package: 'client',
    code: 'outcome === undefined || hasAmbientDatabase()',
    replacement: 'outcome === undefined',
    caughtBy: leftRunning('the timer of an aborted callback is refused, also an hour later'),
  },
  {
    fault: 'guard: an object that an aborted operation has saved is taken for stored',
    package: 'participant',
    code: "kind === 'local' ? transaction.unit : operation.unit",
    replacement: "kind === 'local' ? transaction.unit : Object.create(Object.prototype)",
    caughtBy: everywhere('is refused after aborted work has saved it, until it is reloaded, in: operation'),
  },
  {
    fault: 'guard: a retry saves an object before the outcome of the previous attempt has arrived',
    package: 'sql',
    code: 'unit?.isSealed && unit.outcome === undefined',
    replacement: 'unit?.isLost && unit.outcome === undefined',
    caughtBy: [test('sql/saved-objects', 'an object waits for the outcome of work that is being committed')],
  },
  {
    fault: 'guard: what an own operation has deferred survives a savepoint of the callback',
    package: 'client',
    code: 'noteCall(() => savepoint.abort())',
    replacement: 'noteCall(() => undefined)',
    caughtBy: everywhere('a savepoint of the callback applies to what an own operation has deferred'),
  },
  {
    fault: 'guard: a job that misuses its branch repeats its effects',
    package: 'participant',
    code: "if (kind === 'failed' && result.isMisuse) return { state: 'failed', reason }",
    replacement: '',
    caughtBy: everywhere('a job is retried only if its code can succeed: a missing await'),
  },
]
