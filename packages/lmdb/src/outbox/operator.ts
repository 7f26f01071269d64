import type { FoundCall } from '@verdict/participant'
import {
  type CallFilter,
  type CallKey,
  type CallReport,
  type GroupId,
  type ListedCall,
  type MatchingCall,
  maxReportedCalls,
  maxReportedReason,
  type Payload,
  type Reason,
  type RetriedCalls,
} from '@verdict/protocol'
import {
  isStopped,
  labelContains,
  labelField,
  reasonFields,
  shareReport,
  statesOf,
  withLastError,
} from '@verdict/protocol/internal'
import { type CallRow, type CallStatus, type Calls, withoutArguments } from './job-rows.ts'

// How an operator lists, finds, retries, stops and discards jobs in stores that select them in memory.

/** The row of a call, as an operator sees it. */
export function foundCall(key: CallKey, row: CallRow): FoundCall {
  const { state, tries, forgiven, begun, reason, trace, undo } = row
  const last = { key, tries: begun ? tries : tries + 1, forgiven, isCounted: begun, hasFailed: state === 'failed' }
  return {
    ...shownCall(key, row),
    state,
    last,
    ...reasonFields(reason),
    ...(trace && { trace }),
    ...(undo && { undo: new Uint8Array(undo) as Payload }),
  }
}

function shownCall(key: CallKey, call: CallStatus): Omit<ListedCall, 'state'> {
  const { tries, forgiven, dueMs, group, trace } = call
  return {
    key,
    operation: shownOperation(call),
    tries: tries - forgiven,
    due: new Date(dueMs),
    group,
    ...labelField(trace),
  }
}

/** The operation, with the participant before it if that is another one. */
function shownOperation({ called, operation }: CallStatus): string {
  return called === undefined ? operation : `${called}.${operation}`
}

function listedCall(key: CallKey, call: CallStatus, reason: Reason | undefined): MatchingCall {
  const summary = { ...shownCall(key, call), ...reasonFields(reason, maxReportedReason) }
  const { state, begun, called } = call
  return { ...summary, state, ...(begun && { isBegun: true }), ...(called !== undefined && { called }) }
}

/** The calls that an operator has selected for a retry. */
export function selectCalls<Status extends CallStatus>(
  calls: Calls<Status>,
  selection: RetriedCalls,
  ownGroup: GroupId,
): readonly (readonly [CallKey, Status])[] {
  const keys = new Set(typeof selection === 'string' ? [] : selection)
  return [...calls].filter(([key, { state, group }]) => {
    if (state === 'discarded') return false
    if (typeof selection !== 'string') return keys.has(key)
    if (selection === 'all') return group === ownGroup
    return selection === 'failed' ? state === 'failed' && group === ownGroup : group !== ownGroup
  })
}

export function isStoppedRow(row: CallRow | undefined): boolean {
  return row !== undefined && isStopped({ state: row.state, ...reasonFields(row.reason) })
}

export function tryAgain({ tries, atMs = 0 }: CallStatus, group: GroupId, nowMs: number): Partial<CallRow> {
  return { state: 'waiting', forgiven: tries, begun: false, group, dueMs: Math.max(nowMs, atMs) }
}

export function reportCalls(
  calls: Calls<CallStatus>,
  ownGroup: GroupId,
  reasonOf: (key: CallKey) => Reason | undefined,
): CallReport {
  const all = [...calls].filter(([, { state }]) => state !== 'discarded')
  const count = (is: (call: CallStatus) => boolean): number => all.filter(([, call]) => is(call)).length
  const first = (state: ListedCall['state']): readonly ListedCall[] =>
    all
      .filter(([, call]) => call.state === state)
      .toSorted(([, a], [, b]) => a.dueMs - b.dueMs)
      .slice(0, maxReportedCalls)
      .map(([key, call]) => ({ ...listedCall(key, call, reasonOf(key)), state }))
  return {
    waiting: count(({ state }) => state === 'waiting'),
    failed: count(({ state }) => state === 'failed'),
    foreign: count(({ group }) => group !== ownGroup),
    calls: shareReport(first('failed'), first('waiting')),
  }
}

/** The calls that match a filter. */
export function* matchingCalls(
  calls: Calls<CallStatus>,
  filter: CallFilter,
  ownGroup: GroupId,
  nowMs: number,
): Calls<CallStatus> {
  const { state, operation, isForeign, dueForMs, about } = filter
  const states = statesOf(filter)
  for (const one of calls) {
    const [, call] = one
    if (!states.includes(call.state) || (state === 'started' && !call.begun)) continue
    if (operation !== undefined && shownOperation(call) !== operation) continue
    if (isForeign !== undefined && (call.group !== ownGroup) !== isForeign) continue
    if (about !== undefined && !labelContains(labelField(call.trace).about, about)) continue
    if (dueForMs === undefined || call.dueMs <= nowMs - dueForMs) yield one
  }
}

/**
 * The first calls after a key, in the order of their keys. It sorts only a few pages at a time, because a command reads
 * a large backlog once per page.
 */
export function pageOfCalls(
  calls: Calls<CallStatus>,
  limit: number,
  after: CallKey | undefined,
  reasonOf: (key: CallKey) => Reason | undefined,
): readonly MatchingCall[] {
  const cut = (some: readonly (readonly [CallKey, CallStatus])[]) =>
    some.toSorted(([a], [b]) => (a < b ? -1 : 1)).slice(0, limit)
  let first: (readonly [CallKey, CallStatus])[] = []
  let last: CallKey | undefined
  for (const one of calls) {
    const [key] = one
    if ((after !== undefined && key <= after) || (last !== undefined && key > last)) continue
    if (first.push(one) < 2 * limit) continue
    first = cut(first)
    last = first.at(-1)?.[0]
  }
  return cut(first).map(([key, call]) => listedCall(key, call, reasonOf(key)))
}

/** How a row changes when an operator stops its job. Undefined if the job is not waiting. */
export function stopRow(
  { state, dueMs, reason: old }: CallRow,
  note: Reason,
  nowMs: number,
): Partial<CallRow> | undefined {
  if (state !== 'waiting') return undefined
  return {
    state: 'failed',
    begun: false,
    reason: withLastError(note, reasonFields(old)),
    dueMs: Math.min(dueMs, nowMs),
  }
}

/**
 * How a row changes when an operator discards its job. Undefined if the job may still run, or if nothing is left to
 * delete.
 */
export function discardRow({ state, input, reason: old }: CallRow, note: Reason): Partial<CallRow> | undefined {
  if (state === 'discarded') return input.length > 0 ? withoutArguments : undefined
  const reason = withLastError(note, reasonFields(old))
  return state === 'failed' ? { ...withoutArguments, state: 'discarded', reason } : undefined
}
