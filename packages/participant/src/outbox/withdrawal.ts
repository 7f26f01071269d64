import {
  type CallEnd,
  type CallKey,
  type GroupId,
  type OwnerName,
  type ParticipantName,
  reasonCodes,
} from '@verdict/protocol'
import { passedKey, type Withdrawal, type WithdrawalResult } from '@verdict/protocol/internal'
import type { DeferredCallStore } from '../contract/deferred-call-store.ts'
import { Refusal } from '../contract/refusal.ts'
import type { OutboxContext } from './host.ts'

// A receiver without prepared transactions commits a job before its sender deletes it, so the sender's row does not
// prove that the receiver lacks the job. The sender knows neither how its receiver commits nor whether a relay has
// begun. Before it compensates a job for another participant, it therefore withdraws the job: the receiver confirms
// that it does not have the job, and refuses it from then on (rule R34).

/**
 * At the sender: withdraws a job from its receiver.
 * @throws Refusal if the receiver has the job, or does not confirm the opposite and the operator has not declared it
 *   gone
 */
export async function withdrawJob(
  { participant, relay }: Pick<OutboxContext, 'participant' | 'relay'>,
  group: GroupId,
  { receiver, key }: { readonly receiver: ParticipantName; readonly key: CallKey },
  { isReceiverGone }: CallEnd,
): Promise<void> {
  const noClient = { code: reasonCodes.keepsNoCalls, message: `${participant} has no client.`, retryable: false }
  const result: WithdrawalResult = (await relay?.withdraw(group, receiver, key)) ?? {
    kind: 'refused',
    reason: noClient,
  }
  if (result.kind === 'withdrawn') return
  if (result.kind === 'received')
    throw new Refusal(
      reasonCodes.resourceRefused,
      `The call was not undone, because ${receiver} has already received it, and has run it or will run it. Retry the call at ${participant}, which removes this copy and does not run the call twice. If the call has failed at ${receiver}, undo it there.`,
      false,
    )
  if (isReceiverGone) return
  const why = result.kind === 'silent' ? `No instance of ${receiver} is connected.` : result.reason.message
  throw new Refusal(
    result.kind === 'silent' ? reasonCodes.unreachable : reasonCodes.resourceRefused,
    `The call was not undone, because it may have reached ${receiver}, which has not confirmed the opposite. Repeat the command when ${receiver} is running. If ${receiver} will never run again, see docs/operate/runbooks/call-failed.md#calls-for-another-service. Cause: ${why}`,
    true,
  )
}

/**
 * At the receiver: answers the withdrawal of a job.
 * @param sender the owner of the request, which NATS has authenticated. So a client can withdraw only the jobs that it
 *   relays itself.
 * @throws Refusal if the store commits received jobs separately, and cannot refuse one that is still on its way
 */
export async function answerWithdrawal(
  participant: ParticipantName,
  store: DeferredCallStore,
  group: GroupId,
  { sender, key }: { readonly sender: OwnerName; readonly key: CallKey },
): Promise<Withdrawal> {
  const received = passedKey(key, sender)
  // A job that a two-phase commit has relayed is still at its sender only if the sender's database was restored from a
  // backup.
  if ((await store.find(received)) !== undefined) return { isWithdrawn: false }
  if (store.receive === undefined) return { isWithdrawn: true }
  if (store.withdraw !== undefined) return { isWithdrawn: await store.withdraw(received, group) }
  const message = `The outbox of ${participant} implements \`receive\`, but not \`withdraw\`.`
  throw new Refusal(reasonCodes.resourceRefused, message, false)
}
