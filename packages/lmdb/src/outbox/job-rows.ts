import type {
  CallBacklog,
  CallQueue,
  CallState,
  CallTry,
  DueCalls,
  DueOptions,
  DueTime,
  FoundDestination,
  NewCall,
  TakeOptions,
} from '@verdict/participant'
import { dueTimeOf } from '@verdict/participant/internal'
import type { CallKey, GroupId, ParticipantName, PassedCall, Payload, Reason, TraceContext } from '@verdict/protocol'
import { bytesOfCall } from '@verdict/protocol/internal'

// Rows of deferred calls for stores that select them in memory.

/** What decides whether and when a call is tried. */
export interface CallStatus {
  readonly operation: string
  /** The participant that runs the call, if that is not the one that stores it. */
  readonly called?: ParticipantName
  /** The coordinator group of the call. Only instances that run this group's calls find it. */
  readonly group: GroupId
  /** When an instance may try it, by the wall clock. */
  readonly dueMs: number
  /** The earliest time, as set by the caller. An operator's retry does not bring it forward. */
  readonly atMs?: number
  readonly tries: number
  /** The number of attempts before an operator retried the call. */
  readonly forgiven: number
  /** Whether an attempt was counted and has not ended yet. */
  readonly begun: boolean
  readonly state: CallState['state']
  /** A status that is kept apart from its row needs the trace context only if that has a label. */
  readonly trace?: TraceContext
}

/** Where a deferred call comes from: a transaction, or another deferred call. */
export interface CallOrigin {
  readonly group: GroupId
  readonly trace?: TraceContext | undefined
}

/** The row of a deferred call that is not done. */
export interface CallRow extends CallStatus {
  readonly input: Payload
  readonly undo?: Payload | undefined
  readonly reason?: Reason
}

export type Calls<Status extends CallStatus> = Iterable<readonly [CallKey, Status]>

export function newRow(
  { operation, input, at, delayMs, leaseMs = 0, called, trace: own, undo }: NewCall,
  { group, trace }: CallOrigin,
  nowMs: number,
): CallRow {
  const atMs = at?.getTime() ?? (delayMs === undefined ? undefined : nowMs + delayMs)
  const traced = own ?? trace
  return {
    operation,
    group,
    input,
    dueMs: called === undefined && atMs !== undefined ? atMs : nowMs + leaseMs,
    tries: 0,
    forgiven: 0,
    begun: false,
    state: 'waiting',
    ...(atMs !== undefined && { atMs }),
    ...(called !== undefined && { called }),
    ...(traced && { trace: traced }),
    ...(undo && { undo }),
  }
}

/** The failed calls of a schedule, except for the newest ones. */
export function oldFailures(calls: Calls<CallStatus>, { call, maxFailed }: DueTime): readonly CallKey[] {
  const failed = [...calls].flatMap(([key, { operation, called, state }]) => {
    const time = called === undefined && state === 'failed' && operation === call.operation && dueTimeOf(key)
    return time ? [{ key, atMs: time.getTime() }] : []
  })
  const newestFirst = failed.toSorted((one, other) => other.atMs - one.atMs)
  return newestFirst.slice(maxFailed).map(({ key }) => key)
}

function isDue({ state, dueMs, group, operation, called }: CallStatus, of: DueOptions, nowMs: number): boolean {
  return (
    called === undefined &&
    state === 'waiting' &&
    dueMs <= nowMs &&
    of.groups.includes(group) &&
    of.operations.includes(operation)
  )
}

/**
 * The result of a poll. A store that can see row locks passes `isLocked`, and locked calls are then not reported as
 * due.
 */
export function countDue(
  calls: Calls<CallStatus>,
  of: DueOptions,
  nowMs: number,
  limit: number,
  isLocked: (key: CallKey) => boolean = () => false,
): DueCalls & CallBacklog {
  const all = [...calls]
  const waiting = all.filter(([, { called, state }]) => called === undefined && state === 'waiting')
  const byQueue = Map.groupBy(waiting, ([, { group, operation }]) => `${group} ${operation}`)
  const queues = [...byQueue.values()].map((members): CallQueue => {
    const [, { operation, group }] = members[0] as (typeof members)[number]
    const free = members.filter(([key]) => !isLocked(key)).sort(([, one], [, other]) => one.dueMs - other.dueMs)
    const first = free.find(([, { begun }]) => !begun)
    const interrupted = free.find(([, { begun, dueMs }]) => begun && dueMs <= nowMs)
    const count = Math.min(limit, free.filter(([, call]) => !call.begun && isDue(call, of, nowMs)).length)
    return {
      operation,
      group,
      count,
      ...(first && { first: { key: first[0], dueForMs: nowMs - first[1].dueMs } }),
      ...(interrupted && {
        interrupted: { key: interrupted[0], tries: interrupted[1].tries - interrupted[1].forgiven },
      }),
    }
  })
  const failed = all.filter(([, { state, group }]) => state === 'failed' && of.groups.includes(group)).length
  return { ...summarizeQueues(queues, of, limit), isEmpty: all.length === 0, failed }
}

/**
 * Derives the totals of a poll from all queues, and selects the queues that the poll returns. Among the queues that
 * were not requested, the queues of the polling instance's groups come first, and then the queues that have been due
 * for the longest time.
 */
