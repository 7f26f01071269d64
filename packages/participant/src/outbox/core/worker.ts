import type { CallKey } from '@verdict/protocol'
import { backoffMs } from '@verdict/runtime'
import type { CallState, DueCalls, TryResult } from '../../core/job-types.ts'

// Deferred calls (rules R30, R32): what becomes of one after a try, and which one an instance tries next.

/** Tries of one call. With the pauses between them they take 13 hours: an operator is back after a night. */
export const maxTries = 25

const firstPauseMs = 1_000

const longestPauseMs = 3_600_000

/** @param tries how often the call was tried, this time included */
export function stateAfter({ kind, reason }: Exclude<TryResult, { kind: 'done' }>, tries: number): CallState {
  if (kind === 'refused' || tries >= maxTries) return { state: 'failed', reason }
  return { state: 'waiting', pauseMs: backoffMs(firstPauseMs, tries - 1, longestPauseMs), reason }
}

/** Limit on the calls that one look counts. */
export const maxFound = 100

/** How many times longer an instance pauses between looks until it has seen a call: most services never have any. */
const unusedFactor = 15

/** Calls that are remembered until they are tried. Any instance finds the others by a look, 15 s later. */
const maxFresh = 10_000

/** Which call a try takes: one that this instance has kept itself, the first that is due, or the first interrupted one. */
export type Wanted = { readonly kind: 'fresh'; readonly key: CallKey } | { readonly kind: 'due' | 'interrupted' }

/** What an instance knows of deferred calls. Plain data, changed by this file only. */
export interface CallSchedule {
  /** Calls that were committed here and not tried yet, the oldest first. */
  readonly fresh: Set<CallKey>
  /** Calls that the last look has found, less those that were taken since. */
  found: DueCalls
  /** Whether the last look found as many as it counts, so that there may be more. */
  isMore: boolean
  isLooking: boolean
  lookAtMs: number
  /** Whether the participant has had a call since the instance started. */
  isUsed: boolean
  /** Tries that are under way. */
  running: number
  /** Those of them that a look has found. */
  runningFound: number
  /** Whether an interrupted call is being tried, and nothing beside it. */
  isAlone: boolean
  /** Whether it only makes what is committed here, and looks for nothing. */
  isDraining: boolean
  isStopped: boolean
}

export interface ScheduleLimits {
  /** Tries of one instance at a time. With 0 it tries none. */
  readonly callsAtOnce: number
  /** The pause between two looks, once there was a call. */
  readonly callLookMs: number
}

export type ScheduleEvent =
  /** A transaction with deferred calls was committed here. `keys` are those that may be made at once. */
  | { readonly kind: 'committed'; readonly keys: readonly CallKey[] }
  | { readonly kind: 'looked'; readonly found: DueCalls }
  /** A try has ended. `found`: whether there was such a call, which no other instance had taken. */
  | { readonly kind: 'ended'; readonly wanted: Wanted; readonly found: boolean }
  | { readonly kind: 'woke' }
  /** The instance stops. It still makes the calls that are committed here: it may be the only one for a long time. */
  | { readonly kind: 'draining' }
  | { readonly kind: 'stopped' }

export type ScheduleEffect = { readonly kind: 'look' } | { readonly kind: 'try'; readonly wanted: Wanted }

const nothing: DueCalls = { count: 0, hasInterrupted: false, isEmpty: true }

export function newSchedule(nowMs: number): CallSchedule {
  return {
    fresh: new Set(),
    found: nothing,
    isMore: false,
    isLooking: false,
    lookAtMs: nowMs,
    isUsed: false,
    running: 0,
    runningFound: 0,
    isAlone: false,
    isDraining: false,
    isStopped: false,
  }
}

/** Whether no call is being made, and none is known that is due. */
export function isQuiet({ fresh, found, isMore, isLooking, running, isStopped }: CallSchedule): boolean {
  const knowsNone = fresh.size === 0 && found.count === 0 && !found.hasInterrupted && !isMore
  return running === 0 && !isLooking && (knowsNone || isStopped)
}

