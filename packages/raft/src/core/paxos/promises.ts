import type { Effect } from '../leader/effect.ts'
import type { Event } from '../leader/event.ts'
import { lastIndexOf, slice } from '../leader/log.ts'
import type { Prepare } from '../leader/message.ts'
import { adaptPageSize, firstPageSize, takePage } from '../leader/page-size.ts'
import { leaderOf, type Promising, type RaftState, send } from '../leader/state.ts'
import { type Entry, type LogIndex, plus, type ReplicaId } from '../log/entry.ts'

// The acceptor's part of phase 1: it promises a number, and sends the entries that it has accepted, one page for each
// request.

/**
 * A `prepare` for an index above this one is a ping. No log is that long, so the reply is an empty page, which echoes
 * the index and therefore the number of the ping. A ping thus needs no separate kind of message.
 */
export const pingBase: LogIndex = (2 ** 52) as LogIndex

/**
 * Promises a proposal number to one proposer, and replies with a page. From now on this replica accepts nothing under a
 * lower number.
 */
export function receivePrepare(state: RaftState, from: ReplicaId, { from: first }: Prepare, effects: Effect[]): void {
  const { log, hardState, settings } = state
  const { term, votedFor } = hardState
  if (votedFor !== from && (votedFor !== undefined || leaderOf(state) !== undefined)) {
    send(state, from, { kind: 'voteReply', term, granted: false }, effects)
    return
  }
  state.hardState = { term, votedFor: from }
  state.promising ??= {
    size: firstPageSize(settings),
    nextIndex: undefined,
    isLoading: false,
    isCatchingUp: false,
    sinceRequestMs: Infinity,
  }
  const { promising } = state
  const prevIndex = plus(first, -1)
  // A reply that overtook the page from the store would make the proposer request that page again.
  if (promising.isLoading) return
  if (first > pingBase) {
    waitForProposer(state, promising)
    send(
      state,
      from,
      { kind: 'promise', term, prevIndex, entries: [], commitIndex: state.commitIndex, done: true },
      effects,
    )
    return
  }
  if (promising.nextIndex !== undefined && first >= promising.nextIndex) adaptPageSize(promising.size, settings)
  if (prevIndex < log.baseIndex) {
    promising.isLoading = true
    effects.push({ kind: 'load', to: from, prevIndex })
  } else {
    const entries = slice(log, first, settings.maxEntriesPerAppend, settings.maxAppendBytes)
    sendPage(state, promising, from, prevIndex, entries, effects)
  }
}

function sendPage(
  state: RaftState,
  promising: Promising,
  to: ReplicaId,
  prevIndex: LogIndex,
  available: readonly Entry[],
  effects: Effect[],
): void {
  const { hardState, commitIndex, log } = state
  const entries = takePage(promising.size, available)
  const lastIndex = plus(prevIndex, entries.length)
  promising.nextIndex = plus(lastIndex, 1)
  promising.isCatchingUp = lastIndex < commitIndex
  waitForProposer(state, promising)
  const done = lastIndex >= lastIndexOf(log)
  send(state, to, { kind: 'promise', term: hardState.term, prevIndex, entries, commitIndex, done }, effects)
}

/**
 * Postpones this replica's own election, unless the proposer still lacks committed entries. Such a proposer may need a
 * long time, and it keeps what it has learned if a replica with a more complete log takes over.
 */
function waitForProposer(state: RaftState, promising: Promising): void {
  promising.sinceRequestMs = promising.isCatchingUp ? Infinity : 0
  if (!promising.isCatchingUp) state.electionElapsedMs = 0
}

/** Whether another proposer is collecting the entries of this replica. A new election would throw its pages away. */
export function isPromisedToOther({ promising, hardState, settings }: RaftState, candidate: ReplicaId): boolean {
  return hardState.votedFor !== candidate && (promising?.sinceRequestMs ?? Infinity) < settings.electionTimeoutMinMs
}

export function advancePromiseTimers({ promising }: RaftState, elapsedMs: number): void {
  if (promising === undefined) return
  promising.size.elapsedMs += elapsedMs
  promising.sinceRequestMs += elapsedMs
}

/** Sends a proposer the entries that were read from the store for it. */
export function promiseLoaded(state: RaftState, event: Event & { readonly kind: 'loaded' }, effects: Effect[]): void {
  const { to, prevIndex, entries } = event
  const { promising, hardState } = state
  if (hardState.votedFor !== to || promising === undefined) return
  promising.isLoading = false
  sendPage(state, promising, to, prevIndex, entries, effects)
}

/** Refuses a proposer that lacks compacted entries, and makes this replica start its own election at the next tick. */
export function refuseCompacted(
  state: RaftState,
  { to }: Event & { readonly kind: 'compacted' },
  effects: Effect[],
): void {
  const { term, votedFor } = state.hardState
  if (votedFor !== to) return
  state.promising = undefined
  send(state, to, { kind: 'voteReply', term, granted: false }, effects)
  state.electionElapsedMs = state.electionTimeoutMs
}
