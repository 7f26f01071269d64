import {
  type CallEnd,
  type GroupId,
  type OwnerName,
  type ParticipantName,
  type Payload,
  type Reason,
  reasonCodes,
} from '@verdict/protocol'
import { decodeUndoNote, deferrerOf, encodeCallRefusal, transactionOfCall, undoKey } from '@verdict/protocol/internal'
import type { CallTry, DeferredCallStore, FoundCall, NewCall } from '../contract/deferred-call-store.ts'
import type { OpenOptions } from '../contract/open-options.ts'
import { Refusal } from '../contract/refusal.ts'
import type { OutboxContext } from './host.ts'

/** What became of a call that was to be replaced by its undo. */
export type UndoResult =
  | { readonly kind: 'undone'; readonly group: GroupId; readonly calls: readonly NewCall[] }
  /** Another try has begun, or the COMMIT had no reply: the row decides. */
  | { readonly kind: 'unknown' }
  | { readonly kind: 'refused'; readonly reason: Reason }

/** The calls of an undo, as the participant keeps them. */
export function plannedUndo(
  own: ParticipantName,
  undo: Payload | undefined,
): readonly Pick<NewCall, 'operation' | 'input' | 'called'>[] {
  const { calls = [] } = decodeUndoNote(undo)
  return calls.map(({ participant, operation: { name, args } }) => ({
    ...{ operation: name, input: args },
    ...(participant !== own && { called: participant }),
  }))
}

/** Why the participant cannot pass these calls on, if some are for others. Undefined if it can, or while that is not known. */
export async function passingRefusal(
  { participant, facts, callsForOthers }: Pick<OutboxContext, 'participant' | 'facts' | 'callsForOthers'>,
  group: GroupId,
  calls: readonly Pick<NewCall, 'called'>[],
): Promise<Reason | undefined> {
  const other = calls.find(({ called }) => called !== undefined)
  if (other === undefined) return undefined
  if (facts.cannotPrepare !== undefined) {
    const message = `${participant} cannot store a deferred call or a compensation for ${other.called}, because passing it on needs a two-phase commit, and ${facts.cannotPrepare}. Defer an operation of ${participant} that sends a request to ${other.called}, or enable prepared transactions.`
    return { code: reasonCodes.resourceRefused, message, retryable: false }
  }
  if (callsForOthers !== undefined) return await callsForOthers.refusal(group)
  const message = `The database of ${participant} cannot store deferred calls for other participants, such as ${other.called}.`
  return { code: reasonCodes.keepsNoCalls, message, retryable: false }
}

interface UndoOptions extends OpenOptions {
  /** How long the new calls are left to this instance. */
  readonly leaseMs: number
  /** If an operator starts the compensation, the call as the operator found it. */
  readonly found?: Pick<FoundCall, 'operation'>
}

/**
 * Replaces a call by its undo, in one local transaction that deletes its row (rule R30). The store opens that only if no other try has begun since: such a
 * try may have had an effect elsewhere, which the undo would contradict. An undo that could not be passed on to its service is refused: the call keeps it.
 */
export async function replaceByUndo(
  context: Pick<OutboxContext, 'participant' | 'facts' | 'callsForOthers'>,
  store: DeferredCallStore,
  of: CallTry,
  { code, message, retryable }: Reason,
  { leaseMs, found, ...options }: UndoOptions,
): Promise<UndoResult> {
  const open = await store.open(of, options)
  if (open === undefined) return { kind: 'unknown' }
  try {
    const { participant } = context
    const { operation } = open
    // A call that waits to be relayed is listed as `service.operation`. Its receiver would have reported this participant as the deferrer.
    const isForOther = found !== undefined && found.operation !== operation
    const deferredBy = isForOther || open.undo === undefined ? participant : deferrerOf(participant, of.key, open.undo)
    const refused = { participant, operation, key: of.key, deferredBy, byOperator: found !== undefined }
    const undo = encodeCallRefusal({ code, message, retryable, ...refused })
    const calls = plannedUndo(participant, open.undo).map((call, index) => ({
      ...{ ...call, key: undoKey(of.key, index + 1), undo },
      ...(call.called === undefined && { leaseMs }),
    }))
    const reason = await passingRefusal(context, open.group, calls)
    if (reason !== undefined) return { kind: 'refused', reason }
    const committed = await open.commit(calls)
    if (committed.kind === 'refused') return committed
    return committed.kind === 'busy' ? { kind: 'unknown' } : { kind: 'undone', group: open.group, calls }
  } finally {
    await open.rollback()
  }
}

/** The group through which an operator sends a request, and the owner's name under which NATS has let it in. */
export interface Sender {
  readonly group: GroupId
  readonly as: OwnerName
}

type EndContext = Pick<OutboxContext, 'participant' | 'facts' | 'settings' | 'callsForOthers' | 'emit'>

/**
 * Stops the tries of a call for an operator, or ends a call that is not tried any more (rule R34). While a call may still be tried it cannot be ended: a try
 * could have its effect elsewhere after the operator has looked there.
 * @returns false if the call is not in the state for that, another request came first, or the COMMIT had no reply
 * @throws Refusal if the undo cannot begin
 */
export async function endCall(
  context: EndContext,
  store: DeferredCallStore,
  { group, as }: Sender,
  found: FoundCall,
  end: CallEnd,
): Promise<boolean> {
  const { last, state, undo } = found
  const { how, by, because } = end
  if (state !== (how === 'stopped' ? 'waiting' : 'failed')) return false
  if (how === 'undone' && plannedUndo(context.participant, undo).length === 0) return false
  const reason = { code: reasonCodes.operatorAborted, message: `${by} (${as}): ${because}`, retryable: false }
  const isEnded =
    how === 'undone'
      ? await beginUndo(context, store, group, found, reason)
      : await store.settle(last, {
          reason,
          ...(how === 'stopped' ? { state: 'failed', isStopped: true } : { state: how }),
        })
  // The row of a call that is undone is deleted, and its undo with the reason soon after.
  if (isEnded) context.emit({ kind: 'call-ended', id: transactionOfCall(last.key), key: last.key, owner: as, ...end })
  return isEnded
}

/** The group of the operator decides the undo: that of the call may be gone. */
async function beginUndo(
  context: EndContext,
  store: DeferredCallStore,
  group: GroupId,
  found: FoundCall,
  reason: Reason,
): Promise<boolean> {
  const { lockTimeoutMs, callBudgetMs } = context.settings
  const options = { lockTimeoutMs, budgetMs: callBudgetMs, leaseMs: 0, found }
  const ended = await replaceByUndo(context, store, found.last, reason, options)
  if (ended.kind === 'refused') throw new Refusal(ended.reason.code, ended.reason.message, ended.reason.retryable)
  if (ended.kind === 'unknown') return false
  if (ended.group !== group)
    await store.retry(
      ended.calls.map(({ key }) => key),
      group,
    )
  context.callsForOthers?.kept(group, ended.calls)
  return true
}

/** The names of the operations that undo a call, with the participant before those of others. */
export function describeUndo(own: ParticipantName, undo: Payload | undefined): readonly string[] {
  return plannedUndo(own, undo).map(({ called, operation }) =>
    called === undefined ? operation : `${called}.${operation}`,
  )
}
