import {
  type Answer,
  type Answerer,
  type Call,
  type InstanceId,
  makeToken,
  type Nonce,
  type ParticipantName,
  type TransactionId,
} from '@verdict/protocol'
import { offerMs, offerOperation, withoutArguments } from '@verdict/protocol/internal'
import { pause } from '../abort-signal.ts'
import type { CostCounter } from '../core/cost.ts'
import { beginQuestion, newOffers, noteOffer, offeringInstance } from '../core/instance-choice.ts'
import { firstCallTiming, type ResendTiming } from '../core/resend.ts'
import type { ClientContext } from './group.ts'
import { type RequestResult, request } from './request.ts'

/** Instances reply immediately if at all, so resends are frequent. */
const offerRequestTiming: ResendTiming = { ...firstCallTiming, resendMs: 200, maxResendMs: 400 }

/**
 * How long the later requests of a burst wait for further offers. Otherwise the quickest instance would get all of
 * them.
 */
const gatherMs = 5

/** The call that needs an instance. */
export interface Choice {
  readonly id: TransactionId
  readonly participant: ParticipantName
  readonly endsAtMs: number
  readonly signal: AbortSignal
  readonly costs: CostCounter
  readonly onResponderStatus: (hasNoResponders: boolean) => void
}

/**
 * Chooses the instance for an HTTP request (rule H11). It waits for a round trip only if no instance has made an offer
 * lately.
 */
export async function chooseInstance(context: ClientContext, choice: Choice): Promise<RequestResult<InstanceId>> {
  const { world, inbox, subjects, owner } = context
  const { clock, random } = world
  const { id, participant, endsAtMs, signal, costs, onResponderStatus } = choice
  const offers = context.offers.getOrInsertComputed(participant, () => newOffers())
  const subject = subjects.takenCall(participant, owner)
  const message = (): Call => offerRequest(context, id)
  const nowMs = clock.nowMs()
  const isPollDue = beginQuestion(offers, nowMs)
  const fresh = offeringInstance(offers, nowMs - offerMs, random.fraction())
  if (fresh !== undefined) {
    if (isPollDue) inbox.ask(subject, message())
    return { kind: 'answered', value: fresh }
  }
  // If no instance replies, they may all be slow. The request then waits at an instance whose offer has expired.
  const deadlineMs = offers.arrivedAtMs.size > 0 ? Math.min(endsAtMs, nowMs + offerRequestTiming.resendMs) : endsAtMs
  const response = await request<RequestResult<InstanceId>>(world, inbox, {
    subject,
    message,
    from: (by) => by.kind === 'participant' && by.participant === participant,
    read: readOffer,
    answersOnce: true,
    timing: offerRequestTiming,
    deadlineMs,
    signal,
    costs,
    onResponderStatus,
  })
  const result = response.kind === 'answered' ? response.value : response
  if (result.kind === 'gaveUp' && (result.unusableReply !== undefined || signal.aborted || deadlineMs === endsAtMs))
    return result
  if (result.kind === 'answered' && !isPollDue) await pause(clock, gatherMs, signal)
  const instance = offeringInstance(offers, Number.NEGATIVE_INFINITY, random.fraction())
  return instance === undefined ? await chooseInstance(context, choice) : { kind: 'answered', value: instance }
}

/**
 * Reports to all instances how many branches a transaction has now, because its first call may be waiting for a slot at
 * one of them (rule R7).
 */
export function announceRank(
  context: ClientContext,
  id: TransactionId,
  participant: ParticipantName,
  otherBranches: number,
): void {
  const { inbox, subjects, owner } = context
  inbox.ask(subjects.takenCall(participant, owner), { ...offerRequest(context, id), otherBranches })
}

/** Builds a request for offers. Its nonce is new, so that no instance takes it for a copy of the transaction's call. */
function offerRequest({ world }: ClientContext, id: TransactionId): Call {
  const nonce = makeToken<Nonce>(world.random.bytes(12))
  return { type: 'call', id, nonce, n: 1, operation: offerOperation, args: withoutArguments, leftMs: offerMs }
}

function readOffer(answer: Answer): { kind: 'answer'; value: RequestResult<InstanceId> } | undefined {
  if (answer.type === 'failure') {
    const unusableReply = { code: answer.code, message: answer.message, retryable: false }
    return { kind: 'answer', value: { kind: 'gaveUp', why: 'no-answer', unusableReply } }
  }
  if (answer.type !== 'result' || answer.result.kind !== 'free') return undefined
  return { kind: 'answer', value: { kind: 'answered', value: answer.instance } }
}

/** Records an offer of a participant to which the client sends HTTP requests. */
export function recordOffer({ offers, world }: ClientContext, by: Answerer, instance: InstanceId): void {
  const known = by.kind === 'participant' ? offers.get(by.participant) : undefined
  if (known !== undefined) noteOffer(known, instance, world.clock.nowMs())
}
