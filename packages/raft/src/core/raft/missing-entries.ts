import { nextTerm } from '../leader/ballots.ts'
import type { Effect } from '../leader/effect.ts'
import type { Event } from '../leader/event.ts'
import {
  isUpToDate,
  type LogTail,
  lastIndexOf,
  lastPossibleMatch,
  lastTermOf,
  slice,
  termAt,
  within,
} from '../leader/log.ts'
import type { AppendRefusal, MissingEntries } from '../leader/message.ts'
import { becomeFollower } from '../leader/role.ts'
import { type RaftState, send } from '../leader/state.ts'
import { isInstalling } from '../leader/state-image-receive.ts'
import { type Entry, type LogIndex, plus, type ReplicaId, type Term } from '../log/entry.ts'
import { refuse, take } from './append.ts'

// A replica that is refused a pre-vote because its log is behind fetches the entries that it lacks, and starts another
// election. Otherwise a group would have no leader if the only replica that can reach a majority is behind.

/** Requests the entries after the end of this log from a replica whose log is more complete. */
export function requestMissingEntries(state: RaftState, from: ReplicaId, effects: Effect[]): void {
  const { log, hardState } = state
  const hintIndex = lastIndexOf(log)
  const position = { prevIndex: plus(hintIndex, 1), hintIndex, hintTerm: lastTermOf(log) }
  send(state, from, { kind: 'appendRefusal', term: hardState.term, ...position }, effects)
}

/** Sends the entries after the last position at which the logs may agree, as a leader would. */
export function sendMissingEntries(state: RaftState, to: ReplicaId, refusal: AppendRefusal, effects: Effect[]): void {
  const { log, settings } = state
  const prevIndex = lastPossibleMatch(log, refusal.hintIndex, refusal.hintTerm)
  const prevTerm = termAt(log, prevIndex)
  if (prevTerm === undefined) {
    effects.push({ kind: 'load', to, prevIndex })
    return
  }
  // Send as many as fit, ignoring `maxEntriesPerAppend`, because the receiver accepts them only if they make its log
  // more up to date.
  const entries = slice(log, plus(prevIndex, 1), Infinity, settings.maxAppendBytes)
  sendAfter(state, to, prevIndex, prevTerm, entries, effects)
}

/** Sends entries that were read from the store. */
export function sendLoadedEntries(
  state: RaftState,
  { to, prevIndex, prevTerm, entries }: Event & { readonly kind: 'loaded' },
  effects: Effect[],
): void {
  sendAfter(state, to, prevIndex, prevTerm, within(entries, state.settings.maxAppendBytes), effects)
}

function sendAfter(
  state: RaftState,
  to: ReplicaId,
  prevIndex: LogIndex,
  prevTerm: Term,
  entries: readonly Entry[],
  effects: Effect[],
): void {
  const { term } = state.hardState
  if (entries.length > 0) send(state, to, { kind: 'missingEntries', term, prevIndex, prevTerm, entries }, effects)
}

/**
 * Accepts entries from a more complete log, and starts an election at the next tick. They are accepted only if they
 * make this log more up to date, because then no entry that they replace is committed, or ever can be. The commit index
 * does not change, and nothing is acknowledged.
 */
export function receiveMissingEntries(
  state: RaftState,
  from: ReplicaId,
  message: MissingEntries,
  effects: Effect[],
): void {
  const { role, log, commitIndex } = state
  const { prevIndex, prevTerm, entries } = message
  const hasNoLeader = role.kind === 'preCandidate' || (role.kind === 'follower' && role.leader === undefined)
  if (!hasNoLeader || isInstalling(state) || prevIndex < commitIndex) return
  if (termAt(log, prevIndex) !== prevTerm) {
    if (prevIndex > commitIndex) refuse(state, from, message, effects)
    return
  }
  const last = entries.at(-1)
  if (last === undefined || !isUpToDate(log, last.index, last.term) || termAt(log, last.index) === last.term) return
  if (replacesAny(log, entries)) {
    // Leave the current term, because its leader relies on the entries that this replica has acknowledged, and some of
    // those may be replaced.
    becomeFollower(state, nextTerm(state), undefined, `it replaces entries by those of ${from}`, effects)
  }
  take(state, entries)
  state.electionElapsedMs = state.electionTimeoutMs
  // The sender may have more entries. It must also learn the new term, because this replica ignores refusals from an
  // older term.
  requestMissingEntries(state, from, effects)
}

function replacesAny(log: LogTail, entries: readonly Entry[]): boolean {
  return entries.some(({ index, term }) => index <= lastIndexOf(log) && termAt(log, index) !== term)
}
