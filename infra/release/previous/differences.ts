/** The commit of the previous release. When you change it, empty the list below. */
export const previousCommit = 'd049d837'

/** Tests of the previous release that must fail now. */
export interface Difference {
  readonly file: string
  /** Parts of the titles. */
  readonly titles: readonly string[]
  readonly reason: string
  /** Whether the tests are not run, because their failure takes long or leaves rows that fail other tests. */
  readonly isSkipped?: boolean
}

/**
 * Each reason names a wrong result or a needless refusal that this release corrects, a new warning, or a mock that cannot reach a packed file. Any other failure
 * breaks a user's program, so fix the code.
 */
export const differences: readonly Difference[] = [
  {
    file: 'packages/http/test/requests.test.ts',
    titles: ["lets the requests of OpenTelemetry's exporters pass"],
    reason: 'The test mocks context.active of the OpenTelemetry API, which the build replaces.',
  },
  {
    file: 'test/processes/libraries/joined-database.test.ts',
    titles: ['a strict pool refuses code that a read-only branch has left running'],
    reason: 'A late write was lost although its transaction had committed. It now runs after the commit.',
    isSkipped: true,
  },
  {
    file: 'packages/testing/test/own-branch.test.ts',
    titles: ['is not written while the commit is in progress'],
    reason: 'A write during the commit was lost. It now waits for the commit, which this test holds back for it.',
    isSkipped: true,
  },
  {
    file: 'packages/testing/test/trusted-refusal.test.ts',
    titles: ['sees that an operator started it, and passes the check, if the call was never forwarded'],
    reason: 'A call could be both compensated and run. Its receiver must now confirm that it does not have the call.',
    isSkipped: true,
  },
  {
    file: 'test/processes/libraries/shared-session.test.ts',
    titles: ['strict mode classifies pg_advisory_unlock after a write'],
    reason: 'An advisory lock could end before the commit. It now lasts until the outcome, so no refusal is needed.',
  },
  {
    file: 'packages/testing/test/schedule-problems.test.ts',
    titles: ['queries the group once', 'runs when an idle group becomes reachable', 'queries the groups again'],
    reason: 'An instance kept working on a store that had moved. These tests count its new checks as queries.',
  },
  {
    file: 'packages/participant/test/group-store-check.test.ts',
    titles: ['queries a group again once it has a leader', 'is reported to no group'],
    reason: 'An instance kept working on a store that had moved. These tests count its new checks as reports.',
  },
  {
    file: 'packages/testing/test/code-left-running.test.ts',
    titles: ['a strict resource refuses the timer of an operation that has only read'],
    reason: 'A late write was lost although its transaction had committed. It now runs after the commit.',
  },
  {
    file: 'packages/testing/test/own-branch.property.test.ts',
    titles: ['commits either every write that succeeded'],
    reason: 'A late write was lost beside a commit. It now runs after the commit, where this test does not count it.',
  },
  {
    file: 'test/processes/libraries/joined-database.test.ts',
    titles: ['a save that the callback did not await does not end the process'],
    reason: 'A late write was lost beside a commit, with the warning VERDICT_LOST_CALL. It is no longer lost.',
  },
  {
    file: 'test/processes/libraries/joined-database.test.ts',
    titles: ['a write that an operation has left behind is refused'],
    reason:
      'A late write now waits for the outcome. This callback waits for that write, so it still aborts, but only at its time limit.',
  },
  {
    file: 'test/processes/libraries/routes.test.ts',
    titles: ['a statement or a COMMIT after the response aborts the transaction'],
    reason:
      'A late write now waits for the outcome. This callback waits for that write, so it still aborts, but only at its time limit.',
  },
  {
    file: 'test/processes/libraries/joined-libraries.test.ts',
    titles: ['pg > a write that is not awaited'],
    reason: 'pool.query(…).catch(…) without await always aborted. It is now part of the transaction.',
  },
  {
    file: 'test/processes/libraries/shared-session.test.ts',
    titles: [
      'on MariaDB > a transaction can read through the pool without waiting',
      'reading the updated table back is not reported',
    ],
    reason:
      'At REPEATABLE READ these scans use a read view from before their lock, so they can return deleted rows. strict now refuses them.',
  },
  {
    file: 'packages/testing/test/chains/nested-calls.test.ts',
    titles: ['(C6) > fails a deferred call that'],
    reason: 'A deferred call that can never succeed repeated its effects 25 times. It now fails at its first attempt.',
  },
  {
    file: 'packages/nestjs/test/routes.test.ts',
    titles: ['on Express > a request in a transaction passes middleware'],
    reason:
      'The result is the same, but the test forbids all warnings, and a service without the option routes gets one.',
  },
]
