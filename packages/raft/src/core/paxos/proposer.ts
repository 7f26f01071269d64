import { invariant } from '@verdict/runtime/internal'
import { castBallot, nextTerm, openBallots, sendToVoters } from '../leader/ballots.ts'
import type { Effect } from '../leader/effect.ts'
import { advanceElectionTimer, probeLeader } from '../leader/failure-detector.ts'
import { lastIndexOf, termAt } from '../leader/log.ts'
import type { PreVoteReply, PromisePage, RequestPreVote, TimeoutNow, VoteReply } from '../leader/message.ts'
import { firstPageSize } from '../leader/page-size.ts'
import { answerPreVote, isReplyToPreVote, outranks, startPreVote } from '../leader/pre-vote.ts'
import { createProgress } from '../leader/progress.ts'
import { appendOwn } from '../leader/replication.ts'
import { becomeFollower, changeRole, createLeader, enterTerm } from '../leader/role.ts'
import { type Candidate, isHardStateDurable, type Preparing, type RaftState, send } from '../leader/state.ts'
import { isInstalling } from '../leader/state-image-receive.ts'
import { endTransfer, isTransferTarget } from '../leader/transfer.ts'
import { type Entry, type LogIndex, originOf, plus, type ReplicaId } from '../log/entry.ts'
import { isPromisedToOther, pingBase } from './promises.ts'
import { dropFrom, follows, openingAfter, originAt, proposedIn, putEntry } from './slots.ts'

/** A candidate that lacks more entries than this gives way to the replicas that have them. */
const maxCandidateLag = 256

/**
 * The maximum number of election timeouts for which a proposer waits for a page before it lets other replicas take
 * over.
 */
const maxPatience = 16

/** Advances the timers of a replica that does not lead. */
export function waitForLeader(state: RaftState, elapsedMs: number, chance: number, effects: Effect[]): void {
  const { id, isVoter, role } = state
  const isDue = advanceElectionTimer(state, elapsedMs)
  // A proposer keeps its proposal number after a timeout, unless a replica has refused it, because the missing pages of
  // the promises may just be slow.
  if (role.kind === 'preparing' && !(isDue && isRefused(role))) waitForPages(state, role, elapsedMs, effects)
  // A pre-vote comes first, so that a number is taken only if a majority would promise it.
  else if (isDue && isVoter && !isInstalling(state))
    receiveBallot(state, startPreVote(state, chance, effects), id, true, effects)
  else probeLeader(state, effects)
}

/**
 * Grants a pre-vote to any replica, provided that this replica knows no live leader or proposer, and is not a better
 * candidate itself.
 */
export function receiveRequestPreVote(
  state: RaftState,
  from: ReplicaId,
  request: RequestPreVote,
  effects: Effect[],
): void {
  const { role, log, settings, sinceLeaderMs } = state
  const lag = lastIndexOf(log) - request.lastIndex
  // A proposer learns what it lacks, so a lagging one is supported once the replicas with better logs have had their
  // turn. It may be the only one that reaches a majority.
  const hasHadTurn = sinceLeaderMs >= settings.electionTimeoutMaxMs + settings.electionTimeoutMinMs / 2
  const isLagging = lag > maxCandidateLag && !hasHadTurn
  const isRival = request.term === nextTerm(state) && outranks(state, from) && -lag <= maxCandidateLag
  const isBusy = role.kind === 'preparing' ? isCollecting(role) : isPromisedToOther(state, from)
  answerPreVote(state, from, request, !(isLagging || isRival || isBusy), effects)
}

/** Whether a proposer can expect to succeed: its pages arrive, and no acceptor has promised its number to a rival. */
function isCollecting(role: Preparing): boolean {
  return !role.isStalled && !isRefused(role)
}

function isRefused({ ballots }: Preparing): boolean {
  return [...ballots.values()].includes('refused')
}

export function receivePreVoteReply(state: RaftState, from: ReplicaId, reply: PreVoteReply, effects: Effect[]): void {
  const { role } = state
  if (role.kind === 'preCandidate' && isReplyToPreVote(state, reply))
    receiveBallot(state, role, from, reply.granted, effects)
}

