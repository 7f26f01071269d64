import { invariant } from '@verdict/runtime/internal'
import { dropContradiction, type Effect } from '../leader/effect.ts'
import { commitUpTo, follow, outdated } from '../leader/follower.ts'
import { lastIndexOf, lastPossibleMatch, lastTermOf, push, termAt, truncateFrom } from '../leader/log.ts'
import type { Append, StateImageChunk } from '../leader/message.ts'
import { type Follower, type RaftState, send } from '../leader/state.ts'
import { isInstalling, receiveStateImageChunk } from '../leader/state-image-receive.ts'
import { type Entry, type LogIndex, plus, type ReplicaId } from '../log/entry.ts'
import { adopt, rollBack } from './membership-change.ts'

/**
 * Accepts a leader's entries, or replies with the last position at which the logs may agree (Raft paper, section 5.3).
 */
export function receiveAppend(state: RaftState, from: ReplicaId, append: Append, effects: Effect[]): void {
  const role = follow(state, from, append.commitIndex, effects)
  if (role === undefined || isInstalling(state)) return
  if (contradictsReceived(state, role, append)) {
    dropContradiction(from, `its log up to ${role.receivedIndex} is not what it was, or not what is committed`, effects)
    return
  }
  const { prevIndex } = append
  const lastSent = plus(prevIndex, append.entries.length)
  const known = prevIndex < state.commitIndex
  if (!known && termAt(state.log, prevIndex) !== append.prevTerm) {
    const { promisedIndex } = role
    if (prevIndex <= promisedIndex) throw outdated(state.id, `has another entry ${prevIndex}`, from, promisedIndex)
    refuse(state, from, append, effects)
    return
  }
  // Entries up to the commit index are the same on all replicas, and are not compared again.
  const newEntries = known ? append.entries.slice(state.commitIndex - prevIndex) : append.entries
  take(state, newEntries)
  role.owesReply = true
  if (lastSent > role.receivedIndex) role.receivedIndex = lastSent
  commitUpTo(state, Math.min(append.commitIndex, role.receivedIndex))
}

export function receiveChunk(state: RaftState, from: ReplicaId, chunk: StateImageChunk, effects: Effect[]): void {
  const { index, term } = chunk.header
  const role = follow(state, from, index, effects)
  const hasAlready = index <= state.commitIndex || termAt(state.log, index) === term
  if (role !== undefined) receiveStateImageChunk(state, role, from, chunk, hasAlready, effects)
}

/**
 * Whether an append contradicts entries that this leader sent before, or committed ones. A correct leader only appends
 * to its log (Raft paper, section 5.3), and has every committed entry (section 5.4.3).
 */
function contradictsReceived(state: RaftState, { receivedIndex }: Follower, append: Append): boolean {
  const { prevIndex, prevTerm, entries } = append
  if (prevIndex > receivedIndex) return false
  const last = Math.min(receivedIndex, plus(prevIndex, entries.length)) as LogIndex
  const known = termAt(state.log, last)
  const claimedTerm = last === prevIndex ? prevTerm : entries[last - prevIndex - 1]?.term
  return known !== undefined && claimedTerm !== known
}

/**
 * Appends the entries that the log lacks, and removes entries that conflict with them. Entries that already match are
 * kept, and so is everything after them, because a stale append must not remove newer entries (Raft paper, section
 * 5.3).
 */
export function take(state: RaftState, entries: readonly Entry[]): void {
  const { log } = state
  for (const entry of entries) {
    if (entry.index <= lastIndexOf(log)) {
      if (termAt(log, entry.index) === entry.term) continue
      invariant(entry.index > state.commitIndex, `the leader's entry ${entry.index} is not the committed one`)
      truncateFrom(log, entry.index)
      rollBack(state, entry.index)
      if (state.write !== undefined && state.write.lastIndex >= entry.index)
        state.write.lastIndex = plus(entry.index, -1)
    }
    invariant(entry.term >= lastTermOf(log), `term ${entry.term} follows term ${lastTermOf(log)} in the log`)
    push(log, entry)
    if (entry.kind === 'members') adopt(state, entry)
  }
}

/** Refuses an append. The hint skips all entries whose term the sender cannot have at their position. */
export function refuse(
  state: RaftState,
  from: ReplicaId,
  append: Pick<Append, 'prevIndex' | 'prevTerm'>,
  effects: Effect[],
): void {
  const { prevIndex, prevTerm } = append
  const hint = lastPossibleMatch(state.log, plus(prevIndex, -1), prevTerm)
  const hintIndex = Math.max(hint, state.commitIndex) as LogIndex
  const hintTerm = termAt(state.log, hintIndex)
  invariant(hintTerm !== undefined, `the term of entry ${hintIndex} is known`)
  send(state, from, { kind: 'appendRefusal', term: state.hardState.term, prevIndex, hintIndex, hintTerm }, effects)
}
