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

/** Each reason names a wrong result that this release corrects, or a mock that cannot reach a packed file. Any other failure breaks a user's program, so fix the code. */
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
]
