import type { CallKey } from '@verdict/protocol'

// Decides which jobs an instance runs next, and when it polls (rules R30, R32). Each operation has its own queue, so
// that it delays only its own jobs.

/** The number of due jobs that one poll counts for an operation. */
export const maxFound = 100

/**
 * How many times longer an instance waits between polls until it has seen a job, because most services never have any.
 */
const unusedFactor = 15

/**
 * The shortest wait for a poll that is made because a job becomes due. It bounds the polls when many jobs become due
 * one after another.
 */
const minPollPauseMs = 200

/**
 * The new jobs of one operation that are remembered until they run. A poll finds further jobs when their lease has
 * ended.
 */
const maxFresh = 10_000

/** The share of the slots that is kept free for operations that have no job running. */
const reservedShare = 1 / 4

/**
 * How long a running suspect keeps the suspects of other operations waiting. This is the default time limit, so only an
 * attempt with a longer one outlasts it.
 */
const suspectHoldMs = 30_000

/**
 * How long a stopping instance still starts jobs that have only one attempt. The end of the shutdown would abort a
 * later job, and fail it permanently.
 */
const singleAttemptDrainMs = 1_000

/**
 * A job to claim. `fresh`: this instance has committed it. `due`: the earliest due job. `interrupted`: the earliest job
 * whose last attempt never completed. `suspect`: the same, for a job that was attempted more than once, and so may be
 * what crashes its process.
 */
export type Job =
  | { readonly kind: 'fresh'; readonly operation: string; readonly key: CallKey }
  | { readonly kind: 'due' | 'interrupted' | 'suspect'; readonly operation: string }

/** What a poll has found for one operation. */
export interface DueJobs {
  readonly count: number
  readonly interrupted?: 'interrupted' | 'suspect' | undefined
}

/** The result of a poll. */
export interface Poll {
  readonly due: ReadonlyMap<string, DueJobs>
  /** Whether the store has no job of the participant at all. */
  readonly isEmpty: boolean
  /** The time until the next waiting job becomes due, if it is known. */
  readonly nextDueInMs?: number | undefined
}

interface Queue {
  readonly operation: string
  readonly concurrency: number
  /** Jobs that were committed here and have not run yet, oldest first, with the time of their commit. */
  readonly fresh: Map<CallKey, number>
  /** Claimed jobs that have waited for their commit. They come first, because their leases are running. */
  readonly resumed: CallKey[]
  /** The jobs that the last poll found, less those that were claimed since. */
  due: number
  /** Whether the last poll stopped counting, so that more jobs may be due. */
  hasMore: boolean
  interrupted: DueJobs['interrupted']
  readonly running: Record<Job['kind'], number>
  /** The number of the last attempt that this queue started, counted over all queues. */
  lastStart: number
  /** When this queue last started a suspect. */
  suspectAtMs: number
}

export interface WorkerLimits {
  /** The attempts that may run concurrently, over all operations. With 0, the instance neither runs jobs nor polls. */
  readonly slots: number
  /** The attempts that may run concurrently, for each operation of the instance. */
  readonly concurrency: ReadonlyMap<string, number>
  /** The operations whose jobs have only one attempt. */
  readonly singleAttempt: ReadonlySet<string>
  /** The longest pause between two polls, once the participant has had a job. */
  readonly pollMs: number
}

/** Plain data, changed by this file only. */
export interface WorkerState {
  readonly limits: WorkerLimits
  /** The queues of the operations that have had a job. */
  readonly queues: Map<string, Queue>
  running: number
  started: number
  isPolling: boolean
  pollAtMs: number
  /** Whether the participant has had a job since the instance started. */
  isUsed: boolean
  /** Whether the instance only runs the jobs that it commits itself. */
  isDraining: boolean
  /** When the instance began to drain. */
  drainAtMs: number
  isStopped: boolean
}

export type WorkerEvent =
  /**
   * A transaction with jobs was committed here. `jobs` may run at once, and the first of the others is due in
   * `nextDueInMs`.
   */
  | {
      readonly kind: 'committed'
      readonly jobs: readonly { readonly operation: string; readonly key: CallKey }[]
      readonly nextDueInMs?: number | undefined
    }
  /** A job that has left its slot to wait for its commit may run now (rule R39). It then counts as `fresh`. */
  | { readonly kind: 'resumed'; readonly operation: string; readonly key: CallKey }
  | ({ readonly kind: 'polled' } & Poll)
  /** An attempt has ended. `wasClaimed` is false if there was no such job, or if another instance had it. */
  | { readonly kind: 'ended'; readonly job: Job; readonly wasClaimed: boolean; readonly retryInMs?: number | undefined }
  | { readonly kind: 'timer' }
  /**
   * The instance is stopping. It still runs the jobs that it commits, because no other instance may run for a long
   * time.
   */
  | { readonly kind: 'draining' }
  | { readonly kind: 'stopped' }

