import type { Catcher, Mutant } from './mutant.ts'

function onMariaDb(name: string): readonly Catcher[] {
  return [
    {
      kind: 'test',
      file: 'packages/mysql/test/branches.integration.test.ts',
      name: `on MariaDB > queues of deferred calls > ${name}`,
    },
  ]
}

/** The rules that keep the bookkeeping in MySQL and MariaDB from repeating a job. */
export const mysqlOutboxMutants: readonly Mutant[] = [
  {
    fault: 'a hanging job in MySQL locks the gap before its row after a page split',
    package: 'mysql',
    code: 'gapGuardOf(this.#sql.level, this.#xa, of.key)',
    replacement: 'undefined',
    caughtBy: onMariaDb('a hanging attempt does not block new calls when a page is split at its row'),
  },
  {
    fault: 'locking the row of a job starts the read view of its operation in MariaDB',
    package: 'mysql',
    code: 'connection.knowsSnapshotIsolation ?',
    replacement: 'false ?',
    caughtBy: onMariaDb('with innodb_snapshot_isolation, only the operation starts the read view of an attempt'),
  },
  {
    fault: 'an attempt in MySQL gives up when another instance locks its row for a moment',
    package: 'mysql',
    code: 'maxLockRetries = 3',
    replacement: 'maxLockRetries = 0',
    caughtBy: onMariaDb('an attempt waits for another instance that locks its row for a moment'),
  },
  {
    fault: 'a poll in MySQL takes a running job for an interrupted one',
    package: 'mysql',
    code: 'withoutRunningCalls(connection, () => heads(true))',
    replacement: 'heads(true)',
    caughtBy: onMariaDb('a poll reports each operation, and does not take a running call for an interrupted one'),
  },
]
