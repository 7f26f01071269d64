import type { Effect } from '../leader/effect.ts'
import { commitUpTo, follow, receiveHeartbeat } from '../leader/follower.ts'
import { lastIndexOf } from '../leader/log.ts'
import type { Append, Heartbeat, Rest, StateImageChunk } from '../leader/message.ts'
import { type Follower, type RaftState, send } from '../leader/state.ts'
import { isInstalling, receiveStateImageChunk } from '../leader/state-image-receive.ts'
import { type Entry, type LogIndex, originOf, plus, type ReplicaId, type Term } from '../log/entry.ts'
import { chainAfter, proposedIn, putEntry } from './slots.ts'

// The acceptor's part of phase 2: it accepts what a leader proposes.

/** Accepts a leader's entries in order. No entry is accepted before all earlier ones. */
export function receiveAppend(state: RaftState, from: ReplicaId, append: Append, effects: Effect[]): void {
  const { term, prevIndex, prevTerm, entries, commitIndex } = append
  const role = follow(state, from, commitIndex, effects)
  if (isInstalling(state) || role === undefined) return
  const hintIndex = acceptOwnEntries(state, role, prevIndex, prevTerm)
  const { receivedIndex } = role
  if (prevIndex > receivedIndex) {
    send(state, from, { kind: 'appendRefusal', term, prevIndex, hintIndex, hintTerm: term }, effects)
    return
  }
  for (const entry of entries) putEntry(state, proposedIn(term, entry))
  role.owesReply = true
  role.receivedIndex = Math.max(receivedIndex, prevIndex + entries.length) as LogIndex
  commitUpTo(state, Math.min(commitIndex, role.receivedIndex))
}

/**
 * Accepts the entries up to `index` under the leader's proposal number without receiving them again, if this replica
 * already has them. It has them if its entry at `index` has the same origin as the leader's, and each of its entries up
 * to that one follows its predecessor (step 1 of the argument in slots.ts).
 * @returns the last index, at most `index`, up to which this log may equal the leader's
 */
function acceptOwnEntries(state: RaftState, role: Follower, index: LogIndex, origin: Term): LogIndex {
  const { receivedIndex } = role
  if (index <= receivedIndex) return index
  const chain = chainAfter(state.log, receivedIndex, index)
  const last: Entry | undefined = chain.at(-1)
  if (last?.index !== index) return plus(receivedIndex, chain.length)
  if (originOf(last) !== origin) {
    const runStart = chain.findIndex((entry) => originOf(entry) === originOf(last))
    return plus(receivedIndex, runStart)
  }
  for (const entry of chain) putEntry(state, proposedIn(state.hardState.term, entry))
  role.receivedIndex = index
  return index
}

/**
 * Handles a heartbeat. A replica that restarts under the same proposal number has forgotten which entries came from the
 * leader, and learns from the heartbeat what it has acknowledged. Its log cannot show that, because committed entries
 * keep their older numbers.
 */
export function receiveLeaderHeartbeat(
  state: RaftState,
  from: ReplicaId,
  heartbeat: Heartbeat | Rest,
  effects: Effect[],
): void {
  const role = follow(state, from, heartbeat.commitIndex, effects)
  if (role === undefined) return
  const { log } = state
  const { matchIndex } = heartbeat
  // While a state image is being installed, nothing may be committed: the state image would then be older than what is
  // applied.
  if (!isInstalling(state) && matchIndex > role.receivedIndex && matchIndex <= lastIndexOf(log))
    role.receivedIndex = matchIndex
  // Pass the last index rather than the durable one. Entries that are being replaced do not count as durable, although
  // the disk has held the leader's version of them.
  receiveHeartbeat(state, from, heartbeat, lastIndexOf(log), effects)
}

export function receiveChunk(state: RaftState, from: ReplicaId, chunk: StateImageChunk, effects: Effect[]): void {
  const { index, term: origin } = chunk.header
  const role = follow(state, from, index, effects)
  if (role === undefined) return
  if (!isInstalling(state)) acceptOwnEntries(state, role, index, origin)
  receiveStateImageChunk(state, role, from, chunk, index <= role.receivedIndex, effects)
}
