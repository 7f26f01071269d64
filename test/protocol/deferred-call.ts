import { beginTry, type CallRow, endTry, firstDue, firstForOthers, newRow, showsTry } from '@verdict/lmdb/internal'
import type { CallTry } from '@verdict/participant'
import { type GroupId, maxDeferredBytes, maxPassedCalls, type Token, type TransactionId } from '@verdict/protocol'
import { callKey } from '@verdict/protocol/internal'
import type { AttemptResult } from '../../packages/participant/src/core/job-types.ts'
import { stateAfter } from '../../packages/participant/src/outbox/core/retry.ts'
import type { Choose } from './choice.ts'
import { nothing, q, refusal } from './names.ts'

/** The only job in a database. The branch either defers it, or forwards it if it is already stored. */
export interface DeferredCall {
  /**
   * The job's row exists from the commit of the branch until the job is done or compensated. The row of a forwarded job
   * exists until that commit.
   */
  row: CallRow | undefined
  /** How often its operation has taken effect. */
  done: number
  /** How often its compensation has replaced it. */
  undone: number
  /**
   * Whether an attempt has had an effect outside the database. The job is never refused after that, because the other
   * system knows its key.
   */
  hasActed: boolean
  /** Whether the one instance that committed the branch may still try it from memory, without counting the try. */
  isFresh: boolean
  /** Set for a job that the branch forwards to another participant. */
  readonly passing?: Passing
}

interface Passing {
  /** The last opening that has taken the call along. */
  takenBy: Token | undefined
  /** How often other transactions have passed it on. */
  others: number
  isStopped: boolean
}

/** An attempt of the job at one instance. While it is `open`, its local transaction locks the row. */
export interface Attempt {
  readonly of: CallTry
  readonly stage: 'claimed' | 'open' | 'failed'
  readonly result?: Exclude<AttemptResult, { kind: 'done' }>
}

/** An instance that may run the job. */
export interface Maker {
  trying?: Attempt | undefined
}

/** Beyond it a call fails no more, so that there is an end to the states. */
const failingTries = 2

const key = callKey('a transaction' as TransactionId, 1)

const operation = 'work'
const group = 'a group' as GroupId

/** A call that does not exist before its branch commits. */
export function deferredCall(): DeferredCall {
  return { row: undefined, done: 0, undone: 0, hasActed: false, isFresh: true }
}

/** A job for `q` that is already stored in the database. */
export function callForOther(): DeferredCall {
  const row = newRow({ key, operation, input: nothing, called: q }, { group }, 0)
  return { ...deferredCall(), row, isFresh: false, passing: { takenBy: undefined, others: 0, isStopped: false } }
}

/**
 * The opening has committed: it writes the row of the call that it defers, and deletes that of the call that it passes
 * on.
 */
export function commitCall(call: DeferredCall, token: Token): void {
  if (call.passing === undefined) call.row = newRow({ key, operation, input: nothing }, { group }, 0)
  else if (call.passing.takenBy === token) call.row = undefined
}

/** Whether the database gives the call to a transaction that passes calls on. */
export function mayTake({ row }: DeferredCall): boolean {
  const of = { called: q, group, limit: maxPassedCalls, skip: 0, maxBytes: maxDeferredBytes }
  return row !== undefined && firstForOthers([[key, row]], of, Number.POSITIVE_INFINITY).length > 0
}

/** Another transaction passes the call on, from beginning to end. */
export function passByOther(call: DeferredCall): void {
  if (call.passing === undefined)
    throw new Error('Broken invariant: a call is passed on that is for no other participant.')
  call.row = undefined
  call.passing.others += 1
}

/** An operator stops the call. */
export function stopCall(call: DeferredCall): void {
  if (call.row === undefined || call.passing === undefined) throw new Error('Broken invariant: no call to stop.')
  const of = { key, tries: 1, forgiven: 0, isCounted: false }
  call.row = { ...call.row, ...endTry(of, { state: 'failed', reason: refusal, isStopped: true }, 0) }
  call.passing.isStopped = true
}

/** Whether an instance that polls for jobs finds this one. */
function isDue(row: CallRow): boolean {
  const of = { groups: [group], operations: [operation], isInterrupted: row.begun }
  return firstDue([[key, row]], of, Number.POSITIVE_INFINITY) !== undefined
}

/** Whether the instance can go on with its attempt, or begin one. */
export function mayTry(call: DeferredCall | undefined, { trying }: Maker, instances: readonly Maker[]): boolean {
  if (trying !== undefined) return true
  if (call?.row === undefined || !isDue(call.row) || isLocked(instances)) return false
  // Another instance takes an interrupted call once its lease is over, which may be at any time.
  return call.row.tries < failingTries || instances.every((other) => other.trying === undefined)
}

/**
 * The next step of an attempt: claim, open, run, and record a failure. Any other event may happen between two steps.
 */
export function advanceTry(
  call: DeferredCall | undefined,
  instance: Maker,
  instances: readonly Maker[],
  choose: Choose,
): void {
  const { trying } = instance
  if (call === undefined) throw new Error('Broken invariant: a try without a call.')
  if (trying === undefined) {
    instance.trying = { of: claimed(call, choose), stage: 'claimed' }
    return
  }
  const { of } = trying
  const isTheirs = isLocked(instances.filter((other) => other !== instance)) || !showsTry(call.row, of)
  switch (trying.stage) {
    case 'claimed':
      instance.trying = isTheirs ? undefined : { of, stage: 'open' }
      return
    case 'open':
      instance.trying = runAttempt(call, of, choose)
      return
    case 'failed': {
      if (call.row !== undefined && trying.result !== undefined && !isTheirs) {
        if (trying.result.kind === 'refused' && trying.result.hasCompensation) {
          call.row = undefined
          call.undone += 1
        } else call.row = { ...call.row, ...endTry(of, stateAfter(trying.result, of.key, of.tries), 0) }
      }
      instance.trying = undefined
      return
    }
  }
}

/**
 * The instance that has committed the branch runs the job at once. Other instances first claim it, which counts the
 * attempt.
 */
function claimed(call: DeferredCall, choose: Choose): CallTry {
  const { row } = call
  if (row === undefined) throw new Error('Broken invariant: a call is claimed that has no row.')
  if (call.isFresh && row.tries === 0 && choose('from memory', 'after a look') === 'from memory') {
    call.isFresh = false
    return { key, tries: 1, forgiven: 0, isCounted: false }
  }
  call.row = { ...row, ...beginTry(row, 0, 0) }
  return { key, tries: call.row.tries, forgiven: 0, isCounted: true }
}

/** The local transaction does the work and deletes the row, or does neither. Its instance may not learn which. */
function runAttempt(call: DeferredCall, of: CallTry, choose: Choose): Attempt | undefined {
  const mayFail = of.tries < failingTries
  const refuses = call.hasActed ? [] : (['refuses', 'refuses, and has a compensation'] as const)
  const outcome = mayFail
    ? choose('commits', 'commits without a reply', 'rolls back without a reply', 'fails', ...refuses)
    : choose('commits', ...refuses)
  if (outcome === 'fails') return { of, stage: 'failed', result: { kind: 'failed', reason: refusal } }
  if (outcome === 'refuses' || outcome === 'refuses, and has a compensation')
    return { of, stage: 'failed', result: { kind: 'refused', reason: refusal, hasCompensation: outcome !== 'refuses' } }
  call.hasActed = true
  if (outcome === 'rolls back without a reply') return undefined
  call.done += 1
  call.row = undefined
  return undefined
}

function isLocked(instances: readonly Maker[]): boolean {
  return instances.some(({ trying }) => trying?.stage === 'open')
}
