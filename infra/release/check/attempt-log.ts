// The log of all attempts. It lies outside the clone and is only appended to, so that neither a fresh clone nor a
// restart of the machine loses a result, and no later success hides a failure.

import { appendFileSync, existsSync, mkdirSync, readFileSync } from 'node:fs'
import { dirname } from 'node:path'
import type { Counts } from './counts.ts'

/** One run of one case. It is written as `unfinished` at its start, and again at its end. */
export interface Attempt {
  /** Equal in both lines of an attempt. */
  readonly id: string
  readonly case: string
  readonly state: 'passed' | 'failed' | 'timed out' | 'unfinished'
  readonly counts: Counts
  /** Ends with `+` if the working tree had uncommitted changes. */
  readonly commit: string
  /** Identifies the files that were tested. */
  readonly fingerprint: string
  /** The time of its command, divided by the number of cases that shared it. */
  readonly minutes: number
  /** The file with the command's output, beside the log. */
  readonly output: string
  /** The first seed of a search. */
  readonly seed?: number
  /** The time that a search was given. */
  readonly searchMinutes?: number
}

/** Returns when the attempts are on the disk. */
export function appendAttempts(log: string, attempts: readonly Attempt[]): void {
  mkdirSync(dirname(log), { recursive: true })
  // The newline comes first, so that a line which a power cut has torn does not spoil the next one.
  appendFileSync(log, attempts.map((attempt) => `\n${JSON.stringify(attempt)}`).join(''), { flush: true })
}

/** Returns the attempts of each case, from the oldest. */
export function readAttempts(log: string): ReadonlyMap<string, readonly Attempt[]> {
  const lines = existsSync(log) ? readFileSync(log, 'utf8').split('\n') : []
  const byId = new Map(lines.flatMap(parseLine).map((attempt) => [attempt.id, attempt]))
  return Map.groupBy(byId.values(), (attempt) => attempt.case)
}

function parseLine(line: string): Attempt[] {
  try {
    return [JSON.parse(line) as Attempt]
  } catch {
    return [] // an attempt whose last line is torn stays unfinished
  }
}
