import type { Catcher, Mutant } from './mutant.ts'

function hooks(name: string): readonly Catcher[] {
  return [{ kind: 'test', file: 'packages/postgres/test/statement-hooks.integration.test.ts', name }]
}

/** Rule R38 on PostgreSQL. */
export const postgresVisibilityMutants: readonly Mutant[] = [
  {
    fault: 'statement hooks: PostgreSQL sends a statement during its wait',
    package: 'postgres',
    code: 'if (wait !== undefined) this.#connection.holdUntil(wait)',
    replacement: 'void wait',
    caughtBy: hooks('may be a «commit» that takes the read view to restore settings'),
  },
  {
    fault: 'statement hooks: PostgreSQL lets a statement overtake an earlier wait',
    package: 'postgres',
    code: 'Promise.all([this.#opened, wait])',
    replacement: 'wait',
    caughtBy: hooks('stays ahead of later statements, savepoints and the release of its client'),
  },
  {
    fault: 'statement hooks: PostgreSQL keeps a delayed statement after the rollback',
    package: 'postgres',
    code: 'this.#gate?.fail(error)',
    replacement: 'void error',
    caughtBy: hooks('is never sent after a rollback, which does not wait and keeps the connection'),
  },
  {
    fault: 'statement hooks: PostgreSQL ignores a unique violation',
    package: 'postgres',
    code: 'mayHaveLocked ||= conflicts.has(sqlState(error))',
    replacement: 'void conflicts',
    caughtBy: hooks('a deferred unique violation counts when it is checked'),
  },
  {
    fault: 'statement hooks: PostgreSQL ignores the locks of functions',
    package: 'postgres',
    code: 'statement.noteLock?.()',
    replacement: 'void 0',
    caughtBy: hooks('«select lock_account()» counts'),
  },
  {
    fault: 'statement hooks: PostgreSQL ignores the locks of a fetch',
    package: 'postgres',
    code: 'mayHaveLocked ||= this.#hasLockingCursor',
    replacement: 'void 0',
    caughtBy: hooks('a fetch from a cursor with «for update» is reported as locked'),
  },
]
