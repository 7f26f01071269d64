import type { ReplicaId } from '../log/entry.ts'
import type { Effect } from './effect.ts'
import type { Event } from './event.ts'
import { suspectLeader } from './failure-detector.ts'
import type { Message } from './message.ts'
import { wake } from './quiescence.ts'
import { requestRead } from './read-index.ts'
import {
  propose,
  receiveAppendRefusal,
  receiveAppendReply,
  receiveHeartbeatReply,
  receiveStateImageReply,
  sendLoaded,
} from './replication.ts'
import { requestShutdown } from './shutdown.ts'
import { type RaftState, send } from './state.ts'
import { sendChunk, startStateImage } from './state-image-send.ts'
import { requestTransfer } from './transfer.ts'

/**
 * The events that Raft and Paxos share: requests to a leader, results from the store, and information from the shell.
 */
export type CommonEvent = Exclude<Event, { readonly kind: 'tick' | 'received' | 'persisted' | 'changeProposed' }>

/**
 * Ends the leader's heartbeat pause if an event needs the leader. Every message except a heartbeat reply shows that its
 * sender has work to do, or knows no leader.
 */
export function wakeFor({ role }: RaftState, event: Event): void {
  const isWanted =
    event.kind === 'received' ? event.message.kind !== 'heartbeatReply' : eventsThatNeedLeader.has(event.kind)
  if (role.kind === 'leader' && isWanted) wake(role)
}

const eventsThatNeedLeader: ReadonlySet<Event['kind']> = new Set([
  'proposed',
  'readRequested',
  'changeProposed',
  'transferRequested',
  'shutdownRequested',
])

/** Processes an event that does not depend on how leaders are elected. */
export function dispatchEvent(state: RaftState, event: CommonEvent, effects: Effect[]): void {
  switch (event.kind) {
    case 'proposed':
      propose(state, event, effects)
      return
    case 'transferRequested':
      requestTransfer(state, event, effects)
      return
    case 'readRequested':
      requestRead(state, event, effects)
      return
    case 'loaded':
      sendLoaded(state, event, effects)
      return
    case 'compacted':
      startStateImage(state, event)
      return
    case 'stateImageRead':
      sendChunk(state, event, effects)
      return
    case 'leaderUnreachable':
      suspectLeader(state, event.leader, event.chance)
      return
    case 'fullWriteRequested':
      state.isFullWriteDue = true
      return
    case 'restPermitted':
      state.mayRest = true
      return
    case 'shutdownRequested':
      requestShutdown(state, event.hasLed)
      return
  }
}

/** Processes a message of the current term that does not depend on how leaders are elected. */
export function dispatchMessage(state: RaftState, from: ReplicaId, message: Message, effects: Effect[]): void {
  switch (message.kind) {
    case 'heartbeatReply':
      receiveHeartbeatReply(state, from, message, effects)
      return
    case 'appendReply':
      receiveAppendReply(state, from, message, effects)
      return
    case 'appendRefusal':
      receiveAppendRefusal(state, from, message, effects)
      return
    case 'snapshotReply':
      receiveStateImageReply(state, from, message, effects)
      return
  }
}

/** Answers a request from an older term with the current term. Replies from an older term are dropped. */
export function answerOlderTerm(state: RaftState, from: ReplicaId, { kind }: Message, effects: Effect[]): void {
  const { term } = state.hardState
  if (kind === 'requestPreVote') send(state, from, { kind: 'preVoteReply', term, granted: false }, effects)
  else if (requests.has(kind)) send(state, from, { kind: 'voteReply', term, granted: false }, effects)
}

const requests: ReadonlySet<Message['kind']> = new Set([
  'requestVote',
  'prepare',
  'append',
  'heartbeat',
  'rest',
  'snapshotChunk',
])
