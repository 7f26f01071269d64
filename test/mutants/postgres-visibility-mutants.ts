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
    code: 'this.#gate?.fail(error)\n    await',
    replacement: 'void error\n    await',
    caughtBy: hooks('is never sent after a rollback, which does not wait and keeps the connection'),
  },
  {
    fault: 'statement hooks: PostgreSQL does not report its statements',
    package: 'postgres',
    code: 'if (usesData(text)) this.#hooks.afterStatement()',
    replacement: 'void text',
    caughtBy: hooks('a statement that fails does'),
  },
  {
    fault: 'statement hooks: PostgreSQL checks deferred constraints without a wait',
    package: 'postgres',
    code: "command === 'set' && /\\bconstraints\\b/i.test(text)",
    replacement: 'false',
    caughtBy: hooks('a deferred constraint does when it is checked'),
  },
]
