import {
  type CallEnd,
  type GroupId,
  type OwnerName,
  type ParticipantName,
  type Payload,
  type Reason,
  reasonCodes,
} from '@verdict/protocol'
import {
  decodeUndoNote,
  deferrerOf,
  encodeCallRefusal,
  transactionOfCall,
  undoKey,
  withLastError,
} from '@verdict/protocol/internal'
import type { CallTry, DeferredCallStore, FoundCall } from '../contract/deferred-call-store.ts'
import type { NewCall } from '../contract/new-call.ts'
import type { OpenOptions } from '../contract/open-options.ts'
import { Refusal } from '../contract/refusal.ts'
import type { OutboxContext } from './host.ts'
import { withdrawJob } from './withdrawal.ts'

// Replaces a refused job by its compensation (the calls in `otherwise`), and lets an operator stop, discard or
// compensate a job. Stores and messages call a compensation `undo`.

/** The result of replacing a job by its compensation. */
export type CompensationResult =
  | { readonly kind: 'replaced'; readonly group: GroupId; readonly calls: readonly NewCall[] }
  /** Another attempt has begun, or the COMMIT got no reply. The job's row decides. */
  | { readonly kind: 'unknown' }
  | { readonly kind: 'refused'; readonly reason: Reason }

/** Decodes a compensation into the jobs that the participant stores for it. */
export function compensationJobs(
  owningParticipant: ParticipantName,
  undo: Payload | undefined,
): readonly Pick<NewCall, 'operation' | 'input' | 'called'>[] {
  const { calls = [] } = decodeUndoNote(undo)
  return calls.map(({ participant, operation: { name, args } }) => ({
    operation: name,
    input: args,
    ...(participant !== owningParticipant && { called: participant }),
  }))
}

/**
 * Returns why the participant cannot forward those of the jobs that are for other participants. Undefined if it can, or
 * if that is not known yet.
 */
export async function relayRefusal(
  { participant, facts, relay }: Pick<OutboxContext, 'participant' | 'facts' | 'relay'>,
  group: GroupId,
  calls: readonly Pick<NewCall, 'called'>[],
): Promise<Reason | undefined> {
  const other = calls.find(({ called }) => called !== undefined)
  if (other === undefined) return undefined
  if (facts.cannotPrepare !== undefined) {
    const message = `${participant} cannot store a deferred call or a compensation for ${other.called}, because passing it on needs a two-phase commit, and ${facts.cannotPrepare}. Defer an operation of ${participant} that sends a request to ${other.called}, or enable prepared transactions.`
    return { code: reasonCodes.resourceRefused, message, retryable: false }
  }
  if (relay !== undefined) return await relay.refusal(group)
  const message = `The database of ${participant} cannot store deferred calls for other participants, such as ${other.called}.`
  return { code: reasonCodes.keepsNoCalls, message, retryable: false }
}

interface CompensationOptions extends OpenOptions {
  /** How long the new jobs are hidden from other instances. */
  readonly leaseMs: number
  /** If an operator starts the compensation, the call as the operator found it. */
  readonly found?: Pick<FoundCall, 'operation'>
}

/**
 * Replaces a job by its compensation, in one local transaction that deletes the job's row (rule R30). The store opens
 * that transaction only if no other attempt has begun since, because that attempt may have had an effect in another
 * system. If the compensation cannot be forwarded to its service, it is refused, and the job stays as it is.
 */
export async function replaceByCompensation(
  context: Pick<OutboxContext, 'participant' | 'facts' | 'relay'>,
  store: DeferredCallStore,
  claim: CallTry,
  { code, message, retryable }: Reason,
  { leaseMs, found, ...options }: CompensationOptions,
): Promise<CompensationResult> {
  const open = await store.open(claim, options)
  if (open === undefined) return { kind: 'unknown' }
  try {
    const { participant } = context
    const { operation } = open
    // A call that waits to be relayed is listed as `service.operation`. Its receiver would have reported this
    // participant as the deferrer.
    const isForOther = found !== undefined && found.operation !== operation
    const deferredBy =
      isForOther || open.undo === undefined ? participant : deferrerOf(participant, claim.key, open.undo)
    const refused = { participant, operation, key: claim.key, deferredBy, byOperator: found !== undefined }
    const undo = encodeCallRefusal({ code, message, retryable, ...refused })
    const calls = compensationJobs(participant, open.undo).map((call, index) => ({
      ...call,
      key: undoKey(claim.key, index + 1),
      undo,
      ...(call.called === undefined && { leaseMs }),
    }))
    const reason = await relayRefusal(context, open.group, calls)
    if (reason !== undefined) return { kind: 'refused', reason }
    const committed = await open.commit(calls)
    if (committed.kind === 'refused') return committed
    return committed.kind === 'busy' ? { kind: 'unknown' } : { kind: 'replaced', group: open.group, calls }
  } finally {
    await open.rollback()
  }
}

