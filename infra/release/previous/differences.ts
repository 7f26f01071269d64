/** The commit of the previous release. When you change it, keep only the entries about mocks in the list below. */
export const previousCommit = 'd0c06dbe'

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
 * Each reason names a wrong result or a needless refusal that this release corrects, a new warning, a shortened
 * message, or a mock that cannot reach a packed file. Any other failure breaks a user's program, so fix the code.
 */
export const differences: readonly Difference[] = [
  {
    file: 'packages/http/test/requests.test.ts',
    titles: ["lets the requests of OpenTelemetry's exporters pass"],
    reason: 'The packed file reads the registered context manager, so a mock of context.active does not reach it.',
  },
]
