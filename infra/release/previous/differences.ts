/** The commit of the previous release. When you change it, empty the list below. */
export const previousCommit = '41ad3b33'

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
 * Each reason names a wrong result or a needless refusal that this release corrects, a new warning, a shortened message, or a mock that cannot reach a packed
 * file. Any other failure breaks a user's program, so fix the code.
 */
export const differences: readonly Difference[] = [
  {
    file: 'packages/http/test/requests.test.ts',
    titles: [
      'is refused if its agent would choose an inner agent with overrides',
      'is refused in strict mode if it would skip',
      'takes part by its Host header only beside an IP address',
      'is refused if an interceptor sends it to another URL',
      'refuses a writing request at the end of a chain if the owner is strict',
      'refuses a writing request at the end of a chain if a service in the middle is strict',
      'reaches a process that has never loaded verdict/http',
      'cannot write to a declared service in strict mode',
    ],
    reason:
      'These checks also refused correct programs of 0.4.0. They now refuse with startService, and otherwise warn.',
  },
  {
    file: 'packages/http/test/requests.test.ts',
    titles: ['takes part with a warning if it skips custom code'],
    reason: 'This warning appears once in a process, and an earlier test that expected a refusal has now caused it.',
  },
  {
    file: 'packages/http/test/requests.test.ts',
    titles: ["lets the requests of OpenTelemetry's exporters pass"],
    reason: 'The packed file reads the registered context manager, so a mock of context.active does not reach it.',
  },
  {
    file: 'packages/http/test/requests.test.ts',
    titles: ['The URL of stock in joinHttp is undefined'],
    reason: 'The message no longer names joinHttp, because users of startService get it too.',
  },
  {
    file: 'packages/postgres/test/service-pool.test.ts',
    titles: ['an address replaces only that of the pool'],
    reason: 'A direct address silently dropped the TLS of its pool. It now inherits it, unless it has sslmode=disable.',
  },
  {
    file: 'packages/http/test/snapshots.test.ts',
    titles: ['with strict, a GET to an undeclared origin ends a snapshot'],
    reason: 'This also refused independent reads. It now refuses with startService, and otherwise warns.',
  },
  {
    file: 'test/processes/libraries/guards.test.ts',
    titles: ['code of aborted work never returns to the pool'],
    reason: 'This also stopped the long-lived timers of correct programs. It now holds only with startService.',
    isSkipped: true,
  },
  {
    file: 'packages/participant/test/misuse.test.ts',
    titles: ['a duplicate key was caught'],
    reason: 'A deferred call that had lost a race failed permanently, although its next attempt would succeed.',
  },
  {
    file: 'packages/testing/test/runtime-check.test.ts',
    titles: ['Deno is refused even if it passes every probe'],
    reason: 'No fault of Deno is known. It is now refused by startService, and otherwise causes a warning.',
  },
  {
    file: 'packages/postgres/test/session-state.test.ts',
    titles: [
      'strict refuses a request for',
      'that one operation has chosen does not pass',
      'makes strict refuse another client',
      'whose name is computed is refused by strict',
      'strict refuses a query of the pool beside a client whose function',
      'that one function takes and releases is refused',
      'is refused by strict at REPEATABLE READ',
      'makes strict refuse the next statement',
    ],
    reason:
      'These checks of isolation levels, settings and advisory locks also refused correct programs of 0.4.0. Without startService, strict now warns.',
  },
  {
    file: 'test/processes/libraries/guards.test.ts',
    titles: ['a second isolation level rolls the work back'],
    reason:
      'The check also refused a SERIALIZABLE transaction that a plain insert follows. Without startService, strict now warns.',
  },
  {
    file: 'test/processes/libraries/extensions.test.ts',
    titles: ['options of the clients of follow > strict aborts the transaction with'],
    reason:
      'The check also refused clients whose options made no difference to their queries. Without startService, strict now warns.',
  },
  {
    file: 'test/processes/libraries/shared-session.test.ts',
    titles: [
      'after Sequelize has destroyed a connection',
      'an UPDATE counts as a lock, after which',
      'a read that takes no view on a pool does not hide',
    ],
    reason:
      'These checks also refused harmless settings, and reads that were not stale. Without startService, strict now warns.',
  },
  {
    file: 'test/processes/snapshots/other-reads.test.ts',
    titles: ['with strict, a read of another database ends the snapshot'],
    reason:
      'The check also refused reads of independent data, such as exchange rates. Without startService, strict now warns.',
  },
]
