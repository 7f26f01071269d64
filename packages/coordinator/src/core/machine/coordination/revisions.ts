import type { Revision } from '@verdict/protocol'
import type { StateSpace } from '@verdict/raft'
import { type ReadableSpace, StoredValue } from '../stored-value.ts'

const stored = new StoredValue<number>(() => 'coordination/mark')

/**
 * The latest clock that is accepted, in microseconds since the Unix epoch: the year 2100. A wrong clock could otherwise
 * use up the revisions of centuries.
 */
const latestUs = 4_102_444_800_000_000

/** Digits of the largest revision, since keys are compared as texts. */
const revisionDigits = 16

/** A revision as a part of a key. */
export function revisionText(revision: Revision): string {
  return String(revision).padStart(revisionDigits, '0')
}

/**
 * The next revision: one more than the last, or the proposing leader's clock, if that is later. So revisions never go
 * back, even if a group is made anew under its name, or restored to an earlier state (rule R19).
 */
export function nextRevision(space: StateSpace, clockUs: number): Revision {
  const next = Math.max(lastRevision(space) + 1, Math.min(clockUs, latestUs)) as Revision
  stored.put(space, next)
  return next
}

/** The last revision; 0 before the first. */
export function lastRevision(space: ReadableSpace): number {
  return stored.get(space) ?? 0
}
