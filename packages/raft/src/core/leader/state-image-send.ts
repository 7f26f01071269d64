import { plus, type ReplicaId } from '../log/entry.ts'
import { checksumAfter, isSameStateImage } from '../log/state-image.ts'
import { startCatchUp } from './catch-up.ts'
import type { Effect } from './effect.ts'
import type { Event } from './event.ts'
import type { StateImageReply } from './message.ts'
import { probeFrom } from './progress.ts'
import { type Leader, type OutgoingStateImage, type Progress, type RaftState, send } from './state.ts'

/**
 * The minimum size of a chunk. Smaller chunks would cost more in round trips than they save in delay for the heartbeats
 * queued behind them.
 */
const minChunkBytes = 8 * 1024

/** Starts a state image for a follower whose next entries are compacted (Raft paper, section 7). */
export function startStateImage(state: RaftState, event: Event & { readonly kind: 'compacted' }): void {
  const progress = followerOf(state, event.to)
  if (progress === undefined) return
  progress.loading = false
  if (progress.mode === 'state-image' || event.prevIndex !== plus(progress.nextIndex, -1)) return
  progress.mode = 'state-image'
  progress.inFlight = []
  progress.catchUp = undefined
  progress.outgoing = {
    header: undefined,
    after: '',
    checksum: 0,
    maxBytes: state.settings.maxAppendBytes,
    chunk: undefined,
    sinceProgressMs: 0,
  }
}

/** Requests the next chunk from the store. No new state image is written for a silent follower. */
export function readNextChunk(state: RaftState, to: ReplicaId, progress: Progress, effects: Effect[]): void {
  const { outgoing } = progress
  if (outgoing === undefined || outgoing.chunk !== undefined) return
  if (outgoing.header === undefined && progress.silentMs >= state.settings.electionTimeoutMinMs) return
  outgoing.chunk = { round: undefined, elapsedMs: 0, overtakenMs: undefined }
  const { header, after, maxBytes } = outgoing
  effects.push({ kind: 'readStateImage', to, header, after, maxBytes })
}

/** Sends a chunk that was read, if the follower still waits for it. */
export function sendChunk(
  state: RaftState,
  event: Event & { readonly kind: 'stateImageRead' },
  effects: Effect[],
): void {
  const { to, header, after, values, done } = event
  const { role } = state
  const outgoing = followerOf(state, to)?.outgoing
  if (role.kind !== 'leader' || outgoing === undefined || after !== outgoing.after) return
  if (outgoing.header !== undefined && !isSameStateImage(outgoing.header, header)) return
  outgoing.header = header
  outgoing.chunk = { round: ++role.round, elapsedMs: 0, overtakenMs: undefined }
  const checksum = checksumAfter(outgoing.checksum, values)
  const { term } = state.hardState
  send(state, to, { kind: 'snapshotChunk', term, header, after, values, checksum, done }, effects)
}

/**
 * Continues after the position that the follower has on disk, which may stem from an earlier leader or run. A reply
 * without progress is ignored, and the timer resends the chunk. Otherwise each duplicated reply would double all
 * following chunks.
 */
export function continueStateImage(state: RaftState, progress: Progress, reply: StateImageReply): void {
  const { outgoing } = progress
  const { position, checksum } = reply
  const isCurrentStateImage = outgoing?.header?.index === reply.index && outgoing.header.term === reply.snapshotTerm
  if (!isCurrentStateImage || position === outgoing.after) return
  outgoing.maxBytes = nextChunkBytes(state, outgoing)
  outgoing.after = position
  outgoing.checksum = checksum
  outgoing.chunk = undefined
  outgoing.sinceProgressMs = 0
}

/**
 * Adapts the chunk size to the link. Heartbeats wait behind a chunk, so a chunk must arrive well before the follower
 * suspects its leader.
 */
function nextChunkBytes({ settings }: RaftState, { maxBytes, chunk }: OutgoingStateImage): number {
  const { electionTimeoutMinMs, maxAppendBytes } = settings
  const elapsedMs = chunk?.elapsedMs ?? 0
  if (elapsedMs > 0.75 * electionTimeoutMinMs) return Math.min(maxBytes, Math.max(minChunkBytes, maxBytes / 2))
  return elapsedMs < electionTimeoutMinMs / 8 ? Math.min(maxAppendBytes, maxBytes * 2) : maxBytes
}

/**
 * Starts the timeout for a chunk's reply once the follower has replied to a later heartbeat. By then the chunk has
 * either arrived or been lost, however slow the link is.
 */
export function overtakeChunk({ outgoing }: Progress, round: number): void {
  const chunk = outgoing?.chunk
  if (chunk?.round !== undefined && round >= chunk.round) chunk.overtakenMs ??= 0
}

/** Returns to appends once the follower has installed the state image. */
export function completeStateImage(state: RaftState, to: ReplicaId, progress: Progress, effects: Effect[]): void {
  const index = progress.outgoing?.header?.index
  if (index === undefined || progress.matchIndex < index) return
  releaseStateImage(to, progress, effects)
  progress.mode = 'replicate'
  progress.nextIndex = plus(progress.matchIndex, 1)
  progress.catchUp = startCatchUp(state, progress)
  effects.push({ kind: 'notice', event: { kind: 'snapshotSent', to, index } })
}

/**
 * Advances the timers of outgoing state images. Resends a chunk that got no reply, and abandons the state image of a
 * follower that makes no progress.
 */
export function waitForStateImages(state: RaftState, elapsedMs: number, effects: Effect[]): void {
  if (state.role.kind !== 'leader') return
  const { snapshotResendMs, snapshotPatienceMs } = state.settings
  for (const [to, progress] of state.role.followers) {
    const { outgoing } = progress
    if (outgoing === undefined) continue
    const { chunk } = outgoing
    if (chunk !== undefined) {
      chunk.elapsedMs += elapsedMs
      if (chunk.overtakenMs !== undefined) chunk.overtakenMs += elapsedMs
      const waitedMs = chunk.round === undefined ? chunk.elapsedMs : (chunk.overtakenMs ?? 0)
      if (waitedMs >= snapshotResendMs) outgoing.chunk = undefined
    }
    if (outgoing.header !== undefined) outgoing.sinceProgressMs += elapsedMs
    if (outgoing.sinceProgressMs < snapshotPatienceMs) continue
    releaseStateImage(to, progress, effects)
    probeFrom(progress, plus(progress.matchIndex, 1))
  }
}

/** Releases all state images, because this replica does not lead any more. */
export function releaseStateImages({ followers }: Pick<Leader, 'followers'>, effects: Effect[]): void {
  for (const [to, progress] of followers) releaseStateImage(to, progress, effects)
}

/** Releases a follower's state image. */
export function releaseStateImage(to: ReplicaId, progress: Progress, effects: Effect[]): void {
  if (progress.outgoing === undefined) return
  progress.outgoing = undefined
  effects.push({ kind: 'releaseStateImage', to })
}

function followerOf({ role }: RaftState, id: ReplicaId): Progress | undefined {
  return role.kind === 'leader' ? role.followers.get(id) : undefined
}
