import {
  type CalledBranch,
  type CallResult,
  type InstanceId,
  maxBranches,
  maxCallsPerBranch,
  type Operation,
  type ParticipantName,
  type Reason,
  type Token,
} from '@verdict/protocol'
import { type DelegatedCalls, maxDelegatedInCommit } from '@verdict/protocol/internal'
import { ClientError, tooManyBranches } from './errors.ts'

/** The instance that holds a branch, and the token of the opening. Known once the first call has a reply. */
export interface Opening {
  readonly instance: InstanceId
  readonly token: Token
}

/** What the reply to a call says of the branch. Participants of earlier releases say nothing. */
export type BranchReport = Omit<Extract<CallResult['result'], { kind: 'value' }>, 'kind' | 'value'>

/** What the client knows of one branch of a transaction. */
export interface OpenedBranch {
  readonly participant: ParticipantName
  opening: Opening | undefined
  /** The instance of this process, if `tx.local` runs code in the branch. */
  readonly here: InstanceId | undefined
  /** Calls that were sent. The last one may not have a reply yet. */
  sent: number
  answered: number
  /** Whether the branch has written, as its last reply says. Undefined if it does not say so: then the branch counts as one that has written. */
  written: boolean | undefined
  /** Whether its instance takes the last call of the branch with the request for a one-phase commit. */
  takesLastCall: boolean
  /** Whether its last reply says that its instance accepts `seal`. */
  takesSeal?: boolean
  /** Whether its last reply has asked for the outcome. A branch that has only read does not get it from the group. */
  wantsOutcome?: boolean
  /** Whether several copies of its first call were sent. The others may hold locks until they are released. */
  hasCopies?: boolean
}

/**
 * The branches of one running transaction, and whether it can still commit. Plain data. After a call that failed or had no reply, the effect on its
 * branch is not known: the transaction can only roll back (rule R5).
 */
export interface EnlistedBranches {
  readonly byParticipant: Map<ParticipantName, OpenedBranch>
  rollbackReason: Reason | undefined
  /** The last call of the only branch, if it is sent with the commit request. See `branchForLastCall`. */
  lastCall: Operation | undefined
  /** No call may follow: the list is sealed, or the transaction has ended. */
  sealed: boolean
  /** The delegated calls, for the picture of the transaction. Absent until there is one. */
  delegated?: DelegatedCalls[]
}

export function newEnlistedBranches(): EnlistedBranches {
  return { byParticipant: new Map(), rollbackReason: undefined, lastCall: undefined, sealed: false }
}

/**
 * Returns the branch of a call that is about to be sent, and the number of that call.
 * @param here the instance of this process, for code that can run nowhere else
 * @throws ClientError
 */
export function beginCall(
  branches: EnlistedBranches,
  participant: ParticipantName,
  here?: InstanceId,
): { branch: OpenedBranch; n: number } {
  if (branches.sealed) {
    throw new ClientError(
      'transaction-over',
      `${participant} was called after the transaction callback had returned, so the transaction continues without this call. Await every call inside the callback.`,
    )
  }
  const known = branches.byParticipant.get(participant)
  if (known === undefined && branches.byParticipant.size >= maxBranches) throw tooManyBranches(participant, maxBranches)
  const branch = known ?? newBranch(participant, here)
  if (here !== undefined && branch.here !== here) {
    throw new ClientError(
      'bad-option',
      `${participant} was called with tx.on before tx.local, so its branch may be running in another instance. Call tx.local first.`,
    )
  }
  if (branch.sent >= maxCallsPerBranch) {
    throw new ClientError(
      'too-many-calls',
      `${participant} takes at most ${maxCallsPerBranch} calls in a transaction (not configurable). Combine several calls into one operation.`,
      'maxCallsPerBranch',
    )
  }
  if (branch.sent !== branch.answered) throw new Error(`Broken invariant: two calls to ${participant} at once.`)
  branches.byParticipant.set(participant, branch)
  branch.sent += 1
  return { branch, n: branch.sent }
}

function newBranch(participant: ParticipantName, here: InstanceId | undefined): OpenedBranch {
  const report = { written: undefined, takesLastCall: false }
  return { participant, opening: undefined, here, sent: 0, answered: 0, ...report }
}

/** Counts a delegated call. Beyond the limit of a commit request, further operations are left out. */
export function noteDelegated(
  branches: EnlistedBranches,
  caller: ParticipantName,
  called: ParticipantName,
  operation: string,
): void {
  branches.delegated ??= []
  const { delegated } = branches
  const known = delegated.find((one) => one.caller === caller && one.called === called && one.operation === operation)
  if (known !== undefined) delegated[delegated.indexOf(known)] = { ...known, count: known.count + 1 }
  else if (delegated.length < maxDelegatedInCommit) delegated.push({ caller, called, operation, count: 1 })
}

/** Records that a call took effect. */
export function noteAnswer(branch: OpenedBranch, opening: Opening, report: BranchReport): void {
  const { written, takesLastCall, takesSeal, wantsOutcome } = report
  branch.opening ??= opening
  branch.answered += 1
  branch.written = written
  branch.takesSeal = takesSeal === true
  branch.wantsOutcome = wantsOutcome === true
  branch.takesLastCall ||= takesLastCall === true // only the first reply says it
}

/** The transaction can only roll back from now on. The first reason is kept, and reported to the caller. A sealed list is not changed. */
export function setRollbackOnly(branches: EnlistedBranches, reason: Reason): void {
  if (!branches.sealed) branches.rollbackReason ??= reason
}

/** Returns every branch that a call was ever sent to, for the branch list (rule R4). */
export function calledBranches(branches: EnlistedBranches): CalledBranch[] {
  if (branches.rollbackReason !== undefined)
    throw new Error('Broken invariant: a transaction that must roll back is sealed.')
  branches.sealed = true
  const unsent = branches.lastCall === undefined ? 0 : 1
  return [...branches.byParticipant.values()].map(({ participant, opening, sent, answered }) => {
    if (opening === undefined || sent !== answered)
      throw new Error(`Broken invariant: ${participant} has not answered.`)
    return { kind: 'called', participant, ...opening, calls: answered + unsent }
  })
}

/** The known openings, which can be released. */
export function openings(branches: EnlistedBranches): { participant: ParticipantName; opening: Opening }[] {
  return [...branches.byParticipant.values()].flatMap(({ participant, opening }) =>
    opening === undefined ? [] : [{ participant, opening }],
  )
}
