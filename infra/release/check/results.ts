// Checks the output of commands, and makes the table of the release check. Whatever is missing or unclear counts as not
// passed.

/** What a command has checked: tests, mutants, histories or programs. */
export interface Counts {
  readonly passed: number
  readonly failed: number
  readonly skipped: number
}

/**
 * The last run of a part. It is saved as `unfinished` at its start, so that a killed run cannot leave an earlier
 * success in place.
 */
export interface Result {
  readonly state: 'passed' | 'failed' | 'timed out' | 'unfinished'
  readonly counts: Counts
  /** Identifies the files that were tested. */
  readonly fingerprint: string
  readonly minutes: number
  /** The first seed of a search. */
  readonly seed?: number
  /** The time that a search was given. */
  readonly searchMinutes?: number
}

export interface Row {
  readonly name: string
  readonly unit: string
  /** Identifies the part's files as they are now. */
  readonly fingerprint: string
  /** How long the part must search. */
  readonly searchMinutes?: number
  readonly result: Result | undefined
}

export const noCounts: Counts = { passed: 0, failed: 0, skipped: 0 }

export function addCounts(one: Counts, other: Counts): Counts {
  return { passed: one.passed + other.passed, failed: one.failed + other.failed, skipped: one.skipped + other.skipped }
}

/** Whether a command has passed. An exit code of 0 is not enough, because the command may have checked nothing. */
export function hasPassed(exitCode: number | null, { passed, failed, skipped }: Counts, maySkip = false): boolean {
  return exitCode === 0 && passed > 0 && failed === 0 && (maySkip || skipped === 0)
}

function lastNumbers(output: string, pattern: RegExp): number[] {
  const [, ...groups] = [...output.matchAll(pattern)].at(-1) ?? []
  return groups.map((group) => Number(group ?? 0))
}

/** Reads the closing line of the tests. */
export function countTests(output: string): Counts {
  const [passed = 0, failed = 0, skipped = 0] = lastNumbers(
    output,
    /^(\d+) passed, (\d+) failed(?:, (\d+) skipped)?$/gm,
  )
  return { passed, failed, skipped }
}

/** Reads the summary of a simulator, of the races or of the mutants. */
export function countRuns(output: string): Counts {
  const [all = 0, failed = 0] = lastNumbers(output, /^(\d+) (?:histories|races|mutants), (\d+) (?:failed|problems),/gm)
  return { passed: Math.max(0, all - failed), failed, skipped: 0 }
}

/**
 * Reads the differential test's line for each pair of server and library. `passes` are the findings that are correct.
 */
export function countPrograms(output: string, passes: readonly string[]): Counts {
  return [...output.matchAll(/^\w.*, (?:strict|default|service): (.+) \([\d.]+ s\)$/gm)]
    .flatMap(([, summary = '']) => [...summary.matchAll(/(\d+) ([^,]+)/g)])
    .map(([, count, finding = '']) => ({
      ...noCounts,
      [passes.includes(finding) ? 'passed' : 'failed']: Number(count),
    }))
    .reduce(addCounts, noCounts)
}

/** Reads the commits of a chaos run. Each kind of fault that the machine cannot cause counts as skipped. */
export function countChaos(output: string): Counts {
  const [passed = 0] = lastNumbers(output, /^Transfers: \d+ begun, (\d+) committed/gm)
  const skipped = [...output.matchAll(/^Not done here:/gm)].length
  return { passed, failed: /^CHAOS SURVIVED\.$/m.test(output) ? 0 : 1, skipped }
}

/** Reads the writes of a chaos run with locks. */
export function countLockedWrites(output: string): Counts {
  const [all = 0, failed = 0] = lastNumbers(output, /^under the lease: (\d+) committed, (\d+) of them lost/gm)
  return { passed: all - failed, failed, skipped: 0 }
}

/** Returns `passed` only for a part that has passed at its full length, on its files as they are now. */
export function statusOf({ result, fingerprint, searchMinutes = 0 }: Row): string {
  if (result === undefined) return 'not run'
  const isCurrent = result.fingerprint === fingerprint
  const isShort = Math.min(result.searchMinutes ?? 0, result.minutes) < searchMinutes
  const state = result.state === 'passed' && isShort ? 'too short' : result.state
  return isCurrent ? state : `stale (${state})`
}

export function haveAllPassed(rows: readonly Row[]): boolean {
  return rows.length > 0 && rows.every((row) => statusOf(row) === 'passed')
}

function cellsOf(row: Row): string[] {
  const { name, unit, result } = row
  const status = statusOf(row)
  if (result === undefined) return [name, status, '', '', '', '']
  const { counts, seed, minutes, searchMinutes } = result
  return [
    name,
    status,
    `${counts.passed} ${unit}, ${counts.failed} failed, ${counts.skipped} skipped`,
    seed === undefined ? '' : `from ${seed}`,
    `${minutes.toFixed(1)}${searchMinutes === undefined ? '' : ` (${searchMinutes} given)`}`,
    result.fingerprint,
  ]
}

/** Returns a Markdown table of all parts, and a closing line. */
export function formatTable(rows: readonly Row[], title: string): string {
  const head = ['Part', 'Result', 'Counts', 'Seeds', 'Minutes', 'Fingerprint']
  const lines = [head, head.map(() => '---'), ...rows.map(cellsOf)]
  const widths = head.map((_, column) => Math.max(...lines.map((cells) => cells[column]?.length ?? 0)))
  const passed = rows.filter((row) => statusOf(row) === 'passed').length
  const conclusion = haveAllPassed(rows) ? 'has passed' : 'has NOT passed'
  return [
    ...lines.map((cells) => `| ${cells.map((cell, column) => cell.padEnd(widths[column] ?? 0)).join(' | ')} |`),
    '',
    `${passed} of ${rows.length} parts have passed. ${title} ${conclusion}.`,
  ].join('\n')
}
