// Decides from the log whether each case has passed, and makes the table of the release check.

import type { Attempt } from './attempt-log.ts'
import { addCounts, noCounts } from './counts.ts'

export interface Row {
  readonly part: string
  readonly name: string
  /** Identifies the case's files as they are now. */
  readonly fingerprint: string
  /** How long the case must search. */
  readonly searchMinutes?: number
  /** From the oldest. */
  readonly attempts: readonly Attempt[]
}

/** The attempt that decides: the last one on the files as they are now, or else the last one. */
export function lastAttemptOf({ attempts, fingerprint }: Row): Attempt | undefined {
  return attempts.findLast((attempt) => attempt.fingerprint === fingerprint) ?? attempts.at(-1)
}

/** Returns `passed` only for a case that has passed at its full length, on its files as they are now. */
export function statusOf(row: Row): string {
  const last = lastAttemptOf(row)
  if (last === undefined) return 'not run'
  const isShort = Math.min(last.searchMinutes ?? 0, last.minutes) < (row.searchMinutes ?? 0)
  const state = last.state === 'passed' && isShort ? 'too short' : last.state
  return last.fingerprint === row.fingerprint ? state : `stale (${state})`
}

export function haveAllPassed(rows: readonly Row[]): boolean {
  return rows.length > 0 && rows.every((row) => statusOf(row) === 'passed')
}

/** Says how often a case has run and how its unsuccessful attempts ended, as in `3 (2 failed)`. */
function describeAttempts({ attempts }: Row): string {
  const unsuccessful = Map.groupBy(
    attempts.filter(({ state }) => state !== 'passed'),
    ({ state }) => state,
  )
  const states = [...unsuccessful].map(([state, { length }]) => `${length} ${state}`)
  return `${attempts.length}${states.length > 0 ? ` (${states.join(', ')})` : ''}`
}

/** The cells of cases that have the same part, result, commit and number of attempts. */
function cellsOf(rows: readonly Row[]): string[] {
  const [row] = rows as [Row]
  const lasts = rows.flatMap((each) => lastAttemptOf(each) ?? [])
  const cells = [row.part, rows.length === 1 ? row.name : `${rows.length} cases`, statusOf(row)]
  if (lasts[0] === undefined) return [...cells, '', '', '', '']
  const { commit, seed } = lasts[0]
  const { passed, failed, skipped } = lasts.map(({ counts }) => counts).reduce(addCounts, noCounts)
  const counts = `${passed} passed, ${failed} failed, ${skipped} skipped${seed ? `, from seed ${seed}` : ''}`
  const minutes = lasts.reduce((sum, last) => sum + last.minutes, 0)
  return [...cells, commit, describeAttempts(row), counts, minutes.toFixed(1)]
}

/** A case that has ever been unsuccessful has its own line. The others share one where their results are alike. */
function lineKeyOf(row: Row): unknown {
  const isClean = row.attempts.every(({ state }) => state === 'passed')
  return isClean ? [row.part, statusOf(row), lastAttemptOf(row)?.commit, row.attempts.length].join() : row
}

/** Returns a Markdown table of the cases, and a closing line. */
export function formatTable(rows: readonly Row[], title: string, showsEachCase = false): string {
  const head = ['Part', 'Case', 'Result', 'Commit', 'Attempts', 'Counts', 'Minutes']
  const groups = Map.groupBy(rows, showsEachCase ? (row) => row : lineKeyOf)
  const lines = [head, head.map(() => '---'), ...[...groups.values()].map(cellsOf)]
  const widths = head.map((_, column) => Math.max(...lines.map((cells) => cells[column]?.length ?? 0)))
  const passed = rows.filter((row) => statusOf(row) === 'passed').length
  const conclusion = haveAllPassed(rows) ? 'has passed' : 'has NOT passed'
  return [
    ...lines.map((cells) => `| ${cells.map((cell, column) => cell.padEnd(widths[column] ?? 0)).join(' | ')} |`),
    '',
    `${passed} of ${rows.length} cases have passed. ${title} ${conclusion}.`,
  ].join('\n')
}
