import {
  type BranchList,
  branchOf,
  type DecisionRecord,
  type Digest,
  digestOf,
  type Epoch,
  type Found,
  type HeldBranch,
  type InquiryAnswer,
  isOnePhase,
  type ParticipantName,
  parseId,
  type SweepAnswer,
  type Token,
  type TransactionId,
} from '@verdict/protocol'
import { isResolved } from './machine/hazards.ts'
import { isRecordOf, type StoredRecord } from './machine/records.ts'

type HolderAnswer = InquiryAnswer['answers'][number]

type KnownRecord = DecisionRecord & Pick<StoredRecord, 'restored' | 'retold'>

/**
 * The answer to a participant that holds a prepared branch (rule R8). `unknown` means that the commit must be resumed
 * (rule R6); every other answer is final. `expired` needs a leadership check before it is sent. `isRollbackForced`
 * returns whether an operator has forced the rollback of a branch without an outcome (rule R13).
 */
export function answerHolder(
  record: KnownRecord | undefined,
  horizon: Epoch,
  requester: ParticipantName,
  held: { readonly id: TransactionId; readonly digest: Digest; readonly token?: Token },
  isRollbackForced: () => boolean = () => false,
): HolderAnswer | 'unknown' {
  const { id, digest } = held
  const withoutOutcome = (answer: 'discard' | 'expired'): HolderAnswer => {
    return { id, digest, answer: isRollbackForced() ? 'released' : answer }
  }
  if (record === undefined) return parseId(id).epoch <= horizon ? withoutOutcome('expired') : 'unknown'
  if (!isRecordOf(record, digest)) return withoutOutcome('discard')
  const branch = record.branches.find(({ participant }) => participant === requester)
  const named = {
    ...(branch?.token === undefined ? {} : { token: branch.token }),
    ...(record.trace === undefined ? {} : { trace: record.trace }),
  }
  if (record.outcome === 'aborted') return { id, digest, answer: 'aborted', ...named }
  // The record may lack a part of the list. The digest binds the whole list, and a participant that holds a branch
  // under it has voted for it.
  if (record.restored && branch === undefined)
    return { id, digest, answer: 'committed', ...named, ...(held.token && { token: held.token }) }
  // An operator has done by hand what the branch was to do, so a late copy of it must not do it again. The answer
  // covers only this copy: the counted branch may return with its database.
  const copy = held.token === branch?.token ? undefined : held.token
  if (copy !== undefined && isResolved(record, requester)) return { ...withoutOutcome('discard'), token: copy }
  return branch?.vote === 'prepared' ? { id, digest, answer: 'committed', ...named } : withoutOutcome('discard')
}

/**
 * The answer to an instance whose waiters have found a prepared branch (rule R38). They skip a branch that is
 * `pending`, and may apply a commit. A branch that may have changed data gets its commit even while the delivery holds
 * it back (rule R7), because otherwise the failure of another service would stop its own.
 */
export function answerWaiter(
  record: KnownRecord | undefined,
  horizon: Epoch,
  requester: ParticipantName,
  held: HeldBranch,
): HolderAnswer {
  const answer = answerHolder(record, horizon, requester, held)
  const isUnchanged = record?.branches.some(
    ({ participant, token, unchanged }) => unchanged && participant === requester && token === held.token,
  )
  if (answer !== 'unknown' && answer.answer === 'committed' && !isUnchanged) return answer
  return { id: held.id, digest: held.digest, answer: 'pending' }
}

/**
 * Whether an answer is based on a record. Only such an answer may be sent without a leadership check (rules R1, R3).
 */
export function restsOnRecord({ answer }: HolderAnswer): boolean {
  return answer === 'committed' || answer === 'aborted' || answer === 'discard'
}

/**
 * The answer about a committed row that a participant wants to delete (rule R12). `forgotten` needs a leadership check
 * before it is sent. It is also the answer for rows that the group never had a record of. `predatesRestore` is true if
 * the transaction is older than the last restore of the group. Participants then sweep all such rows at once, and may
 * delete most of them though there is a record.
 */
export function answerSweep(
  record: KnownRecord | undefined,
  horizon: Epoch,
  id: TransactionId,
  predatesRestore = false,
): SweepAnswer['answers'][number] {
  const isDone = record === undefined || (predatesRestore && needsNoRow(record))
  return { id, answer: isDone && parseId(id).epoch <= horizon ? 'forgotten' : 'kept' }
}

/**
 * Whether participants may delete their rows of this commit. A participant that receives the outcome again must have
 * its row. After a restore only young outcomes are sent again, and others only to participants that still hold a
 * branch.
 */
function needsNoRow({ outcome, settled, restored, retold }: KnownRecord): boolean {
  return outcome === 'committed' && (restored === true || (settled && !retold))
}

/** Whether this opening is the one whose vote was counted: only its row acknowledges the outcome (rule R8). */
export function isCounted(record: DecisionRecord, requester: ParticipantName, token: Token): boolean {
  return record.branches.some((branch) => branch.participant === requester && branch.token === token)
}

/** The list in an inquiry, if its digest matches and it names the participant's branch. */
export function trustedList(requester: ParticipantName, held: HeldBranch): BranchList | undefined {
  if (held.list === undefined || digestOf(held.id, held.list) !== held.digest) return undefined
  if (isOnePhase(held.id, held.list)) return undefined
  const branch = branchOf(held.list, requester)
  if (branch === undefined) return undefined
  return branch.kind === 'called' && branch.token !== held.token ? undefined : held.list
}

/** The applied record, for a look. `none` and `expired` need a leadership check before they are sent. */
export function lookUp(record: DecisionRecord | undefined, horizon: Epoch, id: TransactionId): Found {
  if (record === undefined) return { kind: parseId(id).epoch <= horizon ? 'expired' : 'none', id }
  const { outcome, digest, branches, reason, actor, settled, hazards, decidedAtMs, trace, about } = record
  const found = { kind: 'recorded', id, outcome, digest, branches, actor, settled, hazards, decidedAtMs } as const
  return { ...found, ...(reason && { reason }), ...(trace && { trace }), ...(about && { about }) }
}
