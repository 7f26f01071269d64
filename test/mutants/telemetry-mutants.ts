import type { Mutant } from './mutant.ts'

const mutant = (fault: string, code: string, replacement: string, name: string): Mutant => ({
  fault: `true telemetry: ${fault}`,
  package: 'client',
  code,
  replacement,
  caughtBy: [{ kind: 'test', file: 'test/simulation/telemetry/telemetry.test.ts', name }],
})

/** Spans cover the time of a transaction, and metrics count what callers got. */
export const telemetryMutants: readonly Mutant[] = [
  mutant('the span of a wait ends at once', 'void promise.then(end, end)', 'end()', 'with the wait retry'),
  mutant('a wait in the queue has no span', ' endSpan()', '', 'with the wait queue-database'),
  mutant('a replay counts as a result', 'if (done.replayed) return done', '', 'with the wait replayed-commit'),
  mutant('a replay counts as a commit', "outcome : 'replayed'", 'outcome : outcome', 'with the wait idempotency-key'),
  mutant('each lookup of a key has a span', 'plan.isLookup === undefined', 'true', 'in the histories of keys'),
]
