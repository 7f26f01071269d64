import {
  type Alone,
  type Answer,
  type BranchList,
  type Digest,
  isOnePhase,
  type ListedBranch,
  noteAtWork,
  noteIdle,
  type Operation,
  type ParticipantName,
  type TransactionId,
} from '@verdict/protocol'
import { readLone, type TransactionResult } from '../core/answer.ts'
import type { CostCounter } from '../core/cost.ts'
import { InDoubt } from '../core/errors.ts'
import { budgetAndGrace, graceMs } from '../core/options.ts'
import { goneAfterMs, persistentTiming, type ResendTiming } from '../core/resend.ts'
import { copiedRequest } from './copied-request.ts'
import type { ClientContext } from './group.ts'
import { type NoReply, type ReplyMeaning, request, type SendAttempt, wholeMs, withoutPeriod } from './request.ts'

/**
 * The participant may run operations and wait for locks, so the client waits long before it retries. Only this participant can decide, so there is no
 * time-out.
 */
const onePhaseTiming: ResendTiming = persistentTiming(1_000, 4_000)

/** Any instance may have received a one-shot transaction, and a suspended one does not reply. Asking which one has it is cheap. */
const oneShotTiming: ResendTiming = { ...onePhaseTiming, resendMs: 400 }

/**
 * Attempts that go to the instance with the branch before other instances are tried, too. It may only be busy, and another instance would write a
 * tombstone.
 */
const attemptsAtHolder = 2

/** A one-phase commit to be requested, or one whose outcome is not known. */
export interface OnePhaseRequest {
  readonly id: TransactionId
  readonly list: BranchList
  readonly digest: Digest
  /** Operations of a one-shot transaction that may still run. */
  readonly operations: readonly (readonly Operation[])[] | undefined
  /** The last call of an interactive transaction, if it was not sent before. */
  readonly lastCall?: Operation | undefined
  readonly begunAtMs: number
  readonly endsAtMs: number
  readonly signal: AbortSignal | undefined
  readonly costs?: CostCounter | undefined
}

/** The branch of a transaction with one participant, which is committed in one phase. Undefined for any other. */
export function onePhaseBranch(id: TransactionId, list: BranchList): ListedBranch | undefined {
  return isOnePhase(id, list) ? list[0] : undefined
}

/**
 * Requests a one-phase commit until the participant replies with the outcome (rule R9). The request goes to the instance with the branch, and to any
 * once that is gone. That of a one-shot transaction goes to any instance. All instances that may have it are asked before another copy is sent. No
 * reply and no responders say nothing of the outcome.
 * @throws InDoubt
 */
export async function commitOnePhase(
  context: ClientContext,
  branch: ListedBranch,
  sealed: OnePhaseRequest,
): Promise<TransactionResult> {
  const { world, inbox, subjects, owner, decidedBy } = context
  const { id, list, digest, operations, lastCall, begunAtMs, endsAtMs, signal, costs } = sealed
  const { participant } = branch
  const anyInstance = subjects.firstCall(participant, owner)
  const named = branch.kind === 'called' ? subjects.call(participant, branch.instance, owner) : undefined
  // Read before the first attempt: instances that reply later may have another store.
  const lastDecider = branch.kind === 'oneShot' ? decidedBy.get(participant) : undefined
  const holder = new BranchHolder()
  const { copies, subject: oneShot } = copiedRequest(context, participant, endsAtMs)
  const response = await request<TransactionResult>(world, inbox, {
    subject: (sending) =>
      named === undefined ? oneShot(sending) : holder.getsNextAttempt(sending) ? named : anyInstance,
    isBrief: () => copies.isAsking,
    message: ({ nowMs, attempt }: SendAttempt): Alone => ({
      type: 'alone',
      id,
      list,
      digest,
      // After the budget no operation runs any more. The request then only asks for the outcome, or makes sure that there is none.
      ...(operations?.[0] !== undefined && nowMs < endsAtMs && !copies.isAsking && { operations: operations[0] }),
      ...(lastCall !== undefined && nowMs < endsAtMs && { lastCall }),
      leftMs: Math.max(0, Math.round(endsAtMs - nowMs)),
      ageMs: wholeMs(nowMs - begunAtMs),
      again: attempt > 1,
      ...(lastDecider !== undefined && attempt > 1 && { lastHeard: lastDecider }),
    }),
    from: (by) => by.kind === 'participant' && by.participant === participant,
    read: (answer) => {
      const taken = readAnswer(answer, participant, sealed)
      if (answer.type !== 'loneDecided') return taken
      if (taken?.kind === 'answer') decidedBy.set(participant, answer.instance)
      else if (taken?.kind === 'underway') noteAtWork(copies, answer.instance)
      else if (taken?.kind === 'noted') noteIdle(copies, answer.instance)
      return taken
    },
    concernsOutcome: true,
    timing: named === undefined ? oneShotTiming : onePhaseTiming,
    deadlineMs: endsAtMs + graceMs,
    signal,
    costs,
  })
  if (response.kind === 'answered') return response.value
  const cause = signal?.aborted ? signal.reason : undefined
  throw new InDoubt(id, whyUnanswered(response, participant, endsAtMs - begunAtMs), { list, cause })
}

/**
 * Decides whether the next attempt goes to the instance with the branch. Any other instance would write a tombstone for a branch that it does not
 * find.
 */
class BranchHolder {
  #sentAtMs = 0
  #absentSinceMs: number | undefined
  #isGone = false
  #deliveredAttempts = 0

  getsNextAttempt({ nowMs, attempt, hasNoResponders }: SendAttempt): boolean {
    if (attempt > 1 && !hasNoResponders) {
      this.#deliveredAttempts += 1
      this.#absentSinceMs = undefined
    } else if (hasNoResponders) {
      this.#absentSinceMs ??= this.#sentAtMs
      // An instance is one run of a process: it does not come back.
      this.#isGone ||= nowMs - this.#absentSinceMs >= goneAfterMs
    }
    this.#sentAtMs = nowMs
    const others = this.#deliveredAttempts >= attemptsAtHolder && this.#deliveredAttempts % 2 === 0
    return !this.#isGone && (hasNoResponders || !others)
  }
}

function readAnswer(
  answer: Answer,
  participant: ParticipantName,
  { id, digest, operations }: OnePhaseRequest,
): ReplyMeaning<TransactionResult> {
  if (answer.type === 'failure') {
    const reason = { code: answer.code, message: answer.message, retryable: false }
    return { kind: 'answer', value: { kind: 'unusable', reason } }
  }
  if (answer.type !== 'loneDecided' || answer.id !== id || answer.digest !== digest) return undefined
  if (answer.answer.kind === 'underway') return { kind: 'underway' }
  if (answer.answer.kind === 'free') return { kind: 'noted' }
  const reading = readLone(answer, participant, { digest, operations })
  if (reading === undefined) return undefined
  return reading.kind === 'final' ? { kind: 'answer', value: reading.conclusion } : { kind: 'again' }
}

/** Describes why a participant's reply is missing. */
function whyUnanswered({ why, unusableReply }: NoReply, participant: string, budgetMs: number): string {
  if (unusableReply !== undefined) return withoutPeriod(unusableReply.message)
  switch (why) {
    case 'no-answer':
      return `${participant}, which decides this one-phase commit, did not answer ${budgetAndGrace(budgetMs)}`
    case 'unreachable':
      return `${participant}, which decides this one-phase commit, could not be reached. Check that its service runs, under this name and in the same namespace`
    case 'cancelled':
      return 'the caller stopped waiting for the answer'
  }
}
