import { maxPassedCalls, type Reason, reasonCodes } from '@verdict/protocol'
import { backoffMs } from '@verdict/runtime/internal'
import type { Destination } from '../../core/job-types.ts'

// Deferred calls that this store keeps for other participants (rule R31): when an instance passes some of them on, and how many.

/** A participant that did not reply is asked again after this time. */
const silentPauseMs = 30_000

/** A participant that took calls within this time is not asked before it gets more. */
const recentMs = 1_000

/** The pause between two looks, once there was a call for others. The instance that keeps one passes it on at once: a look finds what others have left. */
const lookPauseMs = 2_000

/** The pause until then: most services never keep any. */
const emptyPauseMs = 30_000

const firstPauseMs = 1_000

const longestPauseMs = 30_000

/** Calls that may be refused one after another until the called service counts as the cause. */
const maxSkipped = 64

/** A failure that continues with the same cause is reported again after this time. */
const reportAgainMs = 600_000

/** A transaction that takes this long counts as slow, and so does the next one to the same participant. */
const slowMs = 500

/** The calls for one participant. They are passed on by one transaction after another, so a participant that is down delays no other. */
interface Line {
  readonly to: Destination
  /** Whether calls may wait for it. */
  isWanted: boolean
  /** `asking`: whether an instance accepts calls. That needs no branch, so any number of lines may ask at once. */
  step: 'idle' | 'asking' | 'passing'
  /** Whether an instance has replied since the last transaction. */
  hasReplied: boolean
  /** When its last transaction began. */
  beganAtMs: number
  /** Whether its last finished transaction was slow. */
  wasSlow: boolean
  /** The last failure that was reported, until the next success. */
  reported: { readonly code: string; readonly atMs: number } | undefined
  notBeforeMs: number
  /** When it last took calls. */
  tookAtMs: number
  /** How often in a row it did not reply, or the calls were refused. */
  failures: number
  limit: number
  /** Calls at the front that were refused alone. They are left out until the end of the line is reached. */
  skip: number
}

/** What an instance knows of calls for others. Plain data, changed by this file only. */
export interface RelayState {
  readonly lines: Map<string, Line>
  /** Transactions at the same time, each to another participant. Slow ones are counted separately, so there may be twice as many in total. */
  readonly atOnce: number
  /** The time of the last event. */
  nowMs: number
  /** Whether there was a call for another participant. */
  isUsed: boolean
  isLooking: boolean
  lookAtMs: number
  /** Whether it only passes on what may be passed on at once, and waits for nothing. */
  isDraining: boolean
  isStopped: boolean
}

/** How a transaction ended that was to pass calls on. `isMore`: whether others may wait. */
export type RelayResult =
  | { readonly kind: 'passed'; readonly isMore: boolean }
  | { readonly kind: 'silent' }
  | { readonly kind: 'refused'; readonly reason: Reason }

export type RelayEvent =
  /** A branch was committed here that keeps calls for these. */
  | { readonly kind: 'kept' | 'looked'; readonly found: readonly Destination[] }
  /** An instance of the participant has replied that it accepts calls. If none does, the event is `ended`. */
  | { readonly kind: 'replied'; readonly to: Destination }
  | { readonly kind: 'ended'; readonly to: Destination; readonly end: RelayResult }
  /** `draining`: the instance stops, and still passes on what it keeps. It may be the only one for a long time. */
  | { readonly kind: 'woke' | 'draining' | 'stopped' }
  /** No pause counts any more. Only tests hurry like this. */
  | { readonly kind: 'hurried' }

export type RelayEffect =
  | { readonly kind: 'look' }
  /** An operator should know why the calls wait. */
  | { readonly kind: 'report'; readonly to: Destination; readonly reason: Reason }
  | { readonly kind: 'ask'; readonly to: Destination }
  | { readonly kind: 'pass'; readonly to: Destination; readonly limit: number; readonly skip: number }

export function newRelayState(nowMs: number, atOnce: number): RelayState {
  return {
    lines: new Map(),
    atOnce,
    nowMs,
    isUsed: false,
    isLooking: false,
    lookAtMs: nowMs,
    isDraining: false,
    isStopped: false,
  }
}

/** Whether nothing is being passed on, and no look is under way. */
export function isRelayIdle(state: RelayState): boolean {
  return !state.isLooking && [...state.lines.values()].every(({ step }) => step === 'idle')
}

/** When to send the event `woke`. Undefined while another event will come first. */
export function relayWakeAtMs(state: RelayState): number | undefined {
  if (state.isDraining) return undefined
  const lines = [...state.lines.values()]
  const waiting = lines.filter(({ isWanted, step }) => isWanted && step === 'idle')
  // A transaction that becomes slow makes room for a line that waits.
  const open = waiting.length === 0 ? [] : lines.filter(({ step }) => step === 'passing')
  const changes = [...waiting.map(({ notBeforeMs }) => notBeforeMs), ...open.map(({ beganAtMs }) => beganAtMs + slowMs)]
  const times = changes.filter((atMs) => atMs > state.nowMs)
  if (!state.isLooking) times.push(state.lookAtMs)
  return times.length === 0 ? undefined : Math.min(...times)
}