/** The group through which an operator sends a request, and the owner name that NATS has authenticated. */
export interface OperatorIdentity {
  readonly group: GroupId
  readonly as: OwnerName
}

type EndContext = Pick<OutboxContext, 'participant' | 'facts' | 'settings' | 'relay' | 'emit'>

/**
 * For an operator, stops the retries of a job, or ends a job that is no longer retried (rule R34). A job that may still
 * be retried cannot be ended, because an attempt could take effect in another system after the operator has checked
 * that system.
 * @returns false if the job is not in the required state, another request came first, or the COMMIT got no reply
 * @throws Refusal if the compensation cannot begin, or if the job may have reached another participant
 */
export async function endJob(
  context: EndContext,
  store: DeferredCallStore,
  { group, as }: OperatorIdentity,
  found: FoundCall,
  end: CallEnd,
): Promise<boolean> {
  const { last, state, undo } = found
  const { how, by, because } = end
  if (state !== (how === 'stopped' ? 'waiting' : 'failed')) return false
  if (how === 'undone' && compensationJobs(context.participant, undo).length === 0) return false
  const reason = { code: reasonCodes.operatorAborted, message: `${by} (${as}): ${because}`, retryable: false }
  const isEnded =
    how === 'undone'
      ? await beginCompensation(context, store, group, found, end, reason)
      : await store.settle(last, {
          reason: withLastError(reason, found),
          ...(how === 'stopped' ? { state: 'failed', isStopped: true } : { state: how }),
        })
  // The event is the only lasting record, because the rows of the job and of its compensation are deleted.
  if (isEnded) context.emit({ kind: 'call-ended', id: transactionOfCall(last.key), key: last.key, owner: as, ...end })
  return isEnded
}

/** Starts the compensation in the operator's group, because the group of the job may no longer exist. */
async function beginCompensation(
  context: EndContext,
  store: DeferredCallStore,
  group: GroupId,
  found: FoundCall,
  end: CallEnd,
  reason: Reason,
): Promise<boolean> {
  const { lockTimeoutMs, callBudgetMs } = context.settings
  const options = { lockTimeoutMs, budgetMs: callBudgetMs, leaseMs: 0, found }
  // A job for another participant is listed as `participant.operation`, but an operation's own name may contain a dot
  // too. Only the row tells them apart.
  if (found.operation.includes('.')) {
    const open = await store.open(found.last, { lockTimeoutMs, budgetMs: callBudgetMs })
    if (open === undefined) return false
    await open.rollback()
    const receiver = found.operation.slice(0, -`.${open.operation}`.length) as ParticipantName
    if (open.operation !== found.operation) await withdrawJob(context, group, { receiver, key: found.key }, end)
  }
  const ended = await replaceByCompensation(context, store, found.last, reason, options)
  if (ended.kind === 'refused') throw new Refusal(ended.reason.code, ended.reason.message, ended.reason.retryable)
  if (ended.kind === 'unknown') return false
  if (ended.group !== group)
    await store.retry(
      ended.calls.map(({ key }) => key),
      group,
    )
  context.relay?.onStored(group, ended.calls)
  return true
}

/**
 * The names of the operations that compensate a job. An operation of another participant is prefixed with that
 * participant's name.
 */
export function describeCompensation(owningParticipant: ParticipantName, undo: Payload | undefined): readonly string[] {
  return compensationJobs(owningParticipant, undo).map(({ called, operation }) =>
    called === undefined ? operation : `${called}.${operation}`,
  )
}