/** Starts phase 1 immediately, at the request of a leader that is handing over. */
export function receiveTimeoutNow(state: RaftState, from: ReplicaId, message: TimeoutNow, effects: Effect[]): void {
  if (!isInstalling(state) && isTransferTarget(state, from, message)) prepare(state, true, effects)
}

/**
 * Takes the next proposal number, and asks all acceptors to promise it. They reply with the entries that they have
 * accepted, starting at the first index that this replica is unsure about.
 */
function prepare(state: RaftState, isTransfer: boolean, effects: Effect[]): void {
  enterTerm(state, nextTerm(state), state.id)
  const { term } = state.hardState
  const from = firstUnknownIndex(state)
  const ballots = openBallots(state)
  const requests = new Map([...ballots.keys()].map((acceptor) => [acceptor, { from, pingsBefore: 0 }]))
  const collected = { requests, found: new Map() }
  const role: Preparing = {
    kind: 'preparing',
    ballots,
    ...collected,
    isTransfer,
    elapsedMs: 0,
    pings: 0,
    sincePingMs: 0,
    isStalled: false,
  }
  state.electionElapsedMs = 0
  state.suspicion = undefined
  changeRole(state, role, 'an election begins', effects)
  effects.push({ kind: 'notice', event: { kind: 'electionStarted', term } })
  sendToVoters(state, { kind: 'prepare', term, from, isTransfer }, effects)
}

/**
 * Returns the first index at which an acceptor may have an entry that supersedes this proposer's. Committed entries are
 * final. An entry that this replica accepted under the number directly before its own cannot be superseded either,
 * because no acceptor can report a higher number, and each number has only one entry per index.
 */
function firstUnknownIndex({ log, commitIndex, hardState }: RaftState): LogIndex {
  let index = plus(commitIndex, 1)
  while (termAt(log, index) === hardState.term - 1) index = plus(index, 1)
  return index
}

/**
 * Pings the acceptors with each heartbeat interval. That keeps them from starting elections, and their replies show
 * whether a page was lost.
 *
 * If no page arrives for an election timeout, the proposer is stalled. It keeps its number and its pages, because a
 * slow page may still arrive, but it pings so rarely that another replica can take over. Next time it waits twice as
 * long, so that some proposer succeeds however slow the links are.
 *
 * A refusal ends the pings. The acceptor may have compacted what this proposer lacks, and then needs the pre-votes of
 * the others to take over.
 */
function waitForPages(state: RaftState, role: Preparing, elapsedMs: number, effects: Effect[]): void {
  const { id, settings, hardState } = state
  if (!role.isStalled && state.electionElapsedMs >= state.electionTimeoutMs * state.patience) {
    role.isStalled = true
    state.patience = Math.min(maxPatience, 2 * state.patience)
  }
  role.elapsedMs += elapsedMs
  role.sincePingMs += elapsedMs
  if (role.sincePingMs < (role.isStalled ? 2 * settings.electionTimeoutMaxMs : settings.heartbeatMs)) return
  role.sincePingMs = 0
  role.pings += 1
  const ping = {
    kind: 'prepare',
    term: hardState.term,
    from: plus(pingBase, role.pings),
    isTransfer: role.isTransfer,
  } as const
  for (const acceptor of role.ballots.keys())
    if (acceptor !== id && !isRefused(role)) send(state, acceptor, ping, effects)
}

/**
 * Requests the page that begins at `first`, or at a later index if this replica has since learned that those entries
 * are committed.
 */
function requestPage(state: RaftState, role: Preparing, acceptor: ReplicaId, first: LogIndex, effects: Effect[]): void {
  const from = Math.max(first, state.commitIndex + 1) as LogIndex
  role.requests.set(acceptor, { from, pingsBefore: role.pings })
  send(state, acceptor, { kind: 'prepare', term: state.hardState.term, from, isTransfer: role.isTransfer }, effects)
}

/** Counts this replica's own promise once it is on disk. */
export function countOwnPromise(state: RaftState, effects: Effect[]): void {
  const { role } = state
  if (role.kind === 'preparing' && isHardStateDurable(state)) receiveBallot(state, role, state.id, true, effects)
}

