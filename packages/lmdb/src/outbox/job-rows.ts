import type {
  CallBacklog,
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
import {
  bytesOfCall,
  type CallKey,
  type GroupId,
  type ParticipantName,
  type PassedCall,
  type Payload,
  type Reason,
  type TraceContext,
} from '@verdict/protocol'

// Rows of deferred calls for stores that select them in memory.

/** What decides whether and when a call is tried. */
export interface CallStatus {
  readonly operation: string
  /** The participant that makes the call, if it is another one. */
  readonly called?: ParticipantName
  /** The group whose calls an instance has to make to find this one. */
  readonly group: GroupId
  /** When an instance may try it, by the wall clock. */
  readonly dueMs: number
  /** What its caller set: no operator brings it forward. */
  readonly atMs?: number
  readonly tries: number
  /** Tries before an operator had the call tried again. */
  readonly forgiven: number
  /** Whether a try was counted that has no end yet. */
  readonly begun: boolean
  readonly state: CallState['state']
}

/** Where a deferred call comes from: a transaction, or another deferred call. */
export interface CallOrigin {
  readonly group: GroupId
  readonly trace?: TraceContext | undefined
}

/** The row of a deferred call that is not done. */
export interface CallRow extends CallStatus {
  readonly input: Payload
  readonly trace?: TraceContext
  readonly undo?: Payload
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
    ...{
      operation,
      group,
      input,
      dueMs: called === undefined && atMs !== undefined ? atMs : nowMs + leaseMs,
      tries: 0,
      forgiven: 0,
      begun: false,
      state: 'waiting',
    },
    ...(atMs !== undefined && { atMs }),
    ...(called !== undefined && { called }),
    ...(traced && { trace: traced }),
    ...(undo && { undo }),
  }
}

/** The calls of a schedule that have failed, but for those of the newest times. */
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

export function countDue(
  calls: Calls<CallStatus>,
  of: DueOptions,
  nowMs: number,
  limit: number,
): DueCalls & CallBacklog {
  const all = [...calls]
  const due = all.filter(([, call]) => isDue(call, of, nowMs))
  const own = all.flatMap(([, call]) => (of.groups.includes(call.group) ? [call] : []))
  const interrupted = due.filter(([, { begun }]) => begun).length
  return {
    count: Math.min(limit, due.length - interrupted),
    hasInterrupted: interrupted > 0,
    isEmpty: all.length === 0,
    failed: own.filter(({ state }) => state === 'failed').length,
    dueForMs: own.reduce((longestMs, { state, begun, dueMs, called }) => {
      return called === undefined && state === 'waiting' && !begun ? Math.max(longestMs, nowMs - dueMs) : longestMs
    }, 0),
  }
}

/** The call that has been due for the longest time. */
export function firstDue<Status extends CallStatus>(
  calls: Calls<Status>,
  of: DueOptions & { readonly isInterrupted: boolean },
  nowMs: number,
): readonly [CallKey, Status] | undefined {
  let first: readonly [CallKey, Status] | undefined
  for (const one of calls) {
    const [, call] = one
    if (call.begun !== of.isInterrupted || !isDue(call, of, nowMs)) continue
    if (first === undefined || call.dueMs < first[1].dueMs) first = one
  }
  return first
}

/** The participants for which calls are due to be passed on. */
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
    const known = found.get(name)
    if (known === undefined && found.size >= limit) continue
    found.set(name, { called, group, dueForMs: Math.max(known?.dueForMs ?? 0, nowMs - dueMs) })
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
    ...{ key, operation, input: new Uint8Array(input) as Payload },
    ...(atMs !== undefined && { at: new Date(atMs) }),
    ...(trace && { trace }),
    ...(undo && { undo: new Uint8Array(undo) as Payload }),
  }
}

/** Whether the row shows this try as the last one. */
export function showsTry(row: CallStatus | undefined, { tries, isCounted, hasFailed }: CallTry): boolean {
  if (row?.state !== (hasFailed ? 'failed' : 'waiting')) return false
  return row.begun === isCounted && row.tries === (isCounted ? tries : tries - 1)
}

export function beginTry({ tries }: CallStatus, leaseMs: number, nowMs: number): Partial<CallRow> {
  return { tries: tries + 1, begun: true, dueMs: nowMs + leaseMs }
}

export function endTry({ tries: own, isCounted }: CallTry, to: CallState, nowMs: number): Partial<CallRow> {
  const dueMs = nowMs + (to.state === 'waiting' ? to.pauseMs : 0)
  const isTry = to.state !== 'discarded' && !('isStopped' in to)
  const tries = isTry || isCounted ? own : own - 1
  return { tries, begun: false, dueMs, state: to.state, reason: to.reason }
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