/** Advances the state in place, and returns the effects to perform. The same state, event and time always give the same result. */
export function advanceRelay(state: RelayState, event: RelayEvent, nowMs: number): readonly RelayEffect[] {
  const effects: RelayEffect[] = []
  state.nowMs = nowMs
  switch (event.kind) {
    case 'kept':
      state.isUsed = true
      state.lookAtMs = Math.min(state.lookAtMs, nowMs + lookPauseMs)
      for (const to of event.found) lineTo(state, to).isWanted = true
      break
    case 'looked':
      state.isLooking = false
      state.isUsed ||= event.found.length > 0
      state.lookAtMs = nowMs + (state.isUsed ? lookPauseMs : emptyPauseMs)
      for (const to of event.found) {
        const line = lineTo(state, to)
        if (!line.isWanted && line.step === 'idle') line.skip = 0
        line.isWanted = true
      }
      break
    case 'replied': {
      const line = lineTo(state, event.to)
      line.step = 'idle'
      line.hasReplied = true
      break
    }
    case 'ended':
      effects.push(...ended(state, event, nowMs))
      break
    case 'draining':
    case 'stopped':
      state.isDraining = true
      state.isStopped ||= event.kind === 'stopped'
      break
    case 'hurried':
      state.lookAtMs = nowMs
      for (const line of state.lines.values()) line.notBeforeMs = nowMs
      break
    case 'woke':
      break
  }
  return state.isStopped ? effects : [...effects, ...proceed(state, nowMs)]
}

function nameOf({ group, called }: Destination): string {
  return `${group} ${called}`
}

function lineTo({ lines }: RelayState, to: Destination): Line {
  const known = lines.get(nameOf(to))
  if (known !== undefined) return known
  const line: Line = {
    ...{ to, isWanted: false, step: 'idle', notBeforeMs: 0, tookAtMs: Number.NEGATIVE_INFINITY },
    ...{ hasReplied: false, beganAtMs: 0, wasSlow: false, reported: undefined },
    ...{ failures: 0, limit: maxPassedCalls, skip: 0 },
  }
  lines.set(nameOf(to), line)
  return line
}

function ended(
  state: RelayState,
  { to, end }: Extract<RelayEvent, { kind: 'ended' }>,
  nowMs: number,
): readonly RelayEffect[] {
  const line = lineTo(state, to)
  // The others come first now.
  state.lines.delete(nameOf(to))
  state.lines.set(nameOf(to), line)
  if (line.step === 'passing') line.wasSlow = nowMs >= line.beganAtMs + slowMs
  line.step = 'idle'
  if (end.kind === 'passed') {
    line.tookAtMs = nowMs
    line.failures = 0
    line.reported = undefined
    line.limit = Math.min(maxPassedCalls, line.limit * 2)
    line.isWanted ||= end.isMore
    return []
  }
  line.isWanted = true
  line.tookAtMs = Number.NEGATIVE_INFINITY
  line.failures += 1
  if (end.kind === 'silent') {
    line.notBeforeMs = nowMs + silentPauseMs
    return report(line, silent(to), nowMs)
  }
  const { reason } = end
  line.notBeforeMs = nowMs + backoffMs(firstPauseMs, line.failures - 1, longestPauseMs)
  if (!reason.retryable) {
    // One call may be the cause. So they are tried one by one, and those that are refused do not keep back the others.
    if (line.limit === 1) line.skip += 1
    line.limit = 1
    if (line.skip <= maxSkipped) line.notBeforeMs = nowMs + firstPauseMs
  }
  return report(line, reason, nowMs)
}

/** Reports the first failure, every change of its cause, and a lasting failure at intervals. */
function report(line: Line, reason: Reason, nowMs: number): readonly RelayEffect[] {
  if (line.reported?.code === reason.code && nowMs < line.reported.atMs + reportAgainMs) return []
  line.reported = { code: reason.code, atMs: nowMs }
  return [{ kind: 'report', to: line.to, reason }]
}

function silent({ called }: Destination): Reason {
  const message = `No instance of ${called} has replied, so its calls wait and will be forwarded later. Check that the service is running under this name and in the same namespace.`
  return { code: reasonCodes.unreachable, message, retryable: true }
}

/** Whether the line may begin a transaction. Slow transactions have a separate limit, so that participants that hang leave room for the others. */
function hasRoom({ atOnce, nowMs }: RelayState, open: readonly Line[], line: Line): boolean {
  const slow = open.filter(({ wasSlow, beganAtMs }) => wasSlow || nowMs >= beganAtMs + slowMs).length
  return open.length < 2 * atOnce && (line.wasSlow ? slow : open.length - slow) < atOnce
}

function proceed(state: RelayState, nowMs: number): readonly RelayEffect[] {
  const effects: RelayEffect[] = []
  const open = [...state.lines.values()].filter(({ step }) => step === 'passing')
  for (const line of state.lines.values()) {
    if (!line.isWanted || line.step !== 'idle' || nowMs < line.notBeforeMs) continue
    const { to, limit, skip } = line
    if (!line.hasReplied && nowMs - line.tookAtMs > recentMs) {
      line.step = 'asking'
      effects.push({ kind: 'ask', to })
    } else if (hasRoom(state, open, line)) {
      open.push(line)
      line.step = 'passing'
      line.beganAtMs = nowMs
      line.hasReplied = false
      line.isWanted = false // unless more is kept meanwhile
      effects.push({ kind: 'pass', to, limit, skip })
    }
  }
  if (state.isDraining || state.isLooking || nowMs < state.lookAtMs) return effects
  state.isLooking = true
  return [...effects, { kind: 'look' }]
}
