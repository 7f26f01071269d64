import { maxPassedCalls, type Reason, reasonCodes } from '@verdict/protocol'
import { backoffMs } from '@verdict/runtime/internal'
import type { Destination } from '../../core/job-types.ts'

// Decides when an instance forwards the jobs that it stores for other participants, how many at a time, and when it
// retries after a failure (rule R31).

/** A participant that did not reply is probed again after this time. */
const silentPauseMs = 30_000

/** A participant that accepted jobs within this time gets more without a probe. */
const recentMs = 1_000

/**
 * The pause between two polls, once there has been a job for another participant. New jobs are forwarded at once, so a
 * poll only finds leftovers.
 */
const pollPauseMs = 2_000

/** The pause until then, because most services never store such a job. */
const emptyPauseMs = 30_000

const firstPauseMs = 1_000

const longestPauseMs = 30_000

/** How many jobs may be refused in a row before the called service counts as the cause. */
const maxSkipped = 64

/** A failure that continues with the same cause is reported again after this time. */
const reportAgainMs = 600_000

/** A transaction that takes this long counts as slow, and so does the next one to the same participant. */
const slowMs = 500

/**
 * The jobs for one participant. Each queue is forwarded by one transaction at a time, so a participant that is down
 * delays no other.
 */
interface DestinationQueue {
  readonly to: Destination
  /** Whether jobs may be waiting for the participant. */
  mayHaveJobs: boolean
  /**
   * `probing`: checking whether an instance accepts calls. That needs no branch, so any number of queues may probe at
   * once.
   */
  step: 'idle' | 'probing' | 'forwarding'
  /** Whether an instance has replied since the last transaction. */
  hasReplied: boolean
  /** When its last transaction began. */
  beganAtMs: number
  /** Whether its last completed transaction was slow. */
  wasSlow: boolean
  /** The last failure that was reported, until the next success. */
  reported: { readonly code: string; readonly atMs: number } | undefined
  notBeforeMs: number
  /** When the participant last accepted jobs. */
  acceptedAtMs: number
  /** How often in a row it did not reply, or the jobs were refused. */
  failures: number
  limit: number
  /** How many jobs at the front were refused individually. They are skipped until the end of the queue is reached. */
  skip: number
}

/** The state of the relay of one instance. Plain data, changed by this file only. */
export interface RelayState {
  readonly queues: Map<string, DestinationQueue>
  /**
   * Transactions at the same time, each to another participant. Slow ones are counted separately, so there may be twice
   * as many in total.
   */
  readonly atOnce: number
  /** The time of the last event. */
  nowMs: number
  /** Whether there has been a job for another participant. */
  isUsed: boolean
  isPolling: boolean
  pollAtMs: number
  /** Whether the instance is stopping, and forwards only what it can forward without waiting. */
  isDraining: boolean
  isStopped: boolean
}

/** The result of a transaction that forwards jobs. `isMore`: more jobs may be waiting. */
export type RelayResult =
  | { readonly kind: 'passed'; readonly isMore: boolean }
  | { readonly kind: 'silent' }
  | { readonly kind: 'refused'; readonly reason: Reason }

export type RelayEvent =
  /** `stored`: a branch has committed jobs for these destinations. `polled`: a poll has found jobs for them. */
  | { readonly kind: 'stored' | 'polled'; readonly found: readonly Destination[] }
  /** An instance of the participant has replied that it accepts calls. If none does, the event is `ended`. */
  | { readonly kind: 'replied'; readonly to: Destination }
  | { readonly kind: 'ended'; readonly to: Destination; readonly end: RelayResult }
  /**
   * `draining`: the instance is stopping. It still forwards the jobs that it stores, because no other instance may run
   * for a long time.
   */
  | { readonly kind: 'timer' | 'draining' | 'stopped' }
  /** For tests: ends all pauses. */
  | { readonly kind: 'pauses-skipped' }

export type RelayEffect =
  | { readonly kind: 'poll' }
  /** An operator should know why the jobs wait. */
  | { readonly kind: 'report'; readonly to: Destination; readonly reason: Reason }
  | { readonly kind: 'probe'; readonly to: Destination }
  | { readonly kind: 'forward'; readonly to: Destination; readonly limit: number; readonly skip: number }

export function newRelayState(nowMs: number, atOnce: number): RelayState {
  return {
    queues: new Map(),
    atOnce,
    nowMs,
    isUsed: false,
    isPolling: false,
    pollAtMs: nowMs,
    isDraining: false,
    isStopped: false,
  }
}

/** Whether the relay is not forwarding, probing or polling. */
export function isRelayIdle(state: RelayState): boolean {
  return !state.isPolling && [...state.queues.values()].every(({ step }) => step === 'idle')
}

/** When to send the event `timer`. Undefined while another event will come first. */
export function relayWakeAtMs(state: RelayState): number | undefined {
  if (state.isDraining) return undefined
  const queues = [...state.queues.values()]
  const waiting = queues.filter(({ mayHaveJobs, step }) => mayHaveJobs && step === 'idle')
  // A transaction that becomes slow makes room for a queue that waits.
  const open = waiting.length === 0 ? [] : queues.filter(({ step }) => step === 'forwarding')
  const changes = [...waiting.map(({ notBeforeMs }) => notBeforeMs), ...open.map(({ beganAtMs }) => beganAtMs + slowMs)]
  const times = changes.filter((atMs) => atMs > state.nowMs)
  if (!state.isPolling) times.push(state.pollAtMs)
  return times.length === 0 ? undefined : Math.min(...times)
}

/**
 * Advances the state in place, and returns the effects to perform. The same state, event and time always give the same
 * result.
 */
