// The oracle of the generated settings. This file also runs on the last release.

/** What one run of a program has done. */
export interface Observation {
  /** The settings that each read has seen. */
  readonly reads: readonly string[]
  /** The table of each committed row, and the settings that its insert has seen, if the table records them. */
  readonly rows: readonly { readonly table: string; readonly seen: string }[]
}

/** How the transaction has failed. Only an abort has a reason. */
export interface Failure {
  readonly reasonCode: string | undefined
  readonly message: string
}

/** A run in a transaction. */
export interface TransactionRun extends Observation {
  readonly failure: Failure | undefined
}

/** The findings that pass, from the best. */
export const passes = ['equal', 'refused'] as const

/** `other settings` were seen than on the pool. `not atomic` means that a row is missing or surplus. */
export type Finding =
  | (typeof passes)[number]
  | 'other settings'
  | 'not atomic'
  | 'missing or surplus read'
  | 'trace after an abort'
  | 'hang'
  | 'unexpected error'

/**
 * The messages of the aborts that count as refusals, by their reason. Any error of a callback has one of these reasons,
 * so the message must explain a difference from a pool, or name the error of the step `fail`.
 */
const refusals = new Map<string | undefined, RegExp>([
  ['operation-failed', /Verdict transaction|the transaction that it was sent through has not begun/],
  ['resource-refused', /division by zero/],
])

/** Equal observations have equal texts. */
export function format({ reads, rows }: Observation): string {
  return [...reads, ...rows.map(({ table, seen }) => `wrote ${table} ${seen}`).sort()].join(' | ')
}

/** Compares a run in a transaction with the same program's run on a pool. */
export function compare(onPool: Observation, run: TransactionRun): Finding {
  if (run.failure !== undefined) return run.rows.length > 0 ? 'trace after an abort' : findingOf(run.failure)
  if (tablesOf(run) !== tablesOf(onPool)) return 'not atomic'
  if (run.reads.length !== onPool.reads.length) return 'missing or surplus read'
  return format(run) === format(onPool) ? 'equal' : 'other settings'
}

/** Whether a program does worse now than it did on a release. All findings that do not pass are equally bad. */
export function isWorse(now: Finding, before: Finding | undefined): boolean {
  const worstFirst: readonly unknown[] = passes.toReversed()
  return worstFirst.indexOf(now) < worstFirst.indexOf(before)
}

function tablesOf({ rows }: Observation): string {
  return String(rows.map(({ table }) => table).sort())
}

function findingOf({ reasonCode, message }: Failure): Finding {
  if (reasonCode === 'budget-spent') return 'hang'
  return refusals.get(reasonCode)?.test(message) ? 'refused' : 'unexpected error'
}
