import { invariant } from '@verdict/runtime/internal'
import { bytesOf, type LogTail, lastIndexOf, push, termAt, truncateFrom } from '../leader/log.ts'
import type { RaftState } from '../leader/state.ts'
import { ByteWriter } from '../log/bytes.ts'
import { type Entry, type LogIndex, originOf, plus, type Term } from '../log/entry.ts'

// Each index of the log is an instance of Paxos. The log has the entry that the replica accepted last there, and the
// term of the entry is the number of its proposal. The entry keeps the number under which it was first proposed, its
// origin.
//
// A command whose result is uncertain takes no effect once a newer leader serves, unless that leader has it already.
// Plain Multi-Paxos does not promise this: an entry that one replica accepted long ago may be found and proposed later.
// So a leader begins with an opening entry that contains the origin of the entry before it. An entry follows another if
// both have the same origin, or if it is an opening entry that contains the other's origin. A leader proposes again
// only what follows the entry before it. Why this is enough:
//
// 1. In each log that is proposed, every entry follows the one before it. So an index and an origin determine an entry
//    and all before it, as an index and a term do with Raft (log matching; Raft paper, section 5.3).
// 2. An acceptor accepts no entry before all earlier ones of the same leader. So if a majority has accepted an entry,
//    the leader's log up to there is chosen.
// 3. Each later leader finds that log, and all of it follows. What it drops was never chosen, and cannot be chosen any
//    more: a majority has promised the higher number.
// 4. A leader serves once its opening entry is chosen. All later logs then begin with its log up to there, and origins
//    never fall in a log.
// 5. So an entry of a lower origin that is not in that part cannot be in any later log.
//
// A committed entry keeps its number, because `putEntry` does not accept it again. The invariant is that this number is
// never below the one under which the entry was first chosen: a replica commits an entry only after it has accepted it
// from the leader that reports the commit, or has copied it, with its number, from a replica that had committed it.
// `firstUnknownIndex` relies on that. What an acceptor has committed under a number below the proposer's was chosen by
// that number, so an entry that the proposer has accepted under the number directly before its own cannot differ from
// it.
//
// `firstUnknownIndex` and `acceptOwnEntries` also need any two majorities to overlap, whatever their numbers. Paxos
// must therefore refuse every change of the membership.
//
// An append contains only origins, because a leader proposes all entries under its own number. So it has the format of
// Raft's.

/**
 * Accepts an entry. It replaces only the entry at the same index. Later entries stay, because they may be committed.
 * The log from that index on no longer counts as written.
 */
export function putEntry(state: RaftState, entry: Entry): void {
  const { log, write, commitIndex } = state
  const { index, term } = entry
  if (index > lastIndexOf(log)) {
    push(log, entry)
    return
  }
  if (index <= commitIndex || termAt(log, index) === term) return
  const replaced = log.entries.splice(index - log.baseIndex - 1, 1, entry)
  log.bytes += bytesOf([entry]) - bytesOf(replaced)
  const before = plus(index, -1)
  if (log.handedIndex > before) log.handedIndex = before
  if (log.durableIndex > before) log.durableIndex = before
  if (write !== undefined && write.lastIndex > before) write.lastIndex = before
}

/**
 * Removes the entry at `index` and all later ones from the log in memory. They were not committed, and cannot be any
 * more.
 */
export function dropFrom({ log, write }: RaftState, index: LogIndex): void {
  truncateFrom(log, index)
  if (write !== undefined && write.lastIndex >= index) write.lastIndex = plus(index, -1)
}

/** Returns the origin of an entry in memory, or of the entry at `baseIndex`. */
export function originAt(log: LogTail, index: LogIndex): Term | undefined {
  const entry = log.entries[index - log.baseIndex - 1]
  if (entry !== undefined) return originOf(entry)
  return index === log.baseIndex ? log.baseTerm : undefined
}

/** Returns the command of an opening entry whose predecessor has the origin `before`. */
export function openingAfter(before: Term): Uint8Array {
  return new ByteWriter(8).number(before).written()
}

/**
 * Whether an entry follows a predecessor with the origin `before`. It does if the same leader first proposed both, or
 * if it is an opening entry that names that origin.
 */
export function follows(entry: Entry, before: Term): boolean {
  if (entry.kind !== 'noop') return originOf(entry) === before
  return Buffer.compare(entry.command, openingAfter(before)) === 0
}

/**
 * Returns the entries after `after`, at most up to `upTo`, as long as each follows the one before it. Later entries are
 * left over from other leaders.
 */
export function chainAfter(log: LogTail, after: LogIndex, upTo: LogIndex): readonly Entry[] {
  const entries = log.entries.slice(after - log.baseIndex, upTo - log.baseIndex)
  const end = entries.findIndex((entry) => {
    const before = originAt(log, plus(entry.index, -1))
    return before === undefined || !follows(entry, before)
  })
  return end < 0 ? entries : entries.slice(0, end)
}

/**
 * Puts the entries that follow an installed state image back into the log. They may be committed, and their majority
 * may depend on this disk.
 */
export function keepEntriesAfter(state: RaftState, before: RaftState['log']): void {
  const { log } = state
  for (const entry of before.entries) if (entry.index > log.baseIndex) push(log, entry)
  log.handedIndex = Math.max(log.baseIndex, before.handedIndex) as LogIndex
  log.durableIndex = Math.max(log.baseIndex, before.durableIndex) as LogIndex
}

/**
 * Returns the last index to write. Entries after it were accepted from earlier leaders: they are on disk, or were never
 * acknowledged.
 */
export function lastIndexToWrite({ role, log, commitIndex }: RaftState): LogIndex {
  if (role.kind === 'leader') return lastIndexOf(log)
  return role.kind === 'follower' ? role.receivedIndex : commitIndex
}

/**
 * Returns the highest index that may be committed. Once an entry of this term is committed, each entry of an earlier
 * leader is either committed before it, or never will be.
 */
export function openIndexOf({ role, log, commitIndex, hardState }: RaftState): LogIndex {
  const isOpened = role.kind === 'follower' && originAt(log, commitIndex) === hardState.term
  return isOpened ? role.receivedIndex : lastIndexOf(log)
}

/** Returns the entry as proposed under the number `term`, with its origin preserved. */
export function proposedIn(term: Term, entry: Entry): Entry {
  invariant(entry.term <= term, `entry ${entry.index} was not proposed under a number above ${term}`)
  return entry.term === term ? entry : { ...entry, term, origin: originOf(entry) }
}

/** Returns an entry as it was first proposed. */
export function asFirstProposed(entry: Entry): Entry {
  const { index, kind, command, origin } = entry
  return origin === undefined ? entry : { term: origin, index, kind, command }
}