export function advanceRelay(state: RelayState, event: RelayEvent, nowMs: number): readonly RelayEffect[] {
  const effects: RelayEffect[] = []
  state.nowMs = nowMs
  switch (event.kind) {
    case 'stored':
      state.isUsed = true
      state.pollAtMs = Math.min(state.pollAtMs, nowMs + pollPauseMs)
      for (const to of event.found) queueFor(state, to).mayHaveJobs = true
      break
    case 'polled':
      state.isPolling = false
      state.isUsed ||= event.found.length > 0
      state.pollAtMs = nowMs + (state.isUsed ? pollPauseMs : emptyPauseMs)
      for (const to of event.found) {
        const queue = queueFor(state, to)
        if (!queue.mayHaveJobs && queue.step === 'idle') queue.skip = 0
        queue.mayHaveJobs = true
      }
      break
    case 'replied': {
      const queue = queueFor(state, event.to)
      queue.step = 'idle'
      queue.hasReplied = true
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
    case 'pauses-skipped':
      state.pollAtMs = nowMs
      for (const queue of state.queues.values()) queue.notBeforeMs = nowMs
      break
    case 'timer':
      break
  }
  return state.isStopped ? effects : [...effects, ...proceed(state, nowMs)]
}

function nameOf({ group, called }: Destination): string {
  return `${group} ${called}`
}

function queueFor({ queues }: RelayState, to: Destination): DestinationQueue {
  const existing = queues.get(nameOf(to))
  if (existing !== undefined) return existing
  const queue: DestinationQueue = {
    to,
    mayHaveJobs: false,
    step: 'idle',
    notBeforeMs: 0,
    acceptedAtMs: Number.NEGATIVE_INFINITY,
    hasReplied: false,
    beganAtMs: 0,
    wasSlow: false,
    reported: undefined,
    failures: 0,
    limit: maxPassedCalls,
    skip: 0,
  }
  queues.set(nameOf(to), queue)
  return queue
}

function ended(
  state: RelayState,
  { to, end }: Extract<RelayEvent, { kind: 'ended' }>,
  nowMs: number,
): readonly RelayEffect[] {
  const queue = queueFor(state, to)
  // The others come first now.
  state.queues.delete(nameOf(to))
  state.queues.set(nameOf(to), queue)
  if (queue.step === 'forwarding') queue.wasSlow = nowMs >= queue.beganAtMs + slowMs
  queue.step = 'idle'
  if (end.kind === 'passed') {
    queue.acceptedAtMs = nowMs
    queue.failures = 0
    queue.reported = undefined
    queue.limit = Math.min(maxPassedCalls, queue.limit * 2)
    queue.mayHaveJobs ||= end.isMore
    return []
  }
  queue.mayHaveJobs = true
  queue.acceptedAtMs = Number.NEGATIVE_INFINITY
  queue.failures += 1
  if (end.kind === 'silent') {
    queue.notBeforeMs = nowMs + silentPauseMs
    return report(queue, silent(to), nowMs)
  }
  const { reason } = end
  queue.notBeforeMs = nowMs + backoffMs(firstPauseMs, queue.failures - 1, longestPauseMs)
  if (!reason.retryable) {
    // A single job may be the cause. Jobs are therefore forwarded one by one, so that a refused job does not block the
    // others.
    if (queue.limit === 1) queue.skip += 1
    queue.limit = 1
    if (queue.skip <= maxSkipped) queue.notBeforeMs = nowMs + firstPauseMs
  }
  return report(queue, reason, nowMs)
}

/** Reports the first failure, every change of its cause, and a lasting failure at intervals. */
function report(queue: DestinationQueue, reason: Reason, nowMs: number): readonly RelayEffect[] {
  if (queue.reported?.code === reason.code && nowMs < queue.reported.atMs + reportAgainMs) return []
  queue.reported = { code: reason.code, atMs: nowMs }
  return [{ kind: 'report', to: queue.to, reason }]
}

function silent({ called }: Destination): Reason {
  const message = `No instance of ${called} has replied, so its calls wait and will be forwarded later. Check that the service is running under this name and in the same namespace.`
  return { code: reasonCodes.unreachable, message, retryable: true }
}

/**
 * Whether the queue may begin a transaction. Slow transactions have a separate limit, so that participants that hang
 * leave room for the others.
 */
function hasRoom({ atOnce, nowMs }: RelayState, open: readonly DestinationQueue[], queue: DestinationQueue): boolean {
  const slow = open.filter(({ wasSlow, beganAtMs }) => wasSlow || nowMs >= beganAtMs + slowMs).length
  return open.length < 2 * atOnce && (queue.wasSlow ? slow : open.length - slow) < atOnce
}

function proceed(state: RelayState, nowMs: number): readonly RelayEffect[] {
  const effects: RelayEffect[] = []
  const open = [...state.queues.values()].filter(({ step }) => step === 'forwarding')
  for (const queue of state.queues.values()) {
    if (!queue.mayHaveJobs || queue.step !== 'idle' || nowMs < queue.notBeforeMs) continue
    const { to, limit, skip } = queue
    if (!queue.hasReplied && nowMs - queue.acceptedAtMs > recentMs) {
      queue.step = 'probing'
      effects.push({ kind: 'probe', to })
    } else if (hasRoom(state, open, queue)) {
      open.push(queue)
      queue.step = 'forwarding'
      queue.beganAtMs = nowMs
      queue.hasReplied = false
      queue.mayHaveJobs = false // unless more jobs are stored meanwhile
      effects.push({ kind: 'forward', to, limit, skip })
    }
  }
  if (state.isDraining || state.isPolling || nowMs < state.pollAtMs) return effects
  state.isPolling = true
  return [...effects, { kind: 'poll' }]
}
