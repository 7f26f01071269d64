import { invariant } from '@verdict/runtime/internal'
import type { LogIndex, ReplicaId } from '../log/entry.ts'
import { checksumAfter, isSameStateImage, type StagedChunk, type StateImageHeader } from '../log/state-image.ts'
import { dropContradiction, type Effect } from './effect.ts'
import { createLog } from './log.ts'
import type { StateImageChunk } from './message.ts'
import { type Follower, type RaftState, send, setMemberships } from './state.ts'

/**
 * Whether a complete state image is about to replace the log and the space. Until it has, no entry is accepted or
 * applied, because the entry's changes would be lost, or mixed with the state image.
 */
export function isInstalling({ incoming }: RaftState): boolean {
  return incoming?.chunk.done === true
}

/**
 * Accepts the next values of a state image, or replies with the staged position (Raft paper, section 7, figure 13).
 * @param hasAlready whether the log already has the state image's last entry. If so, the replica needs no state image,
 * and keeps the entries that follow.
 */
export function receiveStateImageChunk(
  state: RaftState,
  role: Follower,
  from: ReplicaId,
  chunk: StateImageChunk,
  hasAlready: boolean,
  effects: Effect[],
): void {
  const { header, after, values, checksum } = chunk
  if (isInstalling(state)) return // the reply after the installation covers this chunk, too
  if (hasAlready) {
    reportMatch(state, role, header.index)
    return
  }
  if (header.index <= role.receivedIndex) {
    dropContradiction(
      from,
      `its state image ${header.index}:${header.term} contradicts the log that came from it`,
      effects,
    )
    return
  }
  if (state.incoming !== undefined) return // the reply to that chunk follows
  if (state.staged !== undefined && !isSameStateImage(state.staged.header, header)) state.staged = undefined
  const isNext = after === (state.staged?.position ?? '')
  if (isNext && checksumAfter(state.staged?.checksum ?? 0, values) === checksum) {
    state.incoming = { chunk, phase: 'arrived' }
    return
  }
  if (isNext) state.staged = undefined
  reportPosition(state, header, effects)
}

/** Returns the chunk for the next write, if there is one. */
export function takeChunk(state: RaftState): StagedChunk | undefined {
  const { incoming } = state
  if (incoming?.phase !== 'arrived') return undefined
  incoming.phase = 'staging'
  const { header, after, values, checksum } = incoming.chunk
  return { header, after, values, checksum }
}

/**
 * Returns the header of the state image that should be installed now, if there is one. The old log was needed up to
 * this point.
 */
export function takeComplete({ incoming }: RaftState): StateImageHeader | undefined {
  if (incoming?.phase !== 'complete') return undefined
  incoming.phase = 'installing'
  return incoming.chunk.header
}

/** Updates the incoming state image after a write, which has either staged its chunk or installed it. */
export function stateImagePersisted(state: RaftState, effects: Effect[]): void {
  const { incoming } = state
  if (incoming === undefined) return
  const { header, after, values, checksum, done } = incoming.chunk
  if (incoming.phase === 'staging') {
    state.staged = { header, position: values.at(-1)?.[0] ?? after, checksum }
    if (done) incoming.phase = 'complete'
    else {
      state.incoming = undefined
      reportPosition(state, header, effects)
    }
  } else if (incoming.phase === 'installing') installed(state, header, effects)
}

/** Starts an empty log after the state image, and adopts the state image's membership. */
function installed(state: RaftState, header: StateImageHeader, effects: Effect[]): void {
  const { role } = state
  const { index, term, membership } = header
  invariant(role.kind !== 'leader', `a leader has all entries of state image ${index}`)
  invariant(
    index > state.commitIndex,
    `state image ${index} is newer than what is committed here, ${state.commitIndex}`,
  )
  state.incoming = undefined
  state.staged = undefined
  state.log = createLog(index, term, [])
  state.commitIndex = index
  state.appliedIndex = index
  state.appliedHandedIndex = index
  const [applied] = state.memberships
  invariant(applied !== undefined, 'there is always a membership')
  setMemberships(state, membership.index > applied.index ? [applied, membership] : [applied])
  if (role.kind === 'follower') reportMatch(state, role, index)
  effects.push({ kind: 'notice', event: { kind: 'snapshotInstalled', index, term } })
}

/** Reports that this log matches the leader's up to the end of a state image. All of those entries are committed. */
function reportMatch(state: RaftState, role: Follower, index: LogIndex): void {
  if (index > role.receivedIndex) role.receivedIndex = index
  if (index > state.commitIndex) state.commitIndex = index
  role.reportedIndex = 0 as LogIndex
  role.owesReply = true
}

function reportPosition(state: RaftState, header: StateImageHeader, effects: Effect[]): void {
  const { role, staged } = state
  if (role.kind !== 'follower' || role.leader === undefined) return
  const { index, term: snapshotTerm } = header
  const { position, checksum } = staged ?? { position: '', checksum: 0 }
  const { term } = state.hardState
  send(state, role.leader, { kind: 'snapshotReply', term, index, snapshotTerm, position, checksum }, effects)
}
