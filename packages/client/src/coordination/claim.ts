import {
  type Answer,
  type Await,
  type Awaited,
  type Key,
  maxPermits,
  type Payload,
  parseKey,
  type Revision,
  type SessionOperation,
  type SessionResult,
} from '@verdict/protocol'
import { anySignal, raceAbort } from '../abort-signal.ts'
import { badOption, ClientError, LeaseUnavailable } from '../core/errors.ts'
import { longPollTiming, requestFromLeader } from '../requests/leader-request.ts'
import type { HeldClaim, NotDone } from './session.ts'
import type { SessionManager } from './session-manager.ts'

/** Options for acquiring a lock or a leadership. */
export interface ClaimOptions {
  /**
   * Cancels the wait. If you pass it to `lead`, it also aborts the leadership's `signal`.
   * @default none
   */
  readonly signal?: AbortSignal
  /**
   * How long to wait for processes that are ahead in the queue: 0 ms or more. With 0, the call throws
   * `LeaseUnavailable` unless the lock is free now.
   * @default 30,000 for a lock, no limit for an election
   */
  readonly waitMs?: number
  /**
   * When another process may take over the lease if the holder stops responding. `'expired'`: after `leaseTtlMs`.
   * `'disconnected'`: within a second after the holder loses its connection, even though a busy holder may still be
   * running. Transactions that require the lease are safe with either value.
   * @default 'expired'
   */
  readonly releaseWhen?: 'expired' | 'disconnected'
  /**
   * When the new holder may start. `'settled'`: once everything that previous holders committed under the lease is
   * visible in every service. `'granted'`: as soon as the lease is free, even if a service is down and has not yet
   * applied some of those commits.
   * @default 'settled'
   */
  readonly startWhen?: 'settled' | 'granted'
}

/** A request for a lock, a leadership or an entry in an instance list, with all defaults filled in. */
export interface ClaimRequest {
  readonly key: Key
  readonly permits: number
  readonly value?: Payload | undefined
  readonly waitMs: number
  readonly signal: AbortSignal | undefined
  readonly isQuick: boolean
  readonly isEarly: boolean
}

export const claimOptions = { signal: true, waitMs: true, releaseWhen: true, startWhen: true } as const

/** @throws ClientError `bad-option` */
export function readClaimOptions(
  { signal, waitMs, releaseWhen = 'expired', startWhen = 'settled' }: ClaimOptions,
  defaultWaitMs: number,
): Pick<ClaimRequest, 'waitMs' | 'signal' | 'isQuick' | 'isEarly'> {
  if (signal !== undefined && !(signal instanceof AbortSignal)) throw badOption('signal', signal, 'an AbortSignal')
  const isValidWait = waitMs === undefined || (typeof waitMs === 'number' && waitMs >= 0)
  if (!isValidWait) throw badOption('waitMs', waitMs, 'milliseconds from 0 on')
  if (releaseWhen !== 'expired' && releaseWhen !== 'disconnected')
    throw badOption('releaseWhen', releaseWhen, "'expired' or 'disconnected'")
  if (startWhen !== 'settled' && startWhen !== 'granted')
    throw badOption('startWhen', startWhen, "'settled' or 'granted'")
  const isQuick = releaseWhen === 'disconnected'
  const isEarly = startWhen === 'granted'
  return { waitMs: waitMs ?? defaultWaitMs, signal, isQuick, isEarly }
}

/** @throws ClientError `bad-option` */
export function checkPermits(permits: unknown): number {
  if (typeof permits === 'number' && Number.isInteger(permits) && permits >= 1 && permits <= maxPermits) return permits
  throw badOption('permits', permits, `a whole number from 1 to ${maxPermits}`)
}

/** The minimum wait for the group, even with `waitMs: 0`: a session and a claim take two log entries. */
const minRequestMs = 2_000

/**
 * Claims a key and waits until the claim is granted. `onLost` is called if the lease is lost later.
 * @throws LeaseUnavailable if other processes held the key for all of `waitMs`; the signal's reason; ClientError
 */
