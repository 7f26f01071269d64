import type { Consensus } from '../consensus.ts'
import { becomeReady } from '../leader/apply-committed.ts'
import { waitForCatchUps } from '../leader/catch-up.ts'
import { completeTransfer } from '../leader/complete-transfer.ts'
import { answerOlderTerm, dispatchEvent, dispatchMessage, wakeFor } from '../leader/dispatch.ts'
import type { Effect } from '../leader/effect.ts'
import type { Event } from '../leader/event.ts'
import { checkQuorum, hasLiveLeader, waitForFollowers } from '../leader/failure-detector.ts'
import { acknowledge } from '../leader/follower.ts'
import type { Message } from '../leader/message.ts'
import { persist, persisted, waitForWrite } from '../leader/persistence.ts'
import { confirmReads, openRound } from '../leader/read-index.ts'
import { advanceCommitIndex, heartbeatWhenDue, replicate } from '../leader/replication.ts'
import { measureLag, waitForGoal } from '../leader/replication-lag.ts'
import { becomeFollower } from '../leader/role.ts'
import { reportShutdown, shutDown, waitForShutdown } from '../leader/shutdown.ts'
import type { RaftState } from '../leader/state.ts'
import { waitForStateImages } from '../leader/state-image-send.ts'
import { waitForTransfer } from '../leader/transfer.ts'
import type { ReplicaId } from '../log/entry.ts'
import { receiveAppend, receiveChunk, receiveLeaderHeartbeat } from './acceptor.ts'
import { advancePromiseTimers, promiseLoaded, receivePrepare, refuseCompacted } from './promises.ts'
import {
  countOwnPromise,
  receivePreVoteReply,
  receivePromise,
  receiveRequestPreVote,
  receiveTimeoutNow,
  receiveVoteReply,
  waitForLeader,
} from './proposer.ts'
import { asFirstProposed, keepEntriesAfter, lastIndexToWrite, openIndexOf, originAt } from './slots.ts'

/**
 * Multi-Paxos (Lamport, Paxos Made Simple, 2001). Any replica may lead, but must first learn what a majority has
 * accepted. A term is a proposal number, often just called "number" in this folder, and each log index is one instance
 * of Paxos.
 */
export const paxos: Consensus = {
  name: 'paxos',
  foreignKinds: new Set(['requestVote', 'missingEntries']),
  beginStep,
  endStep,
}

function beginStep(state: RaftState, events: readonly Event[]): Effect[] {
  const effects: Effect[] = []
  for (const event of events) handleEvent(state, event, effects)
  advanceCommitIndex(state)
  return effects.map((effect) => asAppendOfRaft(state, effect))
}

function endStep(state: RaftState): readonly Effect[] {
  const effects: Effect[] = []
  becomeReady(state, effects)
  measureLag(state, true)
  shutDown(state, openIndexOf(state), effects)
  openRound(state, effects)
  confirmReads(state, effects)
  replicate(state, effects)
  completeTransfer(state, effects)
  acknowledge(state, effects)
  persist(state, lastIndexToWrite(state), effects)
  reportShutdown(state, effects)
  return effects.map((effect) => asAppendOfRaft(state, effect))
}

/**
 * Replaces the terms of the entries in an append with their origins, which gives it the format of a Raft append.
 * Nothing is lost, because the receiver knows that the leader proposes all entries under its own number.
 */
function asAppendOfRaft({ log }: RaftState, effect: Effect): Effect {
  if (effect.kind !== 'send' || effect.message.kind !== 'append') return effect
  const { message } = effect
  const { prevIndex, entries } = message
  const prevTerm = originAt(log, prevIndex) ?? message.prevTerm // older ones come from the store, with their origin
  return { ...effect, message: { ...message, prevTerm, entries: entries.map(asFirstProposed) } }
}

