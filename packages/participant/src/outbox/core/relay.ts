import { maxPassedCalls, type Reason, reasonCodes } from '@verdict/protocol'
import { backoffMs } from '@verdict/runtime'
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
export interface PassingSchedule {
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
export type PassingEnd =
  | { readonly kind: 'passed'; readonly isMore: boolean }
  | { readonly kind: 'silent' }
  | { readonly kind: 'refused'; readonly reason: Reason }

export type PassingEvent =
  /** A branch was committed here that keeps calls for these. */
  | { readonly kind: 'kept' | 'looked'; readonly found: readonly Destination[] }
  /** An instance of the participant has replied that it accepts calls. If none does, the event is `ended`. */
  | { readonly kind: 'replied'; readonly to: Destination }
  | { readonly kind: 'ended'; readonly to: Destination; readonly end: PassingEnd }
  /** `draining`: the instance stops, and still passes on what it keeps. It may be the only one for a long time. */
  | { readonly kind: 'woke' | 'draining' | 'stopped' }
  /** No pause counts any more. Only tests hurry like this. */
  | { readonly kind: 'hurried' }

export type PassingEffect =
  | { readonly kind: 'look' }
  /** An operator should know why the calls wait. */
  | { readonly kind: 'report'; readonly to: Destination; readonly reason: Reason }
  | { readonly kind: 'ask'; readonly to: Destination }
  | { readonly kind: 'pass'; readonly to: Destination; readonly limit: number; readonly skip: number }

export function newPassingSchedule(nowMs: number, atOnce: number): PassingSchedule {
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
export function isPassingIdle(schedule: PassingSchedule): boolean {
  return !schedule.isLooking && [...schedule.lines.values()].every(({ step }) => step === 'idle')
}

/** When to send the event `woke`. Undefined while another event will come first. */
export function passingWakeAtMs(schedule: PassingSchedule): number | undefined {
  if (schedule.isDraining) return undefined
  const lines = [...schedule.lines.values()]
  const waiting = lines.filter(({ isWanted, step }) => isWanted && step === 'idle')
  // A transaction that becomes slow makes room for a line that waits.
  const open = waiting.length === 0 ? [] : lines.filter(({ step }) => step === 'passing')
  const changes = [...waiting.map(({ notBeforeMs }) => notBeforeMs), ...open.map(({ beganAtMs }) => beganAtMs + slowMs)]
  const times = changes.filter((atMs) => atMs > schedule.nowMs)
  if (!schedule.isLooking) times.push(schedule.lookAtMs)
  return times.length === 0 ? undefined : Math.min(...times)
}

/** Advances the schedule in place, and returns the effects to perform. The same state, event and time always give the same result. */
export function advancePassing(
  schedule: PassingSchedule,
  event: PassingEvent,
  nowMs: number,
): readonly PassingEffect[] {
  const effects: PassingEffect[] = []
  schedule.nowMs = nowMs
  switch (event.kind) {
    case 'kept':
      schedule.isUsed = true
      schedule.lookAtMs = Math.min(schedule.lookAtMs, nowMs + lookPauseMs)
      for (const to of event.found) lineTo(schedule, to).isWanted = true
      break
    case 'looked':
      schedule.isLooking = false
      schedule.isUsed ||= event.found.length > 0
      schedule.lookAtMs = nowMs + (schedule.isUsed ? lookPauseMs : emptyPauseMs)
      for (const to of event.found) {
        const line = lineTo(schedule, to)
        if (!line.isWanted && line.step === 'idle') line.skip = 0
        line.isWanted = true
      }
      break
    case 'replied': {
      const line = lineTo(schedule, event.to)
      line.step = 'idle'
      line.hasReplied = true
      break
    }
    case 'ended':
      effects.push(...ended(schedule, event, nowMs))
      break
    case 'draining':
    case 'stopped':
      schedule.isDraining = true
      schedule.isStopped ||= event.kind === 'stopped'
      break
    case 'hurried':
      schedule.lookAtMs = nowMs
      for (const line of schedule.lines.values()) line.notBeforeMs = nowMs
      break
    case 'woke':
      break
  }
  return schedule.isStopped ? effects : [...effects, ...proceed(schedule, nowMs)]
}

function nameOf({ group, called }: Destination): string {
  return `${group} ${called}`
}

function lineTo({ lines }: PassingSchedule, to: Destination): Line {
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
  schedule: PassingSchedule,
  { to, end }: Extract<PassingEvent, { kind: 'ended' }>,
  nowMs: number,
): readonly PassingEffect[] {
  const line = lineTo(schedule, to)
  // The others come first now.
  schedule.lines.delete(nameOf(to))
  schedule.lines.set(nameOf(to), line)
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
function report(line: Line, reason: Reason, nowMs: number): readonly PassingEffect[] {
  if (line.reported?.code === reason.code && nowMs < line.reported.atMs + reportAgainMs) return []
  line.reported = { code: reason.code, atMs: nowMs }
  return [{ kind: 'report', to: line.to, reason }]
}

function silent({ called }: Destination): Reason {
  const message = `No instance of ${called} has replied, so its calls wait and will be forwarded later. Check that the service is running under this name and in the same namespace.`
  return { code: reasonCodes.unreachable, message, retryable: true }
}

/** Whether the line may begin a transaction. Slow transactions have a separate limit, so that participants that hang leave room for the others. */
function hasRoom({ atOnce, nowMs }: PassingSchedule, open: readonly Line[], line: Line): boolean {
  const slow = open.filter(({ wasSlow, beganAtMs }) => wasSlow || nowMs >= beganAtMs + slowMs).length
  return open.length < 2 * atOnce && (line.wasSlow ? slow : open.length - slow) < atOnce
}

function proceed(schedule: PassingSchedule, nowMs: number): readonly PassingEffect[] {
  const effects: PassingEffect[] = []
  const open = [...schedule.lines.values()].filter(({ step }) => step === 'passing')
  for (const line of schedule.lines.values()) {
    if (!line.isWanted || line.step !== 'idle' || nowMs < line.notBeforeMs) continue
    const { to, limit, skip } = line
    if (!line.hasReplied && nowMs - line.tookAtMs > recentMs) {
      line.step = 'asking'
      effects.push({ kind: 'ask', to })
    } else if (hasRoom(schedule, open, line)) {
      open.push(line)
      line.step = 'passing'
      line.beganAtMs = nowMs
      line.hasReplied = false
      line.isWanted = false // unless more is kept meanwhile
      effects.push({ kind: 'pass', to, limit, skip })
    }
  }
  if (schedule.isDraining || schedule.isLooking || nowMs < schedule.lookAtMs) return effects
  schedule.isLooking = true
  return [...effects, { kind: 'look' }]
}