export function summarizeQueues(
  queues: readonly CallQueue[],
  { groups, operations }: DueOptions,
  limit: number,
): Omit<DueCalls & CallBacklog, 'isEmpty' | 'failed'> {
  const isOwn = ({ group }: CallQueue): boolean => groups.includes(group)
  const isRequested = (queue: CallQueue): boolean => isOwn(queue) && operations.includes(queue.operation)
  const age = ({ first, interrupted }: CallQueue): number =>
    Math.max(first?.dueForMs ?? Number.MIN_SAFE_INTEGER, interrupted ? 0 : Number.MIN_SAFE_INTEGER)
  const name = ({ group, operation }: CallQueue): string => `${group} ${operation}`
  const sorted = queues.toSorted(
    (one, other) =>
      Number(isOwn(other)) - Number(isOwn(one)) || age(other) - age(one) || (name(one) < name(other) ? -1 : 1),
  )
  const requested = sorted.filter(isRequested)
  const total = requested.reduce((sum, { count }) => sum + count, 0)
  return {
    count: Math.min(limit, total),
    hasInterrupted: requested.some(({ interrupted }) => interrupted !== undefined),
    dueForMs: sorted.filter(isOwn).reduce((longestMs, { first }) => Math.max(longestMs, first?.dueForMs ?? 0), 0),
    queues: [...requested, ...sorted.filter((queue) => !isRequested(queue)).slice(0, limit)],
  }
}

/** The call that has been due for the longest time. Locked calls are skipped. */
export function firstDue<Status extends CallStatus>(
  calls: Calls<Status>,
  of: DueOptions & { readonly isInterrupted: boolean },
  nowMs: number,
  isLocked: (key: CallKey) => boolean = () => false,
): readonly [CallKey, Status] | undefined {
  let first: readonly [CallKey, Status] | undefined
  for (const one of calls) {
    const [key, call] = one
    if (call.begun !== of.isInterrupted || !isDue(call, of, nowMs)) continue
    if ((first === undefined || call.dueMs < first[1].dueMs) && !isLocked(key)) first = one
  }
  return first
}

/** Whether the call waits for its first attempt by the participant that stores it. */
export function isNew({ called, state, tries }: CallStatus): boolean {
  return called === undefined && state === 'waiting' && tries === 0
}

/** The participants for which calls are due to be forwarded. */
export function findDestinations(
  calls: Calls<CallStatus>,
  groups: readonly GroupId[],
  nowMs: number,
  limit: number,
): readonly FoundDestination[] {
  const found = new Map<string, FoundDestination>()
  for (const [, { called, group, state, dueMs }] of calls) {
    if (called === undefined || state !== 'waiting' || dueMs > nowMs || !groups.includes(group)) continue
    const name = `${called} ${group}`
    const existing = found.get(name)
    if (existing === undefined && found.size >= limit) continue
    found.set(name, { called, group, dueForMs: Math.max(existing?.dueForMs ?? 0, nowMs - dueMs) })
  }
  return [...found.values()]
}

/** The keys of the first calls for another participant, in the order of the rows. It reads no more of them. */
export function firstForOthers(
  calls: Calls<CallStatus>,
  { called, group, limit, skip }: TakeOptions,
  nowMs: number,
): readonly CallKey[] {
  const keys: CallKey[] = []
  for (const [key, call] of calls) {
    if (call.called !== called || call.group !== group || call.state !== 'waiting' || call.dueMs > nowMs) continue
    keys.push(key)
    if (keys.length >= skip + limit) break
  }
  return keys.slice(skip)
}

/** The first rows whose inputs fit. */
export function whileTheyFit<Row extends { readonly input: Payload; readonly undo?: Payload }>(
  rows: readonly Row[],
  maxBytes: number,
): readonly Row[] {
  let bytes = 0
  const end = rows.findIndex((row, index) => {
    bytes += bytesOfCall(row)
    return index > 0 && bytes > maxBytes
  })
  return end < 0 ? rows : rows.slice(0, end)
}

export function passedCall(key: CallKey, { operation, input, atMs, trace, undo }: CallRow): PassedCall {
  return {
    key,
    operation,
    input: new Uint8Array(input) as Payload,
    ...(atMs !== undefined && { at: new Date(atMs) }),
    ...(trace && { trace }),
    ...(undo && { undo: new Uint8Array(undo) as Payload }),
  }
}

/** Whether this attempt is the latest one in the row. */
export function showsTry(row: CallStatus | undefined, { tries, isCounted, hasFailed }: CallTry): boolean {
  if (row?.state !== (hasFailed ? 'failed' : 'waiting')) return false
  return row.begun === isCounted && row.tries === (isCounted ? tries : tries - 1)
}

export function beginTry({ tries }: CallStatus, leaseMs: number, nowMs: number): Partial<CallRow> {
  return { tries: tries + 1, begun: true, dueMs: nowMs + leaseMs }
}

/** The change that deletes the arguments of a discarded job and those of its compensation. */
export const withoutArguments: Partial<CallRow> = { input: new Uint8Array() as Payload, undo: undefined }

export function endTry({ tries: own, forgiven, isCounted }: CallTry, to: CallState, nowMs: number): Partial<CallRow> {
  const dueMs = nowMs + (to.state === 'waiting' ? to.pauseMs : 0)
  const isTry = to.state !== 'discarded' && !('isStopped' in to)
  const tries = isTry || isCounted ? own : own - 1
  return {
    tries,
    begun: false,
    dueMs,
    state: to.state,
    reason: to.reason,
    ...('isPostponed' in to && { forgiven: forgiven + 1 }),
    ...(to.state === 'discarded' && withoutArguments),
  }
}

/** The calls of these groups that are not due yet, but will be by then. */
export function waitingUntil(
  calls: Calls<CallStatus>,
  groups: readonly GroupId[],
  upTo: Date,
  nowMs: number,
): readonly CallKey[] {
  return [...calls].flatMap(([key, { state, begun, group, dueMs }]) => {
    const waits = state === 'waiting' && !begun && groups.includes(group)
    return waits && dueMs > nowMs && dueMs <= upTo.getTime() ? [key] : []
  })
}
