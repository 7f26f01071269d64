/** The commit of the previous release. When you change it, keep only the entries about mocks in the list below. */
export const previousCommit = '9b0a8c19'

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
  {
    file: 'packages/postgres/test/service-pool.test.ts',
    titles: ['an address replaces only that of the pool'],
    reason: 'A local direct address without the TLS of its pool was refused. It now starts with a warning.',
  },
  {
    file: 'packages/postgres/test/session-state.test.ts',
    titles: ['an option that would be ignored is refused'],
    reason: 'The option query_timeout was refused. It now applies.',
  },
  {
    file: 'packages/participant/test/graceful-shutdown.test.ts',
    titles: ['exits at a second signal, beside a listener that blocks'],
    reason: 'A repeated SIGTERM cut off running requests. Only a second SIGINT now exits at once.',
  },
  {
    file: 'packages/participant/test/stuck-branches.test.ts',
    titles: ['is retried without limit, more and more rarely', 'is reported with the cause that the resource knows'],
    reason: 'These count on one retry a minute, which kept rows locked after their database was back.',
  },
  {
    file: 'packages/participant/test/migrating.test.ts',
    titles: ['the sweep before a migration also lists'],
    reason: 'This expects a single listing. The new warning about branches that may block a migration needs more.',
  },
  {
    file: 'packages/telemetry/test/start.test.ts',
    titles: ['OTEL_NODE_RESOURCE_DETECTORS=env is reported once'],
    reason: 'This standard value turned telemetry off. It is now accepted.',
  },
]
