import type { FoundCall } from '@verdict/participant'
import {
  type CallKey,
  type CallReport,
  type GroupId,
  type ListedCall,
  maxReportedCalls,
  maxReportedReason,
  type Payload,
  type Reason,
  type RetriedCalls,
} from '@verdict/protocol'
import type { CallRow, CallStatus, Calls } from './job-rows.ts'

// How an operator lists, finds and retries jobs in stores that select them in memory.

/** The row of a call, as an operator sees it. */
export function foundCall(key: CallKey, row: CallRow): FoundCall {
  const { state, tries, forgiven, begun, reason, trace, undo } = row
  const last = { key, tries: begun ? tries : tries + 1, forgiven, isCounted: begun, hasFailed: state === 'failed' }
  return {
    ...{ ...shownCall(key, row, reason?.message), state, last },
    ...(trace && { trace }),
    ...(undo && { undo: new Uint8Array(undo) as Payload }),
  }
}

function shownCall(
  key: CallKey,
  { called, operation: name, tries, forgiven, dueMs, group }: CallStatus,
  reason: string | undefined,
): Omit<ListedCall, 'state'> {
  const operation = called === undefined ? name : `${called}.${name}`
  const known = { key, operation, tries: tries - forgiven, due: new Date(dueMs), group }
  return { ...known, ...(reason !== undefined && { reason }) }
}

/** The calls that an operator has meant. */
export function selectCalls<Status extends CallStatus>(
  calls: Calls<Status>,
  meant: RetriedCalls,
  own: GroupId,
): readonly (readonly [CallKey, Status])[] {
  return [...calls].filter(([key, { state, group }]) => {
    if (state === 'discarded') return false
    if (typeof meant !== 'string') return meant.includes(key)
    if (meant === 'all') return group === own
    return meant === 'failed' ? state === 'failed' && group === own : group !== own
  })
}

export function tryAgain({ tries, atMs = 0 }: CallStatus, group: GroupId, nowMs: number): Partial<CallRow> {
  return { state: 'waiting', forgiven: tries, begun: false, group, dueMs: Math.max(nowMs, atMs) }
}

export function reportCalls(
  calls: Calls<CallStatus>,
  own: GroupId,
  reasonOf: (key: CallKey) => Reason | undefined,
): CallReport {
  const all = [...calls].filter(([, { state }]) => state !== 'discarded')
  const count = (is: (call: CallStatus) => boolean): number => all.filter(([, call]) => is(call)).length
  const rank = ({ state }: CallStatus): number => (state === 'failed' ? 0 : 1)
  const first = all.toSorted(([, a], [, b]) => rank(a) - rank(b) || a.dueMs - b.dueMs).slice(0, maxReportedCalls)
  return {
    waiting: count(({ state }) => state === 'waiting'),
    failed: count(({ state }) => state === 'failed'),
    foreign: count(({ group }) => group !== own),
    calls: first.map(([key, call]) => ({
      ...shownCall(key, call, reasonOf(key)?.message.slice(0, maxReportedReason)),
      state: call.state === 'failed' ? 'failed' : 'waiting',
    })),
  }
}
