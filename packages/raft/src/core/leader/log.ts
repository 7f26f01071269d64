import { invariant } from '@verdict/runtime/internal'
import { type Entry, entryBytes, type LogIndex, originOf, plus, type Term } from '../log/entry.ts'

/**
 * The end of the log, in memory. Entries up to `baseIndex` are applied and on disk, and are read from there for
 * followers that need them. Invariant: baseIndex ≤ durableIndex ≤ handedIndex ≤ lastIndex.
 */
export interface LogTail {
  /** Index directly before the first entry in memory. */
  baseIndex: LogIndex
  /** The term in which the entry at `baseIndex` was first proposed. */
  baseTerm: Term
  entries: Entry[]
  bytes: number
  /** Entries up to here were handed to the store, flushed or not. */
  handedIndex: LogIndex
  /** Entries up to here are on disk. */
  durableIndex: LogIndex
}

export function createLog(baseIndex: LogIndex, baseTerm: Term, entries: readonly Entry[]): LogTail {
  const log: LogTail = { baseIndex, baseTerm, entries: [], bytes: 0, handedIndex: baseIndex, durableIndex: baseIndex }
  for (const entry of entries) push(log, entry)
  log.handedIndex = lastIndexOf(log)
  log.durableIndex = log.handedIndex
  return log
}

export function lastIndexOf(log: LogTail): LogIndex {
  return plus(log.baseIndex, log.entries.length)
}

export function lastTermOf(log: LogTail): Term {
  return log.entries.at(-1)?.term ?? log.baseTerm
}

/**
 * Returns the term at an index. Returns undefined beyond the end of the log, and before `baseIndex`, where only the
 * disk has the term.
 */
export function termAt(log: LogTail, index: LogIndex): Term | undefined {
  if (index === log.baseIndex) return log.baseTerm
  return index < log.baseIndex ? undefined : log.entries[index - log.baseIndex - 1]?.term
}

export function bytesOf(entries: readonly Entry[]): number {
  return entries.reduce((bytes, entry) => bytes + entryBytes(entry), 0)
}

/** Whether a log that ends at this index and term is at least as complete as this one (Raft paper, section 5.4.1). */
export function isUpToDate(log: LogTail, lastIndex: LogIndex, lastTerm: Term): boolean {
  const ownTerm = lastTermOf(log)
  return lastTerm > ownTerm || (lastTerm === ownTerm && lastIndex >= lastIndexOf(log))
}

/** Appends an entry. */
export function push(log: LogTail, entry: Entry): void {
  invariant(entry.index === plus(lastIndexOf(log), 1), `entry ${entry.index} follows entry ${lastIndexOf(log)}`)
  log.entries.push(entry)
  log.bytes += entryBytes(entry)
}

/** Removes the entry at `index` and all that follow. */
export function truncateFrom(log: LogTail, index: LogIndex): void {
  invariant(index > log.baseIndex, `entry ${index} is removed though entries up to ${log.baseIndex} are applied`)
  for (const entry of log.entries.splice(index - log.baseIndex - 1)) log.bytes -= entryBytes(entry)
  const lastRetained = plus(index, -1)
  if (log.handedIndex > lastRetained) log.handedIndex = lastRetained
  if (log.durableIndex > lastRetained) log.durableIndex = lastRetained
}

/** Returns the entries from `from` on, as many as the limits allow, but at least one if there is one. */
export function slice(log: LogTail, from: LogIndex, maxEntries: number, maxBytes: number): readonly Entry[] {
  invariant(from > log.baseIndex, `entry ${from} is in memory`)
  const start = from - log.baseIndex - 1
  return within(log.entries.slice(start, start + maxEntries), maxBytes)
}

/** Returns as many of the first entries as fit, but at least one if there is one. */
export function within(entries: readonly Entry[], maxBytes: number): readonly Entry[] {
  if (bytesOf(entries) <= maxBytes) return entries
  let bytes = 0
  for (const [position, entry] of entries.entries()) {
    bytes += entryBytes(entry)
    if (bytes > maxBytes && position > 0) return entries.slice(0, position)
  }
  return entries
}

/** Returns the entries up to an index that were not handed to the store yet. */
export function unwritten(log: LogTail, upTo: LogIndex): readonly Entry[] {
  return log.entries.slice(log.handedIndex - log.baseIndex, Math.max(0, upTo - log.baseIndex))
}

/**
 * Returns the last index, at most `index`, whose term is at most `term` or is known only to the disk. After a refusal,
 * this lets the leader skip all later entries at once (Raft paper, section 5.3).
 */
export function lastPossibleMatch(log: LogTail, index: LogIndex, term: Term): LogIndex {
  let candidate = Math.min(index, lastIndexOf(log)) as LogIndex
  while (candidate > log.baseIndex && (termAt(log, candidate) ?? term) > term) candidate = plus(candidate, -1)
  return candidate
}

/**
 * Drops the oldest entries from memory until the limits are met, but none after `upTo`. It does nothing until the log
 * exceeds twice a limit, so that each entry is moved only about once.
 */
export function trim(log: LogTail, upTo: LogIndex, keepEntries: number, keepBytes: number): void {
  if (log.entries.length <= 2 * keepEntries && log.bytes <= 2 * keepBytes) return
  const forgettable = Math.min(upTo, log.durableIndex) - log.baseIndex
  let count = 0
  let bytes = log.bytes
  while (count < forgettable && (log.entries.length - count > keepEntries || bytes > keepBytes)) {
    bytes -= entryBytes(log.entries[count++] as Entry)
  }
  const last = log.entries.splice(0, count).at(-1)
  if (last === undefined) return
  log.baseIndex = last.index
  log.baseTerm = originOf(last)
  log.bytes = bytes
}
