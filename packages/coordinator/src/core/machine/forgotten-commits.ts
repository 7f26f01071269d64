import { type DecisionRecord, type Epoch, type ParticipantName, parseId, type TransactionId } from '@verdict/protocol'
import type { StateSpace } from '@verdict/raft'
import { type ReadableSpace, StoredValue } from './stored-value.ts'

/** Stands for every participant. No name has this character. */
const allParticipants = '*'

type ParticipantOrAll = ParticipantName | typeof allParticipants

/**
 * The latest epoch of a deleted commit in which the participant had prepared a branch. It had committed that branch by
 * then. If one of that epoch or before returns prepared, its store was restored, even if that looks like a restart
 * (rule R13). The store itself could not hold this epoch, since it would be restored, too.
 */
const epochs = new StoredValue<Epoch, [ParticipantOrAll]>((participant) => `forgotten-commits/${participant}`)

function forgottenUpTo(space: ReadableSpace, participant: ParticipantOrAll): Epoch {
  return epochs.get(space, participant) ?? (0 as Epoch)
}

function raise(space: StateSpace, participant: ParticipantOrAll, epoch: Epoch): void {
  if (epoch > forgottenUpTo(space, participant)) epochs.put(space, epoch, participant)
}

/**
 * Starts to keep these epochs. For commits that were deleted before, up to the horizon, the participants are unknown.
 */
export function startForgottenCommits(space: StateSpace, horizon: Epoch): void {
  raise(space, allParticipants, horizon)
}

/** Stores the epoch of a commit that is being deleted, for each of its participants. */
export function noteForgotten(space: StateSpace, { id, outcome, branches }: DecisionRecord): void {
  if (outcome !== 'committed') return
  for (const { participant, vote } of branches) if (vote === 'prepared') raise(space, participant, parseId(id).epoch)
}

/**
 * Whether an abort must be retained beyond the horizon: a participant without a vote may hold a branch, and has
 * committed others before. Without the record the answer would be that the branch may have committed, and it would stay
 * prepared until an operator looks at it.
 */
export function isStillAwaited(space: ReadableSpace, { outcome, settled, branches }: DecisionRecord): boolean {
  if (outcome !== 'aborted' || settled) return false
  return branches.some(({ participant, vote, token }) => {
    return vote === 'unknown' && token === undefined && forgottenUpTo(space, participant) > 0
  })
}

/** Whether a transaction without a record may have committed this participant's branch, and was deleted since. */
export function mayHaveCommitted(space: ReadableSpace, participant: ParticipantName, id: TransactionId): boolean {
  return parseId(id).epoch <= Math.max(forgottenUpTo(space, participant), forgottenUpTo(space, allParticipants))
}