export type WorkerEffect = { readonly kind: 'poll' } | { readonly kind: 'run'; readonly job: Job }

export function newWorker(nowMs: number, limits: WorkerLimits): WorkerState {
  return {
    limits,
    queues: new Map(),
    running: 0,
    started: 0,
    isPolling: false,
    pollAtMs: nowMs,
    isUsed: false,
    isDraining: false,
    drainAtMs: Infinity,
    isStopped: false,
  }
}

/** Whether no job is running, and none is known to be due. */
export function isQuiet({ queues, isPolling, running, isStopped }: WorkerState): boolean {
  const isEmpty = ({ fresh, due, interrupted }: Queue): boolean => fresh.size + due === 0 && interrupted === undefined
  return running === 0 && !isPolling && (isStopped || [...queues.values()].every(isEmpty))
}

/** The operations that have no job running. */
export function idleOperations({ limits, queues }: WorkerState): readonly string[] {
  const busy = new Set([...queues.values()].filter((queue) => runningIn(queue) > 0).map(({ operation }) => operation))
  return [...limits.concurrency.keys()].filter((operation) => !busy.has(operation))
}

/**
 * When to send the event `timer`. The instance polls even while all slots are taken, so that its metrics stay current.
 */
export function workerWakeAtMs({ isDraining, isPolling, pollAtMs, limits }: WorkerState): number | undefined {
  return isDraining || isPolling || limits.slots === 0 ? undefined : pollAtMs
}

/**
 * How long the oldest job that was committed here has waited for a slot. A poll does not see the job, because its lease
 * hides it.
 */
export function freshWaitMs({ queues }: WorkerState, nowMs: number): number {
  return Math.max(0, ...[...queues.values()].map(({ fresh }) => nowMs - (fresh.values().next().value ?? nowMs)))
}

/** The slots that operations with a running job may take together, while this many other operations have none. */
export function sharedSlots(slots: number, idleOperations: number): number {
  return Math.max(1, slots - Math.min(idleOperations, Math.ceil(slots * reservedShare)))
}

/**
 * Advances the state in place, and returns the effects to perform. The same state, event and time always give the same
 * result.
 */
export function advanceWorker(state: WorkerState, event: WorkerEvent, nowMs: number): readonly WorkerEffect[] {
  if (state.limits.slots === 0) return []
  switch (event.kind) {
    case 'committed':
      for (const { operation, key } of event.jobs) {
        const fresh = queueOf(state, operation)?.fresh
        if (fresh !== undefined && fresh.size < maxFresh) fresh.set(key, nowMs)
      }
      state.isUsed = true
      schedulePoll(state, nowMs, event.nextDueInMs)
      break
    case 'resumed':
      queueOf(state, event.operation)?.resumed.push(event.key)
      break
    case 'polled':
      state.isPolling = false
      state.isUsed ||= !event.isEmpty
      setDue(state, state.isDraining ? new Map() : event.due)
      schedulePoll(state, nowMs, event.nextDueInMs)
      break
    case 'ended':
      ended(state, event, nowMs)
      break
    case 'draining':
    case 'stopped':
      state.isDraining = true
      state.drainAtMs = Math.min(state.drainAtMs, nowMs)
      state.isStopped ||= event.kind === 'stopped'
      setDue(state, new Map())
      break
    case 'timer':
      break
  }
  if (nowMs >= state.drainAtMs + singleAttemptDrainMs)
    for (const operation of state.limits.singleAttempt) state.queues.get(operation)?.fresh.clear()
  return state.isStopped ? [] : [...startJobs(state, nowMs), ...startPoll(state, nowMs)]
}

/** Undefined for an operation that the instance does not have. */
function queueOf({ queues, limits }: WorkerState, operation: string): Queue | undefined {
  const concurrency = limits.concurrency.get(operation)
  if (concurrency !== undefined && !queues.has(operation)) {
    const running = { fresh: 0, due: 0, interrupted: 0, suspect: 0 }
    const empty = { due: 0, hasMore: false, interrupted: undefined, lastStart: 0, suspectAtMs: 0 }
    queues.set(operation, { operation, concurrency, fresh: new Map(), resumed: [], running, ...empty })
  }
  return queues.get(operation)
}

