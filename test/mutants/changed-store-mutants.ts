import { conformance, type Mutant, test } from './mutant.ts'

const refusesWrites = 'a read-only store refuses writing branches with a retryable reason, and still serves readers'
const claimsNothing = 'a read-only store lets no deferred call be claimed, and counts no attempt'
const hiddenWrite = test(
  'postgres/read-only-database',
  'a read-only database refuses a write that a function hides, and closes the sessions of branches',
)

const recovery = (name: string) =>
  ({ kind: 'test', file: 'test/processes/server/recover-postgres.slow.test.ts', name }) as const

/** The rules for a database that becomes read-only, and for an address that moves. */
export const changedStoreMutants: readonly Mutant[] = [
  {
    fault: 'service recover records a wrong store',
    package: 'participant',
    code: '!reply?.isRemembered',
    replacement: 'reply === undefined',
    caughtBy: [recovery('the command neither records nor uses a store that the group does not accept')],
  },
  {
    fault: 'service recover uses a left store if the group replies late',
    package: 'participant',
    code: 'await requireAcceptance(check, options).finally(() => check.stop())',
    replacement: 'check.stop()',
    caughtBy: [recovery('the command neither records nor uses a store that the group does not accept')],
  },
  {
    fault: 'service recover acknowledges from a clone',
    package: 'participant',
    code: 'const answer = answers.get(id)',
    replacement:
      "const answer = answers.get(id); if (answer?.kind === 'committed') publisher.acknowledge(id, answer.digest, 'committed', undefined, {})",
    caughtBy: [recovery('the group keeps an outcome that was applied to a clone, until the service returns')],
  },
  {
    fault: 'service recover overlooks a commit that a backup lacks',
    package: 'participant',
    code: 'results.set(commit.id, difference)',
    replacement: 'continue',
    caughtBy: [recovery('the command frees the rows of a backup, and reports the commits that it lacks')],
  },
  {
    fault: 'service recover commits on a writable replica',
    package: 'mysql',
    code: 'newest.history !== connection.history',
    replacement: 'false',
    caughtBy: [
      {
        kind: 'test',
        file: 'test/processes/server/recover.slow.test.ts',
        name: 'the command refuses a writable replica, but not a primary that has a source',
      },
    ],
  },
  {
    fault: 'service recover creates tables',
    package: 'postgres',
    code: '(isRecoveryOnly ? requireJournal : migrate)',
    replacement: 'migrate',
    caughtBy: [recovery('the command creates no table in a wrong database')],
  },
  {
    fault: 'a function writes in a read-only PostgreSQL database',
    package: 'postgres',
    code: '$15::boolean or pg_current_xact_id_if_assigned() is not null',
    replacement: '$15::boolean',
    caughtBy: [hiddenWrite],
  },
  {
    fault: 'READ WRITE overrides a database that was made read-only',
    package: 'postgres',
    code: 'this.#context.mayOverrideReadOnly && ',
    replacement: '',
    caughtBy: [
      test(
        'postgres/read-only-database',
        'READ WRITE overrides only the default of a role or pool: a read-only database',
      ),
    ],
  },
  {
    fault: 'a privileged user writes on a read-only MySQL server',
    package: 'mysql',
    code: "concat(@@read_only) in ('0', 'OFF') and ",
    replacement: '',
    caughtBy: [conformance('mariadb', refusesWrites)],
  },
  {
    fault: 'branches keep their sessions to a read-only database',
    package: 'sql',
    code: 'if (connection.foundReadOnly) this.renewBranches()',
    replacement: '',
    caughtBy: [hiddenWrite],
  },
  {
    fault: 'a new job is claimed in a read-only MySQL database',
    package: 'sql',
    code: '(await find()) === undefined',
    replacement: 'true',
    caughtBy: [conformance('mariadb', claimsNothing)],
  },
  {
    fault: 'a due job is claimed in a read-only MySQL database',
    package: 'mysql',
    code: 'hasQueueIndex, isWritable(connection.kind)',
    replacement: 'hasQueueIndex',
    caughtBy: [conformance('mariadb', claimsNothing)],
  },
  {
    fault: 'a job is claimed in a read-only PostgreSQL database',
    package: 'postgres',
    code: 'where (select not ',
    replacement: 'where (select true or ',
    caughtBy: [conformance('postgres', claimsNothing)],
  },
  {
    fault: 'an instance uses another store to which its address has moved',
    package: 'sql',
    code: 'place !== this.place && !this.#isUnderTest',
    replacement: 'false',
    caughtBy: [conformance('postgres', 'an instance does not use another store to which its address has moved')],
  },
  {
    fault: 'phase two stays on the old primary after a switchover',
    package: 'sql',
    code: 'this.#history !== undefined && history !== this.#history',
    replacement: 'false',
    caughtBy: [
      test(
        'mysql/branches',
        'on MariaDB > phase two leaves its server once a new connection finds the store on another',
      ),
    ],
  },
]
