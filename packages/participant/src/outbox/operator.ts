import {
  type CallReport,
  type CallsRequest,
  encodePayload,
  type GroupId,
  type MatchingCall,
  maxPayloadBytes,
  type ParticipantName,
  reasonCodes,
  type ShownCall,
} from '@verdict/protocol'
import {
  type CallPage,
  type CallSearch,
  decodeUndoNote,
  labelContains,
  labelField,
  traceparentOf,
} from '@verdict/protocol/internal'
import type { BulkCallStore, FoundCall } from '../contract/deferred-call-store.ts'
import { Refusal } from '../contract/refusal.ts'
import { describeCompensation } from './compensation.ts'
import { jobStore } from './enqueue.ts'
import type { OutboxContext } from './host.ts'

type Context = Pick<OutboxContext, 'participant' | 'facts' | 'operations' | 'settings' | 'checkOperation' | 'relay'>

/** Answers an operator's request to list, show or retry jobs. A stopped job is retried only by its key (rule R34). */
export async function answerCallsRequest(
  context: Context,
  group: GroupId,
  { retry, show, search }: CallsRequest,
  skipsStopped = false,
): Promise<CallReport | { readonly page: CallPage } | { readonly retried: number }> {
  if (search !== undefined) return { page: await readPage(context, group, search) }
  const store = jobStore(context)
  // A report counts all calls, and a bulk retry sends one such request for each page.
  if (typeof retry === 'object' && show === undefined) return { retried: await store.retry(retry, group, skipsStopped) }
  const retried = retry && (await store.retry(retry, group, skipsStopped || typeof retry === 'string'))
  const found = show && (await store.find(show))
  const shown = found && describeJob(context.participant, found)
  const report = await store.list(group)
  const calls = report.calls.map((call) => withNotes(context, group, call))
  return {
    ...report,
    calls: whileTheyFit(calls, shown),
    ...(retried !== undefined && { retried }),
    ...(shown && { shown }),
  }
}

async function readPage(context: Context, group: GroupId, search: CallSearch): Promise<CallPage> {
  const { after, limit, count, retry } = search
  const bulk = bulkStore(context)
  // A retry moves a job to the operator's group, which must not happen to the jobs of a copied database by accident
  // (rule R32).
  const filter = retry ? { isForeign: false, ...search.filter } : search.filter
  const matching = count && (await bulk.count(filter, group))
  const found = await bulk.search(filter, group, limit + 1, after)
  const { about: text } = filter
  // A custom store may ignore a condition that it does not know.
  if (text !== undefined && !found.every(({ about }) => labelContains(about, text)))
    throw new Refusal(
      reasonCodes.resourceRefused,
      `The resource of ${context.participant} cannot search deferred calls by their label. Use the other filters instead.`,
    )
  const calls = whileTheyFit(found.slice(0, limit).map((call) => withNotes(context, group, call)))
  const keys = calls.map(({ key }) => key)
  const next = found.length > calls.length ? keys.at(-1) : undefined
  return {
    calls,
    ...(next !== undefined && { next }),
    ...(matching !== undefined && { matching }),
    ...(retry && { retried: keys.length === 0 ? 0 : await jobStore(context).retry(keys, group, true) }),
  }
}

/** Bytes of a page besides its calls. */
const frameBytes = 1_024

/** The first calls that fit into one reply, beside the call that is shown. Long reasons make a page shorter. */
function whileTheyFit<Call extends MatchingCall>(calls: readonly Call[], shown?: ShownCall): readonly Call[] {
  let bytes = frameBytes + encodePayload(shown, 'A deferred call').length
  const end = calls.findIndex((call) => {
    bytes += encodePayload(call, 'A deferred call').length
    return bytes > maxPayloadBytes
  })
  return end < 0 ? calls : calls.slice(0, end)
}

/** @throws Refusal if the store cannot select jobs by a filter */
export function bulkStore(context: Context): BulkCallStore {
  const { bulk } = jobStore(context)
  if (bulk !== undefined) return bulk
  throw new Refusal(
    reasonCodes.resourceRefused,
    `The resource of ${context.participant} cannot filter or page deferred calls, because its outbox does not implement \`bulk\`. Name each call by its key instead.`,
    false,
  )
}

function withNotes<Call extends MatchingCall>({ operations, facts }: Context, group: GroupId, call: Call): Call {
  if (call.state === 'discarded') return call
  const isKnown = Object.hasOwn(operations, call.operation)
  // A store without `bulk` does not report `called`, so only the dot in the name shows a job for another service.
  const isForOther = facts.calls?.bulk ? call.called !== undefined : !isKnown && call.operation.includes('.')
  const notes: MatchingCall['notes'] = [
    ...(call.isBegun ? (['started'] as const) : []),
    ...(isKnown || isForOther ? [] : (['unknown-operation'] as const)),
    ...(call.group === group ? [] : (['other-group'] as const)),
    ...(isForOther ? (['other-service'] as const) : []),
  ]
  return notes.length === 0 ? call : { ...call, notes }
}

/** A call as an operator sees it. */
export function describeJob(participant: ParticipantName, found: FoundCall): ShownCall {
  const { last, trace, undo, ...call } = found
  const { refusal } = decodeUndoNote(undo)
  const traceparent = traceparentOf(trace)
  return {
    ...call,
    ...labelField(trace),
    isBegun: last.isCounted,
    undo: describeCompensation(participant, undo),
    ...(refusal && { refusal: refusal.message }),
    ...(traceparent && { traceparent }),
  }
}
