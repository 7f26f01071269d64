/** The commit of the previous release. When you change it, keep only the entries about private names below. */
export const previousCommit = '2a482702'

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
    file: 'packages/participant/test/graceful-shutdown.timed.slow.test.ts',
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
    file: 'packages/participant/test/exit-code.integration.test.ts',
    titles: ['after a rejection outside any transaction', 'a rejection of code that a transaction has left running'],
    reason: 'Their program imports the private name surviveRejectionsOf.',
  },
  {
    file: 'packages/participant/test/idle-process.test.ts',
    titles: ['a listener of beforeExit that'],
    reason: 'Their program imports the private name whenIdle.',
  },
]
