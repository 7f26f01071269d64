/** The commit of the previous release. When you change it, keep only the entries about private names below. */
export const previousCommit = 'eabaabdb'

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
 * Each reason names a wrong result or a needless refusal that this release corrects, a new warning or table, a
 * shortened message, or a private name that a packed file lacks. Any other failure breaks a user's program, so fix the
 * code.
 */
export const differences: readonly Difference[] = [
  {
    file: 'packages/participant/test/graceful-shutdown.slow.test.ts',
    titles: [
      'a shutdown closes an event stream',
      'requests and event streams are answered',
      'an endless event stream does not prevent',
      'SIGTERM closes an event stream',
      'a slow shutdown logs what it waits for',
      'a signal that a framework repeats',
    ],
    reason: 'These start the program streaming.ts, which imports the private name shutDownOn.',
    isSkipped: true,
  },
  {
    file: 'packages/participant/test/idle-process.test.ts',
    titles: ['a listener of beforeExit that'],
    reason: 'Their program imports the private name whenIdle.',
  },
  {
    file: 'test/processes/libraries/postgres-js.test.ts',
    titles: ['a reserved connection causes a warning once it changes its session'],
    reason: 'That warning was needless. It now appears only if another client is used before the release.',
  },
  {
    file: 'test/processes/libraries/left-running.slow.test.ts',
    titles: ["reaches the application's handler only if Verdict has not caused it"],
    reason:
      'Its program exited with 0, although an error had stopped code outside any transaction. It now exits with 1.',
  },
]