export async function claim(
  sessions: SessionManager,
  request: ClaimRequest,
  onLost: (why: string) => void,
): Promise<HeldClaim> {
  const { key, permits, value, waitMs, signal, isQuick } = request
  const { clock } = sessions.context.world
  signal?.throwIfAborted()
  const waitTimeout = new AbortController()
  const replyTimeout = new AbortController()
  const timers = [
    clock.after(waitMs, () => waitTimeout.abort()),
    clock.after(Math.max(waitMs, minRequestMs), () => replyTimeout.abort()),
  ]
  const cancelSignals = [sessions.closing, ...(signal === undefined ? [] : [signal])]
  const ended = anySignal(replyTimeout.signal, ...cancelSignals)
  const waitEnded = anySignal(waitTimeout.signal, ...cancelSignals)
  const operation: SessionOperation = {
    kind: 'claim',
    place: key,
    permits,
    ...(value && { value }),
    ...(isQuick && { quick: true }),
  }
  let behind: string | undefined
  try {
    do {
      const session = sessions.live ?? (await raceAbort(ended.signal, sessions.current()))
      const pendingClaim = session?.request(operation, ended.signal)
      const done = pendingClaim && (await raceAbort(ended.signal, pendingClaim))
      if (done === undefined || typeof done === 'string') {
        // The group may still create the claim. If it does, release the claim.
        if (session !== undefined && pendingClaim !== undefined)
          runInBackground(sessions, async () => await release(sessions, { session, key }, await pendingClaim))
        continue
      }
      const { token, refused, holds } = done
      if (token === undefined || session === undefined) throw refusal(refused)
      const queued = new QueuedClaim(onLost)
      session.addClaim(token, { key, lost: (why) => queued.lost(why) })
      const waited = holds ? held : await waitUntilHeld(sessions, request, token, waitEnded.signal, queued.gone.signal)
      if (waited.is === 'held' && !session.isOver() && !cancelSignals.some(({ aborted }) => aborted)) {
        queued.isHeld = true
        return { session, key, token }
      }
      runInBackground(sessions, () => sessions.releaseClaim({ session, key, token }))
      behind = waited.behind
    } while (!ended.signal.aborted && !waitTimeout.signal.aborted)
    for (const one of cancelSignals) one.throwIfAborted()
    if (behind !== undefined) {
      const error = new LeaseUnavailable(...namesOf(key), waitMs, behind)
      // A caller that does not wait expects this result.
      if (waitMs > 0 && error.lease.kind === 'lock') {
        sessions.context.instrumentation.metrics.lockTimedOut()
        sessions.context.activity?.lockTimedOut(key, error.message)
      }
      throw error
    }
    const message = `The group did not reply, so it is not known whether the ${namesOf(key).join(' ')} is free. It was not acquired. Try again.`
    throw new ClientError('unanswered', message)
  } finally {
    for (const timer of timers) timer.cancel()
    for (const combined of [ended, waitEnded]) combined.dispose()
  }
}

/**
 * Runs a release without making the caller wait. It keeps the process alive, because an unreleased claim would block
 * other processes.
 */
function runInBackground(sessions: SessionManager, work: () => Promise<void>): void {
  sessions.keepAliveDuring(work).catch(() => undefined)
}

async function release(
  sessions: SessionManager,
  of: Pick<HeldClaim, 'session' | 'key'>,
  result: SessionResult | NotDone,
): Promise<void> {
  if (typeof result === 'object' && result.token !== undefined)
    await sessions.releaseClaim({ ...of, token: result.token })
}

/**
 * A claim in the queue of a key. If it is lost before it is granted, the wait ends. A later loss is reported to the
 * holder.
 */
class QueuedClaim {
  isHeld = false
  readonly gone: AbortController = new AbortController()
  readonly #onLost: (why: string) => void

  constructor(onLost: (why: string) => void) {
    this.#onLost = onLost
  }

  lost(why: string): void {
    if (this.isHeld) this.#onLost(why)
    else this.gone.abort()
  }
}

interface ClaimStatus {
  readonly is: 'held' | 'waiting' | 'gone'
  readonly behind?: string | undefined
}

const held: ClaimStatus = { is: 'held' }

async function waitUntilHeld(
  { context, group }: SessionManager,
  { key, isEarly }: ClaimRequest,
  token: Revision,
  waitEnded: AbortSignal,
  gone: AbortSignal,
): Promise<ClaimStatus> {
  const poll: Await = { type: 'await', place: key, token, ...(isEarly && { early: true }) }
  const read = (answer: Answer): Awaited | undefined =>
    answer.type === 'awaited' && answer.place === key && answer.token === token ? answer : undefined
  const { signal, dispose } = anySignal(waitEnded, gone)
  const waited = await requestFromLeader(context, group, {
    message: poll,
    read,
    timing: longPollTiming,
    signal,
  }).finally(dispose)
  if (waited.kind === 'answered') return waited.value
  if (gone.aborted) return { is: 'gone' }
  // After the timeout, check once more. Either the claim has been granted by now, or the reply names the claims that
  // are ahead of it.
  const deadlineMs = context.world.clock.nowMs() + minRequestMs
  const response = await requestFromLeader(context, group, {
    message: { ...poll, now: true },
    read,
    deadlineMs,
    signal: gone,
  })
  return response.kind === 'answered' ? response.value : { is: 'waiting' }
}

function refusal(refused: { readonly code: string; readonly message: string } | undefined): Error {
  if (refused === undefined) return new Error('Broken invariant: a claim was neither made nor refused.')
  return new ClientError(refused.code === 'overloaded' ? refused.code : 'bad-option', refused.message)
}

export function namesOf(key: Key): [kind: string, name: string] {
  const { kind, name } = parseKey(key)
  return [kind, name]
}
