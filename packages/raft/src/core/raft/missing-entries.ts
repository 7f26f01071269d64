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

// A replica that is refused a pre-vote for its log gets the entries that it lacks, and starts an election again. Otherwise a group has no
// leader if the only replica that reaches a majority is behind.

/** Requests the entries after the end of the own log from a replica with a better one. */
export function requestMissingEntries(state: RaftState, from: ReplicaId, effects: Effect[]): void {
  const { log, hardState } = state
  const hintIndex = lastIndexOf(log)
  const position = { prevIndex: plus(hintIndex, 1), hintIndex, hintTerm: lastTermOf(log) }
  send(state, from, { kind: 'appendRefusal', term: hardState.term, ...position }, effects)
}

/** Sends entries from the last position on at which the logs may agree, like a leader. */
export function sendMissingEntries(state: RaftState, to: ReplicaId, refusal: AppendRefusal, effects: Effect[]): void {
  const { log, settings } = state
  const prevIndex = lastPossibleMatch(log, refusal.hintIndex, refusal.hintTerm)
  const prevTerm = termAt(log, prevIndex)
  if (prevTerm === undefined) {
    effects.push({ kind: 'load', to, prevIndex })
    return
  }
  // As many as fit, beyond `maxEntriesPerAppend`: the receiver can only take them if they reach beyond the end of its log.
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
 * Takes entries of a better log, and starts an election with the next tick. The log has to end higher afterwards: then no entry that they
 * replace is committed, or can be. The commit index stays, and nothing is acknowledged.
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
    // The leader of the present term counts on what this replica has acknowledged to it, which may be among the replaced entries.
    becomeFollower(state, nextTerm(state), undefined, `it replaces entries by those of ${from}`, effects)
  }
  take(state, entries)
  state.electionElapsedMs = state.electionTimeoutMs
  // The sender may have more. It also has to know the new term: this replica ignores refusals of an older one.
  requestMissingEntries(state, from, effects)
}

function replacesAny(log: LogTail, entries: readonly Entry[]): boolean {
  return entries.some(({ index, term }) => index <= lastIndexOf(log) && termAt(log, index) !== term)
}