/** Collects the entries that an acceptor has accepted. Its promise counts when the last page has arrived. */
export function receivePromise(state: RaftState, from: ReplicaId, page: PromisePage, effects: Effect[]): void {
  const { role } = state
  const request = role.kind === 'preparing' ? role.requests.get(from) : undefined
  if (role.kind !== 'preparing' || request === undefined || role.ballots.get(from) === 'granted') return
  const first = plus(page.prevIndex, 1)
  // An acceptor replies in order. So if it replies to a ping that was sent after the request, the request or its page
  // is lost, however slow the link is.
  if (first > pingBase + request.pingsBefore) requestPage(state, role, from, request.from, effects)
  if (first !== request.from) return
  for (const entry of page.entries) {
    if (entry.index <= state.commitIndex) continue
    const isNext = entry.index === plus(state.commitIndex, 1)
    if (isNext && entry.index <= page.commitIndex) learn(state, entry)
    else if (entry.term > (role.found.get(entry.index)?.term ?? 0)) role.found.set(entry.index, entry)
  }
  role.isStalled = false
  state.electionElapsedMs = 0
  if (page.done) receiveBallot(state, role, from, true, effects)
  // Committed entries are learned only in order, so a proposer that lags goes back for the entries that it has skipped.
  else if (page.commitIndex >= first && first > state.commitIndex + 1)
    requestPage(state, role, from, state.commitIndex, effects)
  else requestPage(state, role, from, plus(first, page.entries.length), effects)
}

/** Adds the next committed entry to this replica's log. */
function learn(state: RaftState, entry: Entry): void {
  putEntry(state, entry)
  state.commitIndex = entry.index
}

/** Counts a refusal. Only the pages of a promise grant a ballot. */
export function receiveVoteReply(state: RaftState, from: ReplicaId, reply: VoteReply, effects: Effect[]): void {
  if (state.role.kind === 'preparing' && !reply.granted) receiveBallot(state, state.role, from, false, effects)
}

function receiveBallot(
  state: RaftState,
  role: Candidate | Preparing,
  from: ReplicaId,
  granted: boolean,
  effects: Effect[],
): void {
  const result = castBallot(role.ballots, from, granted)
  if (result === 'lost') becomeFollower(state, state.hardState.term, undefined, 'the election was lost', effects)
  else if (result === 'won' && role.kind === 'preparing') startLeading(state, role, effects)
  else if (result === 'won') prepare(state, false, effects)
}

/**
 * Proposes again, under this replica's number, the entries that were found and are not known to be committed, and then
 * appends an opening entry. The leader serves once that entry is committed.
 *
 * It stops proposing at the first entry that does not follow its predecessor. Such an entry cannot be committed,
 * because a committed entry follows everything that its leader proposed before it, and all of that would have been
 * found too.
 */
function startLeading(state: RaftState, { found, elapsedMs }: Preparing, effects: Effect[]): void {
  const { log, commitIndex, hardState, settings } = state
  let before = originAt(log, commitIndex)
  invariant(before !== undefined, `entry ${commitIndex} is in memory, or directly before it`)
  let index = plus(commitIndex, 1)
  for (;;) {
    const entry = newest(log.entries[index - log.baseIndex - 1], found.get(index))
    if (entry === undefined || !follows(entry, before)) break
    putEntry(state, proposedIn(hardState.term, entry))
    before = originOf(entry)
    index = plus(index, 1)
  }
  dropFrom(state, index)
  const role = createLeader(state, index)
  appendOwn(state, role, 'noop', openingAfter(before))
  // Pages from the remaining acceptors may still fill the link and delay their replies. A leader that stepped down
  // because of that silence would collect all pages again, and meet the same silence. So the first replies may be late
  // by as long as the pages took.
  const restMs = Math.min(elapsedMs, maxPatience * settings.electionTimeoutMaxMs)
  // The first append has only the opening entry, because a follower that has the entries before it accepts them without
  // receiving them again.
  for (const peer of state.peers) {
    role.followers.set(peer, {
      ...createProgress(plus(index, -1)),
      pages: firstPageSize(settings),
      restMs,
      votes: true,
    })
  }
  state.patience = 1
  endTransfer(state, 'timedOut', effects)
  changeRole(state, role, 'the election was won', effects)
}

/** Returns the entry with the higher proposal number. If either entry was committed, it is that one. */
function newest(own: Entry | undefined, reported: Entry | undefined): Entry | undefined {
  return (reported?.term ?? 0) > (own?.term ?? 0) ? reported : own
}