function handleEvent(state: RaftState, event: Event, effects: Effect[]): void {
  wakeFor(state, event)
  const isLeader = state.role.kind === 'leader'
  switch (event.kind) {
    case 'persisted':
      writeEnded(state, event.write, effects)
      return
    case 'changeProposed': {
      // The safety argument in slots.ts needs fixed members.
      const { proposal } = event
      effects.push({ kind: 'changeRefused', proposal, why: isLeader ? 'fixedMembers' : 'notLeader' })
      return
    }
    case 'loaded': {
      // Use only entries up to `baseIndex`. Later ones may have been replaced in memory, but not yet on disk.
      const entries = event.entries.filter(({ index }) => index <= state.log.baseIndex)
      if (isLeader) dispatchEvent(state, { ...event, entries }, effects)
      else promiseLoaded(state, { ...event, entries }, effects)
      return
    }
    case 'compacted':
      if (isLeader) dispatchEvent(state, event, effects)
      else refuseCompacted(state, event, effects)
      return
    case 'received':
      if (state.role.kind !== 'stopped') receive(state, event.from, event.message, effects)
      return
    case 'tick':
      tick(state, event.elapsedMs, event.chance, effects)
      return
    default:
      dispatchEvent(state, event, effects)
  }
}

function writeEnded(state: RaftState, write: number, effects: Effect[]): void {
  const { log } = state
  persisted(state, write, effects)
  if (state.log !== log) keepEntriesAfter(state, log) // a state image was installed
  countOwnPromise(state, effects)
}

function tick(state: RaftState, elapsedMs: number, chance: number, effects: Effect[]): void {
  waitForWrite(state, elapsedMs)
  waitForShutdown(state, elapsedMs)
  if (state.role.kind === 'stopped') return
  waitForTransfer(state, elapsedMs, effects)
  if (state.role.kind !== 'leader') {
    waitForGoal(state, elapsedMs)
    advancePromiseTimers(state, elapsedMs)
    waitForLeader(state, elapsedMs, chance, effects)
    return
  }
  for (const { pages } of state.role.followers.values()) if (pages !== undefined) pages.elapsedMs += elapsedMs
  waitForFollowers(state, elapsedMs, effects)
  checkQuorum(state, effects)
  waitForStateImages(state, elapsedMs, effects)
  waitForCatchUps(state, elapsedMs)
  heartbeatWhenDue(state, elapsedMs, effects)
}

/** Compares proposal numbers, then processes the message. A higher number makes this replica a follower. */
function receive(state: RaftState, from: ReplicaId, message: Message, effects: Effect[]): void {
  const { term } = state.hardState
  if (message.term < term) {
    answerOlderTerm(state, from, message, effects)
    return
  }
  const isPreVote = message.kind === 'requestPreVote' || (message.kind === 'preVoteReply' && message.granted)
  if (message.term > term && !isPreVote) {
    if (message.kind === 'prepare' && !message.isTransfer && hasLiveLeader(state)) return
    becomeFollower(state, message.term, undefined, `${from} has taken number ${message.term}`, effects)
  }
  dispatch(state, from, message, effects)
}

function dispatch(state: RaftState, from: ReplicaId, message: Message, effects: Effect[]): void {
  switch (message.kind) {
    case 'requestPreVote':
      receiveRequestPreVote(state, from, message, effects)
      return
    case 'preVoteReply':
      receivePreVoteReply(state, from, message, effects)
      return
    case 'prepare':
      receivePrepare(state, from, message, effects)
      return
    case 'promise':
      receivePromise(state, from, message, effects)
      return
    case 'voteReply':
      receiveVoteReply(state, from, message, effects)
      return
    case 'append':
      receiveAppend(state, from, message, effects)
      return
    case 'heartbeat':
    case 'rest':
      receiveLeaderHeartbeat(state, from, message, effects)
      return
    case 'timeoutNow':
      receiveTimeoutNow(state, from, message, effects)
      return
    case 'snapshotChunk':
      receiveChunk(state, from, message, effects)
      return
    default:
      dispatchMessage(state, from, message, effects)
  }
}