/** When to send the event `woke`. Undefined while another event will come first. */
export function scheduleWakeAtMs(schedule: CallSchedule, { callsAtOnce }: ScheduleLimits): number | undefined {
  const { isDraining, isLooking, isAlone, found, lookAtMs } = schedule
  const waits = isDraining || isLooking || isAlone || found.hasInterrupted || found.count > 0
  return waits || callsAtOnce === 0 ? undefined : lookAtMs
}

/** Advances the schedule in place, and returns the effects to perform. The same state, event and time always give the same result. */
export function advanceSchedule(
  schedule: CallSchedule,
  event: ScheduleEvent,
  nowMs: number,
  limits: ScheduleLimits,
): readonly ScheduleEffect[] {
  switch (event.kind) {
    case 'committed':
      for (const key of event.keys) if (schedule.fresh.size < maxFresh) schedule.fresh.add(key)
      schedule.isUsed = true
      schedule.lookAtMs = Math.min(schedule.lookAtMs, nowMs + limits.callLookMs)
      break
    case 'looked':
      schedule.isLooking = false
      schedule.found = schedule.isDraining ? nothing : event.found
      schedule.isMore = schedule.found.count >= maxFound
      schedule.isUsed ||= !event.found.isEmpty
      schedule.lookAtMs = nowMs + limits.callLookMs * (schedule.isUsed ? 1 : unusedFactor)
      break
    case 'ended':
      ended(schedule, event)
      break
    case 'draining':
    case 'stopped':
      schedule.isDraining = true
      schedule.isStopped ||= event.kind === 'stopped'
      schedule.found = nothing
      schedule.isMore = false
      break
    case 'woke':
      break
  }
  return schedule.isStopped || limits.callsAtOnce === 0 ? [] : proceed(schedule, nowMs, limits)
}

function ended(schedule: CallSchedule, { wanted, found }: Extract<ScheduleEvent, { kind: 'ended' }>): void {
  schedule.running -= 1
  if (wanted.kind === 'interrupted') schedule.isAlone = false
  if (wanted.kind !== 'due') return
  schedule.runningFound -= 1
  if (found) return
  // Other instances have taken what the look found.
  schedule.found = { ...schedule.found, count: 0 }
  schedule.isMore = false
}

function proceed(schedule: CallSchedule, nowMs: number, limits: ScheduleLimits): readonly ScheduleEffect[] {
  if (schedule.isAlone) return []
  if (schedule.found.hasInterrupted) {
    // Beside a call that ends its process, others would be interrupted, too, and use up their tries.
    if (schedule.running > 0) return []
    schedule.found = { ...schedule.found, hasInterrupted: false }
    schedule.isAlone = true
    schedule.running = 1
    return [{ kind: 'try', wanted: { kind: 'interrupted' } }]
  }
  const effects: ScheduleEffect[] = []
  for (let wanted = next(schedule, limits); wanted !== undefined; wanted = next(schedule, limits)) {
    schedule.running += 1
    effects.push({ kind: 'try', wanted })
  }
  if (schedule.isDraining || schedule.isLooking || schedule.found.count > 0) return effects
  if (nowMs < schedule.lookAtMs && !schedule.isMore) return effects
  schedule.isLooking = true
  schedule.isMore = false
  return [...effects, { kind: 'look' }]
}

/** Takes the next call to try. Those that a look has found get half of the places, since they may all fail, each after its whole time. */
function next(schedule: CallSchedule, { callsAtOnce }: ScheduleLimits): Wanted | undefined {
  const { fresh, found, running, runningFound } = schedule
  if (running >= callsAtOnce) return undefined
  if (found.count > 0 && runningFound < Math.ceil(callsAtOnce / 2)) {
    schedule.found = { ...found, count: found.count - 1 }
    schedule.runningFound += 1
    return { kind: 'due' }
  }
  const [key] = fresh
  if (key === undefined) return undefined
  fresh.delete(key)
  return { kind: 'fresh', key }
}
