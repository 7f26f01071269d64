import { type Mutant, test } from './mutant.ts'

function rule(fault: string, code: string, replacement: string, title: string): Mutant {
  return { fault, package: 'postgres', code, replacement, caughtBy: [test('postgres/server-load', title)] }
}

/** The rules that limit what Verdict costs a PostgreSQL server. */
export const postgresServerMutants: readonly Mutant[] = [
  rule(
    'each statement with a function scans the catalogue for triggers',
    'this.#last === undefined || timers.nowMs() >= this.#searchedAtMs + maxAgeMs',
    'true',
    'do not scan the catalogue each time',
  ),
  rule(
    'a trigger that a migration adds is never noticed',
    'const maxAgeMs = 10_000',
    'const maxAgeMs = 1e12',
    'is noticed when a migration adds the first one',
  ),
  rule(
    'autovacuum leaves finished calls in the indexes',
    ', vacuum_index_cleanup = on)',
    ')',
    'removes a few finished calls from the indexes of a large table',
  ),
  rule(
    'the settings of autovacuum wait for the lock of the table',
    'in share update exclusive mode nowait',
    'in share update exclusive mode',
    'gets its settings from the cleanup if the table was locked at the start',
  ),
]