function setDue(state: WorkerState, due: Poll['due']): void {
  for (const operation of due.keys()) queueOf(state, operation)
  for (const queue of state.queues.values()) {
    const found = due.get(queue.operation)
    queue.due = found?.count ?? 0
    queue.hasMore = queue.due >= maxFound
    queue.interrupted = found?.interrupted
  }
}

function schedulePoll(state: WorkerState, nowMs: number, dueInMs = Infinity): void {
  const intervalMs = state.limits.pollMs * (state.isUsed ? 1 : unusedFactor)
  state.pollAtMs = Math.min(state.pollAtMs, nowMs + intervalMs, nowMs + Math.max(minPollPauseMs, dueInMs))
}

function ended(state: WorkerState, event: Extract<WorkerEvent, { kind: 'ended' }>, nowMs: number): void {
  const { job, wasClaimed, retryInMs } = event
  const queue = state.queues.get(job.operation)
  if (queue === undefined) throw new Error('Broken invariant: an attempt has ended that was never started.')
  state.running -= 1
  queue.running[job.kind] -= 1
  if (retryInMs !== undefined) schedulePoll(state, nowMs, retryInMs)
  if (job.kind === 'due' && !wasClaimed) {
    // Other instances have claimed what the poll found.
    queue.due = 0
    queue.hasMore = false
  }
  // A poll reports only the first interrupted job of an operation.
  if ((job.kind === 'interrupted' || job.kind === 'suspect') && wasClaimed) state.pollAtMs = nowMs
}

function runningIn({ running: { fresh, due, interrupted, suspect } }: Queue): number {
  return fresh + due + interrupted + suspect
}

/** Gives each free slot to the operation that has the fewest jobs running. Operations with equally many take turns. */
function startJobs(state: WorkerState, nowMs: number): readonly WorkerEffect[] {
  const effects: WorkerEffect[] = []
  for (let job = takeNext(state, nowMs); job !== undefined; job = takeNext(state, nowMs))
    effects.push({ kind: 'run', job })
  return effects
}

function takeNext(state: WorkerState, nowMs: number): Job | undefined {
  const { slots, concurrency } = state.limits
  const queues = [...state.queues.values()].sort((a, b) => runningIn(a) - runningIn(b) || a.lastStart - b.lastStart)
  const shared = sharedSlots(slots, concurrency.size - queues.filter((queue) => runningIn(queue) > 0).length)
  // If suspects ran together, one that crashes the process would use up the attempts of the others.
  const mayRunSuspect = queues.every(
    (queue) => queue.running.suspect === 0 || nowMs >= queue.suspectAtMs + suspectHoldMs,
  )
  for (const queue of queues) {
    const running = runningIn(queue)
    if (running >= queue.concurrency || state.running >= (running === 0 ? slots : shared)) continue
    const job = takeFrom(queue, mayRunSuspect && queue.running.suspect === 0)
    if (job === undefined) continue
    state.running += 1
    state.started += 1
    queue.running[job.kind] += 1
    queue.lastStart = state.started
    if (job.kind === 'suspect') queue.suspectAtMs = nowMs
    if (queue.due === 0 && queue.hasMore) {
      queue.hasMore = false
      state.pollAtMs = nowMs
    }
    return job
  }
  return undefined
}

/**
 * While new jobs are waiting, polled jobs get half of the operation's slots, so that neither a backlog nor a stream of
 * new jobs starves the other.
 */
function takeFrom(queue: Queue, mayRunSuspect: boolean): Job | undefined {
  const { operation, fresh, due, interrupted, running } = queue
  const resumed = queue.resumed.shift()
  if (resumed !== undefined) return { kind: 'fresh', operation, key: resumed }
  if (interrupted === 'interrupted' || (interrupted === 'suspect' && mayRunSuspect)) {
    queue.interrupted = undefined
    return { kind: interrupted, operation }
  }
  const [key] = fresh.keys()
  if (due > 0 && (key === undefined || running.due <= running.fresh)) {
    queue.due -= 1
    return { kind: 'due', operation }
  }
  if (key === undefined) return undefined
  fresh.delete(key)
  return { kind: 'fresh', operation, key }
}

function startPoll(state: WorkerState, nowMs: number): readonly WorkerEffect[] {
  if (state.isDraining || state.isPolling || nowMs < state.pollAtMs) return []
  state.isPolling = true
  state.pollAtMs = Infinity // Events during the poll, and its result, set the next time.
  return [{ kind: 'poll' }]
}
